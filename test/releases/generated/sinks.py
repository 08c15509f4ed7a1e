"""Prepares the sinks of generated programs, and reads what they have stored without RainStorm."""

import socket
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import duckdb
import psycopg

FILE_NAMES = {'jsonl': 'output.jsonl', 'parquet': 'output.parquet'}
DATABASE = 'output.db'
SERVER_SCRIPT = Path(__file__).parents[2] / 'servers/postgres.sh'
PASSWORD = 'test-secret'


class Sink(NamedTuple):
    """`kind` is 'jsonl', 'parquet', 'sqlite' or 'postgres'. A table exists if `column` has a type for its `v`."""

    kind: str
    column: str = ''

    def prepare(self, folder: Path, server: str) -> str:
        """Returns the argument of --to."""
        if self.kind == 'postgres':
            with psycopg.connect(server, password=PASSWORD) as connection:
                connection.execute(f'CREATE SCHEMA {folder.name} CREATE TABLE results (id INTEGER, v {self.column})')
            return f'{server}/{folder.name}.results'
        if self.column:
            with _database(folder) as database:
                database.execute(f'CREATE TABLE results (id INTEGER, v {self.column})')
        return FILE_NAMES.get(self.kind, f'sqlite:{DATABASE}/results')

    def lines(self, folder: Path, server: str) -> list[str]:
        """The stored rows as JSON."""
        if self.kind == 'postgres':
            with psycopg.connect(server, password=PASSWORD) as connection:
                return [line for (line,) in connection.execute(f'SELECT to_json(t)::text FROM {folder.name}.results t')]
        if self.kind == 'sqlite':
            with _database(folder) as database:
                return [line for (line,) in database.execute("SELECT json_object('id', id, 'v', v) FROM results")]
        path = folder / FILE_NAMES[self.kind]
        if self.kind == 'jsonl':
            return path.read_text().splitlines()
        with duckdb.connect() as reader:
            rows = reader.execute('SELECT to_json(stored) FROM read_parquet(?) stored', [str(path)]).fetchall()
        return [line for (line,) in rows]


@contextmanager
def postgres_server() -> Iterator[str]:
    """Starts a server, and yields the URL of its database."""
    with socket.create_server(('127.0.0.1', 0)) as listener:
        port = listener.getsockname()[1]
    with TemporaryDirectory() as folder:
        subprocess.run([SERVER_SCRIPT, 'start', str(port), folder], check=True)
        try:
            yield f'postgres://test@127.0.0.1:{port}/postgres'
        finally:
            subprocess.run([SERVER_SCRIPT, 'stop', folder], check=True)


@contextmanager
def _database(folder: Path) -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(folder / DATABASE, isolation_level=None)) as database:
        yield database
