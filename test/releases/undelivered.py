"""Kills the last release while a query has undelivered results, and lets the current build resume the job.

`copy` commits its results batch by batch, and `sort` has one flush that leaves in parts. DuckDB computes the expected
rows. A file must have them in their order.
"""

import argparse
import os
import re
import signal
import sqlite3
import subprocess
import sys
from collections import Counter
from contextlib import closing
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import duckdb

ROWS = 700_000
INPUT = f"""
    SELECT n AS id, (hash(n) % 9000)::BIGINT AS cents, 'n' || md5(n::VARCHAR) || if(n % 1000 = 0, ', "x"', '') AS note
    FROM range({ROWS}) AS numbers(n)
"""
QUERIES = {'copy': "FROM '../in.csv'", 'sort': "FROM '../in.csv' ORDER BY cents, id"}
FILES = ('out.csv', 'out.csv.gz', 'out.jsonl', 'out.parquet')
TABLES = ('sqlite:out.db/orders', 'delta://out', 'iceberg://shop/orders?warehouse=out')
ROOT = Path(__file__).resolve().parents[2]
LAKE_TOOLS = subprocess.check_output([ROOT / 'test/servers/table-formats.sh', 'bin'], text=True).strip()
LAKE_PYTHON = Path(LAKE_TOOLS, 'python3')
RUN_SECONDS_MAX = 600


def run(executable, folder, query, sink, failpoint=''):
    variables = {**os.environ, 'PYTHON': str(LAKE_PYTHON), 'RAINSTORM_FAILPOINT': failpoint}
    command = [executable, 'sql', query, '-o', sink]
    options = {'input': '', 'capture_output': True, 'text': True, 'timeout': RUN_SECONDS_MAX}
    return subprocess.run(command, cwd=folder, env=variables, check=False, **options)


def written_rows(database, folder, sink):
    if sink.startswith('sqlite:'):
        with closing(sqlite3.connect(folder / 'out.db')) as table:
            return table.execute('SELECT id, cents, note FROM orders').fetchall()
    file = sink
    if '://' in sink:
        subprocess.run([LAKE_PYTHON, ROOT / 'bench/everyday/programs/loads.py', 'as_parquet'], cwd=folder, check=True)
        file = 'table.parquet'
    return database.execute(f"SELECT id, cents, note FROM '{folder / file}'").fetchall()


def failpoints_for(sink):
    """A file's job dies after every second commit in turn, and a table's around its first delivery."""
    if sink in TABLES:
        return ['delivery.before-append:1', 'delivery.appended-not-logged:1']
    return (f'task.logged-not-acked:{number}' for number in count(2, 2))


def resumed_problem(executable, database, folder, query, sink):
    resumed = run(executable, folder, query, sink)
    if resumed.returncode != 0 or 'resum' not in resumed.stderr:
        return f'the job did not resume: {resumed.stderr}'
    expected = database.execute(query.replace('..', str(folder.parent))).fetchall()
    written = written_rows(database, folder, sink)
    is_equal = sorted(written) == sorted(expected) if sink in TABLES else written == expected
    return None if is_equal else f'the {len(written)} rows differ from the {len(expected)} expected ones'


def outcomes(options, database, parent, query, sink):
    """Each failpoint with its problem, or None. They end where the release has finished before one."""
    for number, failpoint in enumerate(failpoints_for(sink)):
        with TemporaryDirectory(dir=parent) as folder:
            killed = run(options.release, folder, query, sink, failpoint)
            if killed.returncode == -signal.SIGKILL:
                yield failpoint, resumed_problem(options.executable, database, Path(folder), query, sink)
                continue
            if killed.returncode != 0 or number == 0 or sink in TABLES:
                yield failpoint, f'the release did not reach the failpoint: {killed.stderr}'
            return


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('release', type=os.path.abspath)
    parser.add_argument('pattern', nargs='?', default='')
    options = parser.parse_args()
    cases = [(name, sink) for name in QUERIES for sink in (*FILES, *TABLES)]
    tally = Counter()
    with TemporaryDirectory() as parent, duckdb.connect() as database:
        database.execute(f"SET enable_progress_bar = false; COPY ({INPUT}) TO '{parent}/in.csv'")
        for name, sink in cases:
            if not re.search(options.pattern, f'{name} {sink}'):
                continue
            for failpoint, problem in outcomes(options, database, parent, QUERIES[name], sink):
                print(f'{name} {sink} {failpoint}: {problem or "exact"}', flush=True)
                tally['failed' if problem else 'passed'] += 1
    print(f'{tally["passed"]} passed, {tally["failed"]} failed')
    sys.exit(1 if tally['failed'] or not tally['passed'] else 0)


if __name__ == '__main__':
    main()
