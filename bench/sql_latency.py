"""The time from changing a followed table until the new results of a grouped sum are durable.

    python3 bench/sql_latency.py bin/rainstorm [--keys 100000] [--changes 1] [--samples 300] [--upserts]

The table is a JSON Lines file with a row for each key. Each sample appends some rows for random keys and waits for
their results in the output file, which gets only durable output. A random pause of up to 0.1 s follows. So a time
includes noticing the append, the query, the sync of the log, and writing the file. It leaves out databases and topics.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from timed_jobs import without_rest

QUERY = "SELECT account, count(*) AS n, sum(cents) AS total FROM 'in.jsonl' GROUP BY 1"
WARM_UP_SAMPLES = 10
POLL_SECONDS = 0.001


def row(key: int, cents: int) -> str:
    return f'{{"id":{key},"account":{key},"cents":{cents}}}\n'


def lines_of(path: Path, job: subprocess.Popen[bytes]) -> Iterator[bytes]:
    """Follows a file for as long as the job runs."""

    def pause() -> None:
        if job.poll() is not None:
            raise SystemExit(f'the job exited with {job.returncode}')
        time.sleep(POLL_SECONDS)

    while not path.exists():
        pause()
    with open(path, 'rb') as file:
        while True:
            line = file.readline()
            while not line.endswith(b'\n'):
                pause()
                line += file.readline()
            yield line


def sample_times(options: argparse.Namespace, table: BinaryIO, results: Iterator[bytes]) -> list[float]:
    rng, totals, times = random.Random(1), dict[int, int](), []
    for number in range(WARM_UP_SAMPLES + options.samples):
        keys, cents = rng.sample(range(options.keys), options.changes), 2 + number
        expected = {key: cents if options.upserts else totals.get(key, 1) + cents for key in keys}
        totals.update(expected)
        began = time.perf_counter()
        table.write(''.join(row(key, cents) for key in keys).encode())
        lines = [next(results) for _ in keys]
        times.append(time.perf_counter() - began)
        found = {one['account']: one['total'] for one in (json.loads(line)['after'] for line in lines)}
        if found != expected:
            raise SystemExit(f'the results are {found} instead of {expected}')
        time.sleep(rng.uniform(0, 0.1))
    return times


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('--keys', type=int, default=100_000)
    parser.add_argument('--changes', type=int, default=1, help='rows in each sample')
    parser.add_argument('--samples', type=int, default=300)
    parser.add_argument('--upserts', action='store_true', help='a row replaces that of its key instead of adding to it')
    options = parser.parse_args()
    command = [options.executable, 'sql', QUERY, '--follow', '--to', 'out.jsonl', '--data', 'data', '--quiet']
    command += without_rest(options.executable)
    with tempfile.TemporaryDirectory(prefix='rainstorm-sql-') as name:
        with open(Path(name, 'in.jsonl'), 'w') as file:
            file.writelines(row(key, 1) for key in range(options.keys))
        began = time.perf_counter()
        with subprocess.Popen(command + ['--key', 'in.jsonl=id'] * options.upserts, cwd=name) as job:
            try:
                results = lines_of(Path(name, 'out.jsonl'), job)
                for _ in range(options.keys):
                    next(results)
                print(f'{options.keys:,} keys loaded in {time.perf_counter() - began:.1f} s', flush=True)
                with open(Path(name, 'in.jsonl'), 'ab', buffering=0) as table:
                    times = sample_times(options, table, results)
            finally:
                job.kill()
    first, times = max(times[:WARM_UP_SAMPLES]), sorted(times[WARM_UP_SAMPLES:])
    print(f'the slowest of the first {WARM_UP_SAMPLES} samples after the load: {1000 * first:.0f} ms')
    figures = (f'p{share} {1000 * times[(len(times) - 1) * share // 100]:.0f} ms' for share in (50, 90, 99, 100))
    print(f'{options.samples} samples of {options.changes} changes: {", ".join(figures)}')


if __name__ == '__main__':
    main()
