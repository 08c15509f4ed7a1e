"""A followed view that compares with `current_date`, over a table that does not change."""

from __future__ import annotations

import signal
import subprocess
import time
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


def idle_share(executable: str, port: int, folder: Path, seconds: float) -> float:
    """The share of a core that all processes of the job use. The new database is named after `folder`."""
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
                time.sleep(SETTLING_SECONDS)
                before = cpu_seconds_of(process_tree(job.pid))
                time.sleep(seconds)
                used = cpu_seconds_of(process_tree(job.pid)) - before
                is_equal = sorted(database.execute('TABLE shown')) == sorted(database.execute('TABLE recent'))
                if job.poll() is not None or not is_equal:
                    raise SystemExit('the job has failed, or its table differs from the view')
                return used / seconds
            finally:
                job.send_signal(signal.SIGINT)
