"""Defines the *plain* spellings of each type: the texts from which that type is inferred.

DuckDB's casts accept many more, such as `+49` and `1_000` for an integer, or `no` for a boolean. In the first rows of a
table, such a value makes its column text. Later rows are checked against the same patterns.
"""

from __future__ import annotations

import re

from ...formats.data_types import format_type
from ..duckdb.text import literal
from ..duckdb.types import DataType
from .wider_types import EXACT_FRACTIONS, is_number

_DAY = r'\d{4}-\d\d-\d\d'
_CLOCK = r'\d\d:\d\d(:\d\d(\.\d+)?)?'
_ZONE = r' ?(Z|[+-]\d\d(:?\d\d)?)'
# The first type whose pattern and conversion accept every value wins.
TIME_PATTERNS = {
    'date': _DAY,
    'timestamp': f'{_DAY}([T ]{_CLOCK})?',
    'timestamp_ns': f'{_DAY}([T ]{_CLOCK})?',
    'timestamptz': f'{_DAY}([T ]{_CLOCK}({_ZONE})?)?',
    'timestamptz_ns': f'{_DAY}([T ]{_CLOCK}({_ZONE})?)?',
    'time': r'\d\d:\d\d:\d\d(\.\d+)?',
}
_NUMBER = r' *-?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)? *'
TEXT_PATTERNS = {
    'boolean': '(?i)true|false',
    'int64': r' *-?\d+ *',
    'integer': r' *-?\d+ *',
    'double': f'{_NUMBER}|NaN|-?Infinity',
    **dict.fromkeys(map(format_type, EXACT_FRACTIONS), _NUMBER),
    **TIME_PATTERNS,
}
# The characters that DuckDB's cast skips in or after a number, unlike the patterns.
SKIPPED = '_\t\n\v\f\r'
# GLOB patterns for what follows the seconds of a usual timestamp, by the length of the whole timestamp.
_MILLIS = '.' + '[0-9]' * 3
_MICROS = '.' + '[0-9]' * 6
TIMESTAMP_ENDINGS = {19: '', 23: _MILLIS, 26: _MICROS}
# With a zone there are too many endings for that. PostgreSQL, for example, writes `.25+00`.
_USUAL_INSTANT = r'[12]\d{3}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d{1,6})?(Z|[+-]\d\d(:?\d\d)?)'
_USUAL_DAY = '[12]???-??-?[0-9]'


def is_bare(data_type: DataType) -> bool:
    """Whether JSON has values of this type without quotes."""
    return is_number(data_type) or data_type[0] == 'boolean'


def pattern_of(data_type: DataType) -> str | None:
    """The regular expression for a type's plain spellings. None if the type is never inferred from text."""
    return _NUMBER if data_type[0] == 'decimal' else TEXT_PATTERNS.get(data_type[0])


def is_plain_text(text: str, data_type: DataType) -> bool:
    pattern = pattern_of(data_type)
    return pattern is None or re.fullmatch(pattern, text, re.ASCII) is not None


def matches_pattern(raw: str, data_type: DataType) -> str:
    pattern = pattern_of(data_type)
    return 'true' if pattern is None else f'regexp_full_match({raw}, {literal(pattern)})'


def is_plain(raw: str, value: str, data_type: DataType, is_exact: str = 'true', skipped: str = SKIPPED) -> str:
    """`is_plain_text` as a condition, for text that DuckDB has cast to `value`. `is_exact` must hold too.

    `skipped` has those of `SKIPPED` that the text may contain.
    """
    if pattern_of(data_type) is None:
        return is_exact
    matches = matches_pattern(raw, data_type)
    return f'CASE WHEN {is_usual(raw, value, data_type, skipped)} THEN true ELSE {matches} AND {is_exact} END'


def is_usual(raw: str, value: str, data_type: DataType, skipped: str) -> str:
    """A quick condition for most values that are plain and exact. The cast has checked the other characters."""
    kind = data_type[0]
    if kind == 'boolean':
        return _any_of([f"{raw} = '{text}'" for text in ('true', 'false', 'True', 'False')])
    if kind in ('int64', 'integer'):
        return f'{value}::VARCHAR = {raw}'
    if kind == 'double':
        return _is_usual_double(raw, value, skipped)
    if kind == 'date':
        return f"{raw} GLOB '{_USUAL_DAY}'"
    if kind.startswith('timestamp'):
        return _is_usual_instant(raw) if 'tz' in kind else _is_usual_timestamp(raw)
    return 'false'


def _any_of(conditions: list[str]) -> str:
    """Like OR, after which DuckDB would sort the numbers of the matching rows."""
    *first, last = conditions
    return f'CASE {" ".join(f"WHEN {condition} THEN true" for condition in first)} ELSE {last} END'


def _is_usual_double(raw: str, value: str, skipped: str) -> str:
    # This rules out a leading space, plus sign or needless zero. In ASCII, ':' follows '9'.
    beginnings = [f"{raw} >= '1'", f"prefix({raw}, '0.')", f"prefix({raw}, '-0.')", f"{raw} BETWEEN '-1' AND '-:'"]
    keeps_whole_digits = f'abs({value}) < 1e15'
    tests = [_any_of(beginnings), keeps_whole_digits]
    if '_' in skipped:
        tests.append(f"NOT contains({raw}, '_')")
    if skipped.strip('_'):  # the text may end with white space
        tests.append(f"{raw}[-1] > ' '")
    return ' AND '.join(tests)


def _is_usual_timestamp(raw: str) -> str:
    start = f'{_USUAL_DAY}[T ][0-2]?:[0-5][0-9]:[0-5][0-9]'
    shapes = ' '.join(f"WHEN {size} THEN {raw} GLOB '{start}{ending}'" for size, ending in TIMESTAMP_ENDINGS.items())
    return f'CASE strlen({raw}) {shapes} END'


def _is_usual_instant(raw: str) -> str:
    # The most common spellings get a GLOB with few classes of characters, which takes half the time.
    start = '20??-??-??T[0-2]?:??:?[0-9]'
    endings = TIMESTAMP_ENDINGS.items()
    shapes = ' '.join(f"WHEN {size + len('Z')} THEN {raw} GLOB '{start}{ending}Z'" for size, ending in endings)
    is_utc = f"CASE strlen({raw}) {shapes} END AND NOT contains({raw}, ' ')"
    return _any_of([is_utc, f'regexp_full_match({raw}, {literal(_USUAL_INSTANT)})'])
