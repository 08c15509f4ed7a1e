"""Writes the stored values of a Parquet file as the JSON that the engine makes of them.

A *writer* is a function from a value to its JSON text. For a DATE column, it turns 1 into `"1970-01-02"`.
`src/connectors/parquet/json-values.ts` is the counterpart, and `test/sdk/against_spark.py` compares the two.
"""

from __future__ import annotations

import json
import struct
from base64 import b64encode
from datetime import date, timedelta
from decimal import Decimal
from functools import lru_cache, partial
from json.encoder import encode_basestring
from uuid import UUID

from ..formats.data_types import format_type
from .parquet_schema import Leaf, type_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..formats.data_types import DataType
    from .parquet_schema import Stored

    Write = Callable[[Any], str]

_NANOS = {'MILLIS': 10**6, 'MICROS': 1000, 'NANOS': 1}
_NANOS_PER_DAY = 86_400 * 10**9
_JULIAN_EPOCH = 2_440_588  # the Julian day of 1970-01-01
_DAYS_PER_ERA = 146_097  # the calendar repeats every 400 years
_AMBIGUOUS = {'binary', 'duration'}  # as JSON, they look like any text or number


def column_writer(stored: Stored, common: DataType, marks_nulls: bool) -> Write:
    """`common` is the column's type in its source. Raises TypeError if a value could be misread as that.

    With `marks_nulls`, tabs mark JSON's null, so that a query can tell it from NULL (`sql/read/marked_values.py`).
    """
    write = _writer(stored, common, marks_nulls)

    def marked(value: Any) -> str:
        text = write(value)
        return f'\t{text.rstrip()}\t' if '\t' in text else text

    return marked if marks_nulls and 'json' in format_type(type_of(stored)) else write


def _writer(stored: Stored, common: DataType, marks_nulls: bool) -> Write:
    own = type_of(stored)
    if own != common and own != ('null',) and _AMBIGUOUS & {own[0], common[0]}:
        raise TypeError(f'it has another unit or type than in an earlier file ({format_type(common)})')
    # The nested types come from the source, so that a struct also gets the members of other files.
    parts = common[1:] if common[0] == own[0] else own[1:]
    if isinstance(stored, Leaf):
        write = _leaf_writer(stored, marks_nulls)
    elif own[0] == 'struct':
        members = {name: _writer(member, parts[0][name], marks_nulls) for name, member in stored[1].items()}
        write = partial(_struct, dict.fromkeys(parts[0], 'null'), members)
    else:
        writers = [_writer(part, kind, marks_nulls) for part, kind in zip(stored[1:], parts)]
        write = partial(_list, *writers) if own[0] == 'list' else partial(_map, *writers)
    return lambda value: 'null' if value is None else write(value)


def _struct(absent: dict[str, str], members: dict[str, Write], values: Any) -> str:
    texts = absent | {name: members[name](value) for name, value in zip(members, values)}
    return '{' + ','.join(f'{encode_basestring(name)}:{text}' for name, text in texts.items()) + '}'


def _list(write: Write, items: Any) -> str:
    return f'[{",".join(map(write, items))}]'


def _map(write_key: Write, write_value: Write, entries: Any) -> str:
    members = []
    for key, value in entries:
        text = write_key(key)
        name = text if text.startswith('"') else encode_basestring(text)
        members.append(f'{name}:{write_value(value)}')
    return '{' + ','.join(members) + '}'


def _leaf_writer(leaf: Leaf, marks_nulls: bool) -> Write:
    name, *details = leaf.logical
    if name == 'VARIANT':
        raise TypeError('its type is VARIANT')
    is_utc = is_signed = 'true' in details  # the flag of a timestamp, or of an integer
    zone = '+00:00' if is_utc else ''
    modulus = 1 << (64 if leaf.physical == 'INT64' else 32)  # Spark reads every integer as signed
    writers: dict[str, Write] = {
        'STRING': _string,
        'ENUM': _string,
        'JSON': partial(_json, marks_nulls),
        'INTEGER': str if is_signed else lambda number: str(number % modulus),
        'DECIMAL': lambda unscaled: _decimal(unscaled, details[1]),
        'DATE': lambda days: f'"{_date(days)}"',
        'TIME': lambda count: f'"{_time(count * _NANOS[details[0]])}"',
        'TIMESTAMP': lambda count: _timestamp(count * _NANOS[details[0]], _JULIAN_EPOCH, zone),
        'UUID': lambda data: f'"{UUID(bytes=bytes(data))}"',
        'FLOAT16': lambda data: _float(*struct.unpack('<e', data)),
        'INTERVAL': lambda data: '{{"months":{},"days":{},"milliseconds":{}}}'.format(*struct.unpack('<3I', data)),
        'INT96': lambda data: _timestamp(*struct.unpack('<qi', data)),
        'BOOLEAN': lambda flag: 'true' if flag else 'false',
        'INT32': str,
        'INT64': str,
        'FLOAT': _float,
        'DOUBLE': _float,
    }
    return writers.get(name) or writers.get(leaf.physical, lambda data: f'"{b64encode(data).decode()}"')


def _string(data: bytes) -> str:
    return encode_basestring(data.decode('utf-8', 'surrogateescape'))


def _json(marks_nulls: bool, data: bytes) -> str:
    """A value that is not valid JSON becomes a string."""
    text = data.translate(None, b'\r\n').decode('utf-8', 'surrogateescape')
    try:
        is_null = json.loads(data.decode('latin-1')) is None
    except (ValueError, RecursionError):
        return _string(data)
    if not marks_nulls:
        return text
    return 'null\t' if is_null else text.replace('\t', ' ')


def _float(number: float) -> str:
    """Spells a number as JavaScript does, because the spelling shows if a query reads the column as text."""
    if not number or 1e-4 <= abs(number) < 1e16:  # neither language uses an exponent
        return repr(number)
    if 1e-6 <= abs(number) < 1e21:  # only Python would use one
        return f'{Decimal(repr(number)):f}' + ('.0' if number.is_integer() else '')
    return json.dumps(number).replace('e-0', 'e-')


def _decimal(unscaled: int | bytes, scale: str) -> str:
    digits = unscaled if isinstance(unscaled, int) else int.from_bytes(unscaled, 'big', signed=True)
    return f'"{Decimal(f"{digits}e-{scale}"):f}"'


@lru_cache(4096)
def _date(days: int) -> str:
    """Python's dates end at the years 1 and 9999, so whole cycles of the calendar are counted separately."""
    eras, rest = divmod(days, _DAYS_PER_ERA)
    day = date(1970, 1, 1) + timedelta(rest)
    year = day.year + 400 * eras
    return format(year, '04' if 0 <= year <= 9999 else '+07') + day.isoformat()[4:]


def _time(nanos: int) -> str:
    seconds, rest = divmod(nanos, 10**9)
    fraction = f'.{rest:09}'.removesuffix('000') if rest else ''
    return f'{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}{fraction}'


def _timestamp(nanos: int, julian_day: int, zone: str = '') -> str:
    days, rest = divmod(nanos, _NANOS_PER_DAY)
    return f'"{_date(days + julian_day - _JULIAN_EPOCH)}T{_time(rest)}{zone}"'
