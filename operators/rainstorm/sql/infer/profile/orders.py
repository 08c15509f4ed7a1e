"""Counts whether numbers or times prevail in a path that has other values too (`read/ordered_values.py`)."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

from ...._patterns import lazy_pattern
from ...read.conversion import MISSING
from ...read.ordered_values import CODES, ISO_TIMES, LEADING_ZERO, NUMBERS, SPACED_TIMES, UNSORTED_TIMES, is_version
from ...read.plain_values import TEXT_PATTERNS, TIME_PATTERNS, is_plain_text
from ..thresholds import MOSTLY, SIGNED_DIGITS_MAX

_ABSENT = (None, '', *MISSING)
_DOUBLE = lazy_pattern(TEXT_PATTERNS['double'], re.ASCII)
_TIME = lazy_pattern(TIME_PATTERNS['timestamptz'])
_OFFSET = lazy_pattern(r':\d\d(\.\d+)? ?[+-](?!00)\d\d')
_SIGNED_NUMBER = lazy_pattern(rf'\+(0|[1-9]\d{{0,{SIGNED_DIGITS_MAX - 1}}}|(0|[1-9]\d*)\.\d+)')


class OrderedValues(NamedTuple):
    kind: str
    values: list[Any]  # those of that kind


def ordered_values(values: Sequence[Any], is_csv: bool) -> OrderedValues | None:
    """The numbers or the times among some parsed JSON values, if they prevail among those that are not null."""
    present = [value for value in values if value not in _ABSENT]
    texts = [value for value in present if isinstance(value, str)]
    numbers = _fractions(texts) if is_csv else [value for value in present if type(value) in (int, float)]
    # A broken sensor may send ERR most of the time, so the different values are counted too.
    are_varied = len(set(numbers)) > MOSTLY * len(set(map(repr, present))) if numbers else False
    if numbers and (are_varied or len(numbers) >= MOSTLY * len(present)):
        return OrderedValues(CODES if any(map(is_version, texts)) else NUMBERS, numbers)
    times = list(filter(_TIME.fullmatch, texts))
    if times and len(times) >= MOSTLY * len(present):
        return OrderedValues(_kind_of_times(times), times)
    return None


def is_signed_number(text: str) -> bool:
    return _SIGNED_NUMBER.fullmatch(text) is not None


def are_signed_numbers(fields: Sequence[Any]) -> bool:
    """Whether only values such as +5 keep some CSV fields from being read as numbers."""
    texts = [str(field) for field in fields if field not in _ABSENT]
    odd = [text for text in texts if LEADING_ZERO.match(text) or not is_plain_text(text, ('double',))]
    # Without a negative number, a column of mostly plus signs may hold dialing codes.
    are_amounts = len(odd) <= MOSTLY * len(texts) or any(text.startswith('-') for text in texts)
    return bool(odd) and are_amounts and all(map(is_signed_number, odd))


def _kind_of_times(times: Sequence[str]) -> str:
    separators = {text[len('2026-03-01') :][:1] for text in times} - {''}
    if len(separators) > 1 or _OFFSET.search('\n'.join(times)):
        return UNSORTED_TIMES
    return SPACED_TIMES if ' ' in separators else ISO_TIMES


def _fractions(texts: Sequence[str]) -> list[str]:
    """The numbers among some CSV fields, or none if they may be codes."""
    numbers = list(filter(_DOUBLE.fullmatch, texts))
    has_fraction = any('.' in text for text in numbers)
    return numbers if has_fraction and not any(map(LEADING_ZERO.match, texts)) else []
