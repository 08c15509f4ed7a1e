"""The TPC-H queries follow PostgreSQL tables that keep changing, while the engine is killed. DuckDB judges them.

1. A query whose result has a key writes a table, or for every other query and seed a file of changes.
2. The first kill comes when the job has begun to copy its tables. Each later one comes after the present process has
   changed the result, and moments after further transactions.
3. While a query reads a single table, every state of its result table must be the answer after some transaction.
"""

import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from datetime import date
from functools import partial
from pathlib import Path

import duckdb
import psycopg
from followed import ROOT, Job, Mismatch, ResultFile, difference, parser_for, run_series
from tpch_tables import KEYS, create_statement, transactions

SERVERS = ROOT / 'test/servers'
ROUNDS_MAX = 20


def canonical(values):
    """Numbers keep twelve digits, because the last ones of a floating-point quotient may differ."""
    return tuple(str(one) if one is None or isinstance(one, (str, date)) else f'{float(one):.12g}' for one in values)


def with_sources(query, url):
    """The query with URLs in place of the names of its tables, and those names."""
    (tree,) = duckdb.connect().execute('SELECT json_serialize_sql(?)', [query]).fetchone()
    places = []

    def visit(node):
        if node.get('type') == 'BASE_TABLE' and node['table_name'] in KEYS:
            places.append((node['query_location'], node['table_name']))
        return node

    json.loads(tree, object_hook=visit)
    for start, table in sorted(set(places), reverse=True):
        query = f"{query[:start]}'{url}/{table}'{query[start + len(table) :]}"
    return query, sorted({table for _, table in places})


class Tables:
    """The same tables in PostgreSQL and in DuckDB. `answers` has the query's result after each transaction."""

    def __init__(self, data, url, names, query):
        self.postgres, self._duck = psycopg.connect(url, autocommit=True), duckdb.connect(config={'threads': 1})
        self._names, self._query = names, query
        for name in names:
            self._both([create_statement(data, name), f'CREATE TABLE {name}_deleted AS SELECT * FROM {name}'])
            self._duck.execute(f"COPY {name} FROM '{data / name}.csv' (HEADER)")
            with self.postgres.cursor().copy(f'COPY {name} FROM STDIN (FORMAT csv, HEADER)') as copy:
                copy.write((data / f'{name}.csv').read_bytes())
            key = KEYS[name]
            if name == 'partsupp':  # with few suppliers, the generator repeats some
                repeated = f'SELECT {key} FROM {name} GROUP BY {key} HAVING count(*) > 1'
                self._both([f'DELETE FROM {name} WHERE ({key}) IN ({repeated})'])
            self.postgres.execute(f'ALTER TABLE {name} ADD PRIMARY KEY ({key})')
        self.commits = 0
        self.answers = [self._answer()]

    def _both(self, statements):
        with self.postgres.transaction():
            for statement in statements:
                self.postgres.execute(statement)
                self._duck.execute(statement)

    def _answer(self):
        return Counter(map(canonical, self._duck.execute(self._query).fetchall()))

    def change(self, rng, after_each=lambda: None):
        """Updates, deletes and inserts rows of every table. Only a single table has an answer for each transaction."""
        for statements in transactions(self._names, rng):
            self._both(statements)
            self.commits += 1
            if len(self._names) == 1:
                self.answers.append(self._answer())
            after_each()
        self.answers.append(self._answer())

    def change_until_unlike(self, rows, rng):
        for _ in range(ROUNDS_MAX):
            self.change(rng)
            if self.answers[-1] and self.answers[-1] != rows:
                return
        raise Mismatch('the transactions do not change the answer, so the trial would prove nothing')

    def has_slot(self):
        return self.postgres.execute('SELECT 1 FROM pg_replication_slots WHERE database = current_database()').rowcount

    def result_rows(self, is_checked):
        if self.postgres.execute("SELECT to_regclass('result')").fetchone() == (None,):
            return Counter()
        rows = Counter(map(canonical, self.postgres.execute('SELECT * FROM result')))
        if is_checked and rows and rows not in self.answers:  # (3)
            raise Mismatch(f'the result is not the answer after any transaction: {list(rows)[:2]}')
        return rows


def trial(options, server, name, folder, rng):
    url, query = f'{server}/{name}', (options.tpch / f'{name}.sql').read_text()
    text, names = with_sources(query, url)
    (folder / f'{name}.sql').write_text(text)
    with psycopg.connect(f'{server}/postgres', autocommit=True) as admin:
        admin.execute(f'CREATE DATABASE {name}')
    tables = Tables(options.tpch, url, names, query)
    is_table = len(names) == 1 or (int(name[1:]) + options.seed) % 2 == 0
    if is_table:  # (1)
        plan = subprocess.run(
            [options.executable, 'plan', f'{name}.sql', '--follow'], cwd=folder, capture_output=True, text=True
        )
        is_table = not re.search(r'^ +key +none', plan.stdout, re.MULTILINE)
    changes = ResultFile(folder / 'changes.jsonl', lambda row: canonical(row.values()))
    rows = partial(tables.result_rows, len(names) == 1) if is_table else changes.rows
    sink = f'{url}/result' if is_table else 'changes.jsonl'
    with tables.postgres, Job(options.executable, folder, name, sink) as job:
        job.start()
        job.wait_until(tables.has_slot, 'a replication slot')
        time.sleep(rng.uniform(0, 1))
        job.kill()  # (2)
        for is_killed in [True] * options.kills + [False]:
            before = rows()
            tables.change_until_unlike(before, rng)
            job.start()
            job.wait_until(lambda before=before: rows() != before, 'a new result')
            tables.change(rng, rows)
            if is_killed:
                time.sleep(rng.uniform(0, 0.3))
                job.kill()
        tables.change_until_unlike(tables.answers[-1], rng)
        expected = tables.answers[-1]
        job.wait_until(lambda: rows() == expected, lambda: f'the answer: {difference(rows(), expected)}')
        job.stop()
        if rows() != expected:
            raise Mismatch(f'after the job was stopped, {difference(rows(), expected)}')
    form = 'a table' if is_table else 'changes'
    return job.kills, f'{sum(expected.values())} rows as {form}, {tables.commits} transactions'


def free_port():
    with socket.socket() as probe:
        probe.bind(('127.0.0.1', 0))
        return probe.getsockname()[1]


def main():
    parser = parser_for(__doc__, [f'q{n}' for n in range(1, 23)])
    parser.add_argument('--tpch', type=Path, help='a folder with TABLE.csv and qN.sql (default: test/servers/tpch.sh)')
    parser.add_argument('--port', type=int, help="for the test's own PostgreSQL server")
    options = parser.parse_args()
    options.tpch = options.tpch or Path(subprocess.check_output([SERVERS / 'tpch.sh'], text=True).strip())
    port, os.environ['PGPASSWORD'] = options.port or free_port(), 'test-secret'
    with tempfile.TemporaryDirectory(prefix='rainstorm-tpch-') as folder:
        subprocess.run([SERVERS / 'postgres.sh', 'start', str(port), folder], check=True)
        try:
            return run_series(options, partial(trial, options, f'postgres://test@127.0.0.1:{port}'))
        finally:
            subprocess.run([SERVERS / 'postgres.sh', 'stop', folder], check=True)


if __name__ == '__main__':
    sys.exit(main())
