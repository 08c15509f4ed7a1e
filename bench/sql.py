"""A filter and a grouped sum in SQL, beside DuckDB's batch run and a plain Python loop.

    test/servers/lake-tools.sh run bench/sql.py bin/rainstorm [CASE...] [--rows 10000000] [--rounds 3]

Each variant is a fresh process that writes its results to a file, so start-up counts. The variants take turns, and
their results must be equal. The input is in the page cache. Only RainStorm survives a kill, or reports a bad row.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from statistics import median

KEYS = 50_000
ORDERS = f"""
    SELECT n AS id, TIMESTAMP '2026-01-01' + to_seconds(n) AS placed, 'c' || hash(n) % {KEYS} AS customer,
           ['paid', 'paid', 'paid', 'open', 'void'][1 + (hash(n, 1) % 5)::INT] AS status,
           (1 + hash(n, 2) % 9)::BIGINT AS items, (hash(n, 3) % 100000 / 100)::DOUBLE AS amount
    FROM range({{rows}}) AS numbers(n)"""
TOTALS = "SELECT customer, count(*) AS n, sum(amount) AS total FROM '{}' WHERE status = 'paid' GROUP BY 1"
LOOP = """
import csv, json, sys
totals = {}
with open(sys.argv[1], newline='') as file:
    if sys.argv[1].endswith('csv'):
        rows = csv.reader(file)
    else:
        rows = (row.values() for row in map(json.loads, file))
    for _, _, customer, status, _, amount in rows:
        if status == 'paid':
            total = totals.setdefault(customer, [0, 0.0])
            total[0] += 1
            total[1] += float(amount)
with open('out.jsonl', 'w') as out:
    for customer, (n, total) in totals.items():
        print(json.dumps({'customer': customer, 'n': n, 'total': total}), file=out)
"""
CASES = ('csv', 'jsonl', 'parquet')
# Further cases: the file's name, its rows, the options that write it, and the query.
SHAPES = {
    'quoted': ('orders.csv', ORDERS, r"(FORCE_QUOTE *, NEW_LINE '\r\n')", TOTALS),
    'nested': (
        'orders.jsonl',
        f"SELECT id, placed, customer, status, {{{{'items': items, 'amount': amount}}}} AS cart FROM ({ORDERS})",
        '',
        TOTALS.replace('amount', 'cart.amount'),
    ),
}


def duckdb_copy(query: str, path: str, options: str = '') -> list[str]:
    statements = f"SET enable_progress_bar = false; COPY ({query}) TO '{path}' {options}"
    return [sys.executable, '-c', 'import duckdb, sys; duckdb.execute(sys.argv[1])', statements]


def prepare(case: str, folder: Path, executable: str, rows: int) -> dict[str, list[str]]:
    """Writes the input, and returns the command of each variant."""
    name, orders, options, totals = SHAPES.get(case, (f'orders.{case}', ORDERS, '', TOTALS))
    query = totals.format(name)
    subprocess.run(duckdb_copy(orders.format(rows=rows), name, options), cwd=folder, check=True)
    commands = {
        'RainStorm': [executable, 'sql', query, '--to', 'out.jsonl', '--data', 'data', '--quiet'],
        'DuckDB': duckdb_copy(query, 'out.jsonl'),
    }
    return {**commands, 'loop': [sys.executable, '-c', LOOP, name]} if case in ('csv', 'jsonl') else commands


def measure(command: Sequence[str], folder: Path) -> tuple[float, float, str]:
    """Wall seconds, processor seconds, and a hash of the results in which sums are rounded to cents."""
    began, before = time.perf_counter(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    wall, processor = time.perf_counter() - began, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    if done.returncode != 0:
        raise SystemExit(done.stderr)
    rows = map(json.loads, (folder / 'out.jsonl').read_text().splitlines())
    lines = sorted(str({**row, 'total': round(row['total'] * 100)}) for row in rows)
    subprocess.run(['rm', '-rf', 'out.jsonl', 'data'], cwd=folder, check=True)
    return wall, processor, hashlib.sha256('\n'.join(lines).encode()).hexdigest()[:12]


def compare(case: str, executable: str, rows: int, rounds: int) -> None:
    with tempfile.TemporaryDirectory(prefix='rainstorm-sql-') as name:
        commands = prepare(case, Path(name), executable, rows)
        runs = [{who: measure(command, Path(name)) for who, command in commands.items()} for _ in range(rounds)]
    hashes = {one[2] for run in runs for one in run.values()}
    if len(hashes) > 1:
        raise SystemExit(f'{case}: the results differ: {runs}')
    print(f'{case}, {rows:,} rows, results {hashes.pop()}')
    for who in commands:
        wall, processor = median(run[who][0] for run in runs), median(run[who][1] for run in runs)
        speed = median(run[who][0] / run['RainStorm'][0] for run in runs)
        ratio = '' if who == 'RainStorm' else f'   RainStorm has {speed:.2f} of its speed'
        print(f'  {who:10} {wall:6.2f} s wall {processor:6.2f} s CPU{ratio}', flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('cases', nargs='*', default=CASES, help=f'default: {CASES}; also {tuple(SHAPES)}')
    parser.add_argument('--rows', type=int, default=10_000_000)
    parser.add_argument('--rounds', type=int, default=3)
    options = parser.parse_args()
    for case in options.cases:
        compare(case, options.executable, options.rows, options.rounds)


if __name__ == '__main__':
    main()
