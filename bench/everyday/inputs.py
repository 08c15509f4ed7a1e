"""Orders, users and payments, in every kind of file. The seed chooses the shape of the data as well as its values."""

from __future__ import annotations

import random
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import duckdb

SMALL_FILE_ROWS = 5000
_FURTHER_COLUMNS = {
    'quantity': '(1 + hash(n, 5) % 9)::BIGINT',
    'weight': '(hash(n, 6) % 100000 / 8)::DOUBLE',
    'is_gift': 'hash(n, 7) % 10 = 0',
    'coupon': "if(hash(n, 8) % 4 = 0, 'SAVE' || hash(n, 9) % 90, NULL)",
}


class Shape(NamedTuple):
    seed: int
    users: int
    note_length: int
    further_columns: tuple[str, ...]

    @classmethod
    def drawn(cls, seed: int, rows: int) -> Shape:
        draw = random.Random(seed)
        users = max(10, rows // draw.randrange(15, 200))
        further = draw.sample(sorted(_FURTHER_COLUMNS), draw.randrange(3))
        return cls(seed, users, draw.randrange(6, 33), tuple(further))


def write_inputs(folder: Path, shape: Shape, rows: int) -> None:
    columns = [
        'n AS id',
        "TIMESTAMP '2026-01-01' + to_seconds(n // 20) AS placed",
        f"'u' || hash(n, {shape.seed}) % {shape.users} AS buyer",
        f'(hash(n, {shape.seed}, 1) % 9000)::BIGINT AS cents',
        f"'n' || left(md5(n::VARCHAR), {shape.note_length}) AS note",
        *(f'{_FURTHER_COLUMNS[name]} AS {name}' for name in shape.further_columns),
    ]
    users = f"SELECT 'u' || n AS buyer, 'city ' || hash(n) % 300 AS city FROM range({shape.users}) AS numbers(n)"
    payments = (
        'SELECT id, placed + to_seconds(5) AS paid, cents // 50 AS fee FROM orders WHERE hash(id) % 2 = 0 ORDER BY id'
    )
    with duckdb.connect() as database:
        database.execute('SET enable_progress_bar = false')
        database.execute(f'CREATE TABLE orders AS SELECT {", ".join(columns)} FROM range({rows}) AS numbers(n)')
        database.execute(f"COPY ({users}) TO '{folder}/users.csv'")
        database.execute(f"COPY ({payments}) TO '{folder}/payments.csv'")
        for suffix in ('csv', 'jsonl', 'parquet', 'csv.gz', 'csv.zst'):
            database.execute(f"COPY orders TO '{folder}/orders.{suffix}'")
        (folder / 'parts').mkdir()
        for first in range(0, rows, SMALL_FILE_ROWS):
            part = f'FROM orders WHERE id >= {first} AND id < {first + SMALL_FILE_ROWS}'
            database.execute(f"COPY ({part}) TO '{folder}/parts/{first:010}.csv'")
        with closing(sqlite3.connect(folder / 'orders.db')) as stored, stored:
            stored.execute('CREATE TABLE orders (id INTEGER, buyer TEXT, cents INTEGER, note TEXT)')
            database.execute('SELECT id, buyer, cents, note FROM orders')
            while chunk := database.fetchmany(100_000):
                stored.executemany('INSERT INTO orders VALUES (?, ?, ?, ?)', chunk)
