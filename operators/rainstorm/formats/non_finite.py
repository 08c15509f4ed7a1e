"""Infinities and NaN for sinks that can store them: PostgreSQL's names for them, as strings that have a type."""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from math import isfinite, isnan

from .._rows import Row
from .json_text import MISWRITTEN
from .numerals import Numeral

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class NamedFloat(str):
    data_type: tuple[Any, ...] = ('double',)


class NamedDecimal(NamedFloat):
    data_type = 'decimal', None, None


MISWRITTEN.update((NamedFloat, NamedDecimal))  # the fast encoder would not report their types


def with_names(value: Any, is_mirrored: bool) -> Any:
    """A copy of `value` with its infinities by name. A mirror also keeps NaN, and the scale of each decimal."""
    if isinstance(value, Row):
        value = dict(zip(value._names, value))
    if isinstance(value, Mapping):
        return {name: with_names(item, is_mirrored) for name, item in value.items()}
    if type(value) in (list, tuple):
        return [with_names(item, is_mirrored) for item in value]
    if isinstance(value, Decimal) and (is_mirrored or value.is_infinite()):
        return NamedDecimal(format(value, 'f'))
    if isinstance(value, float) and not isfinite(value) and not isinstance(value, Numeral):
        return NamedFloat(Decimal(value)) if is_mirrored or not isnan(value) else value
    return value
