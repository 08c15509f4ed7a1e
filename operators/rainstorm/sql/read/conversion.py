"""Converts input values to their column's type, exactly or not at all.

DuckDB's own casts round: 1.5 becomes the integer 2, a timestamp becomes a date, and a time zone is ignored. So each
conversion has a condition that checks the text.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from ..duckdb.text import commas, distinct_names, identifier, json_pointer, literal
from ..duckdb.types import INTEGERS, DataType, decimal_shape, to_duck
from .long_numbers import has_exact_numbers, marked_json, unmarked, unmarked_json
from .plain_values import is_bare, is_plain

Path = tuple[str, ...]
_NUMBER = r"'\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,3})?\s*'"
# How R, spreadsheets and database exports write a missing value. They are null in any column but text.
MISSING = ('NA', 'N/A', 'n/a', '#N/A', 'NULL', 'null', 'None', '\\N', '-')
# By unit, the text of the smallest and the largest integer in a Parquet column. DuckDB takes them for infinite.
RANGE_ENDS = {
    'day': ('-5877641-06-24', '+5881580-07-11'),
    'ms': ('-292275055-05-16T16:47:04.193000', '+292278994-08-17T07:12:55.807000'),
    'us': ('-290308-12-21T19:59:05.224193', '+294247-01-10T04:00:54.775807'),
    'ns': ('1677-09-21T00:12:43.145224193', '2262-04-11T23:47:16.854775807'),
}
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
    scalars = {}
    for name, inner in members.items():
        for path, kind in (inner or {}).items():
            scalars[f'.{identifier(name)}{path}'] = kind
    return scalars


def is_comma_number(text: str) -> str:
    """A condition that the text can be read with a decimal comma, as 7, 1.234 and 1.234,56 can."""
    from ..._decimals import COMMA_NUMBER, NUMBER_LENGTH

    pattern = literal(COMMA_NUMBER.pattern.replace(r'\u00a0\u202f', '\u00a0\u202f'))
    return f'length({text}) <= {NUMBER_LENGTH} AND regexp_full_match({text}, {pattern})'


def with_decimal_point(text: str) -> str:
    """An expression that spells 1.234,56 as 1234.56, like `_decimals.with_point`. Any other text stays as it is."""
    is_number = is_comma_number(text)
    return f"CASE WHEN {is_number} THEN replace(regexp_replace({text}, '[^-+,0-9]', '', 'g'), ',', '.') ELSE {text} END"


def float_text(value: str) -> str:
    """An expression that spells a float as the engine does in JSON Lines (`formatFloat`), unlike a cast to text."""
    return rf"regexp_replace(to_json({value}::DOUBLE)::VARCHAR, 'e(\d)', 'e+\1')"


def float_json(value: str) -> str:
    """The same for a JSON column, in which only a long number keeps its spelling (`unmarked_json`)."""
    text = f'to_json({value}::DOUBLE)::VARCHAR'
    return rf"(CASE WHEN regexp_matches({text}, '[\d.]{{16}}') THEN {float_text(value)} ELSE {text} END)"


def converted(
    raw: str, data_type: DataType, is_inferred: bool = False, depth: int = 0, only_plain: bool = False
) -> str:
    """An expression for a raw value as its type, which is null if the value does not fit.

    With `only_plain`, a value fits only in a spelling of `plain_values.py`.
    """
    if is_nested(data_type):
        return _nested(raw, data_type, is_inferred, depth, only_plain)
    kind = data_type[0]
    duck = to_duck(data_type)
    if duck == 'VARCHAR':
        return raw
    if kind == 'binary':
        return _binary(raw, data_type[1])
    if duck == 'INTERVAL':
        return _interval(raw) if kind == 'interval' else _duration(raw, data_type[1])
    if (kind == 'date' or kind.startswith('timestamp')) and not is_inferred:
        return _calendar(raw, data_type)
    value = f'TRY_CAST({raw} AS {duck})'
    exact = _is_exact(raw, value, data_type, is_inferred)
    if only_plain:
        exact = is_plain(raw, value, data_type, exact or 'true')
    return f'CASE WHEN {exact} THEN {value} END' if exact else value


def _calendar(raw: str, data_type: DataType) -> str:
    """DuckDB's cast reads neither the ends of a range nor the plus sign that ISO 8601 puts before a long year."""
    duck = to_duck(data_type)
    text = f"replace({raw}, '+00:00', '')"
    lowest, highest = (f'list_contains([{commas(map(literal, ends))}], {text})' for ends in zip(*RANGE_ENDS.values()))
    early = rf"regexp_replace({raw}, '^(\d{{4,}}-\d\d-\d\d)( \S+)? BC$', '\1 (BC)\2')"  # as PostgreSQL writes it
    return (
        f"CASE WHEN {lowest} THEN '-infinity'::{duck} WHEN {highest} THEN 'infinity'::{duck} "
        f"WHEN suffix({raw}, ' BC') AND {_is_exact(early, '', data_type, False)} THEN TRY_CAST({early} AS {duck}) "
        f"WHEN {_is_exact(raw, '', data_type, False)} THEN TRY_CAST(ltrim({raw}, '+') AS {duck}) END"
    )


def checked_cast(raw: str, value: str, data_type: DataType, is_inferred: bool) -> tuple[str, str] | None:
    """DuckDB's cast of a raw value, and a condition that its result `value`, unless null, is exact.

    This casts only once, and may refuse unusual spellings. None if the type needs more than a cast.
    """
    kind = data_type[0]
    duck = to_duck(data_type)
    if is_nested(data_type) or kind == 'binary' or duck in ('VARCHAR', 'INTERVAL'):
        return None
    exact = f'{value}::VARCHAR = {raw}' if duck in INTEGERS else _is_exact(raw, value, data_type, is_inferred)
    return f'TRY_CAST({raw} AS {duck})', exact or 'true'


def _is_exact(raw: str, value: str, data_type: DataType, is_inferred: bool) -> str | None:
    kind = data_type[0]
    duck = to_duck(data_type)
    # In a column that only looked numeric, 01234 is a code whose zero matters.
    is_code = f"regexp_matches({raw}, '^\\s*[+-]?0\\d')" if is_inferred else 'false'
    if duck in INTEGERS:
        # JSON has read a number with a point as a double, which is exact only up to 2^53.
        is_safe = f"({value} BETWEEN -9007199254740991 AND 9007199254740991 OR NOT regexp_matches({raw}, '[.eE]'))"
        is_whole = f'{_has_scale(raw, 0)} AND {is_safe} AND NOT {is_code}'
        return f'CASE WHEN {value}::VARCHAR = {raw} THEN true ELSE {is_whole} END'
    if kind == 'decimal':
        scale = decimal_shape(data_type)[1]
        is_usual = f'starts_with({value}::VARCHAR, {raw})'
        return f'CASE WHEN {is_usual} THEN true ELSE {_has_scale(raw, scale)} AND NOT {is_code} END'
    if kind == 'float' and is_inferred:
        return f'{_spells_float(raw, value)} AND NOT {is_code}'
    if kind in ('float', 'double'):
        is_suspect = f"strlen({raw}) > 15 OR {raw} < '1'" if is_inferred else 'false'
        is_kept = f'NOT {is_code} AND {_keeps_whole_number(raw, value)}'
        return f"CASE WHEN isinf({value}) THEN {raw} ILIKE '%inf%' WHEN {is_suspect} THEN {is_kept} ELSE true END"
    if kind == 'date':
        is_day = f"CASE WHEN strlen({raw}) <= 10 THEN true ELSE NOT regexp_matches({raw}, '\\d[T ].*[1-9]') END"
        return f'{_begins_with_year(raw)} AND {is_day}'
    if kind.startswith('timestamp'):
        return f'{_begins_with_year(raw)} AND {_keeps_time(raw, kind)}'
    return _keeps_time(raw, kind) if kind.startswith('time') else None


def _spells_float(raw: str, value: str) -> str:
    """Whether the text has only digits of the float. That of a double has others."""
    texts = [f'{value}::VARCHAR', *(f"printf('%.{digits}g', {value}::DOUBLE)" for digits in (7, 8, 9, 17))]
    cases = ' '.join(f'WHEN TRY_CAST({text} AS DOUBLE) = TRY_CAST({raw} AS DOUBLE) THEN true' for text in texts)
    return f'CASE {cases} ELSE false END'


def _keeps_whole_number(raw: str, value: str) -> str:
    """Whether a double has the digits of an integer. JavaScript writes a large double's shortest digits, then zeros."""
    digits = f"regexp_extract({raw}, '\\d+')"
    shortest = f"rtrim(regexp_replace({value}::VARCHAR, '[-.]|e.*', '', 'g'), '0')"
    is_same = f"printf('%.0f', abs({value})) = {digits} OR {shortest} = rtrim({digits}, '0')"
    return f"CASE WHEN regexp_full_match({raw}, '-?\\d{{16,}}(\\.0*)?') THEN {is_same} ELSE true END"


def _begins_with_year(raw: str) -> str:
    """DuckDB would read 05/01/26 as a day of the year 5. Usual years avoid the slow regular expression."""
    is_usual = f"prefix({raw}, '202') OR {raw} GLOB '[0-9][0-9][0-9]*'"
    return f"CASE WHEN {is_usual} THEN true ELSE NOT regexp_matches({raw}, '^\\s*[+-]?\\d\\d?\\D') END"


def _keeps_time(raw: str, kind: str) -> str:
    """Whether the cast has dropped no digit and no time zone. Usual spellings avoid the slow regular expression."""
    lost = [f'\\.\\d{{{9 if kind.endswith("_ns") else 6}}}\\d*[1-9]']
    text = raw
    if 'tz' in kind:
        longest = f"CASE WHEN suffix({raw}, 'Z') THEN 27 WHEN suffix({raw}, ':00') THEN 32 ELSE 26 END"
        usual = [f"NOT contains({raw}, '.')", f"strlen({raw}) <= {longest} AND {raw} GLOB '{'?' * 19}.*'"]
    else:
        # DuckDB skips a word after the time, such as EST, PM or BC.
        lost.append(r':\d\d(\.\d*)? ?([+-][0:]*[1-9]|[A-Za-z]{2})')
        text = f"replace(replace({raw}, ' UTC', ''), ' GMT', '')"
        fractions = {19: '', 23: '.' + '[0-9]' * 3, 26: '.' + '[0-9]' * 6}
        shapes = (f"WHEN {size} THEN {raw} GLOB '????-??-?????:??:??{end}'" for size, end in fractions.items())
        usual = [f'CASE strlen({raw}) {" ".join(shapes)} ELSE strlen({raw}) < 17 END']
    if not kind.startswith('timestamp'):
        return f'NOT regexp_matches({text}, {literal("|".join([*lost, "^[0-9]+-"]))})'
    cases = ' '.join(f'WHEN {shape} THEN true' for shape in usual)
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
        return f'try(CASE WHEN {count} % 1000 = 0 THEN to_microseconds(({count}::HUGEINT // 1000)::BIGINT) END)'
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


def _nested(raw: str, data_type: DataType, is_inferred: bool, depth: int, only_plain: bool) -> str:
    """DuckDB's planning time doubles with each lambda around an expression, so only one surrounds a nested value."""
    if to_duck(data_type) == 'JSON':
        return f'TRY_CAST({unmarked_json(raw)} AS JSON)'
    raw = marked_json(raw) if depth == 0 and has_exact_numbers(data_type) else raw
    convert = _struct if data_type[0] == 'struct' else _collection
    value = convert(raw, data_type, is_inferred, depth, only_plain)
    return f'try({value}::{to_duck(data_type)})'


def naming(value: str, name: str, body: str) -> str:
    """`body` with a name for `value`. DuckDB would otherwise evaluate it, and parse its JSON, at each use."""
    return f'list_transform([{value}], lambda {name}: {body})[1]'


def _opened(json: str, bracket: str, body: str) -> str:
    """`body`, in which `json` is named `whole`, or null unless that begins with `bracket`."""
    return naming(json, 'whole', rf"CASE WHEN regexp_matches(whole, '^\s*[{bracket}]') THEN {body} END")


def _texts(paths: str) -> str:
    return f'list_transform(json_extract_string(whole, {paths}), lambda text: {unmarked("text")})'


def _parts(paths: str) -> str:
    return f"list_transform(json_extract(whole, {paths}), lambda part: nullif(part, 'null'))"


def _bare_texts(paths: str) -> str:
    """A string keeps its quotes, so that no cast reads it."""
    return f"list_transform(json_extract(whole, {paths}), lambda part: nullif({unmarked('part::VARCHAR')}, 'null'))"


_READERS: dict[str, Callable[[str], str]] = {'texts': _texts, 'parts': _parts, 'bare': _bare_texts}


def _reader_of(member: DataType, only_plain: bool) -> str:
    if is_nested(member):
        return 'parts'
    return 'bare' if only_plain and is_bare(member) else 'texts'


def is_struct(data_type: DataType) -> bool:
    return data_type[0] == 'struct' and bool(data_type[1])


def tree_of(data_type: DataType, path: Path = ()) -> Iterator[tuple[Path, DataType]]:
    """A value and, if it is a struct, all its members, also those of nested structs."""
    yield path, data_type
    for name, member in data_type[1].items() if is_struct(data_type) else ():
        yield from tree_of(member, (*path, name))


def pointers(paths: Iterable[Path]) -> str:
    return f'[{commas(json_pointer(*path) if path else literal("$") for path in paths)}]'


def _struct(json: str, data_type: DataType, is_inferred: bool, depth: int, only_plain: bool) -> str:
    """An object with the objects in it, or null if a field does not fit or is there twice."""
    found = f'found{depth}'
    value = f'value{depth}'
    tree = dict(tree_of(data_type))
    structs = [path for path, kind in tree.items() if is_struct(kind)]
    reads: dict[str, tuple[list[Path], Callable[[str], str]]] = {
        'keys': (structs, lambda paths: f'json_keys(whole, {paths})'),
        'shapes': (structs[1:], lambda paths: f'json_type(whole, {paths})'),
    }
    for what, read in _READERS.items():
        paths = [path for path, kind in tree.items() if not is_struct(kind) and _reader_of(kind, only_plain) == what]
        reads[what] = paths, read
    places = {}
    for what, (paths, _) in reads.items():
        for n, path in enumerate(paths, 1):
            places[what, path] = f"struct_extract({found}, '{what}')[{n}]"
    fits = [f'{found} IS NOT NULL']

    def built(path: Path, result: str) -> str:
        kind = tree[path]
        if not is_struct(kind):
            raw = places[_reader_of(kind, only_plain), path]
            fits.append(f'({raw} IS NULL OR {result} IS NOT NULL)')
            return converted(raw, kind, is_inferred, depth + 1, only_plain)
        is_field = f'list_contains([{commas(map(literal, kind[1]))}], key)'
        keys = f'list_filter({places["keys", path]}, lambda key: {is_field})'
        fits.append(f'({naming(keys, "keys", "len(keys) = list_unique(keys)")}) IS NOT FALSE')
        members = []
        for name in kind[1]:
            member = built((*path, name), f'struct_extract({result}, {literal(name)})')
            members.append(f'{identifier(name)} := {member}')
        packed = f'struct_pack({commas(members)})'
        if not path:
            return packed
        fits.append(f"coalesce({places['shapes', path]}, 'NULL') IN ('OBJECT', 'NULL')")
        return f"CASE WHEN {places['shapes', path]} = 'OBJECT' THEN {packed} END"

    packed = built((), value)
    checked = naming(packed, value, f'CASE WHEN {" AND ".join(fits)} THEN {value} END')
    lists = commas(f'{what} := {read(pointers(paths))}' for what, (paths, read) in reads.items() if paths)
    return naming(_opened(json, '{', f'struct_pack({lists})'), found, checked)


def _collection(json: str, data_type: DataType, is_inferred: bool, depth: int, only_plain: bool) -> str:
    """The elements of a list or the entries of a map, or null if one does not fit."""
    item = f'item{depth}'
    read = _READERS[_reader_of(data_type[-1], only_plain)]
    values = 'list_transform(entries, lambda entry: entry.value)'
    if data_type[0] == 'map':
        items = _opened(json, '{', f"list_zip(json_keys(whole), {read(literal('$.*'))})")
        raw = f'{item}[2]'
        key = f', key := {converted(f"{item}[1]", data_type[1])}'
        result = f'map(list_transform(entries, lambda entry: entry.key), {values})'
    else:
        items = _opened(json, '[', read(literal('$[*]')))
        raw = item
        key = ''
        result = values
    value = converted(raw, data_type[-1], is_inferred, depth + 1, only_plain)
    entry = f'struct_pack(is_given := {raw} IS NOT NULL, value := {value}{key})'
    entries = f'list_transform({items}, lambda {item}: {entry})'
    misfits = 'list_filter(entries, lambda entry: entry.is_given AND entry.value IS NULL)'
    return naming(entries, 'entries', f'CASE WHEN len({misfits}) = 0 THEN {result} END')
