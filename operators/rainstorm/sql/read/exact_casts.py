"""SQL conditions that DuckDB's cast of a text has lost nothing.

The cast turns '1.5' into the integer 2, cuts a timestamp to a date, and ignores a time zone. So each condition looks at
the text `raw` beside the result `value`; both are SQL expressions. Regular expressions are slow, so most conditions
have the form `CASE WHEN <a quick test for the usual spelling> THEN true ELSE <the full test> END`.

The rules depend on the `origin` of the type. Only a 'declared' number may drop a leading zero, or round to a float.
Only a 'declared' interval may drop the digits after its microseconds, which .NET, Go and pandas write.
A 'listed' timestamp takes no abbreviation of a time zone, and a 'declared' one those that DuckDB reads as is customary.
"""

from __future__ import annotations

from ..duckdb.text import literal
from ..duckdb.types import INTEGERS, DataType, decimal_shape, to_duck
from ..plan import TypeOrigin
from .plain_values import TIMESTAMP_ENDINGS

_NUMBER = r"'\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,3})?\s*'"  # as in 12, -.5 and 1.5e3
_LEADING_ZERO = r"'^\s*[+-]?0\d'"
_SHORT_YEAR = r'^\s*[+-]?\d\d?\D'
_TIME_AFTER_MIDNIGHT = r"'\d[T ].*[1-9]'"
_CLOCK = r'\d+:\d\d?(:\d\d?(\.\d*|,0+)?)?'
_CLOCK_WITH_SECONDS = r'\d+:\d\d:\d\d(\.\d*)?'
# The cast skips whatever follows a time, such as +02, EST, p.m. or a second time. Only these endings mean nothing.
_UTC = r'\s*(?i:Z|UTC|GMT|h\.?)?([+-][0:]+)?( UTC| GMT)?\s*'
_MORNING = r'\s*(0?[1-9]|1[01]):\d\d(:\d\d(\.\d*)?)?\s*(?i:a\. ?m\.?|a)\s*'
_ZONE_ABBREVIATION = r"' ([A-Za-z]{3,4})\s*$'"
# DuckDB takes these from Java, where BST is in Bangladesh, AST in Alaska, ART in Egypt and NST in New Zealand.
_MISREAD_ZONES = "'ACT|ART|AST|BST|ECT|MIT|NST|SST'"
# A second sign, or an underscore that does not separate thousands as in 1_000.
_NO_NUMBER = r"'\+-|^[^.]*(\d{4}_|_\d{4}|_\d\d?(\D|$))'"
# A double holds every integer up to this one, and any number of this many digits.
_SAFE_INTEGER_MAX = 2**53 - 1
_SAFE_DIGITS = 15
# Programs print a single-precision float with one of these numbers of digits.
_FLOAT_DIGITS = (7, 8, 9, 17)
_DATE_LENGTH = len('2026-01-31')
_MINUTES_LENGTH = len('2026-01-31 12:00')
_SECONDS_LENGTH = len('2026-01-31 12:00:00')
_MICROSECONDS_LENGTH = len('2026-01-31 12:00:00.123456')


def is_exact(raw: str, value: str, data_type: DataType, origin: TypeOrigin) -> str | None:
    """A condition that the cast was exact, or None if every successful cast to this type is."""
    keeps_all = _keeps_all(raw, value, data_type, origin)
    # An inferred column widens at such spellings (`plain_values.py`).
    is_clear = None if origin == 'inferred' else _is_unambiguous(raw, value, data_type[0], origin)
    return keeps_all if is_clear is None else f'{is_clear} AND {keeps_all}'


def _is_unambiguous(raw: str, value: str, kind: str, origin: TypeOrigin) -> str | None:
    """The cast reads 2026_01 and +-1 as numbers, 1e-400 as zero, and BST as the time of Bangladesh."""
    if kind in ('float', 'double'):
        # Text with a leading plus sign or space sorts before '-'.
        is_number = _either(f"{raw} >= '-' AND NOT contains({raw}, '_')", f'NOT regexp_matches({raw}, {_NO_NUMBER})')
        keeps_size = _either(f'{value} <> 0', f"NOT regexp_matches({raw}, '^[^eE]*[1-9]')")
        return f'{is_number} AND {keeps_size}' if origin == 'listed' else is_number
    if kind.startswith('timestamp') and 'tz' in kind:
        has_no_name = f"suffix({raw}, 'Z') OR suffix({raw}, '0') OR {raw}[-1] BETWEEN '1' AND '9'"
        zone = f'upper(regexp_extract({raw}, {_ZONE_ABBREVIATION}, 1))'
        if origin == 'listed':
            return _either(has_no_name, f"{zone} IN ('', 'UTC', 'GMT')")
        return _either(has_no_name, f'NOT regexp_full_match({zone}, {_MISREAD_ZONES})')
    return None


def _keeps_all(raw: str, value: str, data_type: DataType, origin: TypeOrigin) -> str | None:
    kind = data_type[0]
    keeps_digits = origin != 'declared'
    # In a column that only looked numeric, 01234 is a code whose zero matters.
    is_code = f'regexp_matches({raw}, {_LEADING_ZERO})' if keeps_digits else 'false'
    if to_duck(data_type) in INTEGERS:
        # The JSON parser reads a number with a point or an exponent as a double, and may have rounded it.
        is_small = f'{value} BETWEEN -{_SAFE_INTEGER_MAX} AND {_SAFE_INTEGER_MAX}'
        is_safe = f"({is_small} OR NOT regexp_matches({raw}, '[.eE]'))"
        return _either(f'{value}::VARCHAR = {raw}', f'{_has_scale(raw, 0)} AND {is_safe} AND NOT {is_code}')
    if kind == 'decimal':
        _, scale = decimal_shape(data_type)
        return _either(f'starts_with({value}::VARCHAR, {raw})', f'{_has_scale(raw, scale)} AND NOT {is_code}')
    if kind == 'float' and keeps_digits:
        return f'{_spells_float(raw, value)} AND NOT {is_code}'
    if kind in ('float', 'double'):
        # Text with a leading zero, sign or space sorts before '1'.
        is_suspect = f"strlen({raw}) > {_SAFE_DIGITS} OR {raw} < '1'" if keeps_digits else 'false'
        is_kept = f'NOT {is_code} AND {_keeps_whole_number(raw, value)}'
        return f"CASE WHEN isinf({value}) THEN {raw} ILIKE '%inf%' WHEN {is_suspect} THEN {is_kept} ELSE true END"
    if kind == 'date':
        is_day = _either(f'strlen({raw}) <= {_DATE_LENGTH}', f'NOT regexp_matches({raw}, {_TIME_AFTER_MIDNIGHT})')
        return f'{_begins_with_year(raw, origin)} AND {is_day}'
    if kind.startswith('timestamp'):
        usual = ' '.join(f'WHEN {shape} THEN true' for shape in _usual_timestamps(raw, kind))
        return f'{_begins_with_year(raw, origin)} AND CASE {usual} ELSE {_keeps_time(raw, kind)} END'
    return _keeps_time(raw, kind) if kind.startswith('time') else None


def is_surely_exact(raw: str, value: str, data_type: DataType, origin: TypeOrigin) -> str:
    """A quicker form of `is_exact`, which also refuses an integer in an unusual spelling, such as 1.0."""
    if to_duck(data_type) in INTEGERS:
        return f'{value}::VARCHAR = {raw}'
    return is_exact(raw, value, data_type, origin) or 'true'


def _either(quick: str, slow: str) -> str:
    """Like OR, but `slow` is evaluated only where `quick` does not hold."""
    return f'CASE WHEN {quick} THEN true ELSE {slow} END'


def _has_scale(raw: str, scale: int) -> str:
    """Whether the text is a number with at most `scale` digits after the point, apart from zeros."""
    fraction = f"length(rtrim(regexp_extract({raw}, '\\.(\\d*)', 1), '0'))"
    exponent = f"coalesce(TRY_CAST(regexp_extract({raw}, '[eE]([+-]?\\d+)', 1) AS BIGINT), 0)"
    general = f'regexp_full_match({raw}, {_NUMBER}) AND {fraction} <= {scale} + {exponent}'
    return f"CASE WHEN regexp_full_match({raw}, '-?\\d+(\\.\\d{{0,{scale}}})?') THEN true ELSE {general} END"


def _spells_float(raw: str, value: str) -> str:
    """Whether the text is one way to print the single-precision `value`, so that it has no further precision."""
    texts = [f'{value}::VARCHAR', *(f"printf('%.{digits}g', {value}::DOUBLE)" for digits in _FLOAT_DIGITS)]
    cases = ' '.join(f'WHEN TRY_CAST({text} AS DOUBLE) = TRY_CAST({raw} AS DOUBLE) THEN true' for text in texts)
    return f'CASE {cases} ELSE false END'


def _keeps_whole_number(raw: str, value: str) -> str:
    """Whether a double has kept all digits of a long integer.

    JavaScript writes a large double as its shortest digits followed by zeros, so that spelling is exact too.
    """
    digits = f"regexp_extract({raw}, '\\d+')"
    shortest = f"rtrim(regexp_replace({value}::VARCHAR, '[-.]|e.*', '', 'g'), '0')"
    is_same = f"printf('%.0f', abs({value})) = {digits} OR {shortest} = rtrim({digits}, '0')"
    return f"CASE WHEN regexp_full_match({raw}, '\\s*[+-]?\\d{{16,}}(\\.0*)?\\s*') THEN {is_same} ELSE true END"


def _begins_with_year(raw: str, origin: TypeOrigin) -> str:
    """DuckDB would read 05/01/26 as a day of the year 5, and the word epoch as 1970-01-01."""
    misread = _SHORT_YEAR if origin == 'inferred' else f'{_SHORT_YEAR}|(?i:epoch)'
    # Usual years avoid the slow regular expression.
    is_usual = f"prefix({raw}, '202') OR {raw} GLOB '[0-9][0-9][0-9]*'"
    return f"CASE WHEN {is_usual} THEN true ELSE NOT regexp_matches({raw}, '{misread}') END"


def _keeps_time(raw: str, kind: str) -> str:
    """Whether the text of a time or timestamp has nothing that this kind of type drops."""
    places = 9 if kind.endswith('_ns') else 6
    if 'tz' in kind:
        return _keeps_fraction(raw, places)
    shape = f'[^:]*({_CLOCK}{_UTC})?' if kind.startswith('timestamp') else rf'\s*{_CLOCK}{_UTC}|{_MORNING}'
    return f'regexp_full_match({raw}, {literal(shape)}) AND {_keeps_fraction(raw, places)}'


def keeps_interval(raw: str, origin: TypeOrigin) -> str:
    """The cast of an interval ends at a time, so it would skip the last word of `1 day 10:00:00 ago`."""
    clock = rf'{_CLOCK}\s*(?i:h|hrs?|hours?)?|{_CLOCK_WITH_SECONDS}\s*(?i:z|s|secs?|seconds?)'
    shape = rf'[^:]*(({clock})\s*)?'
    has_shape = f'regexp_full_match({raw}, {literal(shape)})'
    return has_shape if origin == 'declared' else f'{has_shape} AND {_keeps_fraction(raw, 6)}'


def _keeps_fraction(raw: str, places: int) -> str:
    return rf"NOT regexp_matches({raw}, '\.\d{{{places}}}\d*[1-9]')"


def _usual_timestamps(raw: str, kind: str) -> list[str]:
    """Quick conditions, each of which shows that the text has no room for anything that the cast drops."""
    if 'tz' in kind:
        longest = (
            f"CASE WHEN suffix({raw}, 'Z') THEN {_MICROSECONDS_LENGTH + len('Z')} "
            f"WHEN suffix({raw}, ':00') THEN {_MICROSECONDS_LENGTH + len('+01:00')} ELSE {_MICROSECONDS_LENGTH} END"
        )
        has_short_fraction = f"strlen({raw}) <= {longest} AND {raw} GLOB '{'?' * _SECONDS_LENGTH}.*'"
        return [f"NOT contains({raw}, '.')", has_short_fraction]
    shapes = [f"WHEN {size} THEN {raw} GLOB '????-??-?????:??:??{end}'" for size, end in TIMESTAMP_ENDINGS.items()]
    shapes.append(f"WHEN {_MINUTES_LENGTH} THEN {raw} GLOB '????-??-?????:??'")
    return [f'CASE strlen({raw}) {" ".join(shapes)} ELSE strlen({raw}) <= {_DATE_LENGTH} END']
