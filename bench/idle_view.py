"""A followed view that compares with `current_date`, over a table that does not change."""

from __future__ import annotations

import argparse
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psycopg  # type: ignore[import-not-found]
from process_usage import cpu_seconds_of, process_tree

SCHEMA = """
CREATE TABLE orders (id bigint PRIMARY KEY, shop integer, created timestamptz, cents integer);
INSERT INTO orders SELECT n, n % 50, now() - n * interval '1.8 s', n % 9001 FROM generate_series(1, 1500000) n;
CREATE VIEW recent AS SELECT shop, sum(cents) AS cents FROM orders WHERE created::date >= current_date - 30 GROUP BY 1
"""
POLL_SECONDS = 0.5
# The job writes a snapshot and releases memory after its first results.
SETTLING_SECONDS = 30


@contextmanager
def _idle_job(executable: str, port: int, folder: Path) -> Iterator[int]:
    """Yields the job's process id once it has results. The new database is named after `folder`."""
    server = f'postgres://test@127.0.0.1:{port}'
    with psycopg.connect(f'{server}/postgres', autocommit=True) as connection:
        connection.execute(f'CREATE DATABASE {folder.name}'.encode())
    folder.mkdir()
    url = f'{server}/{folder.name}'
    command = [executable, 'sql', f"FROM '{url}/recent'", '--follow', '--quiet', '--to', f'{url}/shown']
    with psycopg.connect(url, autocommit=True) as database:
        database.execute(SCHEMA)
        with subprocess.Popen(command, cwd=folder) as job:
            try:
                while database.execute("SELECT to_regclass('shown')").fetchone() == (None,) and job.poll() is None:
                    time.sleep(POLL_SECONDS)
                yield job.pid
                is_equal = sorted(database.execute('TABLE shown')) == sorted(database.execute('TABLE recent'))
                if job.poll() is not None or not is_equal:
                    raise SystemExit('the job has failed, or its table differs from the view')
            finally:
                job.send_signal(signal.SIGINT)


def idle_shares(executables: dict[str, str], options: argparse.Namespace, folder: Path) -> dict[str, list[float]]:
    """For each executable and round, the share of a core that all processes of the job use."""
    shares: dict[str, list[float]] = {side: [] for side in executables}
    with ExitStack() as running:
        jobs = {
            side: running.enter_context(_idle_job(executable, options.port, folder / f'idle_{side}'))
            for side, executable in executables.items()
        }
        time.sleep(SETTLING_SECONDS)
        for _ in range(options.rounds):
            before = {side: cpu_seconds_of(process_tree(pid)) for side, pid in jobs.items()}
            time.sleep(options.seconds)
            for side, pid in jobs.items():
                shares[side].append((cpu_seconds_of(process_tree(pid)) - before[side]) / options.seconds)
    return shares
