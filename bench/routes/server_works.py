"""Jobs that read or write PostgreSQL and Kafka. The servers are those of the tests."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from tempfile import TemporaryDirectory
from threading import Thread
from typing import Any

import psycopg  # type: ignore[import-not-found]
from tables import JOIN, MIRROR, server

from .jobs import Job, Outcome
from .program import ROOT

KAFKA_SCRIPT = ROOT / 'test/servers/kafka.sh'
POLL_SECONDS = 0.1
ORDERS = """CREATE TABLE orders AS SELECT n AS id, n * 7919 % 50000 AS customer, 'paid' AS status,
    (n % 90001 / 100.0)::numeric(9,2) AS price FROM generate_series(1, {}::bigint) n;
    ALTER TABLE orders ADD PRIMARY KEY (id); ANALYZE"""
AVRO_FIELDS = {'id': 'long', 'customer': 'string', 'quantity': 'int', 'price': 'double'}


@contextmanager
def _postgres(port: int) -> Iterator[str]:
    with server(port):
        yield f'postgres://test@127.0.0.1:{port}'


@contextmanager
def _kafka(first_port: int) -> Iterator[str]:
    port = first_port + 1
    with TemporaryDirectory() as folder:
        subprocess.run([KAFKA_SCRIPT, 'start', str(port), folder], check=True)
        try:
            yield f'127.0.0.1:{port}'
        finally:
            subprocess.run([KAFKA_SCRIPT, 'stop', folder], check=True)


class _Schemas(BaseHTTPRequestHandler):
    """A schema registry in which the values of every topic have `AVRO_FIELDS`."""

    def do_GET(self) -> None:
        fields = [{'name': name, 'type': kind} for name, kind in AVRO_FIELDS.items()]
        schema = json.dumps({'type': 'record', 'name': 'Order', 'fields': fields})
        is_key = '-key/' in self.path
        self.send_response_only(404 if is_key else 200)
        self.end_headers()
        self.wfile.write(json.dumps({'error_code': 40401} if is_key else {'id': 1, 'schema': schema}).encode())


@contextmanager
def _registry(_: int) -> Iterator[str]:
    with ThreadingHTTPServer(('127.0.0.1', 0), _Schemas) as registry:
        Thread(target=registry.serve_forever, daemon=True).start()
        yield f'http://127.0.0.1:{registry.server_port}'
        registry.shutdown()


class _Database:
    """A new database with the table `orders`. The job writes the table `results`."""

    def __init__(self, job: Job, orders: int) -> None:
        address = job.site.address_of(_postgres)
        with psycopg.connect(f'{address}/postgres', autocommit=True) as connection:
            connection.execute(f'CREATE DATABASE {job.folder.name}'.encode())
        self.url = f'{address}/{job.folder.name}'
        self._job = job
        self._connection = psycopg.connect(self.url, autocommit=True)
        self.execute(ORDERS.format(job.scaled(orders)))

    def execute(self, statement: str) -> Any:
        return self._connection.execute(statement.encode())

    def wait_for(self, condition: str) -> None:
        for query in ("SELECT 1 WHERE to_regclass('results') > 0", f'SELECT 1 FROM results WHERE {condition} LIMIT 1'):
            self._wait_for_row(query)

    def _wait_for_row(self, query: str) -> None:
        self._job.wait_for(lambda: self.execute(query).fetchone(), POLL_SECONDS)

    def finish(self) -> object:
        """Frees the job's replication slot, and returns a digest of the results."""
        slots = 'pg_replication_slots WHERE database = current_database() AND NOT active'
        with self._connection:
            self.execute(f'SELECT pg_drop_replication_slot(slot_name) FROM {slots}')
            return self.execute('SELECT count(*), sum(hashtextextended(results::text, 0)) FROM results').fetchone()


def _mirror(job: Job, database: _Database) -> str:
    return job.write('mirror.py', MIRROR.format(f'{database.url}/orders', f'{database.url}/results'))


def first_copy(job: Job) -> Outcome:
    database = _Database(job, 500_000)
    with job.following('run', _mirror(job, database)):
        began = job.clock()
        database.wait_for('true')
        seconds = job.clock() - began
    return Outcome(seconds, database.finish())


def mirrored_updates(job: Job) -> Outcome:
    database = _Database(job, 150_000)
    with job.following('run', _mirror(job, database)):
        database.wait_for('true')
        began = job.clock()
        database.execute("UPDATE orders SET status = 'sent'")
        database.wait_for("id = 1 AND status = 'sent'")
        seconds = job.clock() - began
    return Outcome(seconds, database.finish(), has_startup=False)


def join_of_tables(job: Job) -> Outcome:
    database = _Database(job, 1_000_000)
    database.execute("""CREATE TABLE items AS SELECT 3 * id + n AS id, id AS order_id, id % 977 AS cents
        FROM orders, generate_series(0, 2) n; ALTER TABLE items ADD PRIMARY KEY (id)""")
    query = JOIN.format(f"'{database.url}/items'", f"'{database.url}/orders'")
    with job.following('sql', query, '--follow', '-o', f'{database.url}/results'):
        began = job.clock()
        database.wait_for('true')
        seconds = job.clock() - began
    return Outcome(seconds, database.finish())


def parquet_to_postgres(job: Job) -> Outcome:
    database = _Database(job, 0)
    seconds = job.run('sql', f"FROM '{job.orders('orders.parquet', 1_000_000)}'", '-o', f'{database.url}/results')
    return Outcome(seconds, database.finish())


def server_view(job: Job) -> Outcome:
    """Each transaction changes 100 keys, which have no index."""
    database = _Database(job, 200_000)
    database.execute("""ALTER TABLE orders REPLICA IDENTITY FULL;
        CREATE VIEW sales AS SELECT customer, max(price) AS top FROM orders GROUP BY 1""")
    options = ('--follow', '--refresh', 'server', '--freshness', '0')
    with job.following('sql', f"FROM '{database.url}/sales'", '-o', f'{database.url}/results', *options):
        database.wait_for('true')
        began = job.clock()
        for price in range(1000, 1005):
            database.execute(f'UPDATE orders SET price = {price} WHERE id <= 100')
            database.wait_for(f'customer = 7919 AND top = {price}')
        seconds = job.clock() - began
    return Outcome(seconds, database.finish(), has_startup=False)


def _to_kafka(job: Job, rows: int, parameters: str = '') -> Outcome:
    broker = job.site.address_of(_kafka)
    python = subprocess.check_output([KAFKA_SCRIPT, 'check'], text=True).strip()
    client = [python, '-B', str(ROOT / 'bench/kafka/client.py'), broker]
    topic = job.folder.name
    subprocess.check_output([*client, 'create', topic])
    query = f"SELECT {', '.join(AVRO_FIELDS)} FROM '{job.orders('orders.parquet', rows)}'"
    seconds = job.run('sql', query, '-o', f'kafka://{broker}/{topic}{parameters}')
    return Outcome(seconds, subprocess.check_output([*client, 'digest', topic, str(job.scaled(rows))]))


def json_to_kafka(job: Job) -> Outcome:
    return _to_kafka(job, 1_000_000)


def avro_to_kafka(job: Job) -> Outcome:
    return _to_kafka(job, 200_000, f'?registry.url={job.site.address_of(_registry)}')
