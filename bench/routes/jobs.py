"""Runs and times the jobs of a measurement, and gives them inputs and servers."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from tempfile import mkdtemp
from threading import Lock
from typing import NamedTuple

import duckdb
from process_usage import cpu_seconds_of, process_tree

from .program import NODE

STARTUP_ROWS = 100
POLL_SECONDS = 0.005
ORDERS = """SELECT n AS id, 'c' || hash(n) % 5000 AS customer,
    ['DE', 'FR', 'US', 'GB', 'IT'][1 + n // 7 % 5] AS country,
    ['paid', 'paid', 'new'][1 + n % 3] AS status, 1 + n % 4 AS quantity, (hash(n, 1) % 90000) / 100 AS price,
    strftime(TIMESTAMP '2026-03-01' + to_milliseconds(n * 11 + n * 7919 % 1000), '%Y-%m-%dT%H:%M:%S.%gZ') AS ts
    FROM range({}) AS numbers(n)"""


class Outcome(NamedTuple):
    seconds: float
    results: object
    has_startup: bool = True  # which is then measured and subtracted


class Site:
    """What all jobs share. Inputs and servers are made on first use."""

    def __init__(self, folder: Path, program: Path, port: int, stack: ExitStack) -> None:
        self.folder = folder
        self.program = program
        self._port = port
        self._stack = stack
        self._addresses: dict[object, str] = {}
        self._lock = Lock()

    def orders(self, name: str, rows: int, columns: str, options: str) -> Path:
        path = self.folder / f'{rows}-{name}'
        with self._lock, duckdb.connect() as database:
            if not path.exists():
                database.execute(f"COPY (SELECT {columns} FROM ({ORDERS.format(rows)})) TO '{path}' {options}")
        return path

    def address_of(self, server: Callable[[int], AbstractContextManager[str]]) -> str:
        with self._lock:
            if server not in self._addresses:
                self._addresses[server] = self._stack.enter_context(server(self._port))
        return self._addresses[server]


class Job:
    """One run of a work in a folder of its own. With a `core` it measures CPU time, and otherwise wall time."""

    def __init__(self, site: Site, route_off: str, scale: float, core: int | None) -> None:
        self.site = site
        self.folder = Path(mkdtemp(prefix='job_', dir=site.folder))
        self.scale = scale
        self._core = core
        self._environment = {
            'PYTHON': sys.executable,
            'ROUTE_OFF': route_off,
            'ROUTES_TAKEN': mkdtemp(dir=self.folder),
            'XDG_CACHE_HOME': str(site.folder / 'cache'),
        }

    def __enter__(self) -> Job:
        return self

    def __exit__(self, *_: object) -> None:
        shutil.rmtree(self.folder)

    def has_taken(self, route: str) -> bool:
        return Path(self._environment['ROUTES_TAKEN'], route).exists()

    def scaled(self, rows: int) -> int:
        return max(STARTUP_ROWS, int(rows * self.scale))

    def orders(self, name: str, rows: int, columns: str = '*', options: str = '') -> Path:
        """A shared file of orders. `options` are those of DuckDB's COPY."""
        return self.site.orders(name, self.scaled(rows), columns, options)

    def write(self, name: str, text: str) -> str:
        (self.folder / name).write_text(text)
        return name

    def digest(self, pattern: str) -> object:
        """The number of results in these files, and a hash that ignores their order."""
        if pattern.endswith('.parquet'):
            with duckdb.connect() as database:
                return database.execute(f"SELECT count(*), sum(hash(t)) FROM '{self.folder / pattern}' t").fetchall()
        lines = [line for path in self.folder.glob(pattern) for line in path.read_bytes().splitlines()]
        if self.scale and not lines:
            raise SystemExit(f'the job has no results in {pattern}')
        return len(lines), sum(map(hash, lines))

    def run(self, *arguments: str) -> float:
        return self._timed([NODE, self.site.program, *arguments, '--quiet'])

    def run_plain_python(self, script: str) -> float:
        self._environment['PYTHONPATH'] = str(self.site.program.with_name('operators'))
        return self._timed([sys.executable, script])

    @contextmanager
    def following(self, *arguments: str, stop: int = signal.SIGINT) -> Iterator[None]:
        """Runs a job that never ends. Use `clock` and `wait_for` in the block."""
        with self._start([NODE, self.site.program, *arguments, '--quiet']) as self._process:
            try:
                yield
            finally:
                self._process.send_signal(stop)

    def clock(self) -> float:
        return time.perf_counter() if self._core is None else cpu_seconds_of(process_tree(self._process.pid))

    def wait_for(self, is_done: Callable[[], object], poll_seconds: float = POLL_SECONDS) -> None:
        while not is_done():
            if self._process.poll() is not None:
                raise SystemExit((self.folder / 'log').read_text())
            time.sleep(poll_seconds)

    def _start(self, command: Sequence[str | Path]) -> subprocess.Popen[bytes]:
        pinned = command if self._core is None else ['taskset', '-c', str(self._core), *command]
        with open(self.folder / 'log', 'wb') as log:
            return subprocess.Popen(
                pinned,
                cwd=self.folder,
                env=os.environ | self._environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def _timed(self, command: Sequence[str | Path]) -> float:
        began = time.perf_counter()
        process = self._start(command)
        _, process.returncode, usage = os.wait4(process.pid, 0)
        if process.returncode:
            raise SystemExit((self.folder / 'log').read_text())
        return time.perf_counter() - began if self._core is None else usage.ru_utime + usage.ru_stime
