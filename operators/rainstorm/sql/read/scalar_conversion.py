"""Builds SQL that converts text to a scalar type, and gives null if the text does not fit exactly.

Most types need only DuckDB's cast and a check from `exact_casts.py`. Binary values, intervals and extreme dates have
spellings that the cast does not read. `raw` is always an SQL expression for the text.
"""

from __future__ import annotations

from ..duckdb.text import commas, literal
from ..duckdb.types import DataType, to_duck
from ..plan import TypeOrigin
from .exact_casts import is_exact, keeps_interval
from .plain_values import is_plain

# By unit, the text of the smallest and the largest integer in a Parquet column. DuckDB takes them for infinite.
RANGE_ENDS = {
    'day': ('-5877641-06-24', '+5881580-07-11'),
    'ms': ('-292275055-05-16T16:47:04.193000', '+292278994-08-17T07:12:55.807000'),
    'us': ('-290308-12-21T19:59:05.224193', '+294247-01-10T04:00:54.775807'),
    'ns': ('1677-09-21T00:12:43.145224193', '2262-04-11T23:47:16.854775807'),
}
_MICROSECONDS_PER_UNIT = {None: 1_000_000, 's': 1_000_000, 'ms': 1000, 'us': 1}
# An ISO 8601 duration, such as P1Y2M3DT4H5M6.5S.
_ISO_INTERVAL = r"'P(-?\d+[YMWD])*(T(-?\d+[HM])*(-?\d+(\.\d{1,6})?S)?)?'"
# An empty duration, or a fraction in JSON or of a unit that the cast may round, as in 1.1 years.
_INEXACT_INTERVAL = r"'(?i)^PT?$|\.\d*[1-9]\d*\s*([,}]|y|mon|q|dec|c|mil|mic|ms|us)'"
# These fractions come to whole months, days or microseconds, as 1.5 years does.
_EXACT_FRACTIONS = (
    r'(25|5|75)0*\s*(y|dec)',
    r'\d0*\s*(q|dec)',
    r'\d{1,2}0*\s*c',
    r'\d{1,3}0*\s*(mil|ms)',
    r'\d{1,6}0*\s*mon',
)
# These lose less than a microsecond.
_TINY_FRACTIONS = r'\d+\s*(millis|ms|mic|us)'
# The patterns that find each number in it. M means months before the T, and minutes after it.
_ISO_UNITS = {
    r'^P[^T]*?(-?\d+)Y': 'years',
    r'^P[^T]*?(-?\d+)M': 'months',
    r'^P[^T]*?(-?\d+)W': 'weeks',
    r'^P[^T]*?(-?\d+)D': 'days',
    r'T.*?(-?\d+)H': 'hours',
    r'T.*?(-?\d+)M': 'minutes',
    r'T.*?(-?[\d.]+)S': 'seconds',
}


def converted_scalar(raw: str, data_type: DataType, origin: TypeOrigin = 'declared', only_plain: bool = False) -> str:
    """See `conversion.converted` for the arguments."""
    kind = data_type[0]
    duck = to_duck(data_type)
    if duck == 'VARCHAR':
        return raw
    if kind == 'binary':
        return _binary(raw, encoding=data_type[1])
    if duck == 'INTERVAL':
        return _interval(raw, origin) if kind == 'interval' else _duration(raw, unit=data_type[1])
    if (kind == 'date' or kind.startswith('timestamp')) and origin != 'inferred':
        return _calendar(raw, data_type, origin)
    value = f'TRY_CAST({raw} AS {duck})'
    fits = is_exact(raw, value, data_type, origin)
    if only_plain:
        fits = is_plain(raw, value, data_type, fits or 'true')
    return f'CASE WHEN {fits} THEN {value} END' if fits else value


def _calendar(raw: str, data_type: DataType, origin: TypeOrigin) -> str:
    """DuckDB's cast reads neither the ends of a range nor the plus sign that ISO 8601 puts before a long year."""
    duck = to_duck(data_type)
    text = f"replace({raw}, '+00:00', '')"
    lowest = commas(literal(low) for low, _ in RANGE_ENDS.values())
    highest = commas(literal(high) for _, high in RANGE_ENDS.values())
    # PostgreSQL writes `0044-03-15 12:00:00 BC`, and DuckDB reads `0044-03-15 (BC) 12:00:00`.
    early = rf"regexp_replace({raw}, '^(\d{{4,}}-\d\d-\d\d)( \S+)? BC$', '\1 (BC)\2')"
    return (
        f"CASE WHEN list_contains([{lowest}], {text}) THEN '-infinity'::{duck} "
        f"WHEN list_contains([{highest}], {text}) THEN 'infinity'::{duck} "
        f"WHEN suffix({raw}, ' BC') AND {is_exact(early, '', data_type, origin)} THEN TRY_CAST({early} AS {duck}) "
        f"WHEN {is_exact(raw, '', data_type, origin)} THEN TRY_CAST(ltrim({raw}, '+') AS {duck}) END"
    )


def _binary(raw: str, encoding: str) -> str:
    if encoding == 'hex':
        return f"CASE WHEN starts_with({raw}, '\\x') THEN try(unhex({raw}[3:])) END"
    return f'encode({raw})' if encoding == 'utf8' else f'try(from_base64({raw}))'


def _duration(raw: str, unit: str | None) -> str:
    """Reads a count of `unit`, which must come to a whole number of microseconds."""
    count = converted_scalar(raw, ('decimal', 28, 6))
    if unit == 'ns':
        return f'try(CASE WHEN {count} % 1000 = 0 THEN to_microseconds(({count}::HUGEINT // 1000)::BIGINT) END)'
    microseconds = f'({count} * {_MICROSECONDS_PER_UNIT[unit]})'
    return f'try(CASE WHEN {microseconds} % 1 = 0 THEN to_microseconds({microseconds}::BIGINT) END)'


def _interval(raw: str, origin: TypeOrigin) -> str:
    """Reads ISO 8601, a JSON object with Parquet's months, days and milliseconds, or PostgreSQL's text."""

    def part(pattern: str, unit: str) -> str:
        number = f"coalesce(nullif(regexp_extract({raw}, '{pattern}', 1), ''), '0')"
        if unit == 'seconds':
            return f'to_microseconds(({number}::DECIMAL(24,6) * 1000000)::BIGINT)'
        return f'to_{unit}({number}::INTEGER)'

    iso = ' + '.join(part(pattern, unit) for pattern, unit in _ISO_UNITS.items())
    parts = ' + '.join(f"to_{unit}(({raw}->>'{unit}')::INTEGER)" for unit in ('months', 'days', 'milliseconds'))
    fractions = (*_EXACT_FRACTIONS, _TINY_FRACTIONS) if origin == 'declared' else _EXACT_FRACTIONS
    exact_fraction = literal(rf'\.({"|".join(fractions)})')
    is_inexact = f"regexp_matches(regexp_replace({raw}, {exact_fraction}, ' ', 'gi'), {_INEXACT_INTERVAL})"
    return (
        f'try(CASE WHEN {is_inexact} THEN NULL '
        f'WHEN regexp_full_match({raw}, {_ISO_INTERVAL}) THEN {iso} '
        f"WHEN starts_with({raw}, '{{') THEN {parts} "
        f"WHEN {keeps_interval(raw, origin)} THEN replace({raw}, '+', '')::INTERVAL END)"
    )
