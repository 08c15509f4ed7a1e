"""A shop in PostgreSQL, a dashboard of eight views over it, and the job that maintains them."""

from __future__ import annotations

import random
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psycopg  # type: ignore[import-not-found]
from process_usage import cpu_seconds_of, process_tree

POLL_SECONDS = 0.02
ORDERS_PER_CUSTOMER = 10
PRODUCTS = 1000
STATUSES = ('new', 'paid', 'packed', 'sent', 'returned')
TABLES = ('customers', 'products', 'orders', 'items')
VIEWS = {
    'top_orders': 'SELECT id, customer_id, total FROM {orders} ORDER BY total DESC, id LIMIT 10',
    'buyers': 'SELECT status, count(DISTINCT customer_id) AS buyers FROM {orders} GROUP BY status',
    'largest_orders': 'SELECT status, max(total) AS total FROM {orders} GROUP BY status',
    'latest_orders': """SELECT id, status, created FROM (
        SELECT id, status, created, row_number() OVER (PARTITION BY status ORDER BY created DESC, id DESC) AS place
        FROM {orders}) ranked WHERE place <= 3""",
    'never_bought': 'SELECT id, name FROM {customers} WHERE id NOT IN (SELECT customer_id FROM {orders})',
    'region_sales': """SELECT c.region, count(*) AS orders, sum(o.total) AS total
        FROM {orders} o JOIN {customers} c ON c.id = o.customer_id GROUP BY c.region""",
    'category_sales': """SELECT p.category, sum(i.quantity * p.price) AS total
        FROM {items} i JOIN {products} p ON p.id = i.product_id GROUP BY p.category""",
    'status_totals': 'SELECT status, count(*) AS orders, sum(total) AS total FROM {orders} GROUP BY status',
}
SCHEMA = """
CREATE TABLE customers (id integer PRIMARY KEY, name text NOT NULL, region text NOT NULL);
CREATE TABLE products (id integer PRIMARY KEY, category text NOT NULL, price numeric(8,2) NOT NULL);
CREATE TABLE orders (id bigint PRIMARY KEY, customer_id integer, status text, total numeric(10,2), created timestamptz);
CREATE TABLE items (id bigint PRIMARY KEY, order_id bigint, product_id integer, quantity integer);
INSERT INTO customers SELECT n, 'customer ' || n, 'region ' || n % 12 FROM generate_series(1, {buyers} + 100) n;
INSERT INTO products SELECT n, 'category ' || n % 20, 1 + n % 977 / 10.0 FROM generate_series(1, {products}) n;
INSERT INTO orders SELECT n, 1 + n * 7919 % {buyers}, (ARRAY{statuses})[1 + n / 7 % 5], n * 104729 % 90001 / 100.0,
    now() - ({orders} - n) * interval '10 s' FROM generate_series(1::bigint, {orders}) n;
INSERT INTO items SELECT n, n / 2, 1 + n * 31 % {products}, 1 + n % 3
    FROM generate_series(2::bigint, 2 * {orders} + 1) n;
ANALYZE
"""
# The oldest order leaves as a new one arrives, so the tables keep their size.
TRANSACTION = """
INSERT INTO orders VALUES ({order}, {customer}, 'new', {total}, clock_timestamp());
INSERT INTO items VALUES (2 * {order}, {order}, {product}, 1), (2 * {order} + 1, {order}, 1 + {product} % 50, 2);
UPDATE orders SET status = '{status}' WHERE id = {changed};
DELETE FROM orders WHERE id = {oldest};
DELETE FROM items WHERE id IN (2 * {oldest}, 2 * {oldest} + 1)
"""


class Shop:
    """A new database with `orders` orders, twice as many items, and a tenth as many customers."""

    def __init__(self, port: int, name: str, orders: int) -> None:
        server = f'postgres://test@127.0.0.1:{port}'
        with psycopg.connect(f'{server}/postgres', autocommit=True) as connection:
            connection.execute(f'CREATE DATABASE {name}'.encode())
        self.url, self.orders, self.newest_order = f'{server}/{name}', orders, orders
        self._buyers, self._generator = orders // ORDERS_PER_CUSTOMER, random.Random(1)
        self.commit_times: dict[int, float] = {}  # by the order that the transaction placed
        self.database = psycopg.connect(self.url, autocommit=True)
        # With less memory, NOT IN takes quadratic time. Parallel workers would hide their CPU time.
        self.database.execute("SET work_mem = '256MB'; SET max_parallel_workers_per_gather = 0; SET jit = off")
        sizes = {'orders': orders, 'buyers': self._buyers, 'products': PRODUCTS, 'statuses': list(STATUSES)}
        self.database.execute(SCHEMA.format(**sizes).encode())
        tables = {table: f"'{self.url}/{table}'" for table in TABLES}
        self.queries = {name: query.format(**tables) for name, query in VIEWS.items()}

    def define_views_in_server(self) -> None:
        """Makes the job follow views of PostgreSQL, instead of running its own queries over the tables."""
        for name in VIEWS:
            self.database.execute(f'CREATE VIEW view_{name} AS {_query_in_postgres(name)}'.encode())
            self.queries[name] = f"FROM '{self.url}/view_{name}'"

    def commit(self) -> None:
        """One transaction places an order, changes the status of a recent one, and deletes the oldest."""
        self.newest_order += 1
        generator = self._generator
        statements = TRANSACTION.format(
            order=self.newest_order,
            customer=generator.randint(1, self._buyers + 100),
            total=generator.randint(100, 91000) / 100,
            product=generator.randint(1, PRODUCTS),
            status=generator.choice(STATUSES[1:]),
            changed=self.newest_order - generator.randint(1, 200),
            oldest=self.newest_order - self.orders,
        )
        self.database.execute(statements.encode())
        self.commit_times[self.newest_order] = time.monotonic()

    def newest_shown(self) -> int:
        """The newest order that the dashboard shows, or 0."""
        try:
            [(newest,)] = self.database.execute('SELECT coalesce(max(id), 0) FROM latest_orders').fetchall()
        except psycopg.errors.UndefinedTable:
            return 0
        return int(newest)

    def check(self) -> None:
        """Exits unless each result table equals its query in PostgreSQL."""
        for name in VIEWS:
            shown = self.database.execute(f'TABLE {name}'.encode())
            expected = self.database.execute(_query_in_postgres(name).encode())
            if sorted(shown) != sorted(expected):
                raise SystemExit(f'{name} differs from its query in PostgreSQL')

    def refresh_seconds(self) -> float:
        """The CPU time that the server takes to refresh all views as materialized views."""
        for name in VIEWS:
            create = f'CREATE MATERIALIZED VIEW IF NOT EXISTS stored_{name} AS {_query_in_postgres(name)}'
            self.database.execute(create.encode())
        backend = [self.database.info.backend_pid]
        before = cpu_seconds_of(backend)
        for name in VIEWS:
            self.database.execute(f'REFRESH MATERIALIZED VIEW stored_{name}'.encode())
        return cpu_seconds_of(backend) - before

    def other_backends(self) -> list[int]:
        """The server's processes that work for the job: the sender of changes and the sink's connections."""
        others = """SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()
            AND backend_type IN ('client backend', 'walsender')"""
        return [pid for (pid,) in self.database.execute(others)]


def _query_in_postgres(name: str) -> str:
    return VIEWS[name].format(**{table: table for table in TABLES})


class Dashboard:
    """The running job."""

    def __init__(self, shop: Shop, process: subprocess.Popen[bytes], log: Path) -> None:
        self.shop, self.process, self._log = shop, process, log

    def catch_up(self) -> None:
        while self.shop.newest_shown() != self.shop.newest_order:
            self.check_running()
            time.sleep(POLL_SECONDS)

    def check_running(self) -> None:
        if self.process.poll() is not None:
            raise SystemExit(f'the job exited with {self.process.returncode}:\n{self._log.read_text()}')

    def cpu_seconds(self) -> float:
        return cpu_seconds_of(process_tree(self.process.pid))


@contextmanager
def dashboard(executable: str, shop: Shop, folder: Path, freshness: float) -> Iterator[Dashboard]:
    """Starts or resumes the job, and checks its results at the end. An executable without --freshness never rests."""
    folder.mkdir(exist_ok=True)
    copies = [f"COPY ({query}) TO '{shop.url}/{name}';\n" for name, query in shop.queries.items()]
    (folder / 'dashboard.sql').write_text(''.join(copies))
    command = [executable, 'run', 'dashboard.sql', '--follow', '--quiet']
    if '--freshness' in subprocess.run([executable, 'run', '--help'], capture_output=True, text=True).stdout:
        command += ['--freshness', f'{freshness:g}s']
    log = folder.with_suffix('.log')
    with open(log, 'wb') as errors, subprocess.Popen(command, cwd=folder, stderr=errors) as process:
        try:
            job = Dashboard(shop, process, log)
            job.catch_up()
            yield job
            job.catch_up()
            shop.check()
        finally:
            process.send_signal(signal.SIGINT)
