"""Writes the rows of `random_rows.py` with PyArrow, and reads them back with PyArrow, psycopg and sqlite3.

write SEED FILE          creates a Parquet file
compare SEED TARGET...   prints the column types of each target, and the values that differ, as JSON
"""

from __future__ import annotations

import json
import sqlite3
import sys
from datetime import date, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

import psycopg
import pyarrow as pa
import pyarrow.parquet as pq
from random_rows import ROWS, row_of

Table = tuple[dict[str, str], list[dict[str, Any]]]

SCHEMA = pa.schema({
    'id': pa.int32(),
    'flag': pa.bool_(),
    'whole': pa.int64(),
    'ratio': pa.float64(),
    'note': pa.string(),
    'price': pa.decimal128(9, 2),
    'wide': pa.decimal128(38, 10),
    'day': pa.date32(),
    'clock': pa.time64('us'),
    'local': pa.timestamp('us'),
    'instant': pa.timestamp('us', 'UTC'),
    'wait': pa.duration('us'),
    'token': pa.uuid(),
    'blob': pa.binary(),
    'days': pa.list_(pa.date32()),
    'blobs': pa.list_(pa.binary()),
    'grid': pa.list_(pa.list_(pa.float64())),
    'item': pa.struct({'name': pa.string(), 'sent': pa.timestamp('us'), 'cost': pa.decimal128(5, 1)}),
})  # fmt: skip


def write(seed: str, path: str) -> None:
    rows = [row_of(int(seed), number) for number in range(ROWS)]
    rows = [{**row, 'token': row['token'] and row['token'].bytes} for row in rows]
    pq.write_table(pa.Table.from_pylist(rows, SCHEMA), path)


def read_parquet(path: str) -> Table:
    table = pq.read_table(path)
    return {field.name: str(field.type) for field in table.schema}, table.to_pylist()


def read_postgres(url: str) -> Table:
    database, _, table = url.rpartition('/')
    with psycopg.connect(database, options='-c TimeZone=UTC') as connection:
        types = connection.execute(
            'SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute '
            'WHERE attrelid = %s::regclass AND attnum > 0 ORDER BY attnum',
            [table],
        ).fetchall()
        rows = connection.execute(psycopg.sql.SQL('TABLE {}').format(psycopg.sql.Identifier(table))).fetchall()
    return dict(types), [dict(zip(dict(types), row)) for row in rows]


def read_sqlite(path: str) -> Table:
    connection = sqlite3.connect(path)
    types = dict(connection.execute("SELECT name, type FROM pragma_table_info('copied')"))
    return types, [dict(zip(types, row)) for row in connection.execute('SELECT * FROM copied')]


def is_same(found: Any, wanted: Any, is_native: bool) -> bool:
    """Where a system has no such type, the value must be in its documented JSON form."""
    if found is None or wanted is None:
        return found is wanted
    if isinstance(wanted, (list, dict)) and isinstance(found, str):
        return is_same(json.loads(found), wanted, False)
    if isinstance(wanted, list):
        return len(found) == len(wanted) and all(is_same(a, b, is_native) for a, b in zip(found, wanted))
    if isinstance(wanted, dict):
        return found.keys() == wanted.keys() and all(is_same(found[name], wanted[name], is_native) for name in wanted)
    if isinstance(wanted, float):
        return repr(found) == repr(wanted) if is_native and isinstance(found, float) else float(found) == wanted
    if is_native or type(found) is type(wanted):
        return bool(found == wanted)
    if isinstance(wanted, (date, time)):
        return type(wanted).fromisoformat(found) == wanted
    if isinstance(wanted, timedelta):
        return Decimal(str(found)) * 10**6 == wanted // timedelta(microseconds=1)
    if isinstance(wanted, (Decimal, UUID)):
        return type(wanted)(str(found)) == wanted
    return bool(found == (wanted.decode('utf-8', 'surrogateescape') if isinstance(wanted, bytes) else wanted))


def compare(seed: str, *targets: str) -> list[dict[str, Any]]:
    reports = []
    for target in targets:
        read = read_parquet if target.endswith('.parquet') else read_sqlite if target.endswith('.db') else read_postgres
        types, rows = read(target)
        differences = [] if sorted(row['id'] for row in rows) == list(range(ROWS)) else ['other rows']
        for row in rows:
            for name, wanted in row_of(int(seed), int(row['id'])).items():
                is_native = read is not read_sqlite and 'json' not in types[name]
                if not is_same(row[name], wanted, is_native):
                    differences.append(f"row {row['id']}, {name}: {row[name]!r} instead of {wanted!r}")
        reports.append({'types': types, 'differences': differences[:5]})
    return reports


if __name__ == '__main__':
    print(json.dumps({'write': write, 'compare': compare}[sys.argv[1]](*sys.argv[2:])))
