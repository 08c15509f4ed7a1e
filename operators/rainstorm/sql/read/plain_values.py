"""The spellings from which a type is inferred. DuckDB's casts accept many more, such as `+49`, `1_000` and `no`."""

from __future__ import annotations

from ...formats.data_types import format_type
from .wider_types import EXACT_FRACTIONS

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
