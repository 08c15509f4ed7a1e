"""Reads DuckDB's vectors as Python values, and fills them, for the types that a Python function can have."""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Callable, Sequence
from ctypes import byref, c_void_p
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from numbers import Integral, Real
from typing import Any

from .library import load_library
from .types import DECIMAL_DIGITS_MAX, DEFAULT_SCALE, DataType

# The numbers by which the C interface knows the types.
BOOLEAN, BIGINT, FLOAT, DOUBLE, DATE, HUGEINT, VARCHAR, BLOB = 1, 5, 10, 11, 13, 16, 17, 18
DECIMAL, LIST, TIMESTAMPTZ, ANY, NULL = 19, 24, 31, 34, 36
_INTEGER_CODES = dict(zip(range(2, 10), 'bhiqBHIQ'))
_CODES = {**_INTEGER_CODES, BOOLEAN: '?', FLOAT: 'f', DOUBLE: 'd', DATE: 'i', TIMESTAMPTZ: 'q'}
_NUMBERS = frozenset((*_INTEGER_CODES, HUGEINT, FLOAT, DOUBLE, DECIMAL, NULL))
_RESULT_TYPES = {
    'boolean': BOOLEAN,
    'int64': BIGINT,
    'double': DOUBLE,
    'string': VARCHAR,
    'binary': BLOB,
    'date': DATE,
    'timestamptz': TIMESTAMPTZ,
    'decimal': DECIMAL,
}
# A sum of integers is a HUGEINT. Any one type of decimal would round some others, so those come as they are.
_PARAMETER_TYPES = {**_RESULT_TYPES, 'int64': HUGEINT, 'decimal': ANY}
_STRING = struct.Struct('<I4xQ')  # the length, a prefix and a pointer
_INLINED_BYTES_MAX = 12
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
_MICROSECOND = timedelta(microseconds=1)


def logical_type(kind: DataType, is_parameter: bool) -> c_void_p:
    """The caller destroys it."""
    library = load_library()
    if kind[0] == 'list':
        item = logical_type(kind[1], is_parameter)
        made = library.duckdb_create_list_type(item)
        library.duckdb_destroy_logical_type(byref(item))
    elif (number := (_PARAMETER_TYPES if is_parameter else _RESULT_TYPES)[kind[0]]) == DECIMAL:
        made = library.duckdb_create_decimal_type(DECIMAL_DIGITS_MAX, DEFAULT_SCALE)
    else:
        made = library.duckdb_create_logical_type(number)
    return c_void_p(made)


def lacks_numbers(given: c_void_p, kind: DataType) -> bool:
    """Whether a parameter has decimals, and an argument of the type `given` cannot supply them. Destroys `given`."""
    library = load_library()
    try:
        number = library.duckdb_get_type_id(given)
        if kind[0] == 'list' and number == LIST:
            return lacks_numbers(c_void_p(library.duckdb_list_type_child_type(given)), kind[1])
        return kind[0] == 'decimal' and number not in _NUMBERS
    finally:
        library.duckdb_destroy_logical_type(byref(given))


def read_vector(vector: int, count: int, kind: DataType) -> list[Any]:
    """Raises OverflowError or ValueError for a date that Python cannot hold."""
    return _reader(vector, count, kind)(0, count)


def _reader(vector: int, count: int, kind: DataType) -> Callable[[int, int], list[Any]]:
    """What reads so many values from a row on. A vector of items may have others that belong to no list."""
    library = load_library()
    data, validity = library.duckdb_vector_get_data(vector), library.duckdb_vector_get_validity(vector)
    bits = ctypes.string_at(validity, (count + 7) // 8) if validity else None
    cells, convert = _cells(vector, data, count, kind) if count else ((), None)

    def read(start: int, length: int) -> list[Any]:
        some = cells[start : start + length]
        if bits is None:
            return list(map(convert, some) if convert else some)
        value = convert or _same
        return [value(cell) if bits[row >> 3] >> (row & 7) & 1 else None for row, cell in enumerate(some, start)]

    return read


def _cells(vector: int, data: int, count: int, kind: DataType) -> tuple[Sequence[Any], Callable[[Any], Any] | None]:
    """The stored cells, of which those of nulls are arbitrary, and what turns a cell into its value."""
    library = load_library()
    if kind[0] == 'list':
        child = library.duckdb_list_vector_get_child(vector)
        items = _reader(child, library.duckdb_list_vector_get_size(vector), kind[1])
        entries = list(struct.iter_unpack('<QQ', ctypes.string_at(data, 16 * count)))
        return entries, lambda entry: items(*entry)
    if kind[0] in ('string', 'binary'):
        raw = ctypes.string_at(data, 16 * count)

        def bytes_at(start: int) -> bytes:
            size, pointer = _STRING.unpack_from(raw, start)
            return raw[start + 4 : start + 4 + size] if size <= _INLINED_BYTES_MAX else ctypes.string_at(pointer, size)

        if kind[0] == 'binary':
            return range(0, len(raw), 16), bytes_at
        return range(0, len(raw), 16), lambda start: bytes_at(start).decode()
    if kind[0] != 'decimal':
        return _numbers(data, count, _PARAMETER_TYPES[kind[0]]), _FROM_CELL.get(kind[0])
    given = c_void_p(library.duckdb_vector_get_column_type(vector))
    number, exponent = library.duckdb_get_type_id(given), ''
    if number == DECIMAL:
        number, exponent = library.duckdb_decimal_internal_type(given), f'e-{library.duckdb_decimal_scale(given)}'
    library.duckdb_destroy_logical_type(byref(given))
    return [None] * count if number == NULL else _numbers(data, count, number), lambda digits: Decimal(
        f'{digits}{exponent}'
    )


def _numbers(data: int, count: int, number: int) -> Sequence[Any]:
    if number == HUGEINT:
        return [(high << 64) + low for low, high in struct.iter_unpack('<Qq', ctypes.string_at(data, 16 * count))]
    layout = f'<{count}{_CODES[number]}'
    return struct.unpack(layout, ctypes.string_at(data, struct.calcsize(layout)))


def _same(value: Any) -> Any:
    return value


_FROM_CELL: dict[str, Callable[[Any], Any]] = {
    'date': lambda days: _EPOCH.date() + timedelta(days),
    'timestamptz': lambda microseconds: _EPOCH + microseconds * _MICROSECOND,
}


def cell_maker(kind: DataType) -> Callable[[Any], Any]:
    """What turns a result into a cell for `write_vector`. It raises TypeError or ValueError if that is not exact."""
    if kind[0] != 'list':
        return _TO_CELL[kind[0]]
    item = cell_maker(kind[1])
    return lambda value: [
        None if element is None else item(element) for element in _checked(value, (list, tuple), 'a list')
    ]


def _checked(value: Any, kinds: Any, described: str) -> Any:
    if not isinstance(value, kinds):
        raise TypeError(f'is not {described}')
    return value


def _boolean(value: Any) -> bool:
    """NumPy's booleans are no subclass of `bool`."""
    return bool(value if type(value).__name__ in ('bool', 'bool_') else _checked(value, bool, 'a bool'))


def _integer(value: Any) -> int:
    if not -(1 << 63) <= _checked(value, (int, Integral), 'an int') < 1 << 63:
        raise ValueError('does not fit a BIGINT')
    return int(value)


def _decimal(value: Any) -> int:
    if not Decimal(_checked(value, (Decimal, int), 'a Decimal')).is_finite():
        raise ValueError('is not finite')
    numerator, denominator = value.as_integer_ratio()
    cell, rest = divmod(numerator * 10**DEFAULT_SCALE, denominator)
    if rest:
        raise ValueError(f'has more than {DEFAULT_SCALE} decimal places; round it')
    if abs(cell) >= 10**DECIMAL_DIGITS_MAX:
        raise ValueError(f'does not fit a DECIMAL({DECIMAL_DIGITS_MAX},{DEFAULT_SCALE})')
    return int(cell)


def _date(value: Any) -> int:
    if isinstance(_checked(value, date, 'a date'), datetime):
        raise TypeError('is a datetime, not a date')
    return int((value - _EPOCH.date()).days)


def _timestamp(value: Any) -> int:
    has_zone = _checked(value, datetime, 'a datetime').utcoffset() is not None
    return int(((value if has_zone else value.replace(tzinfo=timezone.utc)) - _EPOCH) // _MICROSECOND)


_TO_CELL: dict[str, Callable[[Any], Any]] = {
    'boolean': _boolean,
    'int64': _integer,
    'double': lambda value: float(_checked(value, (float, Real), 'a float')),
    'string': lambda value: _checked(value, str, 'a str').encode(),
    'binary': lambda value: bytes(_checked(value, (bytes, bytearray), 'bytes')),
    'decimal': _decimal,
    'date': _date,
    'timestamptz': _timestamp,
}


def write_vector(vector: int, cells: Sequence[Any], kind: DataType) -> None:
    library = load_library()
    if None in cells:
        library.duckdb_vector_ensure_validity_writable(vector)
        bits = int(''.join('0' if cell is None else '1' for cell in reversed(cells)), 2) | -1 << len(cells)
        mask = bits.to_bytes(len(cells) // 8 + 1, 'little', signed=True)
        ctypes.memmove(library.duckdb_vector_get_validity(vector), mask, (len(cells) + 7) // 8)
    if kind[0] in ('string', 'binary'):
        assign = library.duckdb_vector_assign_string_element_len
        for row, cell in enumerate(cells):
            if cell is not None:
                assign(vector, row, cell, len(cell))
        return
    if kind[0] == 'list':
        data = _write_items(vector, cells, kind[1])
    elif kind[0] == 'decimal':
        data = b''.join((cell or 0).to_bytes(16, 'little', signed=True) for cell in cells)
    else:
        layout = f'<{len(cells)}{_CODES[_RESULT_TYPES[kind[0]]]}'
        data = struct.pack(layout, *(0 if cell is None else cell for cell in cells))
    ctypes.memmove(library.duckdb_vector_get_data(vector), data, len(data))


def _write_items(vector: int, lists: Sequence[Any], kind: DataType) -> bytes:
    """Returns the offset and length of each list."""
    library, items, entries = load_library(), list[Any](), []
    for elements in lists:
        entries += [len(items), len(elements or ())]
        items += elements or ()
    if library.duckdb_list_vector_reserve(vector, len(items)) or library.duckdb_list_vector_set_size(
        vector, len(items)
    ):
        raise MemoryError(f'DuckDB has no room for {len(items):,} items of lists')
    write_vector(library.duckdb_list_vector_get_child(vector), items, kind)
    return struct.pack(f'<{len(entries)}Q', *entries)
