"""Finds the narrowest type that holds all values of each column, in the sample or in part of a later batch.

Inference has two passes. `json_types.py` finds the structure. Then every column or nested member that is still text is
loaded into the table `sample`, where DuckDB tests whether all its values spell a date or a time. For CSV it also tries
numbers and booleans. That table has the number `n` of the column, the value `c`, and its `place` in the column.

Inference also reports *doubts*: the text columns that may have been meant as something else, so that a query is
refused if it sorts them. A doubt is an example such as '$1,200.50', or '' if the column has had no value.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import compress, islice
from typing import Any

from ....formats.data_types import format_type, parse_type
from ...duckdb.database import Database
from ...duckdb.errors import DuckError
from ...duckdb.scratch import scratch_database
from ...duckdb.text import as_columns, commas, literal
from ...duckdb.types import DataType
from ...plan import Spelling
from ...read.conversion import MISSING, Path, converted
from ...read.empty_columns import with_nulls
from ...read.given_types import BYTES, NOT_GIVEN, given_member, with_given
from ...read.input_formats import JSON_LINES, JsonLines, Raw
from ...read.members import PATH_SEPARATOR, paths_to, text_members, with_members
from ...read.plain_values import TEXT_PATTERNS, TIME_PATTERNS
from ...read.spellings import is_ambiguous, respelled
from ...read.wider_types import is_number
from ..thresholds import MOSTLY
from .json_types import json_columns

# The first rows rule out most types of a column, so that few patterns need to see the whole sample.
_SCREENED_ROWS = 100
# The time to plan a statement grows with the square of its columns.
_COLUMNS_PER_INSERT = 500
# Numbers and dates as people write them. No type reads these, and as text they sort in the wrong order.
_AMOUNT = r"[\s(+\-−\p{Sc}]*\p{Nd}[\p{Nd}.．,'’\p{Zs}]*[\s)\-%\p{Sc}]*"  # ($1,200.50)
_NUMERIC_DATE = r'\d{1,4}[/.-]\d\d?[/.-]\d{1,4}([T ].*)?'  # 13/01/2026
_DAY_FIRST_DATE = r'\d\d?\.?[ -]\pL{3,9}\.?[ -]\d{2,4}.*'  # 1 Mar 2026
_MONTH_FIRST_DATE = r'\pL{3,9}\.? \d\d?,? \d{4}.*'  # March 1, 2026
_LOOKS_ORDERED = '|'.join((_AMOUNT, _NUMERIC_DATE, _DAY_FIRST_DATE, _MONTH_FIRST_DATE))
_PLAIN_NUMBER = r'-?(0|[1-9]\d*)(\.\d+)?'
_MARK = '[[:punct:] –—…†‡]+'  # ** for a figure that is withheld


def infer_column(
    name: str,
    texts: Sequence[str],
    format: JsonLines,
    spelling: Spelling | None = None,
    given: DataType = NOT_GIVEN,
    struct_keys: int = 0,
) -> tuple[DataType, dict[str, str]]:
    """`infer_columns` for the JSON texts of one column. Its type has 'null' where all values are null."""
    lines = ''.join(f'{{"v":{text}}}\n' for text in texts or ['null'])
    types, doubts = infer_columns(lines.encode(), format, spelling, ('struct', {'v': given}), struct_keys)
    doubts = {name + path.removeprefix('v'): example for path, example in doubts.items()}
    empty = [path for path, example in doubts.items() if not example]
    return with_nulls(parse_type(types.get('v', 'json')), name, empty), doubts


def infer_columns(
    data: bytes, format: JsonLines, spelling: Spelling | None = None, given: DataType = NOT_GIVEN, struct_keys: int = 0
) -> tuple[dict[str, str], dict[str, str]]:
    """The RainStorm type of each column of a sample, and its `Table.doubts`.

    Malformed rows are ignored, and 01234 is a string. `given` is the type of a row, as in `given_types.py`.
    Objects that have at most `struct_keys` keys between them are structs even if they look like maps.
    """
    columns, doubts = _infer_skipping_malformed(data, format, spelling or {}, struct_keys)
    for name in columns:
        if given_member(given, name) == NOT_GIVEN:
            continue
        kind = with_given(parse_type(columns[name]), given_member(given, name))
        columns[name] = format_type(kind)
        for path in paths_to(kind, BYTES[0], (name,)):
            doubts.pop(PATH_SEPARATOR.join(path), None)
    return columns, doubts


def _infer_skipping_malformed(
    data: bytes, format: JsonLines, spelling: Spelling, struct_keys: int
) -> tuple[dict[str, str], dict[str, str]]:
    with scratch_database() as database:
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
    types = json_columns(objects, struct_keys)
    strings = {name: kind for name, kind in types.items() if kind == ('string',)}
    members: dict[Path, list[str]] = {}
    for name, kind in types.items():
        if kind[0] in ('struct', 'list', 'map'):
            members.update(text_members(kind, [row.get(name) for row in objects], (name,)))
    paths = [*((name,) for name in strings), *members]
    if not paths:
        return {name: format_type(kind) for name, kind in types.items()}, {}

    database.run('CREATE OR REPLACE TABLE sample (n BIGINT, c VARCHAR, place BIGINT)')
    for first in range(0, len(strings), _COLUMNS_PER_INSERT):
        wanted = dict(islice(strings.items(), first, first + _COLUMNS_PER_INSERT))
        _insert_columns(database, format.read(database, [b'\n'.join(rows) + b'\n'], wanted), first)
    _insert_members(database, list(members.values()), first=len(strings))
    is_csv = format.is_empty_null
    patterns = TEXT_PATTERNS if is_csv else TIME_PATTERNS
    if 'date_formats' in spelling:  # 20260105 may be a date, so times are tried first
        patterns = {**TIME_PATTERNS, **patterns}
    found, doubts = _judge_texts(database, paths, members, patterns, spelling)
    return {name: format_type(with_members(kind, found, (name,))) for name, kind in types.items()}, doubts


def _judge_texts(
    database: Database, paths: list[Path], members: dict[Path, list[str]], patterns: dict[str, str], spelling: Spelling
) -> tuple[dict[Path, DataType], dict[str, str]]:
    """Returns the types of the texts that spell something else, and the doubts about the rest.

    `paths` names the columns of `sample`. `members` has the values of the nested ones.
    """
    types = dict(_text_types(database, len(paths), patterns, spelling))
    numbers = sorted(n for n in types if is_number(types[n]))
    examples = _ambiguous(database, [n for n in numbers if paths[n][0] in spelling.get('ambiguous', ())])
    found = {}
    for n, kind in types.items():
        # Inside an object or array, a marker such as NA fits only text.
        markers = {'', *MISSING}.intersection(members.get(paths[n], ()))
        if any(markers):
            examples[n] = max(markers)
        if n not in examples and not markers:
            found[paths[n]] = kind

    texts = [n for n, path in enumerate(paths) if path not in found]
    doubts = {}
    for n, example in (_doubts(database, texts) | examples).items():
        has_only_nested_markers = example == '' and members.get(paths[n])
        if example is not None and not has_only_nested_markers:
            doubts[PATH_SEPARATOR.join(paths[n])] = example
    return found, doubts


def _insert_columns(database: Database, raw: Raw, first: int) -> None:
    """Adds one row to the sample for each value of some top-level text columns, which are numbered from `first`."""
    count = len(raw.values)
    cells = f'unnest(range({first}, {first + count})), unnest([{commas(f"c{n}" for n in range(count))}]), place'
    numbered = f'SELECT {commas(as_columns(raw.values))}, row_number() OVER () - 1 AS place FROM {raw.table}'
    database.run(f'INSERT INTO sample SELECT {cells} FROM ({numbered})')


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


def _holds_for_all(condition: str) -> str:
    return f'coalesce(bool_and({condition}), false)::BIGINT'


def _doubts(database: Database, columns: Sequence[int]) -> dict[int, str | None]:
    """The doubt about each text column. None for ordinary text, and for digits of one length, which sort well."""
    doubts: dict[int, str | None] = dict.fromkeys(columns, '')
    if not columns:
        return doubts
    values = _values(columns)
    # Compiling the class of all Unicode letters would take longer than the rest of the inference.
    # So the pattern gets only the letters that occur in values which may be dates.
    may_be_date = "strlen(c) > length(c) AND regexp_matches(c, '\\d')"
    foreign = database.text(f"SELECT coalesce(string_agg(c, ''), '') {values} AND {may_be_date}")
    letters = ''.join(filter(str.isalpha, set(foreign)))
    pattern = _LOOKS_ORDERED.replace(r'\pL', f'[A-Za-z{letters}]')
    looks_ordered = f'regexp_full_match(c, {literal(pattern)})'
    is_code = "bool_and(regexp_full_match(c, '\\d+')) AND min(length(c)) = max(length(c))"
    is_readable = 'coalesce(TRY_CAST(c AS DOUBLE)::VARCHAR, TRY_CAST(c AS DATE)::VARCHAR) IS NOT NULL'
    # The best example is the first value that no cast reads.
    example = f'left(arg_min(c, ({is_readable}, place)), 40)'
    mostly_looks_ordered = f'avg({looks_ordered}::INTEGER) >= {MOSTLY} AND NOT ({is_code})'
    case = f'CASE WHEN ({mostly_looks_ordered}) OR ({_numbers_beside_placeholders()}) THEN {example} END'
    for n, found in database.rows(f'SELECT n, {case} {values} GROUP BY n'):
        doubts[n] = None if found is None else found.decode()
    return doubts


def _numbers_beside_placeholders() -> str:
    """An aggregate condition that the values `c` are numbers, apart from marks and one word, in any proportion.

    Names and codes have several words. Whole numbers of one length sort well as text.
    """
    is_number = f'regexp_full_match(c, {literal(_PLAIN_NUMBER)})'
    words = f'FILTER (NOT {is_number} AND NOT regexp_full_match(c, {literal(_MARK)}))'
    numbers = f'FILTER ({is_number})'
    differ_in_length = f'min(length(c)) {numbers} < max(length(c)) {numbers}'
    has_sign_or_point = f"bool_or(contains(c, '.') OR prefix(c, '-')) {numbers}"
    return f'min(c) {words} IS NOT DISTINCT FROM max(c) {words} AND ({differ_in_length} OR {has_sign_or_point})'


def _ambiguous(database: Database, columns: Sequence[int]) -> dict[int, str]:
    """The first value such as 1.200 in each of these columns that has one."""
    query = f'SELECT n, arg_min(c, place) {_values(columns, is_ambiguous("c"))} GROUP BY n'
    return {n: value.decode() for n, value in database.rows(query)} if columns else {}


def _text_types(
    database: Database, count: int, patterns: dict[str, str], spelling: Spelling
) -> Iterator[tuple[int, DataType]]:
    """Yields the number and type of each column whose values all match one of the patterns, and fit that type."""
    texts = {kind: respelled('c', parse_type(kind), spelling) for kind in patterns}
    matches = {kind: f'regexp_full_match({texts[kind]}, {literal(pattern)})' for kind, pattern in patterns.items()}
    first_values = _values(range(count), f'place < {_SCREENED_ROWS}')
    conditions = list(dict.fromkeys(matches.values()))  # several types share a pattern, and each is slow to plan
    rows = database.rows(f'SELECT n, {commas(map(_holds_for_all, conditions))} {first_values} GROUP BY n')
    candidates = {n: set(patterns) for n in range(count)}
    for n, *matched in rows:
        met = set(compress(conditions, matched))
        candidates[n] = {kind for kind in patterns if matches[kind] in met}
    for kind in patterns:
        if columns := [n for n, kinds in candidates.items() if kind in kinds]:
            value = converted(texts[kind], parse_type(kind), 'inferred')
            fits = _holds_for_all(f'CASE WHEN {matches[kind]} THEN {value} END IS NOT NULL')
            for (n,) in database.rows(f'SELECT n {_values(columns)} GROUP BY n HAVING {fits} = 1'):
                del candidates[n]
                yield n, parse_type(kind)
