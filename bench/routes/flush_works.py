"""Queries that follow a file. Each change waits for the result of the one before, so each has a flush of its own."""

from __future__ import annotations

import json
import shutil
import signal
from collections.abc import Sequence
from datetime import datetime, timedelta
from pathlib import Path

from .jobs import Job, Outcome

FEW_ROWS = 1000
WARM_UP_FLUSHES = 30
FLUSHES = 120
SUM = "SELECT {0}, count(*) AS n, sum(quantity) AS items FROM 'in.jsonl' GROUP BY 1"
VIEWS = [SUM.format(key) for key in ('customer', 'country', 'status', 'id')]


class _Followed:
    """Queries over orders. Each flush gives some orders to a new customer, whom the first query must show."""

    def __init__(self, job: Job, queries: Sequence[str], source: Path | None = None) -> None:
        shutil.copy(source or job.site.orders('orders.jsonl', FEW_ROWS, '*', ''), job.folder / 'in.jsonl')
        script = ''.join(f"COPY ({query}) TO 'out{n}.jsonl';\n" for n, query in enumerate(queries))
        self.command = ('run', job.write('job.sql', script), '--follow', '--freshness', '0')
        self._job = job
        self._output = job.folder / 'out0.jsonl'
        self._lag = 1 if 'timed(' in script else 0  # a window closes with the next change
        self._number = 0

    def flush(self, times: int, changed: int = 1, rows: int = FEW_ROWS) -> None:
        self._job.wait_for(lambda: self._output.exists() and self._output.stat().st_size)
        for _ in range(times):
            self._change([(self._number * changed + n) * 7919 % rows for n in range(changed)])
            self._number += 1

    def _change(self, keys: list[int]) -> None:
        offset = self._output.stat().st_size
        time = datetime(2026, 3, 2) + timedelta(minutes=self._number)
        order = {'customer': f'new{self._number}', 'country': 'DE', 'status': 'paid', 'quantity': 5, 'price': 1.5}
        lines = [json.dumps({'id': key, **order, 'ts': f'{time.isoformat()}.000Z'}) + '\n' for key in keys]
        with open(self._job.folder / 'in.jsonl', 'a') as file:
            file.write(''.join(lines))
        if (shown := self._number - self._lag) >= 0:
            self._job.wait_for(lambda: b'"new%d"' % shown in _read_from(self._output, offset))

    def outcome(self, seconds: float) -> Outcome:
        return Outcome(seconds, sum(map(_net_digest, self._job.folder.glob('out*.jsonl'))), has_startup=False)

    def time_flushes(self, *options: str, changed: int = 1, rows: int = FEW_ROWS) -> Outcome:
        job = self._job
        with job.following(*self.command, *options):
            self.flush(WARM_UP_FLUSHES if job.scale else 0, changed, rows)
            began = job.clock()
            self.flush(int(FLUSHES * job.scale), changed, rows)
            seconds = job.clock() - began
        return self.outcome(seconds)


def _read_from(path: Path, offset: int) -> bytes:
    with open(path, 'rb') as file:
        file.seek(offset)
        return file.read()


def _net_digest(path: Path) -> int:
    """A hash of the rows that remain. The changes themselves depend on how many flushes the first rows took."""
    digest = 0
    for result in map(json.loads, path.read_text().splitlines()):
        before, after = (result['before'], result['after']) if 'op' in result else (None, result)
        digest += hash(str(after)) - hash(str(before))
    return digest


def trickle(job: Job) -> Outcome:
    return _Followed(job, VIEWS[:1]).time_flushes('--key', 'in.jsonl=id')


def trickle_into_views(job: Job) -> Outcome:
    return _Followed(job, VIEWS).time_flushes()


def timed_trickle(job: Job) -> Outcome:
    """Statements that read a watermark cannot keep their plans."""
    windows = "tumble(timed('in.jsonl', 'ts', late := '1s'), ts, INTERVAL '1 second')"
    return _Followed(job, [f'SELECT window_start, customer, max(price) FROM {windows} GROUP BY ALL']).time_flushes()


def changes_of_large_state(job: Job) -> Outcome:
    rows = 5_000_000
    followed = _Followed(job, VIEWS[:1], job.orders('keys.jsonl', rows, 'id, customer, quantity'))
    return followed.time_flushes('--key', 'in.jsonl=id', changed=100, rows=job.scaled(rows))


def resumed_views(job: Job) -> Outcome:
    """From a restart after a kill until the next result. Startup is part of that wait."""
    followed = _Followed(job, VIEWS)
    with job.following(*followed.command, stop=signal.SIGKILL):
        followed.flush(int(2 * FLUSHES * job.scale))
    with job.following(*followed.command):
        began = job.clock()
        followed.flush(1)
        seconds = job.clock() - began
    return followed.outcome(seconds)
