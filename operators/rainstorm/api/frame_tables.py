"""Makes a pandas, Polars or Arrow frame a table of `rainstorm.sql`: a bounded source function, with declared types.

The types are declared because the rows travel as JSON, from which the string '2026-03-01' would be inferred as a date.
"""

from __future__ import annotations

import re
from base64 import b64encode
from collections.abc import Iterator, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from math import isinf
from typing import Any
from zlib import crc32

from .._files import Format
from ..formats.frames import columns_of
from ..graph.nodes import GraphError, Source, function_path
from ..runtime.query.python_values import type_of_numbers
from .running import declare

# A class comes before its base class.
_BY_CLASS = (
    (bool, 'BOOLEAN'),
    (int, 'BIGINT'),
    (float, 'DOUBLE'),
    (Decimal, 'DECIMAL'),
    (str, 'VARCHAR'),
    (bytes, 'BLOB'),
    (datetime, 'TIMESTAMP'),
    (date, 'DATE'),
    (time, 'TIME'),
    (timedelta, 'INTERVAL'),
)
# For a column without values: how the libraries begin the names of their types.
_BY_NAME = (
    ('bool', 'BOOLEAN'),
    (r'u?int\d', 'BIGINT'),
    ('float|double|decimal', 'DOUBLE'),
    (r"datetime64\[.*,|timestamp\[.*tz=|datetime\(.*time_zone='", 'TIMESTAMPTZ'),
    ('datetime|timestamp', 'TIMESTAMP'),
    ('date', 'DATE'),
    ('duration|timedelta', 'INTERVAL'),
    ('time', 'TIME'),
    ('(large_|fixed_size_)?binary', 'BLOB'),
    ('', 'VARCHAR'),
)


def frame_table(table: str, frame: Any) -> tuple[Source, dict[str, str]]:
    """A source with a copy of the rows, and the SQL types of their columns. Those that are left out are inferred."""
    types: dict[str, str] = {}
    columns: dict[str, list[Any]] = {}
    for label, dtype, values in columns_of(frame):
        name = _name_of(label)
        if name in columns:
            raise GraphError(f'the frame {table} has two columns named {name}; rename one')
        value_type = _type_name(dtype)
        if value_type.startswith(('period[', 'interval[')):  # SQL has no such types
            values = [None if value is None else str(value) for value in values]
        sql_type = _type_of([value for value in values if value is not None], value_type)
        if sql_type is not None:
            types[name] = sql_type
        columns[name] = list(map(_spelled, values)) if sql_type in ('DOUBLE', 'BLOB') else values
    rows = [dict(zip(columns, row)) for row in zip(*columns.values())]

    def read(position: tuple[int, int] | None = None) -> Iterator[tuple[Any, tuple[int, int]]]:
        checksum = crc32(ascii(columns).encode())
        start, expected = position or (0, checksum)
        if checksum != expected:
            raise ValueError(f'the frame {table} has changed since the job started; start over with --restart')
        for index in range(start, len(rows)):
            yield rows[index], (index + 1, checksum)

    source = Source(Format('jsonl'), function_path(table), False, table)
    source.function = read
    source.frame_rows = rows
    declare(source)
    return source, types


def _name_of(label: Any) -> str:
    """A label with several levels, such as `('price', 'sum')` after `agg()`, becomes `price_sum`."""
    levels = label if isinstance(label, tuple) else (label,)
    return '_'.join(filter(None, map(str, levels)))


def _type_name(dtype: Any) -> str:
    """A categorical column of pandas has the type of its categories."""
    return str(dtype.categories.dtype if str(dtype) == 'category' else dtype)


def _type_of(values: Sequence[Any], dtype: str) -> str | None:
    if not values:
        return next(name for pattern, name in _BY_NAME if re.match(pattern, dtype.lower()))
    found = {_type_of_class(kind) for kind in set(map(type, values))}
    if found == {'BIGINT', 'DOUBLE'}:
        return 'DOUBLE'
    if 'VARCHAR' in found and found <= {'VARCHAR', 'BIGINT', 'DOUBLE', 'BOOLEAN'}:
        return 'VARCHAR'
    sql_type = found.pop() if len(found) == 1 else None
    if sql_type == 'BIGINT' and not -(2**63) <= min(values) <= max(values) < 2**63:
        return 'HUGEINT'
    if sql_type == 'TIMESTAMP' and any(value.tzinfo for value in values):
        return 'TIMESTAMPTZ'
    if sql_type == 'TIMESTAMP' and any(getattr(value, 'nanosecond', 0) for value in values):
        return 'TIMESTAMP_NS'
    if sql_type == 'DECIMAL':
        number = type_of_numbers(values)
        return f'DECIMAL({number[1]},{number[2]})' if number[0] == 'decimal' else 'DOUBLE'
    return sql_type


def _type_of_class(kind: type) -> str | None:
    return next((name for base, name in _BY_CLASS if issubclass(kind, base)), None)


def _spelled(value: Any) -> Any:
    """JSON has neither bytes nor infinity."""
    if isinstance(value, bytes):
        return b64encode(value).decode()
    if isinstance(value, float) and isinf(value):
        return 'Infinity' if value > 0 else '-Infinity'
    return value
