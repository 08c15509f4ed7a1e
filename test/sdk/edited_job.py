"""A script that runs in the test's process, and is edited as `rainstorm update --from-now` does it."""

import json

from channel import sections_in
from local_process import LocalProcess

PLAN = {'parallel': False, 'splitSources': []}
FOLLOW = {'follow': True}
STREAM_TYPES = {'id': 'int64', 'ts': 'timestamp', 'k': 'string', 'v': 'int64', 'u': 'int64'}
TABLE_TYPES = {'k': 'string', 'name': 'string', 'factor': 'int64'}


class Refused(Exception):
    pass


class EditedJob:
    """Reads the followed source 'in', which has these `splits`, and looks up the rows of `table` in 'dim'.

    `results` has the rows of each sink, and `failed` counts the dead letters. With a `sample`, types are guessed.
    """

    def __init__(self, sql, table=(), splits=(), sample=None):
        self._table, self._splits, self._sample = table, splits, sample
        self._generation = self._versions = self._snapshot_start = 0
        self._snapshot, self._is_opened = None, False
        self.log, self.results, self.failed, self.postpones = [], {}, 0, False
        self._sql, self._queries = sql, self._compile(sql, {}, None)
        self.restart()
        self._send_table()

    def _load(self, sql, stored):
        process = LocalProcess(f'from rainstorm.api import script\nscript.declare_script({sql!r}, {{}}, {FOLLOW})')
        process.has_batch = lambda _, is_combining=False: self.postpones and not is_combining
        ((described, _),) = process.ask({'kind': 'sources', 'split': ['in'] * bool(self._splits), 'queries': stored})
        return process, described

    def _compile(self, sql, stored, edit):
        process, described = self._load(sql, stored)
        facts = {'partitions': [], 'envelope': False}
        sampled = {'sample': [0, len(self._sample)], 'isAll': True} if self._sample else {'types': STREAM_TYPES}
        sources = {
            'in': {**facts, 'follow': True, **(sampled if not stored else {})},
            'dim': {**facts, 'follow': False, 'isReloaded': True, 'types': TABLE_TYPES},
        }
        request = {
            'kind': 'compile',
            'sources': sources,
            'clocks': described.get('clocks', []),
            'stored': {step: query['binding'] for step, query in stored.items()},
            'digests': {step: query['digest'] for step, query in stored.items()},
        }
        ((compiled, _),) = process.ask({**request, **({'edit': edit} if edit else {})}, self._sample or b'')
        assert 'error' not in compiled, compiled
        return {query['step']: query for query in compiled['queries']}

    def _opened(self, sql, queries):
        """A new process, and its `open` frame."""
        process, described = self._load(sql, queries)
        [part] = described['plan']
        self._sinks = [output['name'] for output in part['outputs']]
        self._sources = part['sources']
        inputs = [{'source': name, 'name': name, 'records': {'format': 'lines'}} for name in self._sources]
        wanted = {'name': part['name'], 'plan': PLAN, 'outputs': part['outputs']}
        members = {'followed': ['in'], 'reloaded': self._sources[1:], 'state': True, 'dataFormat': 4}
        return process, {'part': wanted, 'inputs': inputs, 'queries': queries, **members}

    def restart(self):
        """Starts a process that knows only the log."""
        self._process, opening = self._opened(self._sql, self._queries)
        self._process.ask({'kind': 'open', **opening})
        for entry in self.log:
            self._process.ask({'kind': 'restore'}, entry)
        self._process.ask({'kind': 'confirm', 'last': True})
        self._snapshot = None

    def edit(self, sql, drop=(), repair=''):
        """Returns the action for each view and output, and sets `details`. Raises Refused, and then changes nothing."""
        queries = self._compile(sql, self._queries, {'dropped': list(drop), 'repair': repair})
        process, opening = self._opened(sql, queries)
        check = {'kind': 'check', 'open': opening, 'sizes': [*map(len, self.log)], 'last': True, 'reportsEdits': True}
        checked, _ = process.ask(check, b''.join(self.log))[-1]
        reports = checked.get('edits', [])
        if obstacles := [obstacle for report in reports for obstacle in report['obstacles']]:
            raise Refused('\n'.join(f'{obstacle["problem"]}; {obstacle["remedy"]}' for obstacle in obstacles))
        self._sql, self._queries, self._generation = sql, queries, self._generation + 1
        parts = [part for report in reports for part in (*report['views'], *report['outputs'])]
        self.details = {part['name']: part['detail'] for part in parts}
        self.restart()
        self._send_table()
        return {part['name']: part['action'] for part in parts}

    @property
    def binding(self):
        return self._process.worker.built.queries[0].state.binding

    @property
    def stored_bytes(self):
        return sum(len(query['binding']) for query in self._queries.values())

    def _send_table(self):
        if 'dim' in self._sources:
            self._versions += 1
            version = {'generation': self._generation, 'count': self._versions}
            self._batch(1, self._table, {'table': version})
            self._ask({'records': 1, 'input': 1, 'marker': True, 'notice': {'table': {**version, 'complete': True}}})

    def send(self, rows, split=None, loses_answer=False):
        """With `loses_answer`, the process dies before its commit, and a new one gets the batch again."""
        notice = {'split': split, **({} if self._is_opened else {'opened': list(self._splits)})} if split else None
        self._is_opened = True
        if loses_answer:
            self._batch(0, rows, notice, commits=False)
            self.restart()
        self._batch(0, rows, notice)

    def _batch(self, number, rows, notice, commits=True):
        data = ''.join(f'{json.dumps(row)}\n' for row in rows).encode()
        self._ask({'records': len(rows), 'input': number, **({'notice': notice} if notice else {})}, data, commits)

    def end(self):
        self._ask({'kind': 'end'}, b'')
        return self.results

    def _ask(self, head, data=b'\n', commits=True):
        answers = self._process.ask({'kind': 'batch', 'generation': self._generation, **head}, data)
        for answer, results in answers if commits else ():
            self.failed += len(answer.get('failed', ()))
            size = len(results) - answer.get('state', 0)
            self.log += [results[size:]] if results[size:] else []
            sections = sections_in(results[:size]) if self._sinks[1:] else [(0, 0, 0, results[:size])]
            for output, _, _, lines in sections:
                self.results.setdefault(self._sinks[output], []).extend(map(json.loads, lines.splitlines()))

    def continue_snapshot(self):
        """Requests one more part. A complete snapshot replaces the log up to where it began."""
        if self._snapshot is None:
            self._snapshot, self._snapshot_start = [], len(self.log)
        ((answer, part),) = self._process.ask({'kind': 'snapshot'})
        if part:
            self._snapshot.append(part)
            return
        if not answer.get('postponed'):
            self.log = self._snapshot + self.log[self._snapshot_start :]
        self._snapshot = None
