"""Sends a topic with three partitions through timed(), and compares the windows after each frame with a model.

The model is plain Python. One partition is silent for long stretches, and the wall clock moves between frames.
"""

import json
import random
from collections import Counter
from math import inf
from unittest import mock

from local_process import LocalProcess

from . import job as jobs

LATE, IDLE, WINDOW, EPOCH = 3, 6, 10, 1_800_000_000  # seconds
TOPIC, PARTITIONS = 'kafka://broker/in', ('p0', 'p1', 'p2')
TYPES = {'id': 'BIGINT', 'k': 'BIGINT', 'v': 'BIGINT', 'ms': 'BIGINT', 'kind': 'VARCHAR'}
QUERY = f"""
WITH kept AS (FROM '{TOPIC}' WHERE kind <> 'ping'), e AS (SELECT k, v, epoch_ms(ms) AS ts FROM kept)
SELECT k, epoch(ts)::BIGINT // {WINDOW} AS start, count(*) AS n, sum(v) AS total
FROM timed(e, 'ts', late := '{LATE}s', idle := '{IDLE}s') GROUP BY ALL
"""


class Model:
    def __init__(self, is_changing, now):
        self.is_changing, self.rows, self.watermark, self.late = is_changing, {}, -inf, 0
        self.newest, self.active, self.drained = dict.fromkeys(PARTITIONS, -inf), dict.fromkeys(PARTITIONS, now), set()

    def take(self, partition, row, now):
        """A row without `ms` is a delete."""
        self.rows.pop(row['id'], None)
        if 'ms' not in row or row['kind'] == 'ping':
            return
        time = row['ms'] // 1000
        if not self.is_changing and time < max(self.newest[partition] - LATE, self.watermark):
            self.late += 1
        else:
            self.rows[row['id']] = row
        self.newest[partition], self.active[partition] = max(self.newest[partition], time), now

    def advance(self, now):
        """Returns the windows that close."""
        closed = self.windows(self.watermark)
        idle = {one for one in self.drained if now - self.active[one] >= IDLE}
        marks = (max(newest, now - IDLE if one in idle else -inf) for one, newest in self.newest.items())
        self.watermark = max(self.watermark, min(marks) - LATE)
        return {key: values for key, values in self.windows(self.watermark).items() if key not in closed}

    def windows(self, watermark):
        """Those that this watermark closes, as their rows are now."""
        found = {}
        for row in self.rows.values():
            start = row['ms'] // 1000 // WINDOW
            if (start + 1) * WINDOW <= watermark:
                count, total = found.get((row['k'], start), (0, 0))
                found[row['k'], start] = count + 1, total + row['v']
        return found


class CountingTask(jobs.Task):
    def logged(self, answer, data):
        self.job.events['late'] += sum(answer.get('late', {}).values())
        return super().logged(answer, data)


class TopicTrial:
    """Without `is_declared`, the query gets its plan from the first rows."""

    def __init__(self, seed, is_changing, is_declared=True, tasks=1):
        self.rng, self.is_changing, self.is_declared = random.Random(seed), is_changing, is_declared
        options = {'follow': True, 'types': TYPES if is_declared else {}}
        options |= {'keys': {'in': 'id'}, 'changes': ['in']} if is_changing else {}
        script = f'import rainstorm\nrainstorm.sql({QUERY!r}, **{options!r}).to("out")'
        process = LocalProcess(script)
        self.source = process.stream['sources'][0]['name']
        facts = {'follow': True, 'connector': 'kafka', 'envelope': False, 'partitions': [], 'isPartitioned': True}
        ((compiled, _),) = process.ask({'kind': 'compile', 'sources': {self.source: facts}, 'stored': {}})
        members = {'queries': {'sql': compiled['queries'][0]}, 'followed': [self.source], 'unbounded': [self.source]}
        self.events, self.results, self.now, self.ids, self.sizes = Counter(), [], EPOCH, 0, []
        with mock.patch.object(jobs, 'Task', CountingTask), mock.patch.object(jobs.Job, 'task_type', CountingTask):
            self.job = jobs.Job(script, members, tasks, self.rng, self.events, self.take_results)
        self.model = Model(is_changing, self.now)

    def take_results(self, rows, is_complete):
        self.results += rows

    def run(self, frames):
        try:
            self.model.drained = set(PARTITIONS)
            self.exchange(None, [], {'opened': PARTITIONS, 'drained': PARTITIONS})
            for number in range(frames):
                self.now += self.rng.randint(0, 3)
                self.frame(number)
        finally:
            self.job.close()
        return self

    def frame(self, number):
        rng = self.rng
        if rng.random() < 0.25:
            self.exchange(None, [], {})
            return
        partition = rng.choice(PARTITIONS[: 3 if number % 16 > 11 else 2])
        only_pings = rng.random() < 0.3 and self.ids > 0
        rows = [self.row(partition, only_pings) for _ in range(rng.randint(1, 4))]
        is_drained = rng.random() < 0.85
        (self.model.drained.add if is_drained else self.model.drained.discard)(partition)
        self.exchange(partition, rows, {'split': partition, 'drained': [partition] * is_drained})

    def row(self, partition, is_ping):
        rng, self.ids = self.rng, self.ids + 1
        time = self.now + (500 if is_ping else -rng.choice((0, 0, 1, 3, 5, 12)))
        row = {'id': self.ids, 'k': rng.randrange(3), 'v': rng.randrange(100), 'ms': time * 1000, 'p': partition}
        own = [one for one in self.model.rows.values() if one['p'] == partition][-6:]
        if self.is_changing and own and rng.random() < 0.5:
            old = rng.choice(own)
            if rng.random() < 0.25:
                return {'id': old['id']}
            row.update(id=old['id'], ms=rng.choice((old['ms'], old['ms'], row['ms'])))
        return {**row, 'kind': 'ping' if is_ping else 'click'}

    def line(self, row):
        change = {'op': 'u', 'after': row} if 'ms' in row else {'op': 'd', 'before': row}
        return json.dumps(change if self.is_changing else row) + '\n'

    def exchange(self, partition, rows, notice):
        model, late = self.model, self.events['late']
        final, is_drained = {}, partition in model.drained
        emitted = model.windows(model.watermark)
        model.drained.discard(partition)
        for row in rows:
            model.take(partition, row, self.now)
            if self.is_changing and row.get('kind') == 'click':
                final |= model.advance(self.now)
        model.drained.update([partition] * is_drained)
        if self.is_declared or self.ids:
            final |= model.advance(self.now)
        head = {'kind': 'batch', 'records': len(rows)} if rows else jobs.MARKER
        notice = {**notice, 'now': self.now * 1000}
        self.results.clear()
        self.job.send(self.source, {**head, 'notice': notice}, ''.join(map(self.line, rows)).encode())
        self.job.run(until=self.job.tasks)
        expected = [(*key, *values) for key, values in final.items()]
        found = [tuple(row.values()) for row in self.results]
        assert sorted(found) == sorted(expected), f'emitted {found} instead of {expected}'
        if self.is_changing:
            has_missed = model.windows(model.watermark) != emitted | final
            assert (self.events['late'] > late) == has_missed, 'a change of a closed window is counted as late'
        else:
            assert self.events['late'] == model.late, f'{self.events["late"]} late rows instead of {model.late}'
        self.events['window'] += len(found)
        self.measure()

    def measure(self):
        if (process := self.job.reader.process) is not None and process.worker.built.queries[0].state.has_view:
            built = process.worker.built
            assert built.clocks[0].buffer.size == 0, 'rows wait in the clock'
            self.sizes.append(built.queries[0].state.view.state_rows)
