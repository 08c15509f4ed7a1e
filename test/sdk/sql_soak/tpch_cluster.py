"""The TPC-H queries follow PostgreSQL tables on five nodes, while the tables change and nodes are killed.

DuckDB judges each query's file of changes. Every kill comes moments after further transactions, and hits a node that
runs a task of the query. The node is started again once the others have reached the right result without it.
Before the first kill, the soak also reports the share of the query's stored rows that is on the fullest node.
"""

import os
import sys
import tempfile
import time
from collections import Counter
from functools import partial
from pathlib import Path
from subprocess import check_output, run

import psycopg
from followed import PATIENCE_SECONDS, ROOT, Mismatch, ResultFile, difference, parser_for, run_series
from tpch import SERVERS, Tables, canonical, with_sources
from tpch_tables import with_hints

sys.path.insert(0, str(ROOT / 'bench'))

from scale.nodes import Cluster

NODES = 5
POLL_SECONDS = 1
# A task counts its rows at most this often, and only when it answers (`runtime/query/state.py`).
COUNT_SECONDS = 5
# The share of their state that one node may have.
SHARES_MAX = dict.fromkeys(('q3', 'q5', 'q18'), 0.3)


class ClusterJob:
    def __init__(self, cluster, name, folder):
        self._cluster, self._name = cluster, name
        self._copy = folder / 'changes.jsonl'
        self._changes = ResultFile(self._copy, lambda row: canonical(row.values()))

    def start(self, text):
        (self._cluster.folder / f'{self._name}.sql').write_text(text)
        options = ['--follow', '--detach', '--tasks', str(NODES), '--to', f'{self._name}.jsonl']
        self._cluster.ask('run', f'{self._name}.sql', *options)

    def rows(self):
        if (text := self._cluster.try_ask('fs cat', f'{self._name}.jsonl')) is not None:
            self._copy.write_text(text)
        return self._changes.rows()

    def reach(self, expected):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (rows := self.rows()) != expected:
            if time.monotonic() > deadline:
                raise Mismatch(f'timed out: {difference(rows, expected)}\n{self._cluster.try_ask("jobs")}')
            time.sleep(POLL_SECONDS)

    def rows_by_node(self):
        rows = Counter()
        for task in self._cluster.tasks_of(self._name):
            rows[task['vm']] += task['counts'].get('stateKeys', 0)
        return rows


def trial(options, server, cluster, name, folder, rng):
    url, query = f'{server}/{name}', (options.tpch / f'{name}.sql').read_text()
    text, names = with_sources(query, url)
    with psycopg.connect(f'{server}/postgres', autocommit=True) as admin:
        admin.execute(f'CREATE DATABASE {name}')
    tables = Tables(options.tpch, url, names, query)
    job = ClusterJob(cluster, name, folder)

    def change():
        tables.change_until_unlike(tables.answers[-1], rng)

    with tables.postgres:
        job.start(with_hints(text, names))
        try:
            for pause in (COUNT_SECONDS, 0):
                change()
                job.reach(tables.answers[-1])
                time.sleep(pause)
            stored = job.rows_by_node()
            for _ in range(options.kills):
                victim = rng.choice(sorted(filter(None, job.rows_by_node())))
                change()
                cluster.kill(victim)
                try:
                    change()
                    job.reach(tables.answers[-1])
                finally:
                    cluster.restart(victim)
            change()
            job.reach(tables.answers[-1])
        except BaseException:
            cluster.try_ask('cancel', name)
            raise
        cluster.ask('stop', name)
        if (rows := job.rows()) != tables.answers[-1]:
            raise Mismatch(f'after the job was stopped, {difference(rows, tables.answers[-1])}')
        cluster.ask('verify', name)
    total = sum(stored.values())
    share = max(stored.values()) / total
    state = f'{share:.0%} of {total} stored rows on the fullest node'
    if share > SHARES_MAX.get(name, 1):
        raise Mismatch(f'the results are right, but it has {state}')
    return options.kills, f'{sum(rows.values())} rows, {tables.commits} transactions, {state}'


def main():
    parser = parser_for(__doc__, [f'q{n}' for n in range(1, 23)])
    parser.add_argument('--scale', default='0.005', help="TPC-H's scale factor")
    parser.add_argument('--port', type=int, default=7400, help='the first of six, for PostgreSQL and the nodes')
    options = parser.parse_args()
    options.jobs = 1  # a kill would hit the other queries too
    options.tpch = Path(check_output([SERVERS / 'tpch.sh', options.scale], text=True).strip())
    os.environ['PGPASSWORD'] = 'test-secret'
    server = f'postgres://test@127.0.0.1:{options.port}'
    with tempfile.TemporaryDirectory(prefix='rainstorm-tpch-') as data, tempfile.TemporaryDirectory() as nodes:
        run([SERVERS / 'postgres.sh', 'start', str(options.port), data], check=True)
        try:
            settings = ['--voters', '3', '--dead-after', '10s']
            with Cluster(options.executable, Path(nodes), NODES, options.port + 1, settings) as cluster:
                return run_series(options, partial(trial, options, server, cluster))
        finally:
            run([SERVERS / 'postgres.sh', 'stop', data], check=True)


if __name__ == '__main__':
    sys.exit(main())
