"""Finds column types in a sample, and reads the types that users declare."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from itertools import chain, compress
from typing import Any

from ...formats.data_types import format_type, parse_type
from ..duckdb.database import Database
from ..duckdb.errors import DuckError, SqlError
from ..duckdb.syntax import Syntax
from ..duckdb.text import as_columns, commas, literal
from ..duckdb.types import DataType, from_duck, parse_duck, to_duck
from ..plan import Spelling
from .conversion import MISSING, Path, converted
from .given_types import BYTES, NOT_GIVEN, given_member, with_given
from .input_formats import JSON_LINES, JsonLines
from .maps import are_alike, is_map, keys_of, values_of
from .members import PATH_SEPARATOR, paths_to, text_members, with_members
from .plain_values import TEXT_PATTERNS, TIME_PATTERNS
from .spellings import is_ambiguous, is_number, respelled
from .wider_types import EXACT_FRACTIONS

# The first rows rule out most types of a column, so that few patterns need to see the whole sample.
_SCREENED_ROWS = 100
# Deeper objects and arrays stay JSON, because each level of lists doubles the time that DuckDB needs for planning.
NESTING_MAX = 10
# Numbers and dates as people write them, such as ($1,200.50), 13/01/2026 and 1 Mar 2026. No type reads these.
_LOOKS_ORDERED = (
    r"[\s(+\-−\p{Sc}]*\p{Nd}[\p{Nd}.．,'’\p{Zs}]*[\s)\-%\p{Sc}]*"
    r'|\d{1,4}[/.-]\d\d?[/.-]\d{1,4}([T ].*)?|\d\d?\.?[ -]\pL{3,9}\.?[ -]\d{2,4}.*|\pL{3,9}\.? \d\d?,? \d{4}.*'
)


def parse_sql_type(text: str) -> str:
    """The RainStorm type for an SQL type, such as 'decimal(9,2)' for 'NUMERIC(9, 2)'.

    Raises:
        SqlError: The text is not a type.
    """
    with closing(Database()) as database:
        try:
            syntax = Syntax(database)
            cast = syntax.parse(f'SELECT NULL::{text}')['select_list']
            if len(cast) == 1 and cast[0]['class'] == 'CAST' and not cast[0]['alias']:
                return format_type(from_duck(parse_duck(database.describe(f'SELECT {syntax.text(cast[0])}')[0][1])))
        except (DuckError, SqlError, KeyError):
            pass  # The message below says more than DuckDB's, which is about the generated query.
    raise SqlError(f'{text!r} is not a type. Use one such as VARCHAR, BIGINT, DECIMAL(18,2), DOUBLE or TIMESTAMP.')


def sql_type(kind: str) -> str:
    """How a user declares a RainStorm type."""
    return to_duck(parse_type(kind)).replace('TIMESTAMP WITH TIME ZONE', 'TIMESTAMPTZ')


def infer_columns(
    data: bytes, format: JsonLines, spelling: Spelling | None = None, given: DataType = NOT_GIVEN, struct_keys: int = 0
) -> tuple[dict[str, str], dict[str, str]]:
    """The RainStorm type of each column of a sample, and its `Table.doubts`.

    Malformed rows are ignored, and 01234 is a string. `given` is the type of a row, as in `given_types.py`.
    Objects that have at most `struct_keys` keys between them are structs even if they look like maps.
    """
    columns, doubts = _infer_text(data, format, spelling or {}, struct_keys)
    for name in columns:
        if given_member(given, name) == NOT_GIVEN:
            continue
        kind = with_given(parse_type(columns[name]), given_member(given, name))
        columns[name] = format_type(kind)
        for path in paths_to(kind, BYTES[0], (name,)):
            doubts.pop(PATH_SEPARATOR.join(path), None)
    return columns, doubts


def _infer_text(
    data: bytes, format: JsonLines, spelling: Spelling, struct_keys: int
) -> tuple[dict[str, str], dict[str, str]]:
    with closing(Database()) as database:
        lines = [line for line in data.split(b'\n') if line.strip()]
        with suppress(ValueError, RecursionError, DuckError):  # looking for malformed rows is slow
            return _infer(database, lines, format, spelling, struct_keys)
        return _infer(database, list(_well_formed(lines)), format, spelling, struct_keys)


def _well_formed(lines: list[bytes]) -> Iterator[bytes]:
    """The lines that are objects, with null for each field that is there twice."""

    def object_of(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        fields: dict[str, Any] = {}
        for name, value in pairs:
            fields[name] = None if name in fields else value
        return fields

    decode = json.JSONDecoder(object_pairs_hook=object_of).decode
    for line in lines:
        with suppress(ValueError, RecursionError):  # the line fails again when the job reads it
            if isinstance(value := decode(line.decode()), dict):
                yield json.dumps(value, ensure_ascii=False).encode()


def _infer(
    database: Database, rows: list[bytes], format: JsonLines, spelling: Spelling, struct_keys: int
) -> tuple[dict[str, str], dict[str, str]]:
    objects = json.loads((b'[%b]' % b','.join(rows)).decode())
    if len(objects) != len(rows) or not all(isinstance(row, dict) for row in objects):
        raise ValueError('a line is not one object')
    types = _json_columns(objects, struct_keys)
    strings = {name: kind for name, kind in types.items() if kind == ('string',)}
    members: dict[Path, list[str]] = {}
    for name, kind in types.items():
        if kind[0] in ('struct', 'list', 'map'):
            members.update(text_members(kind, [row.get(name) for row in objects], (name,)))
    paths = [*((name,) for name in strings), *members]
    if not paths:
        return {name: format_type(kind) for name, kind in types.items()}, {}
    database.run('CREATE OR REPLACE TABLE sample (n BIGINT, c VARCHAR, place BIGINT)')
    if strings:
        raw = format.read(database, [b'\n'.join(rows) + b'\n'], strings)
        cells = f'unnest(range({len(strings)})), unnest([{commas(f"c{n}" for n in range(len(strings)))}]), place'
        numbered = f'SELECT {commas(as_columns(raw.values))}, row_number() OVER () - 1 AS place FROM {raw.table}'
        database.run(f'INSERT INTO sample SELECT {cells} FROM ({numbered})')
    _insert_members(database, list(members.values()), len(strings))
    patterns = TEXT_PATTERNS if format.is_empty_null else TIME_PATTERNS
    if 'date_formats' in spelling:  # 20260105 may be a date
        patterns = {**TIME_PATTERNS, **patterns}
    found = {paths[n]: kind for n, kind in _text_types(database, len(paths), patterns, spelling)}
    numbers = [n for n, path in enumerate(paths) if path in found and is_number(found[path])]
    ambiguous = _ambiguous(database, [n for n in numbers if paths[n][0] in spelling.get('ambiguous', ())])
    for n in ambiguous:
        del found[paths[n]]
    # Inside an object or array, a marker of a missing value would not fit another type.
    found = {path: kind for path, kind in found.items() if not {'', *MISSING}.intersection(members.get(path, ()))}
    texts = [n for n, path in enumerate(paths) if path not in found]
    examples = _doubts(database, texts) | ambiguous
    doubts = {PATH_SEPARATOR.join(paths[n]): example for n, example in examples.items() if example is not None}
    for path, values in members.items():
        if values and doubts.get(PATH_SEPARATOR.join(path)) == '':  # it has markers, and so stays text
            del doubts[PATH_SEPARATOR.join(path)]
    return {name: format_type(with_members(kind, found, (name,))) for name, kind in types.items()}, doubts


def _insert_members(database: Database, members: Sequence[Sequence[str]], first: int) -> None:
    """Adds the values of nested texts to the sample, as further columns."""
    cells = []
    for n, values in enumerate(members, first):
        for place, value in enumerate(dict.fromkeys(values)):
            cells.append(json.dumps({'n': n, 'c': value, 'place': place}).encode() + b'\n')
    if data := b''.join(cells):
        raw = JSON_LINES.read(database, [data], {'n': ('string',), 'c': ('string',), 'place': ('string',)})
        database.run(f'INSERT INTO sample SELECT {commas(raw.values)} FROM {raw.table}')


def _values(columns: Sequence[int], rows: str = 'true') -> str:
    """Each value `c` with the number `n` of its column. One statement for all columns compiles a pattern only once."""
    missing = commas(map(literal, ('', *MISSING)))
    return f'FROM sample WHERE n IN ({commas(map(str, columns))}) AND {rows} AND c NOT IN ({missing})'


def _holds(condition: str) -> str:
    return f'coalesce(bool_and({condition}), false)::BIGINT'


def _doubts(database: Database, columns: Sequence[int]) -> dict[int, str | None]:
    """A value that shows why numbers or times are text; '' without values; None for text, or codes of one length."""
    doubts: dict[int, str | None] = dict.fromkeys(columns, '')
    if not columns:
        return doubts
    values = _values(columns)
    # Compiling the class of all letters would take longer than the rest of the inference, so it has only these.
    may_be_date = "strlen(c) > length(c) AND regexp_matches(c, '\\d')"
    foreign = database.text(f"SELECT coalesce(string_agg(c, ''), '') {values} AND {may_be_date}")
    letters = ''.join(filter(str.isalpha, set(foreign)))
    pattern = _LOOKS_ORDERED.replace(r'\pL', f'[A-Za-z{letters}]')
    looks_ordered = f'regexp_full_match(c, {literal(pattern)})'
    is_code = "bool_and(regexp_full_match(c, '\\d+')) AND min(length(c)) = max(length(c))"
    is_readable = 'coalesce(TRY_CAST(c AS DOUBLE)::VARCHAR, TRY_CAST(c AS DATE)::VARCHAR) IS NOT NULL'
    example = f'left(arg_min(c, ({is_readable}, place)), 40)'
    case = f'CASE WHEN avg({looks_ordered}::INTEGER) >= 0.5 AND NOT ({is_code}) THEN {example} END'
    for n, found in database.rows(f'SELECT n, {case} {values} GROUP BY n'):
        doubts[n] = None if found is None else found.decode()
    return doubts


def _ambiguous(database: Database, columns: Sequence[int]) -> dict[int, str]:
    """The first value such as 1.200 in each of these columns that has one."""
    query = f'SELECT n, arg_min(c, place) {_values(columns, is_ambiguous("c"))} GROUP BY n'
    return {n: value.decode() for n, value in database.rows(query)} if columns else {}


def _text_types(
    database: Database, count: int, patterns: dict[str, str], spelling: Spelling
) -> Iterator[tuple[int, DataType]]:
    """The columns that are not strings, by number."""
    texts = {kind: respelled('c', parse_type(kind), spelling) for kind in patterns}
    matches = {kind: f'regexp_full_match({texts[kind]}, {literal(pattern)})' for kind, pattern in patterns.items()}
    first_values = _values(range(count), f'place < {_SCREENED_ROWS}')
    rows = database.rows(f'SELECT n, {commas(map(_holds, matches.values()))} {first_values} GROUP BY n')
    candidates = {n: set(patterns) for n in range(count)}
    for n, *matched in rows:
        candidates[n] = set(compress(patterns, matched))
    for kind in patterns:
        if columns := [n for n, kinds in candidates.items() if kind in kinds]:
            value = converted(texts[kind], parse_type(kind), True)
            fits = _holds(f'CASE WHEN {matches[kind]} THEN {value} END IS NOT NULL')
            for (n,) in database.rows(f'SELECT n {_values(columns)} GROUP BY n HAVING {fits} = 1'):
                del candidates[n]
                yield n, parse_type(kind)


def _json_columns(rows: list[dict[str, Any]], struct_keys: int) -> dict[str, DataType]:
    """A marker of a missing value does not make text of a column of numbers."""
    types = _json_fields(rows, struct_keys)
    missing = ('', *MISSING)
    for name in types:
        if types[name] not in (('string',), ('double',)):
            continue
        values = [row.get(name) for row in rows]
        if types[name] == ('string',) and all(value in missing for value in values if isinstance(value, str)):
            types[name] = _json_type([value for value in values if value not in missing], struct_keys)
        if types[name] == ('double',) and any(type(value) is int and _is_rounded(value) for value in values):
            types[name] = EXACT_FRACTIONS[0]
    return types


def _is_rounded(number: int) -> bool:
    """Whether a double loses its digits. JavaScript writes a large double's shortest digits, then zeros."""
    if not 53 < number.bit_length() < 128:
        return False
    from decimal import Decimal

    return number not in (int(float(number)), int(Decimal(repr(float(number)))))


def _json_fields(objects: list[dict[str, Any]], struct_keys: int, depth: int = 0) -> dict[str, DataType]:
    values: dict[str, list[Any]] = {}
    for fields in objects:
        for name, value in fields.items():
            values.setdefault(name, []).append(value)
    return {name: _json_type(found, struct_keys, depth) for name, found in values.items()}


def _json_type(values: list[Any], struct_keys: int, depth: int = 0) -> DataType:
    values = [value for value in values if value is not None]
    kinds = set(map(type, values))
    if kinds == {dict} and depth < NESTING_MAX:
        if is_map(values) and len(keys_of(values)) > struct_keys:
            items = values_of(values)
            return 'map', ('string',), _json_type(items, struct_keys, depth + 1) if are_alike(items) else ('json',)
        fields = _json_fields(values, struct_keys, depth + 1)
        is_struct = fields and '' not in fields and len({name.lower() for name in fields}) == len(fields)
        return ('struct', fields) if is_struct else ('json',)
    if kinds == {list} and depth < NESTING_MAX:
        return 'list', _json_type(list(chain.from_iterable(values)), struct_keys, depth + 1)
    if kinds & {dict, list}:
        return ('json',)
    if kinds == {int}:
        bits = max(value.bit_length() for value in values)
        return ('int64',) if bits < 64 else ('integer',) if bits < 128 else ('string',)
    if kinds and kinds <= {int, float}:
        return ('double',)
    return ('boolean',) if kinds == {bool} else ('string',)
