"""MySQL's binary JSON, decoded to the value that parsing the text of a SELECT gives."""

from __future__ import annotations

import base64
import struct
from typing import Any

from ..values import json_number
from .packed import date_fields, decimal_reader, time_fields

SMALL_OBJECT, LARGE_OBJECT, SMALL_ARRAY, LARGE_ARRAY, LITERAL, STRING = 0, 1, 2, 3, 4, 12
_NUMBERS = {code: struct.Struct(f'<{form}') for code, form in enumerate('hHiIqQd', 5)}
# The SQL types of opaque values.
_TIMESTAMP, _DATE, _TIME, _DATETIME, _VAR_STRING, _DECIMAL = 7, 10, 11, 12, 253, 246


def decode_json(data: bytes) -> Any:
    # A column that was added as NOT NULL is empty in the existing rows.
    return _value(data[0], data, 1) if data else None


def _value(kind: int, data: bytes, at: int) -> Any:
    if kind <= LARGE_ARRAY:
        return _container(kind, data, at)
    if kind == LITERAL:
        return (None, True, False)[data[at]]
    if kind in _NUMBERS:
        return _NUMBERS[kind].unpack_from(data, at)[0]
    if kind == STRING:
        return _counted(data, at).decode()
    return _opaque(data[at], _counted(data, at + 1))


def _container(kind: int, data: bytes, start: int) -> Any:
    """A count and a size, the entries of the keys, and those of the values. Offsets count from `start`."""
    width = 4 if kind in (LARGE_OBJECT, LARGE_ARRAY) else 2

    def number(at: int, size: int = width) -> int:
        return int.from_bytes(data[at : at + size], 'little')

    count = number(start)
    at = start + 2 * width
    keys = []
    is_object = kind in (SMALL_OBJECT, LARGE_OBJECT)
    for _ in range(count if is_object else 0):
        key = start + number(at)
        keys.append(data[key : key + number(at + width, 2)].decode())
        at += width + 2
    values = []
    for _ in range(count):
        member = data[at]
        is_inline = member == LITERAL or (member in _NUMBERS and _NUMBERS[member].size <= width)
        values.append(_value(member, data, at + 1 if is_inline else start + number(at + 1)))
        at += 1 + width
    return dict(zip(keys, values)) if is_object else values


def _counted(data: bytes, at: int) -> bytes:
    """The length has seven bits in each byte."""
    size = shift = 0
    while True:
        size |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return data[at : at + size]


def _opaque(sql_type: int, data: bytes) -> Any:
    if sql_type == _DECIMAL:
        number = decimal_reader(data[0], data[1])[1](data[2:])
        return json_number(f'{number:f}') if data[1] else int(number)
    if sql_type in (_TIMESTAMP, _DATE, _TIME, _DATETIME):
        signed = int.from_bytes(data, 'little', signed=True)
        bits, microseconds = divmod(abs(signed), 1 << 24)
        if sql_type == _TIME:
            return '{}{:02}:{:02}:{:02}.{:06}'.format('-' if signed < 0 else '', *time_fields(bits), microseconds)
        text = '{:04}-{:02}-{:02} {:02}:{:02}:{:02}.{:06}'.format(*date_fields(bits), microseconds)
        return text[:10] if sql_type == _DATE else text
    if sql_type == _VAR_STRING:
        return data.decode()
    return f'base64:type{sql_type}:{base64.encodebytes(data).decode().rstrip()}'
