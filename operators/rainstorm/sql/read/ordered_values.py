"""Recognizes numbers and times that have become text because of a few other values, such as the word ERR.

As text, 10 comes before 9, so `max(temp)` would be wrong even for the sensors that never sent a word. A query that
depends on their order therefore does not accept text for them (`compile/order_uses.py`).

Whole numbers in CSV are left out. Nothing in such a file tells them from codes, as in the invoices 536365 and C536379.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

from ..duckdb.types import DataType
from .conversion import MISSING
from .plain_values import is_plain_text
from .wider_types import is_number

NUMBERS = 'numbers'
TIMES = 'times'
OFFSET_TIMES = 'times with UTC offsets'
_OFFSET = re.compile(r':\d\d(\.\d+)? ?[+-](?!00)\d\d')
# A zero before another digit, as in the code 038.9.
_LEADING_ZERO = re.compile(r'0\d')


class OrderUses(NamedTuple):
    """How the results of a query depend on the order of a column or member `v`."""

    orders: bool = False  # `max(v)`, `ORDER BY v`, or any comparison with `<`
    compares_times: bool = False  # `v > '2026-03-01 10:00'`, which depends on the spelling of both sides
    only_orders: bool = False  # it does nothing else with the values, apart from copying them

    def misread(self, kind: str) -> bool:
        """Whether text would give other results for NUMBERS, TIMES or OFFSET_TIMES. ISO times sort well as text."""
        return self.compares_times if kind == TIMES else self.orders


class OrderedValues(NamedTuple):
    kind: str
    values: list[Any]  # those of that kind


def has_offsets(text: str) -> bool:
    return _OFFSET.search(text) is not None


def ordered_kind(data_type: DataType, is_csv: bool, may_have_offsets: bool) -> str | None:
    """What a column of this type still holds after it has widened to text."""
    if is_number(data_type):
        return None if is_csv and 'int' in data_type[0] else NUMBERS
    if data_type[0].startswith('timestamptz') and may_have_offsets:
        return OFFSET_TIMES
    return TIMES if data_type[0].startswith(('date', 'timestamp')) else None


def ordered_values(values: Sequence[Any], is_csv: bool) -> OrderedValues | None:
    """The numbers or the times among some parsed JSON values, if they are at least half of those that are not null."""
    present = [value for value in values if value not in (None, '', *MISSING)]
    texts = [value for value in present if isinstance(value, str)]
    numbers = _fractions(texts) if is_csv else [value for value in present if type(value) in (int, float)]
    if numbers and 2 * len(numbers) >= len(present):
        return OrderedValues(NUMBERS, numbers)
    times = [text for text in texts if is_plain_text(text, ('timestamptz',))]
    if times and 2 * len(times) >= len(present):
        return OrderedValues(OFFSET_TIMES if any(map(has_offsets, times)) else TIMES, times)
    return None


def _fractions(texts: Sequence[str]) -> list[str]:
    """The numbers among some CSV fields, or none if they may be codes."""
    numbers = [text for text in texts if is_plain_text(text, ('double',))]
    has_fraction = any('.' in text for text in numbers)
    return numbers if has_fraction and not any(map(_LEADING_ZERO.match, texts)) else []
