"""Reading a table's rows with SELECT: the first as dictionaries, and the rest as Arrow tables.

So a small table does not load pyarrow, which takes about as long as decoding those first rows.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import nullcontext
from importlib.util import find_spec
from json import JSONDecodeError, dumps
from typing import Any

from rainstorm.connectors import ConnectorError

from .address import quote
from .catalog import Column, Table
from .session import Session
from .table_copy import Columns
from .text_rows import TextRows
from .values import InvalidDates, Row, text_parser, unreadable
from .zoned_columns import in_utc, server_zone

CHUNK_ROWS = 500
DECODED_CHUNKS = 20
# Bounds the JSON that a later chunk has even if all of its values are null.
NULL_CHUNK_BYTES = 4 << 20
# The server would print only six digits of a FLOAT and the bytes of a BIT, and the client takes a VECTOR for text.
EXPRESSIONS = {'float': '{} * 1e0', 'double': '{} * 1e0', 'bit': '{} + 0', 'vector': 'CAST({} AS BINARY)'}


def select_rows(
    session: Session,
    table: Table,
    invalid_dates: InvalidDates,
    left_out: Collection[tuple[Any, ...]],
    takes_columns: bool,
) -> Iterator[list[Row] | Columns]:
    """`left_out` has the keys of the rows that are not wanted. Without `takes_columns`, all rows are dictionaries."""
    is_zoned = bool(table.zoned_columns)
    query = f'SELECT {", ".join(_selected(column, is_zoned) for column in table.columns)} FROM {session.address.name}'
    if takes_columns and find_spec('pyarrow'):
        later_rows = max(CHUNK_ROWS, NULL_CHUNK_BYTES // len(dumps(dict.fromkeys(table.types))))
        chunks = session.stream_texts(query, CHUNK_ROWS, DECODED_CHUNKS, later_rows)
    else:
        chunks = session.stream(query, CHUNK_ROWS)
    try:
        with session.patiently(), server_zone(session) if is_zoned else nullcontext():
            for chunk in chunks:
                if isinstance(chunk, TextRows):
                    from .table_columns import columns_of

                    yield columns_of(chunk, table, invalid_dates, left_out)
                else:
                    yield _rows_of(chunk, table, invalid_dates, left_out)
    except (UnicodeDecodeError, JSONDecodeError) as error:
        raise ConnectorError(f'a row has {unreadable(error)}; correct that row') from None


def _rows_of(
    chunk: list[tuple[Any, ...]], table: Table, invalid_dates: InvalidDates, left_out: Collection[tuple[Any, ...]]
) -> list[Row]:
    types, key = table.types, table.key
    rows = [dict(zip(types, values)) for values in chunk]
    for name, kind in types.items():
        if parse := text_parser(name, kind, invalid_dates):
            for row in rows:
                if row[name] is not None:
                    row[name] = parse(row[name])
    return [row for row in rows if tuple(row[name] for name in key) not in left_out] if left_out else rows


def _selected(column: Column, is_zoned: bool) -> str:
    if is_zoned and column.kind == 'timestamp':
        return in_utc(column.name)
    return EXPRESSIONS.get(column.kind, '{}').format(quote(column.name))
