"""What the tests of the MySQL connector share. They use the server at MYSQL_TCP_PORT, which may be MySQL or MariaDB."""

import json
import os
import subprocess
import unittest
import uuid
from collections import defaultdict
from contextlib import contextmanager
from pathlib import Path

import pymysql

from connectors.mysql import follower, table_rows
from connectors.mysql.binlog.position import Position
from connectors.mysql.sink import MySqlSink
from connectors.mysql.source import MySqlSource
from rainstorm.connectors import Change, ConnectorError, Context, CopyProgress, SourceTable, TableRecords

PORT = int(os.environ['MYSQL_TCP_PORT'])
PASSWORD = 'test-secret'
COMMAND = json.loads(os.environ.get('RAINSTORM_COMMAND', '[]'))
SERVERS = Path(__file__).parents[2] / 'servers'

# Every transaction then moves the position, so that a test knows when the source has read it.
follower.PROGRESS_SECONDS = 0
# Copies then have Python's values, as changes do. `columns_test.py` compares those with Arrow's.
table_rows.DECODED_CHUNKS = 1_000_000


def connect(database=None, port=PORT, **settings):
    return pymysql.connect(
        host='127.0.0.1', port=port, user='test', password=PASSWORD, database=database, autocommit=True, **settings
    )


def run(connection, *statements):
    """Returns the rows of the last statement."""
    with connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall()) if statements else []


with connect() as _connection:
    VERSION = run(_connection, 'SELECT VERSION()')[0][0]
IS_MARIADB = 'MariaDB' in VERSION
MYSQL_RELEASE = () if IS_MARIADB else tuple(map(int, VERSION.split('.')[:2]))
EXECUTED = 'SELECT @@gtid_binlog_pos' if IS_MARIADB else 'SELECT @@global.gtid_executed'


def server(*command, **variables):
    """Stops the server like a crash, or starts it again."""
    env = {**os.environ, **variables}
    subprocess.run([SERVERS / 'mysql.sh', *command, env['MYSQL_DIR']], check=True, env=env)


def name_of(url):
    return url.rpartition('/')[2]


def rows_of(item):
    """Those of all tables in what a source has yielded."""
    return [row for rows in item.rows.values() for row in rows] if isinstance(item, TableRecords) else []


def only_if(condition):
    """Defines a test only for the servers that have its feature."""
    return lambda test: test if condition else None


class Copy:
    """Applies what a source yields, and checks that each change fits its table. `rows` are those of the first table."""

    def __init__(self, case, source, key=None):
        self.case = case
        self.source = source
        self.key = key or source.check().key
        self.tables = defaultdict(dict)
        self.rows = self.tables[name_of(source.context.url)]
        self.changes = []
        self.yielded = []
        self.position = None
        self.columns = None
        self._items = source.read(None)

    def reopen(self, source=None):
        self.source.close()
        self.source = source or self.case.source(follow=True)
        self._items = self.source.read(self.position)

    def step(self):
        item = next(item for item in self._items if not isinstance(item, CopyProgress))
        if isinstance(item, TableRecords):
            self.yielded.append(item)
            self.position = json.loads(json.dumps(item.position))
            self.columns = item.columns.get(self.source.context.url, self.columns)
            for url, rows in item.rows.items():
                for row in rows:
                    change = row if isinstance(row, Change) else Change('snapshot', None, row)
                    self._apply(self.tables[name_of(url)], change)
        return item

    def catch_up(self):
        """Returns the operations since the last call."""
        executed = self.case.sql(EXECUTED)[0][0]
        while not self._has_read(executed):
            self.step()
        operations, self.changes = [change.op for change in self.changes], []
        return operations

    def values(self, table=None):
        return sorted(tuple(row.values()) for row in (self.tables[table] if table else self.rows).values())

    def _has_read(self, executed):
        if self.position is None or self.position['stale']:
            return False
        gtids = Position.load(self.position).gtids
        return gtids.covers(type(gtids)(executed))

    def _apply(self, rows, change):
        self.changes.append(change)
        if change.op == 'truncate':
            rows.clear()
        if change.before:
            old = rows.pop(self._key_of(change.before))
            self.case.assertEqual({name: old.get(name) for name in change.before}, change.before)
        if change.after:
            self.case.assertNotIn(self._key_of(change.after), rows)
            rows[self._key_of(change.after)] = change.after

    def _key_of(self, row):
        return tuple(row[name] for name in self.key)


class Case(unittest.TestCase):
    """Each test has a database of its own, and its table is `t`."""

    maxDiff = 4000

    def setUp(self):
        self.database = f'test_{uuid.uuid4().hex[:12]}'
        self.warnings = []
        self.admin = connect()
        self.addCleanup(self.admin.close)
        self.sql(f'CREATE DATABASE {self.database} CHARSET utf8mb4', f'USE {self.database}')

    def sql(self, *statements):
        return run(self.admin, *statements)

    def session(self):
        connection = connect(self.database)
        self.addCleanup(connection.close)
        return connection

    def selected(self, table='t'):
        return sorted(self.sql(f'SELECT * FROM {table}'), key=lambda row: [(value is None, value) for value in row])

    def endpoint(self, kind, table='t', user='test', port=PORT, options=None, **facts):
        url = f'mysql://{user}@127.0.0.1:{port}/{self.database}/{table}'
        options = {'password': PASSWORD, **(options or {})}
        endpoint = kind(Context(url, options, warn=self.warnings.append, **facts))
        self.addCleanup(endpoint.close)
        return endpoint

    def source(self, **facts):
        return self.endpoint(MySqlSource, **facts)

    def group(self, *names, new=(), follow=True, **facts):
        """A source of several tables. `facts` are about each of them."""
        urls = {name: f'mysql://test@127.0.0.1:{PORT}/{self.database}/{name}' for name in names}
        tables = [SourceTable(url, is_new=name in new, **facts) for name, url in urls.items()]
        return self.source(table=names[0], follow=follow, tables=tables)

    def sink(self, table='t', epoch=1, **facts):
        return self.endpoint(MySqlSink, table, id=table.encode().hex(), epoch=epoch, **facts)

    def follow(self, **facts):
        copy = Copy(self, self.source(follow=True, **facts))
        copy.catch_up()
        return copy

    def read_once(self, **facts):
        return [row for item in self.source(**facts).read(None) for row in rows_of(item)]

    def user(self, *grants):
        name = self.database
        self.sql(f"CREATE USER {name} IDENTIFIED BY '{PASSWORD}'", *(f'GRANT {grant} TO {name}' for grant in grants))
        return name

    @contextmanager
    def setting(self, name, value):
        [(old,)] = self.sql(f'SELECT @@global.{name}')
        self.sql(f'SET GLOBAL {name} = {value!r}')
        try:
            yield
        finally:
            self.sql(f'SET GLOBAL {name} = {old!r}')

    def assert_fails(self, endpoint, call, pattern, kind=ConnectorError):
        """The error is as the engine would see it."""
        try:
            call()
        except Exception as raised:
            error = raised if isinstance(raised, ConnectorError) else endpoint.classify(raised)
            if error is None:
                raise
            self.assertRegex(str(error), pattern)
            self.assertIs(type(error), kind)
        else:
            self.fail(f'no error matches {pattern}')

    def assert_refused(self, endpoint, pattern, kind=ConnectorError):
        self.assert_fails(endpoint, endpoint.check, pattern, kind)
