"""Turns the text of many rows into an Arrow table, a column at a time, so that most values never become Python objects.

Arrow converts the types that it reads exactly as `values.text_parser` does. That function converts the others, and any
column in which Arrow refuses a value, such as an invalid date.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Iterator
from datetime import date
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from rainstorm.connectors import arrow_type

from .catalog import Table
from .table_copy import Columns
from .text_rows import TextRows
from .values import INTEGER_TYPES, InvalidDates, text_parser

_NULL = 0xFB
# By the first byte of a long length, how many bytes follow it. No value has 2 GiB, so only four of them count.
_LONG_LENGTHS = {0xFC: 2, 0xFD: 3, 0xFE: 8}
_TIMES = ('date', 'timestamp', 'timestamptz')
_CAST_TYPES = (*INTEGER_TYPES, *_TIMES, 'decimal', 'double', 'string', 'uuid')
_encode = json.JSONEncoder(ensure_ascii=False, default=lambda number: format(number, 'f')).encode


def columns_of(
    rows: TextRows, table: Table, invalid_dates: InvalidDates, left_out: Collection[tuple[Any, ...]]
) -> Columns:
    """`left_out` has the keys of the rows that are not wanted."""
    types = table.types
    texts = dict(zip(types, _cells(rows)))
    parsers = {name: text_parser(name, kind, invalid_dates) for name, kind in types.items()}
    digest = hashlib.sha256(rows.data)
    if left_out:
        keys = zip(*(_values(texts[name], types[name], parsers[name]) for name in table.key))
        is_wanted = [key not in left_out for key in keys]
        digest.update(bytes(is_wanted))
        mask = pa.array(is_wanted)
        texts = {name: cells.filter(mask) for name, cells in texts.items()}
    columns = {name: _typed(cells, types[name], parsers[name]) for name, cells in texts.items()}
    return Columns(pa.table(columns), digest.digest())


def _cells(rows: TextRows) -> Iterator[Any]:
    """The bytes of each column in turn."""
    count = len(rows.starts)
    data = pa.py_buffer(rows.data + bytes(4))  # room to read a long length after the last byte
    octets = pa.Array.from_buffers(pa.uint8(), len(data), [None, data])
    at = pa.Array.from_buffers(pa.int64(), count, [None, pa.py_buffer(rows.starts)])
    even = pa.arange(0, 2 * count, 2)
    while True:
        first = octets.take(at).cast(pa.int64())
        start, length, picks = pc.add(at, 1), first, even
        if pc.max(first).as_py() >= _NULL:
            is_null = pc.equal(first, _NULL)
            picks = pc.if_else(is_null, None, even)
            start, length = _with_long_lengths(octets, first, start, pc.if_else(is_null, 0, first))
        at = pc.add(start, length)
        # As pairs of 32 bits, these are the offsets of an array in which values alternate with the gaps between them.
        offsets = pc.add(start, pc.shift_left(at, 32)).buffers()[1]
        yield pa.Array.from_buffers(pa.binary(), 2 * count - 1, [None, offsets, data]).take(picks)


def _with_long_lengths(octets: Any, first: Any, after: Any, length: Any) -> tuple[Any, Any]:
    """The start and the length of each value. `after` is the offset after its `first` byte."""
    start = after
    for marker, size in _LONG_LENGTHS.items():
        is_marked = pc.equal(first, marker)
        if not is_marked.true_count:
            continue
        long = 0
        for place in range(min(size, 4)):
            octet = octets.take(pc.add(after, place)).cast(pa.int64())
            long = pc.add(long, pc.shift_left(octet, 8 * place))
        start, length = pc.if_else(is_marked, pc.add(after, size), start), pc.if_else(is_marked, long, length)
    return start, length


def _values(cells: Any, kind: str, parse: Callable[[str], Any] | None) -> list[Any]:
    found: list[Any] = cells.to_pylist()
    if kind == 'binary':
        return found
    return [None if cell is None else (parse or str)(cell.decode()) for cell in found]


def _typed(cells: Any, kind: str, parse: Callable[[str], Any] | None) -> Any:
    if kind == 'binary':
        return cells
    if kind.partition('(')[0] in _CAST_TYPES and (column := _cast(cells, kind)) is not None:
        return column
    values = _values(cells, kind, parse)
    if kind == 'json':
        texts = [_encode(value).encode('utf-8', 'backslashreplace') for value in values]
        return pa.array(texts, pa.string()).cast(pa.json_())
    # As a double, a FLOAT keeps its shortest digits.
    return pa.array(values, pa.float64() if kind == 'float' else arrow_type(kind))


def _cast(cells: Any, kind: str) -> Any:
    """None if Arrow refuses a value, or takes one that Python refuses."""
    try:
        column = cells.cast(pa.string()).cast(arrow_type('timestamp' if kind == 'timestamptz' else kind))
    except pa.ArrowInvalid:
        return None
    has_year_zero = kind in _TIMES and (pc.min(cells).as_py() or b'1') < date.min.isoformat().encode()
    return None if has_year_zero else column.cast(arrow_type(kind))
