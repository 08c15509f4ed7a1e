"""One task of a job over a table, with a log from which a new process recovers, and a sink that applies its results."""

import json
import tempfile
from collections.abc import Sequence
from typing import Any

from local_process import LocalProcess

Row = dict[str, Any]
Head = dict[str, Any]


class TableTask:
    """`rows` are those that a reader of the sink sees, and `written` all results that the sink has received."""

    def __init__(self, script: str, memory: int | None = None) -> None:
        self.rows: dict[tuple[Any, ...], Row] = {('of an earlier run',): {}}
        self.written: list[Row] = []
        self.letters: list[Head] = []
        self.outages: list[Any] = []
        self.is_postponed = False
        self._uncommitted = dict(self.rows)
        self._log: list[bytes] = []
        self._memory = memory
        self.start(script)

    def start(self, script: str | None = None, commits: int | None = None) -> None:
        """Starts a process, as after a crash or an update. It dies again after so many `commits` of outdated rows."""
        self._script: str = script or self._script
        self._process = LocalProcess(self._script)
        stream = self._process.stream
        (part,), (sink,) = stream['plan'], stream['sinks']
        self._key = sink['options'].get('keyBy', [])
        self._inputs = [source['name'] for source in stream['sources']]
        records = {'format': 'jsonl'}
        feed = {'key': self._key or 'it appends', 'controls': bool(self._key), 'forwarded': False, 'typed': False}
        opening = {
            'kind': 'open',
            'state': True,
            'part': {'name': part['name'], 'plan': {'parallel': False, 'splitSources': []}, 'outputs': part['outputs']},
            'inputs': [{'source': name, 'name': name, 'records': records} for name in self._inputs],
            'sinks': {sink['name']: feed},
            'transactions': {sink['name']: {'replaces': True}} if self._key else {},
            **({} if self._memory is None else {'spill': {'memory': self._memory, 'folder': tempfile.gettempdir()}}),
        }
        self._process.ask(opening)
        for entry in self._log:
            self._process.ask({'kind': 'restore'}, entry)
        self._process.ask({'kind': 'confirm', 'last': True})
        self.is_postponed = True
        while self.is_postponed and commits != 0:
            self._ask({'records': 1, 'marker': True, 'restored': True})
            commits = commits and commits - 1

    def send(self, *records: Row, source: int = 0, ends: bool = True) -> None:
        """Sends the records of one transaction."""
        data = ''.join(f'{json.dumps(record)}\n' for record in records).encode()
        if records:
            self._ask({'input': source, 'records': len(records), 'notice': {'transaction': 'open'}}, data)
        if ends:
            self._ask({'input': source, 'records': 1, 'marker': True, 'notice': {'transaction': 'end'}})

    def retry(self) -> None:
        letters, self.letters = self.letters, []
        data = ''.join(f'{letter["retry"]}\n' for letter in letters).encode()
        self._ask({'records': len(letters), 'retry': True}, data)

    def values(self, *fields: str) -> list[Any]:
        return sorted(row[fields[0]] if len(fields) == 1 else tuple(map(row.get, fields)) for row in self.rows.values())

    def _ask(self, head: Head, data: bytes = b'') -> None:
        for answer, output in self._process.ask({'kind': 'batch', **head}, data):
            if answer['kind'] == 'waiting':
                self.outages.append(answer['outage'])
            if answer['kind'] != 'results':
                continue
            end = len(output) - answer.get('state', 0)
            self._log += [output[end:]] if output[end:] else []
            self.letters += answer.get('failed', ())
            self.is_postponed = answer.get('postponed', False)
            self._apply(output[:end].split(b'\n')[:-1])

    def _apply(self, lines: Sequence[bytes]) -> None:
        for line in lines:
            if line == b'\xffE':
                self.rows = dict(self._uncommitted)
            elif line == b'\xffX':
                self._uncommitted.clear()
            elif line.startswith(b'\xffD'):
                del self._uncommitted[self._key_of(json.loads(line[2:]))]
            elif line != b'\xffB':
                self.written.append(json.loads(line))
                self._uncommitted[self._key_of(self.written[-1])] = self.written[-1]

    def _key_of(self, row: Row) -> tuple[Any, ...]:
        return tuple(row[name] for name in self._key)
