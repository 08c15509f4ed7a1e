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


def with_names(value: Any, keeps_nan: bool = True, keeps_scale: bool = False) -> Any:
    """A copy of `value` with its infinities by name. `keeps_scale` also spells each decimal with its trailing zeros."""
    if isinstance(value, Row):
        value = dict(zip(value._names, value))
    if isinstance(value, Mapping):
        return {name: with_names(item, keeps_nan, keeps_scale) for name, item in value.items()}
    if type(value) in (list, tuple):
        return [with_names(item, keeps_nan, keeps_scale) for item in value]
    if isinstance(value, Decimal) and (keeps_scale or value.is_infinite() or (keeps_nan and value.is_nan())):
        return NamedDecimal(format(value, 'f'))
    if isinstance(value, float) and not isfinite(value) and not isinstance(value, Numeral):
        if not isnan(value):
            return NamedFloat(Decimal(value))
        return NamedFloat('NaN') if keeps_nan else value
    return value
