"""Converts input values to their column's type, exactly or not at all.

DuckDB's own casts round: 1.5 becomes the integer 2, a timestamp becomes a date, and a time zone is ignored. So each
conversion has a condition that checks the text.
"""

from __future__ import annotations

from .long_numbers import has_exact_numbers, marked_json, unmarked, unmarked_json
from .text import commas, distinct_names, identifier, json_pointer, literal
from .types import INTEGERS, DataType, decimal_shape, to_duck

_NUMBER = r"'\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,3})?\s*'"
# How R, spreadsheets and database exports write a missing value. They are null in any column but text.
MISSING = ('NA', 'N/A', 'n/a', '#N/A', 'NULL', 'null', 'None', '\\N', '-')
_MICROSECONDS = {None: 1_000_000, 's': 1_000_000, 'ms': 1000, 'us': 1}
_ISO_UNITS = {
    r'^P[^T]*?(-?\d+)Y': 'years',
    r'^P[^T]*?(-?\d+)M': 'months',
    r'^P[^T]*?(-?\d+)W': 'weeks',
    r'^P[^T]*?(-?\d+)D': 'days',
    r'T.*?(-?\d+)H': 'hours',
    r'T.*?(-?\d+)M': 'minutes',
    r'T.*?(-?[\d.]+)S': 'seconds',
}
_ISO_INTERVAL = r"'P(-?\d+[YMWD])*(T(-?\d+[HM])*(-?\d+(\.\d{1,6})?S)?)?'"


def is_nested(data_type: DataType) -> bool:
    """Whether the raw value is JSON. Other raw values are plain text."""
    return data_type[0] in ('list', 'map', 'struct', 'json')


def scalars_of(data_type: DataType) -> dict[str, DataType] | None:
    """The type at each path, such as `."a"."b"`. None unless the type has only structs and what a cast reads."""
    if data_type[0] != 'struct':
        is_cast = not (is_nested(data_type) or data_type[0] == 'binary' or to_duck(data_type) == 'INTERVAL')
        return {'': data_type} if is_cast else None
    members = {name: scalars_of(member) for name, member in data_type[1].items()}
    if not members or not all(members.values()) or distinct_names(members) != list(members):
        return None
    return {f'.{identifier(name)}{path}': kind for name, one in members.items() for path, kind in (one or {}).items()}


def with_decimal_point(text: str) -> str:
    """An expression that spells 1.234,56 as 1234.56, like `_decimals.with_point`. Any other text stays as it is."""
    from .._decimals import COMMA_NUMBER, NUMBER_LENGTH

    pattern = literal(COMMA_NUMBER.pattern.replace(r'\u00a0\u202f', '\u00a0\u202f'))
    is_number = f'length({text}) <= {NUMBER_LENGTH} AND regexp_full_match({text}, {pattern})'
    return f"CASE WHEN {is_number} THEN replace(regexp_replace({text}, '[^-+,0-9]', '', 'g'), ',', '.') ELSE {text} END"


def converted(raw: str, data_type: DataType, is_inferred: bool = False, depth: int = 0) -> str:
    """An expression for a raw value as its type, which is null if the value does not fit."""
    if is_nested(data_type):
        return _nested(raw, data_type, is_inferred, depth)
    kind, duck = data_type[0], to_duck(data_type)
    if duck == 'VARCHAR':
        return raw
    if kind == 'binary':
        return _binary(raw, data_type[1])
    if duck == 'INTERVAL':
        return _interval(raw) if kind == 'interval' else _duration(raw, data_type[1])
    value = f'TRY_CAST({raw} AS {duck})'
    exact = _is_exact(raw, value, data_type, is_inferred)
    return f'CASE WHEN {exact} THEN {value} END' if exact else value


def checked_cast(raw: str, value: str, data_type: DataType, is_inferred: bool) -> tuple[str, str] | None:
    """DuckDB's cast of a raw value, and a condition that it is exact once it has the name `value`.

    This casts only once, and may refuse unusual spellings. None if the type needs more than a cast.
    """
    kind, duck = data_type[0], to_duck(data_type)
    if is_nested(data_type) or kind == 'binary' or duck in ('VARCHAR', 'INTERVAL'):
        return None
    exact = f'{value}::VARCHAR = {raw}' if duck in INTEGERS else _is_exact(raw, value, data_type, is_inferred)
    return f'TRY_CAST({raw} AS {duck})', f'{value} IS NOT NULL AND {exact or "true"}'


def _is_exact(raw: str, value: str, data_type: DataType, is_inferred: bool) -> str | None:
    kind, duck = data_type[0], to_duck(data_type)
    # In a column that only looked numeric, 01234 is a code whose zero matters.
    is_code = f"regexp_matches({raw}, '^\\s*[+-]?0\\d')" if is_inferred else 'false'
    if duck in INTEGERS:
        # JSON has read a number with a point as a double, which is exact only up to 2^53.
        is_safe = f"({value} BETWEEN -9007199254740991 AND 9007199254740991 OR NOT regexp_matches({raw}, '[.eE]'))"
        is_whole = f'{_has_scale(raw, 0)} AND {is_safe} AND NOT {is_code}'
        return f'CASE WHEN {value}::VARCHAR = {raw} THEN true ELSE {is_whole} END'
    if kind == 'decimal':
        scale = decimal_shape(data_type)[1]
        is_plain = f'starts_with({value}::VARCHAR, {raw})'
        return f'CASE WHEN {is_plain} THEN true ELSE {_has_scale(raw, scale)} AND NOT {is_code} END'
    if kind in ('float', 'double'):
        is_suspect = f"strlen({raw}) > 15 OR {raw} < '1'" if is_inferred else 'false'
        whole = f"CASE WHEN regexp_full_match({raw}, '-?\\d+') THEN TRY_CAST({raw} AS HUGEINT) END"
        is_kept = f'NOT {is_code} AND coalesce({whole} = TRY_CAST({value} AS HUGEINT), true)'
        return f"CASE WHEN isinf({value}) THEN {raw} ILIKE '%inf%' WHEN {is_suspect} THEN {is_kept} ELSE true END"
    if kind == 'date':
        return f"CASE WHEN strlen({raw}) <= 10 THEN true ELSE NOT regexp_matches({raw}, '\\d[T ].*[1-9]') END"
    return _keeps_time(raw, kind) if kind.startswith('time') else None


def _keeps_time(raw: str, kind: str) -> str:
    """Whether the cast has dropped no digit and no time zone. Usual spellings avoid the slow regular expression."""
    lost, text = [f'\\.\\d{{{9 if kind.endswith("_ns") else 6}}}\\d*[1-9]'], raw
    if 'tz' in kind:
        longest = f"CASE WHEN suffix({raw}, 'Z') THEN 27 WHEN suffix({raw}, ':00') THEN 32 ELSE 26 END"
        usual = [f"NOT contains({raw}, '.')", f"strlen({raw}) <= {longest} AND {raw} GLOB '{'?' * 19}.*'"]
    else:
        # DuckDB skips a word after the time, such as EST, PM or BC.
        lost.append(r':\d\d(\.\d*)? ?([+-][0:]*[1-9]|[A-Za-z]{2})')
        text = f"replace(replace({raw}, ' UTC', ''), ' GMT', '')"
        fractions = {19: '', 23: '.' + '[0-9]' * 3, 26: '.' + '[0-9]' * 6}
        shapes = (f"WHEN {size} THEN {raw} GLOB '????-??-?????:??:??{one}'" for size, one in fractions.items())
        usual = [f'CASE strlen({raw}) {" ".join(shapes)} ELSE strlen({raw}) < 17 END']
    if not kind.startswith('timestamp'):
        return f'NOT regexp_matches({text}, {literal("|".join([*lost, "^[0-9]+-"]))})'
    cases = ' '.join(f'WHEN {one} THEN true' for one in usual)
    return f'CASE {cases} ELSE NOT regexp_matches({text}, {literal("|".join(lost))}) END'


def _has_scale(raw: str, scale: int) -> str:
    """Whether the text is a number with at most `scale` digits after the point, apart from zeros."""
    fraction = f"length(rtrim(regexp_extract({raw}, '\\.(\\d*)', 1), '0'))"
    exponent = f"coalesce(TRY_CAST(regexp_extract({raw}, '[eE]([+-]?\\d+)', 1) AS BIGINT), 0)"
    general = f'regexp_full_match({raw}, {_NUMBER}) AND {fraction} <= {scale} + {exponent}'
    return f"CASE WHEN regexp_full_match({raw}, '-?\\d+(\\.\\d{{0,{scale}}})?') THEN true ELSE {general} END"


def _binary(raw: str, encoding: str) -> str:
    if encoding == 'hex':
        return f"CASE WHEN starts_with({raw}, '\\x') THEN try(unhex({raw}[3:])) END"
    return f'encode({raw})' if encoding == 'utf8' else f'try(from_base64({raw}))'


def _duration(raw: str, unit: str | None) -> str:
    count = converted(raw, ('decimal', 28, 6))
    if unit == 'ns':
        return f'try(CASE WHEN {count} % 1000 = 0 THEN to_microseconds({count}::BIGINT // 1000) END)'
    microseconds = f'({count} * {_MICROSECONDS[unit]})'
    return f'try(CASE WHEN {microseconds} % 1 = 0 THEN to_microseconds({microseconds}::BIGINT) END)'


def _interval(raw: str) -> str:
    """From ISO 8601, from Parquet's months, days and milliseconds, or from PostgreSQL's text."""

    def part(pattern: str, unit: str) -> str:
        number = f"coalesce(nullif(regexp_extract({raw}, '{pattern}', 1), ''), '0')"
        if unit == 'seconds':
            return f'to_microseconds(({number}::DECIMAL(24,6) * 1000000)::BIGINT)'
        return f'to_{unit}({number}::INTEGER)'

    iso = ' + '.join(part(pattern, unit) for pattern, unit in _ISO_UNITS.items())
    parts = ' + '.join(f"to_{unit}(({raw}->>'{unit}')::INTEGER)" for unit in ('months', 'days', 'milliseconds'))
    return (
        f'try(CASE WHEN regexp_full_match({raw}, {_ISO_INTERVAL}) THEN {iso} '
        f"WHEN starts_with({raw}, '{{') THEN {parts} "
        f"ELSE replace({raw}, '+', '')::INTERVAL END)"
    )


def _nested(raw: str, data_type: DataType, is_inferred: bool, depth: int) -> str:
    if to_duck(data_type) == 'JSON':
        return f'TRY_CAST({unmarked_json(raw)} AS JSON)'
    kind, whole = data_type[0], f'whole{depth}'
    value = (_struct if kind == 'struct' else _collection)(whole, data_type, is_inferred, depth)
    shaped = f"CASE WHEN json_type({whole}) = '{'ARRAY' if kind == 'list' else 'OBJECT'}' THEN {value} END"
    raw = marked_json(raw) if depth == 0 and has_exact_numbers(data_type) else raw
    return f'try({_naming(raw, whole, shaped)}::{to_duck(data_type)})'


def _naming(value: str, name: str, body: str) -> str:
    """`body` with a name for `value`. DuckDB would otherwise evaluate it, and parse its JSON, at each use."""
    return f'list_transform([{value}], lambda {name}: {body})[1]'


def _texts(json: str, paths: str) -> str:
    return f'list_transform(json_extract_string({json}, {paths}), lambda text: {unmarked("text")})'


def _struct(json: str, data_type: DataType, is_inferred: bool, depth: int) -> str:
    """The fields of an object, or null if one does not fit."""
    texts, value, fields, fits = f'texts{depth}', f'value{depth}', [], []
    for n, (name, member_type) in enumerate(data_type[1].items(), 1):
        member = f"nullif(json_extract({json}, {json_pointer(name)}), 'null')"
        field = converted(member if is_nested(member_type) else f'{texts}[{n}]', member_type, is_inferred, depth + 1)
        fields.append(f'{identifier(name)} := {field}')
        fits.append(f'({texts}[{n}] IS NULL OR struct_extract({value}, {literal(name)}) IS NOT NULL)')
    checked = _naming(f'struct_pack({commas(fields)})', value, f'CASE WHEN {" AND ".join(fits)} THEN {value} END')
    return _naming(_texts(json, f'[{commas(map(json_pointer, data_type[1]))}]'), texts, checked)


def _collection(json: str, data_type: DataType, is_inferred: bool, depth: int) -> str:
    """The elements of a list or the entries of a map, or null if one does not fit."""
    items, values, item = f'items{depth}', f'values{depth}', f'item{depth}'
    path, result = "'$[*]'", values
    if data_type[0] == 'map':
        keys = f'list_transform(json_keys({json}), lambda {item}: {converted(item, data_type[1])})'
        path, result = "'$.*'", f'map({keys}, {values})'
    elements = f'list_transform({items}, lambda {item}: {converted(item, data_type[-1], is_inferred, depth + 1)})'
    checked = _naming(elements, values, f'CASE WHEN list_count({values}) = list_count({items}) THEN {result} END')
    nested = f"list_transform(json_extract({json}, {path}), lambda {item}: nullif({item}, 'null'))"
    return _naming(nested if is_nested(data_type[-1]) else _texts(json, path), items, checked)
