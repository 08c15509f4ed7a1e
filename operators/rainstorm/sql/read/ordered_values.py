"""Recognizes numbers and times that have become text because of a few other values, such as the word ERR.

As text, 10 comes before 9, so `max(temp)` would be wrong even for the sensors that never sent a word. A query that
depends on their order therefore gets sort keys (`compile/mixed_rewrites.py`). Where those do not apply, it does not
accept text for them (`uses/orders.py`).

Whole numbers in CSV are left out. Nothing in such a file tells them from codes, as in the invoices 536365 and C536379.
"""

from __future__ import annotations

from ..._patterns import lazy_pattern
from ..duckdb.types import DataType
from .wider_types import is_number

NUMBERS = 'numbers'
FEW_NUMBERS = 'few numbers'  # the film 1917 among other titles; these never cause a refusal by themselves
SQLITE_NUMBERS = 'SQLite numbers'  # SQLite defines their order: they precede all words
NUMBER_KINDS = (NUMBERS, FEW_NUMBERS, SQLITE_NUMBERS)
CODES = 'codes'  # the version 2.1 beside 2.0.1; text is their order
ISO_TIMES = 'ISO times'  # 2026-03-01 and 2026-03-01T10:00:00Z, which sort well as text
SPACED_TIMES = 'spaced times'  # 2026-03-01 10:00:00, likewise
UNSORTED_TIMES = 'times'  # those with UTC offsets, or of unknown spelling
# A zero before another digit, as in the code 038.9.
LEADING_ZERO = lazy_pattern(r'0\d')
_VERSION = lazy_pattern(r'\d+\.\d+(\.\w|-[a-z]|(a|b|rc)\d)')  # 2.0.1, 2.1-beta, 2.1rc1
_DATE_CODE = lazy_pattern(r'\d{4}-(00-\d\d|\d\d-00)')  # MySQL writes zeros for the unknown parts of a date


def ordered_kind(data_type: DataType, is_csv: bool) -> str | None:
    """What a column of this type still holds after it has widened to text."""
    if is_number(data_type):
        return None if is_csv and 'int' in data_type[0] else NUMBERS
    return UNSORTED_TIMES if data_type[0].startswith(('date', 'timestamp')) else None


def is_version(text: str) -> bool:
    return _VERSION.match(text) is not None


def is_date_code(text: str) -> bool:
    return _DATE_CODE.match(text) is not None


def is_word(text: str) -> bool:
    """Whether it is no number or time in any spelling."""
    return bool(text) and not any(map(str.isdigit, text))
