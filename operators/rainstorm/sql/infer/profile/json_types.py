"""Infers column types from the structure of parsed JSON rows. This is the first pass of `texts.py`.

The rows `{"n": 1, "tags": ["a"]}` and `{"n": 2.5}` give a double and a list of strings. Scalars of several kinds become
text, and scalars mixed with objects or arrays stay JSON. What the strings spell is left to the second pass.
"""

from __future__ import annotations

from itertools import chain
from typing import Any

from ...duckdb.types import DataType
from ...read.conversion import MISSING
from ...read.wider_types import EXACT_FRACTIONS
from ..thresholds import NESTING_MAX
from .maps import are_alike, is_map, keys_of, values_of

_DOUBLE_BITS = 53  # a double holds every integer of this size


def json_columns(rows: list[dict[str, Any]], struct_keys: int) -> dict[str, DataType]:
    """The type of each column. Objects with at most `struct_keys` keys between them never become maps."""
    types = _json_fields(rows, struct_keys)
    missing = ('', *MISSING)
    for name in types:
        if types[name] not in (('string',), ('double',)):
            continue
        values = [row.get(name) for row in rows]
        # A marker such as NA must not turn a column of numbers into text.
        if types[name] == ('string',) and all(value in missing for value in values if isinstance(value, str)):
            types[name] = _json_type([value for value in values if value not in missing], struct_keys)
        if types[name] == ('double',) and any(type(value) is int and _is_rounded(value) for value in values):
            types[name] = EXACT_FRACTIONS[0]
    return types


def _is_rounded(number: int) -> bool:
    """Whether a double loses its digits. JavaScript writes a large double's shortest digits, then zeros."""
    if not _DOUBLE_BITS < number.bit_length() < 128:
        return False
    from decimal import Decimal

    return number not in (int(float(number)), int(Decimal(repr(float(number)))))


def _json_fields(objects: list[dict[str, Any]], struct_keys: int, depth: int = 0) -> dict[str, DataType]:
    values: dict[str, list[Any]] = {}
    for fields in objects:
        for name, value in fields.items():
            values.setdefault(name, []).append(value)
    return {name: _json_type(found, struct_keys, depth) for name, found in values.items()}


def _json_type(values: list[Any], struct_keys: int, depth: int = 0) -> DataType:
    values = [value for value in values if value is not None]
    kinds = set(map(type, values))
    if kinds == {dict} and depth < NESTING_MAX:
        return _object_type(values, struct_keys, depth)
    if kinds == {list} and depth < NESTING_MAX:
        return 'list', _json_type(list(chain.from_iterable(values)), struct_keys, depth + 1)
    if kinds & {dict, list}:
        return ('json',)
    if kinds == {int}:
        return _integer_type(values)
    if kinds and kinds <= {int, float}:
        return ('double',)
    return ('boolean',) if kinds == {bool} else ('string',)


def _object_type(objects: list[dict[str, Any]], struct_keys: int, depth: int) -> DataType:
    if is_map(objects) and len(keys_of(objects)) > struct_keys:
        items = values_of(objects)
        item_type = _json_type(items, struct_keys, depth + 1) if are_alike(items) else ('json',)
        return 'map', ('string',), item_type
    fields = _json_fields(objects, struct_keys, depth + 1)
    # DuckDB has no field without a name, and none whose names differ only in case.
    has_valid_names = '' not in fields and len({name.lower() for name in fields}) == len(fields)
    return ('struct', fields) if fields and has_valid_names else ('json',)


def _integer_type(numbers: list[int]) -> DataType:
    bits = max(number.bit_length() for number in numbers)
    if bits < 64:
        return ('int64',)
    return ('integer',) if bits < 128 else ('string',)
