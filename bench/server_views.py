"""What a view costs that PostgreSQL refreshes, as the CPU time of the job and the whole server together.

    test/servers/lake-tools.sh run bench/server_views.py bin/rainstorm [keys] [trickle] [whole] [memory]
        [--orders 1000000] [--rounds 5] [--seconds 10] [--port 21960]

| Case | Measures |
|---|---|
| keys | A transaction that changes ten keys, with `--freshness 0`, beside the same on a hundredth of the rows. |
| trickle | Ten commits a second, by key and with `--refresh engine`. |
| whole | The first result beside `REFRESH`, and a whole refresh beside `REFRESH CONCURRENTLY`. Start-up is included. |
| memory | The peak resident memory of a job with ten views, over ten times the rows. |

The view sums up the orders of each customer, who has ten. Figures are medians of interleaved rounds, and each table
must equal its view. Not measured: the session that changes the orders and polls the results.
"""

from __future__ import annotations

import argparse
import random
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from statistics import median

import psycopg  # type: ignore[import-not-found]
from process_usage import cpu_seconds_of, process_tree, resident_bytes_of
from tables import server
from timed_jobs import parser_with_executable

POLL_SECONDS = 0.05
TRANSACTIONS_PER_ROUND = 20
COMMITS_PER_SECOND = 10
SCHEMA = """
    CREATE TABLE customers AS SELECT id, 'Customer ' || id AS name FROM generate_series(0, {customers} - 1) AS id;
    CREATE TABLE orders AS SELECT id, id % {customers} AS customer, (id % 977 / 10.0)::numeric(9,2) AS total,
        DATE '2024-01-01' + id % 701 AS day FROM generate_series(0, {orders} - 1) AS id;
    ALTER TABLE customers ADD PRIMARY KEY (id); ALTER TABLE orders ADD PRIMARY KEY (id);
    CREATE INDEX ON orders (customer)"""
QUERY = """SELECT c.id, c.name, count(*) AS orders, sum(total) AS revenue, count(DISTINCT day) AS days, max(day) AS last
    FROM customers c JOIN orders o ON o.customer = c.id GROUP BY c.id, c.name"""


class Database:
    """A new database with the materialized views `sales_0` and so on, and the job that follows them."""

    def __init__(self, options: argparse.Namespace, root: Path, name: str, orders: int) -> None:
        address = f'postgres://test@127.0.0.1:{options.port}'
        with psycopg.connect(f'{address}/postgres', autocommit=True) as connection:
            connection.execute(f'CREATE DATABASE {name}'.encode())
            connection.execute('ALTER SYSTEM SET autovacuum = off')
            connection.execute('ALTER SYSTEM SET jit = off')
            connection.execute('SELECT pg_reload_conf()')
        self.url = f'{address}/{name}'
        self.peak_bytes = 0
        self._executable = options.executable
        self._folder = root / f'job_{name}'
        self._folder.mkdir()
        self._customers = orders // 10
        self._generator = random.Random(1)
        self._views = 0
        self._job: subprocess.Popen[bytes] | None = None
        self._session = psycopg.connect(self.url, autocommit=True)
        self._postmaster = int(next(root.glob('server/**/postmaster.pid')).read_text().split()[0])
        self.execute(SCHEMA.format(orders=orders, customers=self._customers))
        self.execute('VACUUM ANALYZE')
        self.execute('CHECKPOINT')

    def execute(self, statement: str) -> None:
        self._session.execute(statement.encode())

    def holds(self, condition: str) -> bool:
        return bool(self._session.execute(f'SELECT {condition}'.encode()).fetchone() == (True,))

    def add_view(self, clause: str = '') -> None:
        name = f'sales_{self._views}'
        self.execute(f'CREATE MATERIALIZED VIEW {name} AS {QUERY} {clause} WITH NO DATA')
        self.execute(f'CREATE UNIQUE INDEX ON {name} (id)')
        self._views += 1

    def cpu_seconds(self) -> float:
        pids = set(process_tree(self._postmaster)) - {self._session.info.backend_pid}
        return cpu_seconds_of([*pids, *(process_tree(self._job.pid) if self._job else [])])

    def cost_of(self, work: Callable[[], object]) -> float:
        before = self.cpu_seconds()
        work()
        return self.cpu_seconds() - before

    def change(self, keys: int) -> int:
        """Changes one order each of so many customers, and returns one of them."""
        customers = self._generator.sample(range(self._customers), keys)
        self.execute(f'UPDATE orders SET total = total + 1 WHERE id = ANY (ARRAY{customers})')
        return customers[0]

    def await_customer(self, customer: int) -> None:
        for view in range(self._views):
            self._await(_is_current(view, customer))

    def change_ten_keys(self, times: int = 1) -> None:
        for _ in range(times):
            self.await_customer(self.change(10))

    def trickle(self, seconds: int) -> None:
        began = time.monotonic()
        customers = []
        for number in range(1, seconds * COMMITS_PER_SECOND):
            customers.append(self.change(1))
            time.sleep(max(0, began + number / COMMITS_PER_SECOND - time.monotonic()))
        # A job that waited for the end of the writes would look cheap.
        if self._views == 1 and not self.holds(_is_current(0, customers[len(customers) // 2])):
            raise SystemExit('the table has fallen behind during the writes')
        self.await_customer(self.change(1))

    @contextmanager
    def following(self, *flags: str) -> Iterator[None]:
        """Starts or resumes the job, waits for its tables, and checks them at the end."""
        copies = [f"COPY (FROM '{self.url}/sales_{i}') TO '{self.url}/live_{i}';\n" for i in range(self._views)]
        (self._folder / 'views.sql').write_text(''.join(copies))
        command = [self._executable, 'run', 'views.sql', '--follow', '--quiet', *flags]
        with open(self._folder / 'log', 'wb') as log, subprocess.Popen(command, cwd=self._folder, stderr=log) as job:
            self._job = job
            try:
                for view in range(self._views):
                    self._await(f"to_regclass('live_{view}') IS NOT NULL")
                yield
                self._check()
            finally:
                job.send_signal(signal.SIGINT)
                self._job = None

    def _await(self, condition: str) -> None:
        assert self._job is not None
        while True:
            self.peak_bytes = max(self.peak_bytes, resident_bytes_of(process_tree(self._job.pid)))
            if self.holds(condition):
                return
            if self._job.poll() is not None:
                raise SystemExit(f'the job has ended:\n{(self._folder / "log").read_text()}')
            time.sleep(POLL_SECONDS)

    def _check(self) -> None:
        digest = '(SELECT sum(hashtextextended(r::text, 0)) FROM {} AS r)'
        stored = ', '.join(digest.format(f'live_{view}') for view in range(self._views))
        if not self.holds(f'{digest.format(f"({QUERY})")} = ALL (ARRAY[{stored}])'):
            raise SystemExit('a table differs from its view')


def _is_current(view: int, customer: int) -> str:
    expected = f'(SELECT sum(total) FROM orders WHERE customer = {customer})'
    return f'(SELECT revenue FROM live_{view} WHERE id = {customer}) = {expected}'


def report(title: str, ours: list[float], other: str, others: list[float]) -> None:
    ratio = median(seconds / peer for seconds, peer in zip(ours, others))
    figures = f'{1000 * median(ours):,.0f} ms, {ratio:.2f} times {other} ({1000 * median(others):,.0f} ms)'
    print(f'{title}: {figures}', flush=True)


def keys(options: argparse.Namespace, root: Path) -> None:
    large = Database(options, root, 'large', options.orders)
    small = Database(options, root, 'small', options.orders // 100)
    times: dict[Database, list[float]] = {large: [], small: []}
    for database in times:
        database.add_view()
    flags = ('--refresh', 'server', '--freshness', '0')
    with large.following(*flags), small.following(*flags):
        for _ in range(options.rounds):
            for database, rounds in times.items():
                database.change_ten_keys()
                seconds = database.cost_of(partial(database.change_ten_keys, TRANSACTIONS_PER_ROUND))
                rounds.append(seconds / TRANSACTIONS_PER_ROUND)
    report('ten keys', times[large], 'a hundredth of the rows', times[small])


def trickle(options: argparse.Namespace, root: Path) -> None:
    databases = {method: Database(options, root, method, options.orders) for method in ('server', 'engine')}
    times: dict[str, list[float]] = {method: [] for method in databases}
    for database in databases.values():
        database.add_view()
    # One job runs at a time, because the other's slot and sessions would count too.
    for _ in range(options.rounds):
        for method, database in databases.items():
            with database.following('--refresh', method):
                database.change_ten_keys(3)
                seconds = database.cost_of(partial(database.trickle, options.seconds))
                times[method].append(seconds / options.seconds)
    report('each second of ten commits', times['server'], 'the engine', times['engine'])


def whole(options: argparse.Namespace, root: Path) -> None:
    database = Database(options, root, 'whole', options.orders)
    database.add_view(f'LIMIT {options.orders}')  # which rules out a key
    first, refresh, later, concurrent = [], [], [], []
    with psycopg.connect(database.url, autocommit=True) as peer:
        for _ in range(options.rounds):
            refresh.append(database.cost_of(lambda: peer.execute('REFRESH MATERIALIZED VIEW sales_0')))
            database.execute('DROP TABLE IF EXISTS live_0')
            before = database.cpu_seconds()
            with database.following('--refresh', 'server', '--freshness', '0', '--restart'):
                first.append(database.cpu_seconds() - before)
                database.change_ten_keys()
                later.append(database.cost_of(database.change_ten_keys))
            concurrent.append(database.cost_of(lambda: peer.execute('REFRESH MATERIALIZED VIEW CONCURRENTLY sales_0')))
    report('the first result', first, 'REFRESH', refresh)
    report('a whole refresh', later, 'REFRESH CONCURRENTLY', concurrent)


def memory(options: argparse.Namespace, root: Path) -> None:
    database = Database(options, root, 'memory', 10 * options.orders)
    for _ in range(10):
        database.add_view()
    with database.following('--refresh', 'server'):
        starting_bytes, database.peak_bytes = database.peak_bytes, 0
        database.trickle(options.seconds)
    print(f'ten views: {database.peak_bytes / 1e6:.0f} MB, and {starting_bytes / 1e6:.0f} MB at the start', flush=True)


CASES = {'keys': keys, 'trickle': trickle, 'whole': whole, 'memory': memory}


def main() -> None:
    parser = parser_with_executable(__doc__)
    parser.add_argument('cases', nargs='*', default=list(CASES))
    for name, default in (('orders', 1_000_000), ('rounds', 5), ('seconds', 10), ('port', 21960)):
        parser.add_argument(f'--{name}', type=int, default=default)
    options = parser.parse_args()
    with server(options.port) as root:
        for name in options.cases:
            CASES[name](options, root)


if __name__ == '__main__':
    main()
