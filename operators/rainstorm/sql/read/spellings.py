"""Builds SQL that rewrites the numbers and dates of a CSV file in the spelling that DuckDB's casts read.

A table's `Spelling` has the options of `csv()`, and what was detected in the file. With `thousands := ','`, the text
1,200.50 becomes 1200.50. With `dateformat := '%d/%m/%Y'`, 31/01/2026 becomes 2026-01-31. This module also recognizes
numbers that have two meanings, so that they can be refused.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection

from ..._patterns import lazy_pattern
from ..duckdb.text import commas, literal
from ..duckdb.types import DataType
from ..plan import Spelling
from .conversion import MISSING
from .number_texts import with_decimal_point
from .wider_types import is_number

# A number such as 1.200, which is twelve hundred where decimals follow a comma, and 1.2 elsewhere.
AMBIGUOUS = r' *[+-]?[1-9]\d{0,2}\.\d{3} *'
_FRACTION = r' *[+-]?\d*\.\d+ *'
# The directives of strptime() that read a part of the time.
_TIME_OF_DAY = lazy_pattern(r'%-?[HIMScXTfgn]')
# A spreadsheet writes one of these where the user sees a space or an apostrophe.
_LOOK_ALIKES = {' ': ' \u00a0\u202f', "'": "'’"}


def is_calendar(data_type: DataType) -> bool:
    return bool(data_type[0] == 'date' or data_type[0].startswith('timestamp'))


def respelled(raw: str, data_type: DataType, spelling: Spelling) -> str:
    """An expression for the text of a value as DuckDB's cast reads it. Any other text stays as it is."""
    if 'thousands' in spelling and is_number(data_type):
        mark = f'[{_LOOK_ALIKES.get(spelling["thousands"], spelling["thousands"])}]'
        # Inner groups may have two digits, as in India's 12,34,567.
        grouped = literal(rf' *[+-]?[1-9]\d{{0,2}}({mark}\d{{2,3}})*{mark}\d{{3}}(\.\d*)? *')
        plain = f"regexp_replace({raw}, {literal(mark)}, '', 'g')"
        return f'CASE WHEN regexp_full_match({raw}, {grouped}) THEN {plain} ELSE {raw} END'
    if 'date_formats' in spelling and is_calendar(data_type):
        attempts = [_parsed(raw, date_format) for date_format in spelling['date_formats']]
        return f'coalesce({commas(attempts, raw)})'
    return raw


def as_digits(raw: str, spelling: Spelling) -> str:
    """Normalizes a number that stays text to keep all its digits: NA becomes null, and thousands marks go."""
    markers = commas(map(literal, ('', *MISSING)))
    return f'CASE WHEN NOT list_contains([{markers}], {raw}) THEN {respelled(raw, ("double",), spelling)} END'


def without_comma(raw: str) -> str:
    """Rewrites 1.234,5 as 1234.5. It leaves 1.200 alone, which the CSV reader may already have made from 1,200."""
    return f'CASE WHEN {is_ambiguous(raw)} THEN {raw} ELSE {with_decimal_point(raw)} END'


def with_leading_zero(raw: str) -> str:
    """Rewrites ,50 as 0.50. The CSV reader leaves it, because it does not know whether its column has numbers."""
    return rf"regexp_replace({raw}, '^([+-]?),(\d+)$', '\10.\2')"


def _parsed(raw: str, date_format: str) -> str:
    """The date or time as ISO text. A year before 1000 gives null, because `%Y` would take 26 for the year 26."""
    cast = '' if _TIME_OF_DAY.search(date_format) else '::DATE'
    text = f'try_strptime({raw}, {literal(date_format)}){cast}::VARCHAR'
    return f"CASE WHEN NOT starts_with({text}, '0') THEN {text} END"


def is_ambiguous(raw: str, with_comma: bool = False) -> str:
    pattern = AMBIGUOUS.replace(r'\.', '[.,]') if with_comma else AMBIGUOUS
    return f'regexp_full_match({raw}, {literal(pattern)})'


def ambiguous_columns(sample: bytes, decimals: Collection[str]) -> list[str]:
    """The columns in which a point may mark thousands, in a table with semicolons or decimal commas.

    Args:
        sample: Rows as JSON Lines.
        decimals: The columns that have a decimal comma. Their values have been rewritten.
    """
    has_point: dict[str, bool] = {}
    for row in map(json.loads, filter(None, sample.split(b'\n'))):
        for name, value in row.items():
            if name not in decimals:
                has_point[name] = has_point.get(name) or _has_decimal_point(value)
    # In a file without decimal commas, one unmistakable decimal point settles all columns.
    if not decimals and any(has_point.values()):
        return []
    return [name for name, is_settled in has_point.items() if not is_settled]


def _has_decimal_point(text: object) -> bool:
    return isinstance(text, str) and bool(re.fullmatch(_FRACTION, text)) and not re.fullmatch(AMBIGUOUS, text)
