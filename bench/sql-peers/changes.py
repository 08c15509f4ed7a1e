"""A join and a grouped sum over changing orders, in RainStorm's SQL and in Pathway.

    bench/sql-peers/install.sh
    dist/sql-peers/bin/python bench/sql-peers/changes.py bin/rainstorm [--changes 1000000] [--regions 1000] [--rounds 3]

Both follow their input files and write the changes of the result as they go. A time lasts from the start of the process
until these changes add up to DuckDB's batch answer. The two take turns. Only RainStorm survives a kill.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import median
from typing import Any

from inputs import cached, order_changes

QUERY = """SELECT region, count(*) AS n, sum(cents) AS total
    FROM 'changes.jsonl' AS o JOIN 'customers.csv' AS c ON o.customer = c.number GROUP BY 1"""
POLL_SECONDS = 0.02
SECONDS_MAX = 240

Row = tuple[str, int, int]


def row_of(fields: dict[str, Any]) -> Row:
    return fields['region'], fields['n'], fields['total']


def weighted_rows(line: bytes) -> Iterator[tuple[Row, int]]:
    change = json.loads(line)
    if 'diff' in change:  # Pathway's form
        yield row_of(change), change['diff']
    else:
        yield from ((row_of(change[side]), weight) for side, weight in (('before', -1), ('after', 1)) if change[side])


def measure(command: Sequence[str], data: Path, output: Path) -> tuple[float, int]:
    """The wall seconds until the result is right, and the number of rows that were added or retracted on the way."""
    missing = Counter(row_of(json.loads(line)) for line in (data / 'expected.jsonl').read_text().splitlines())
    began, offset, count = time.perf_counter(), 0, 0
    with subprocess.Popen(command, cwd=data, stdin=subprocess.DEVNULL) as job:
        try:
            while missing:
                time.sleep(POLL_SECONDS)
                seconds = time.perf_counter() - began
                if job.poll() is not None or seconds > SECONDS_MAX:
                    raise SystemExit(f'{command[:2]} did not reach the right result: {len(missing)} rows differ')
                for line in new_lines(output, offset):
                    offset += len(line) + 1
                    for row, weight in weighted_rows(line):
                        count += 1
                        missing[row] -= weight
                        if not missing[row]:
                            del missing[row]
        finally:
            job.kill()
    return seconds, count


def new_lines(path: Path, offset: int) -> list[bytes]:
    if not path.exists():
        return []
    with open(path, 'rb') as file:
        file.seek(offset)
        return file.read().split(b'\n')[:-1]


def run_both(options: argparse.Namespace, data: Path) -> list[tuple[float, int]]:
    with tempfile.TemporaryDirectory(prefix='rainstorm-sql-') as work:
        ours, theirs = Path(work, 'rainstorm.jsonl'), Path(work, 'pathway.jsonl')
        command = [options.executable, 'sql', QUERY, '--changes', 'changes.jsonl', '--key', 'changes.jsonl=id']
        command += ['--follow', '--to', str(ours), '--data', f'{work}/data', '--quiet']
        peer = [sys.executable, str(Path(__file__).resolve().with_name('pathway_job.py')), str(theirs)]
        for folder in (data, data / 'changes'):
            cached(folder)
        return [measure(command, data, ours), measure([*peer, str(options.commit_ms)], data, theirs)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('--changes', type=int, default=1_000_000)
    parser.add_argument('--regions', type=int, default=1000, help='rows in the result, up to 50000')
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--threads', type=int, default=2, help="Pathway's")
    parser.add_argument('--commit-ms', type=int, default=500, help="Pathway's autocommit_duration_ms")
    options = parser.parse_args()
    os.environ.pop('PYTHONUNBUFFERED', None)
    os.environ['PATHWAY_THREADS'] = str(options.threads)
    data = order_changes(options.changes, options.regions)
    rounds = [run_both(options, data) for _ in range(options.rounds)]
    for name, runs in zip(('RainStorm', 'Pathway'), zip(*rounds)):
        seconds, rows = map(median, zip(*runs))
        print(f'{name:10} {seconds:6.2f} s, {rows:,.0f} rows added or retracted')
    print(f'{median(theirs[0] / ours[0] for ours, theirs in rounds):.2f} times as fast')


if __name__ == '__main__':
    main()
