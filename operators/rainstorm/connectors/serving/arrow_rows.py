"""Encodes an Arrow table that a source yields, a column at a time: as row groups for a query, or else as lines of JSON.

The lines are those that `record_lines.py` makes of the table's rows, except that a `json` column may have JSON as text.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from json.encoder import encode_basestring
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from ..columns import arrow_type

# Fewer rows cost less as lines than as a file of their own in DuckDB.
GROUP_ROWS_MIN = 1000
# A group is one block, which holds at most 16 MiB.
GROUP_BYTES = 4 << 20
GROUP_BYTES_MAX = 15 << 20
# DuckDB reads these from Parquet as it does from JSON (`src/connectors/parquet/stored-groups.ts`).
_PLAIN_TYPES = re.compile(r'boolean|u?int\d+|double|string|date|timestamp(tz)?|decimal\(([12]?\d|3[0-8]),\d+\)')
# With more decimal places, Arrow writes small numbers with an exponent.
_PLAIN_SCALE_MAX = 6

# Gives the JSON of each of a column's values, from its name.
Encode = Callable[[str], list[bytes]]


def row_groups(table: Any, columns: Mapping[str, str]) -> list[tuple[int, bytes]] | None:
    """Parquet files of one row group, each with its number of rows. None unless the table has the declared types."""
    if table.num_rows < GROUP_ROWS_MIN or table.column_names != list(columns):
        return None
    for field, kind in zip(table.schema, columns.values()):
        is_reserved = field.name.lower() == 'file_row_number'
        if is_reserved or not _PLAIN_TYPES.fullmatch(kind) or field.type != arrow_type(kind):
            return None
    size = max(1, table.num_rows * GROUP_BYTES // max(table.nbytes, 1))
    parts = [table.slice(start, size) for start in range(0, table.num_rows, size)]
    groups = [(part.num_rows, _parquet(part)) for part in parts]
    return groups if all(len(file) <= GROUP_BYTES_MAX for _, file in groups) else None


def _parquet(table: Any) -> bytes:
    from pyarrow.parquet import write_table

    file = pa.BufferOutputStream()
    spared = dict.fromkeys(('use_dictionary', 'write_statistics', 'store_schema'), False)
    write_table(table, file, row_group_size=table.num_rows, store_decimal_as_integer=True, **spared)
    written: bytes = file.getvalue().to_pybytes()
    return written


def json_lines(table: Any, columns: Mapping[str, str], around: tuple[str, str], encode: Encode) -> bytes:
    """Each row as an object between the two strings `around`. `encode` is for the types that Arrow spells otherwise."""
    parts: list[Any] = []
    for name, column in zip(table.column_names, table.columns):
        values = _spelled(column, columns.get(name))
        if values is None:
            values = pa.array(encode(name), pa.large_binary())
        opening = ', ' if parts else f'{around[0]}{{'
        parts += [_text(f'{opening}{encode_basestring(name)}: '), values.cast(pa.large_binary())]
    parts.append(_text(f'}}{around[1]}\n'))
    lines = pc.binary_join_element_wise(*parts, _text(''), null_handling='replace', null_replacement='null')
    return b''.join(map(_joined, lines.chunks if isinstance(lines, pa.ChunkedArray) else [lines]))


def _joined(lines: Any) -> Any:
    """The bytes of all values of a new array."""
    return lines.buffers()[2][: pc.sum(pc.binary_length(lines)).as_py()] if len(lines) else b''


def _text(text: str) -> Any:
    return pa.scalar(text.encode(), pa.large_binary())


def _spelled(column: Any, declared: str | None) -> Any:
    """The JSON of each value that is not null, or None if the values must be encoded one by one."""
    kind = column.type
    if pa.types.is_integer(kind) or pa.types.is_boolean(kind):
        return column.cast(pa.string())
    if isinstance(kind, pa.JsonType) and declared == 'json':
        return pc.replace_substring_regex(column.cast(kind.storage_type), '[\r\n]', ' ')
    if pa.types.is_string(kind):
        if not pc.any(pc.match_substring_regex(column, r'["\\\x00-\x1f]')).as_py():
            return _quoted(column)
        return pa.array([text if text is None else encode_basestring(text) for text in column.to_pylist()])
    if pa.types.is_date32(kind) or (pa.types.is_decimal(kind) and 0 <= kind.scale <= _PLAIN_SCALE_MAX):
        return _quoted(column.cast(pa.string()))
    if kind in (pa.timestamp('us'), pa.timestamp('us', 'UTC')):
        text = column.cast(pa.timestamp('us')).cast(pa.string())
        text = pc.replace_substring(pc.replace_substring(text, '.000000', ''), ' ', 'T')
        return _quoted(text, '+00:00' if kind.tz else '')
    return None


def _quoted(texts: Any, suffix: str = '') -> Any:
    return pc.binary_join_element_wise('"', texts, f'{suffix}"', '')
