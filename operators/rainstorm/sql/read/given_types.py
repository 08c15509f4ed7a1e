"""Corrects the types that were inferred from JSON, using the Python values from which the JSON was written.

Rows from a Python step reach DuckDB as JSON, in which `Decimal('1.50')` looks like a double. So each batch comes with a
*given* type: a struct of just the members whose JSON hides their type (`runtime/query/python_values.py`).

| Python | Given | Column |
|---|---|---|
| `Decimal` | `decimal(38,S)`, or `double` if no such type is of use | the same |
| `timedelta` | `duration` | its seconds, as an integer or a decimal |
| `bytes` | `binary`, or `binary(utf8)` if they are text | `binary`, or text |
"""

from __future__ import annotations

from collections.abc import Callable
from functools import reduce

from ..duckdb.types import DECIMAL_DIGITS_MAX, DataType
from .wider_types import is_number

NOT_GIVEN: DataType = ('null',)
BYTES: DataType = ('binary', 'base64')
TEXT_BYTES: DataType = ('binary', 'utf8')
SECONDS: DataType = ('duration', None)
DOUBLE: DataType = ('double',)
_EXACT_SECONDS: DataType = ('decimal', DECIMAL_DIGITS_MAX, 6)


def given_member(given: DataType, name: str) -> DataType:
    return given[1].get(name, NOT_GIVEN) if given[0] == 'struct' else NOT_GIVEN


def merged_given(left: DataType, right: DataType) -> DataType:
    """The given type for the values of both."""
    if NOT_GIVEN in (left, right):
        return right if left == NOT_GIVEN else left
    if left[0] == right[0] == 'struct':
        names = {**left[1], **right[1]}
        return 'struct', {name: merged_given(given_member(left, name), given_member(right, name)) for name in names}
    if left[0] == right[0] == 'list':
        return 'list', merged_given(left[1], right[1])
    if left[0] == right[0] == 'decimal':
        return max(left, right)  # the one with more decimal places
    return right if right in (DOUBLE, BYTES) else left  # these also hold decimals and text bytes


def with_given(inferred: DataType, given: DataType) -> DataType:
    """The inferred type, with each member corrected as in the table above."""
    return _combined(inferred, given, _corrected)


def rounds_given(column: DataType, given: DataType) -> bool:
    """Whether a column of this type holds a `Decimal` as a double."""

    def without_rounded(own: DataType, given_type: DataType) -> DataType:
        return NOT_GIVEN if own == DOUBLE and is_number(given_type) else own

    return _combined(column, given, without_rounded) != column


def given_replacement(narrow: DataType, given: DataType) -> DataType | None:
    """The type to try first for a scalar column that these values do not fit."""
    can_be_exact = is_number(narrow) and narrow != DOUBLE
    are_values_numbers = is_number(given) or given == SECONDS
    if not (can_be_exact and are_values_numbers):
        return None
    wider = with_given(DOUBLE, given)
    has_enough_places = narrow[0] == wider[0] == 'decimal' and wider[2] <= narrow[2]
    return None if has_enough_places else wider


def _corrected(inferred: DataType, given: DataType) -> DataType:
    if is_number(given) and is_number(inferred):
        return given
    if given == SECONDS and inferred == DOUBLE:
        return _EXACT_SECONDS
    return given if given == BYTES and inferred[0] not in ('struct', 'list', 'map', 'json') else inferred


def _combined(own: DataType, given: DataType, combine: Callable[[DataType, DataType], DataType]) -> DataType:
    """Walks both types together, and replaces each innermost member of `own` with what `combine` returns for it."""
    shapes = own[0], given[0]
    if shapes == ('struct', 'struct'):
        return 'struct', {name: _combined(kind, given_member(given, name), combine) for name, kind in own[1].items()}
    if shapes == ('map', 'struct'):
        _, key, item = own
        given_item = reduce(merged_given, given[1].values(), NOT_GIVEN)
        return 'map', key, _combined(item, given_item, combine)
    if shapes == ('list', 'list'):
        return 'list', _combined(own[1], given[1], combine)
    return combine(own, given)
