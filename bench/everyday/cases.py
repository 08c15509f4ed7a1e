"""Each case is a command of RainStorm, and one of the tool that a user would pick instead. Both write `output`."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

PROGRAMS = Path(__file__).resolve().parent / 'programs'
_LAKE_TOOLS = PROGRAMS.parents[2] / 'test/servers/table-formats.sh'
LAKE_PYTHON = f'{subprocess.check_output([_LAKE_TOOLS, "bin"], text=True).strip()}/python3'


class Case(NamedTuple):
    """`arguments` follow the executable. `python` runs the job's Python processes."""

    arguments: list[str]
    peer_name: str
    peer: list[str]
    output: str
    python: str = sys.executable


def _query(query: str, output: str = 'out.csv', for_duckdb: str | None = None) -> Case:
    statements = f"SET enable_progress_bar = false; COPY ({for_duckdb or query}) TO '{output}'"
    peer = [sys.executable, '-c', 'import duckdb, sys; duckdb.execute(sys.argv[1])', statements]
    return Case(['sql', query, '-o', output], 'DuckDB', peer, output)


def _load(query: str, sink: str, peer_name: str, function: str, output: str, python: str = sys.executable) -> Case:
    peer = [python, str(PROGRAMS / 'loads.py'), function]
    return Case(['sql', query, '-o', sink], peer_name, peer, output, python)


def _step(name: str, source: str = 'orders.csv') -> Case:
    arguments = ['run', str(PROGRAMS / 'steps.py'), source, '-o', 'out.csv', '--env', f'STEP={name}']
    return Case(arguments, 'a loop', [sys.executable, str(PROGRAMS / 'loops.py'), name, source], 'out.csv')


def _sum_over(source: str) -> Case:
    return _query(f"SELECT buyer, sum(cents) AS cents FROM '{source}' GROUP BY 1")


_WINDOWS = 'SELECT {} AS minute, count(*) AS orders, sum(cents) AS cents FROM {} GROUP BY 1'

CASES = {
    'sum-csv': _sum_over('orders.csv'),
    'sum-gzip': _sum_over('orders.csv.gz'),
    'sum-zstd': _sum_over('orders.csv.zst'),
    'sum-small-files': _sum_over('parts/*.csv'),
    'filter': _query("FROM 'orders.csv' WHERE cents < 3000"),
    'copy-to-jsonl': _query("FROM 'orders.parquet'", 'out.jsonl'),
    'copy-to-parquet': _query("FROM 'orders.jsonl'", 'out.parquet'),
    'windows': _query(
        _WINDOWS.format('window_start', "tumble(timed('orders.csv', 'placed'), placed, INTERVAL '1 minute')"),
        for_duckdb=_WINDOWS.format("date_trunc('minute', placed)", "'orders.csv'"),
    ),
    'median': _query(
        "SELECT cents % 50 AS kind, median(id) AS id, count(DISTINCT buyer) AS n FROM 'orders.jsonl' GROUP BY 1"
    ),
    'top-three': _query("FROM 'orders.parquet' QUALIFY row_number() OVER (PARTITION BY buyer ORDER BY cents, id) <= 3"),
    'join': _query("FROM 'orders.csv' JOIN 'users.csv' USING (buyer)"),
    'sort': _query("FROM 'orders.csv' ORDER BY cents, id"),
    'many-groups': _query("SELECT note, sum(cents) AS cents FROM 'orders.csv' GROUP BY 1"),
    'lag': _query("SELECT id, lag(cents) OVER (PARTITION BY buyer ORDER BY id) AS previous FROM 'orders.csv'"),
    'from-sqlite': _load("FROM 'sqlite:orders.db/orders'", 'out.csv', 'sqlite3', 'from_sqlite', 'out.csv'),
    'into-sqlite': _load(
        "SELECT id, buyer, cents, note FROM 'orders.csv'", 'sqlite:out.db/orders', 'sqlite3', 'into_sqlite', 'out.db'
    ),
    'into-delta': _load("FROM 'orders.parquet'", 'delta://out', 'deltalake', 'into_delta', 'out', LAKE_PYTHON),
    'into-iceberg': _load(
        "FROM 'orders.parquet'", 'iceberg://shop/orders?warehouse=out', 'pyiceberg', 'into_iceberg', 'out', LAKE_PYTHON
    ),
    'python-filter': _step('filter'),
    'python-transform': _step('transform'),
    'python-aggregate': _step('aggregate'),
    'python-gzip': _step('aggregate', 'orders.csv.gz'),
    'python-unique': _step('unique'),
    'python-process': _step('process'),
    'python-join': _step('join'),
    'python-timers': _step('timers'),
    'python-timed-join': _step('timed-join'),
    'job-file': Case(['run', 'grep.yaml'], 'grep', ['sh', '-c', 'grep -e ^id -e ,u1 orders.csv > out.csv'], 'out.csv'),
}
