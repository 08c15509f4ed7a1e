"""The order in which the type of a column widens when its values do not fit.

For example, an int64 becomes a 128-bit `integer`, then a double, and finally text. A type is a tuple whose first item
is its kind: `('int64',)`, `('decimal', precision, scale)`, `('list', item)` or `('struct', {name: member})`.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from ..._patterns import lazy_pattern
from ..duckdb.types import DECIMAL_DIGITS_MAX, DEFAULT_SCALE, DataType, decimal_shape

_TEXT: DataType = ('string',)
_JSON: DataType = ('json',)
_INTEGER_DIGITS = {'int8': 3, 'int16': 5, 'int32': 10, 'int64': 19, 'uint64': 20, 'integer': 38}
_NESTED = ('list', 'map', 'struct', 'json')
# Each type can be replaced by those after it.
_LADDERS: tuple[tuple[DataType, ...], ...] = (
    (('int8',), ('int16',), ('int32',), ('int64',), ('integer',), ('double',)),
    (('uint64',), ('integer',), ('double',)),
    (('float',), ('double',)),
    (('date',), ('timestamp',), ('timestamp_ns',), ('timestamptz',), ('timestamptz_ns',)),
    (('time',), ('time_ns',)),
)
# For whole numbers that a double would round, beside fractions.
EXACT_FRACTIONS: tuple[DataType, ...] = (
    ('decimal', DECIMAL_DIGITS_MAX, DEFAULT_SCALE),
    ('decimal', DECIMAL_DIGITS_MAX, DECIMAL_DIGITS_MAX // 2),
)
# Microseconds cover more years than nanoseconds do.
_MORE_YEARS: dict[str, list[DataType]] = {'timestamp_ns': [('timestamp',)], 'timestamptz_ns': [('timestamptz',)]}
# Finds an offset or the name of a zone after a time.
_ZONED = lazy_pattern(r':\d\d(\.\d*)? ?[-+A-Za-z]')
_DOUBLE_DIGITS = 17


def is_number(data_type: DataType) -> bool:
    return data_type[0] in (*_INTEGER_DIGITS, 'float', 'double', 'decimal')


def wider_types(data_type: DataType) -> list[DataType]:
    """The types to try for a scalar that does not fit, the narrowest first. The last is text, which takes any."""
    if data_type[0] == 'decimal':
        return [*_wider_decimals(data_type), ('double',), _TEXT]
    if data_type[0] == 'duration' and data_type[1] is not None:  # a count of its unit, as DuckDB reads Parquet's
        return [('int64',), *wider_types(('int64',))]
    for ladder in _LADDERS:
        if data_type in ladder:
            return [*ladder[ladder.index(data_type) + 1 :], _TEXT]
    return [_TEXT]


def _wider_decimals(data_type: DataType) -> list[DataType]:
    _, own_scale = decimal_shape(data_type)
    decimals: list[DataType] = []
    for scale in (own_scale, DEFAULT_SCALE, DECIMAL_DIGITS_MAX // 2):
        decimal = ('decimal', DECIMAL_DIGITS_MAX, scale)
        if scale >= own_scale and decimal not in (data_type, *decimals):
            decimals.append(decimal)
    return decimals


def replacements(data_type: DataType, misfits: Collection[str], is_inferred: bool) -> list[DataType]:
    """The types to try for a scalar column, given the texts of the values that do not fit it.

    Unlike `wider_types`, it omits a double that would round a decimal, and a time zone that no value has. It adds types
    that are not wider but hold other values: exact decimals, and timestamps with more years.
    """
    kind = data_type[0]
    candidates = wider_types(data_type)[:-1]  # without text, which stays the last resort
    if kind == 'decimal' and not (is_inferred and all(_digits(value) <= _DOUBLE_DIGITS for value in misfits)):
        candidates.remove(('double',))
    elif kind in (*_INTEGER_DIGITS, 'double'):
        candidates += EXACT_FRACTIONS
    elif 'tz' not in kind and not any(map(_ZONED.search, misfits)):
        candidates = [candidate for candidate in candidates if 'tz' not in candidate[0]]
    return [*_MORE_YEARS.get(kind, ()), *candidates, _TEXT]


def _digits(number: str) -> int:
    return len(re.sub(r'[eE].*|\D', '', number).strip('0'))


def common_type(left: DataType, right: DataType) -> DataType:
    """The narrowest type for the values of both. Structs are united by the names of their fields."""
    kinds = {left[0], right[0]}
    if left == right or 'null' in kinds:
        return right if left[0] == 'null' else left
    if kinds == {'struct'}:
        fields = dict(left[1])
        for name, kind in right[1].items():
            fields[name] = common_type(fields.get(name, kind), kind)
        # A struct cannot have two fields whose names differ only in case.
        return ('struct', fields) if len({name.lower() for name in fields}) == len(fields) else _JSON
    if kinds in ({'list'}, {'map'}):
        return (left[0], *map(common_type, left[1:], right[1:]))
    if kinds == {'map', 'struct'}:
        map_type, struct_type = (left, right) if left[0] == 'map' else (right, left)
        _, key, value = map_type
        for kind in struct_type[1].values():
            value = common_type(value, kind)
        return 'map', key, value
    if kinds.intersection(_NESTED):
        return _JSON
    if kinds == {'duration'}:
        return left  # the engine converts each file to one unit
    if kinds == {'binary', 'string'}:
        return left if left[0] == 'binary' else right  # the engine gives a string as its bytes
    if kinds == {'timestamp_ns', 'timestamptz'}:
        return ('timestamptz_ns',)
    if 'decimal' in kinds and is_number(left) and is_number(right):
        return _common_decimal(left, right)
    holding_right = [right, *wider_types(right)]
    return next(kind for kind in (left, *wider_types(left)) if kind in holding_right)


def with_text_for_null(data_type: DataType) -> DataType:
    """Gives the type text to each member that has had only nulls, as inference from a sample does."""
    if data_type[0] == 'struct':
        return 'struct', {name: with_text_for_null(kind) for name, kind in data_type[1].items()}
    if data_type[0] in ('list', 'map'):
        return (data_type[0], *map(with_text_for_null, data_type[1:]))
    return _TEXT if data_type[0] == 'null' else data_type


def _common_decimal(left: DataType, right: DataType) -> DataType:
    if {left[0], right[0]} & {'float', 'double'}:
        return ('double',)
    left_digits, left_scale = _shape(left)
    right_digits, right_scale = _shape(right)
    scale = max(left_scale, right_scale)
    whole_digits = max(left_digits - left_scale, right_digits - right_scale)
    return 'decimal', min(DECIMAL_DIGITS_MAX, whole_digits + scale), scale


def _shape(number: DataType) -> tuple[int, int]:
    """The precision and scale of a decimal or an integer."""
    return decimal_shape(number) if number[0] == 'decimal' else (_INTEGER_DIGITS[number[0]], 0)
