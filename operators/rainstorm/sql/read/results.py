"""Turns the rows of the result's store into JSON Lines, with values in the form of RainStorm's type model.

Most functions build SQL, so that DuckDB formats the lines. In the store, the result's columns are c0, c1 and so on,
and `w` is a row's weight, which is negative for a retraction. A BIGINT column `id` is written by

    concat('{', '"id":', coalesce(c0::VARCHAR, 'null'), '}')
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from ..._dataclass import dataclass, replace
from ..duckdb.database import Database
from ..duckdb.errors import SqlError
from ..duckdb.text import commas, consolidated, expanded, literal
from ..duckdb.types import INTEGERS, DuckType, parse_duck
from ..plan import Plan
from .long_numbers import has_fragile_number, minified
from .postgres_values import number_json

PIECE_BYTES = 4 << 20
# The lines of one statement are not cut until they have this size, because cutting them means counting them.
WHOLE_BYTES = 6 * PIECE_BYTES
# More rows than these leave DuckDB in several statements, unless their size is known.
ROWS_AT_ONCE = 100_000
# A decimal of up to so many digits has 64 bits, and is written four times as fast.
_NARROW_DIGITS = 18
# These kinds stand in for a DuckDB type where a column is written specially.
# PostgreSQL's numeric is followed by its least number of decimal places.
_NUMERIC = 'numeric'
# Values that are marked as in `marked_values.py`: a JSON column, a nested column, and the JSON in that.
_MARKED_JSON = 'marked json'
_MARKED_NESTED = 'marked nested'
_INNER_JSON = 'inner json'
# Precedes the key of a deleted row. No row begins like this, in JSON or in the text of COPY.
DELETED = b'\\-'
# How these types are written to a table depends on its columns.
_NOT_COPIED = ('list', 'map', 'struct', 'binary', 'null', 'duration', 'time_ns', 'timestamp_ns', 'timestamptz_ns')
_YEAR_10000_MICROSECONDS = 253_402_300_800_000_000


class ResultForm(NamedTuple):
    """How the consumers of one output take its results. `View.results` explains `kind` and `times`."""

    kind: str
    times: Sequence[str] = ()
    # A form besides JSON that they accept. It is an offer: any piece may be JSON instead.
    encoding: str = ''
    # The columns by which a sink divides the results among folders.
    partition_by: Sequence[str] = ()


@dataclass(frozen=True)
class Lines:
    """`count` JSON objects, each followed by a line feed. For the `kind` 'delete' they are keys, and otherwise rows.

    The kind 'preview' has changes that will come again; see `View.results`.
    """

    kind: str
    count: int
    data: bytes
    # The number of the output that they belong to.
    output: int = 0
    # If set, `data` has the rows in this form instead of as JSON; see native-proto/batch.md.
    encoding: str = ''

    def of(self, output: int, encoding: str = '') -> Lines:
        """With an `encoding`, the rows are spelled in it. Keys are always JSON."""
        return replace(self, output=output, encoding=encoding if self.kind == 'put' else '')


def json_text(value: str, duck: DuckType, depth: int = 0) -> str:
    """An expression for the JSON text of a value, which is null for null."""
    kind = duck[0]
    item = f'item{depth}'
    if kind == 'LIST':
        return f"'[' || {_joined(value, item, _or_null(item, duck[1], depth + 1))} || ']'"
    if kind == 'MAP':
        key = f"to_json(({json_text(f'{item}.key', duck[1], depth + 1)})::JSON->>'$')::VARCHAR"
        entry = f"{key} || ':' || {_or_null(f'{item}.value', duck[2], depth + 1)}"
        return f"'{{' || {_joined(f'map_entries({value})', item, entry)} || '}}'"
    if kind == 'STRUCT':
        fields = [(name, f'struct_extract({value}, {literal(name)})', field) for name, field in duck[1].items()]
        return f'CASE WHEN {value} IS NOT NULL THEN {json_object(fields, depth + 1)} END'
    if kind == _NUMERIC:
        return number_json(value, duck[1])
    if kind == _MARKED_JSON:
        return _marked_json(value, marks_numbers=duck[1])
    if kind == _MARKED_NESTED:
        return rf"regexp_replace({json_text(value, duck[1])}, '^.*\t.*', chr(9) || '\0' || chr(9))"
    if kind == _INNER_JSON:
        return f"CASE WHEN {_is_json_null(value)} THEN 'null' || chr(9) ELSE {json_text(value, ('JSON',))} END"
    if kind in INTEGERS or kind in ('BOOLEAN', 'BIGNUM'):
        return f'{value}::VARCHAR'
    if kind.startswith('DECIMAL'):
        digits, scale = kind.removeprefix('DECIMAL(').removesuffix(')').split(',')
        return _decimal_text(value, int(digits), int(scale))
    if kind in ('DOUBLE', 'FLOAT'):
        return _float_text(value, kind)
    if kind.startswith('TIMESTAMP'):
        return _timestamp_text(value, kind)
    if kind == 'INTERVAL':
        return _iso_interval(value)
    if kind == 'BLOB':
        return f"""'"' || to_base64({value}) || '"'"""
    if kind == 'JSON':  # `json` would round and respell numbers
        return f'CASE WHEN {has_fragile_number(value)} THEN {minified(value)} ELSE json({value})::VARCHAR END'
    if kind in ('VARIANT', 'TUPLE', 'UNION'):
        return f'json(to_json({value}))::VARCHAR'
    return f'to_json({value}::VARCHAR)::VARCHAR'


def _marked_json(value: str, marks_numbers: bool) -> str:
    """Puts tabs around a JSON null, and optionally around JSON with a number that parsing would change."""
    is_marked = _is_json_null(value)
    if marks_numbers:
        is_marked += f' OR {has_fragile_number(value)}'
        plain = f'json({value})::VARCHAR'
    else:
        plain = json_text(value, ('JSON',))
    return f'CASE WHEN {is_marked} THEN chr(9) || {minified(value)} || chr(9) ELSE {plain} END'


def _is_json_null(value: str) -> str:
    return rf"regexp_matches({value}, '^\s*null')"


def _decimal_text(value: str, digits: int, scale: int) -> str:
    if digits == scale:
        return f"regexp_replace({value}::VARCHAR, '^(-?)\\.', '\\10.')"
    if not scale < _NARROW_DIGITS < digits:
        return f'{value}::VARCHAR'
    limit = '9' * (_NARROW_DIGITS - scale)
    fits = f"{value} BETWEEN '-{limit}' AND '{limit}'"
    return f'CASE WHEN {fits} THEN {value}::DECIMAL({_NARROW_DIGITS}, {scale})::VARCHAR ELSE {value}::VARCHAR END'


def _float_text(value: str, kind: str, quote: str = '"') -> str:
    name = f"CASE WHEN isnan({value}) THEN 'NaN' WHEN {value} > 0 THEN 'Infinity' WHEN {value} < 0 THEN '-Infinity' END"
    # The JSON writer takes a third of the cast's time, and spells a double without an exponent in the same way.
    plain = f'WHEN abs({value}) BETWEEN 1e-4 AND 1e15 THEN to_json({value})::VARCHAR ' if kind == 'DOUBLE' else ''
    return f"CASE {plain}WHEN isfinite({value}) THEN {value}::VARCHAR ELSE '{quote}' || {name} || '{quote}' END"


def _timestamp_text(value: str, kind: str, quote: str = '"') -> str:
    has_zone = 'ZONE' in kind or 'TZ' in kind
    text = _utc_text(value, kind) if has_zone else f'{value}::VARCHAR'
    if kind not in ('TIMESTAMP', 'TIMESTAMPTZ', 'TIMESTAMP WITH TIME ZONE'):
        return f"'{quote}' || replace({text}, ' ', 'T') || '{quote}'"
    # Without a calendar and without replacing characters, it takes a third of the time.
    utc = f'make_timestamp(epoch_us({value}))'
    end = f'Z{quote}' if has_zone else quote
    # ISO 8601 calls 1 BC the year 0, and 2 BC the year -1.
    year = f"printf(CASE WHEN year({utc}) = 0 THEN '%04d' ELSE '%07d' END, year({utc}))"
    early = rf"{year} || regexp_replace({text}, '^\d+(.*) \(BC\)', '\1')"
    text = f"CASE WHEN contains({text}, 'BC') THEN {early} ELSE {text} END"
    general = f"'{quote}' || replace({text}, ' ', 'T') || '{quote}'"
    plain = f"concat('{quote}', {utc}::DATE, 'T', {utc}::TIME, '{end}')"
    return f'CASE WHEN epoch_us({value}) BETWEEN 0 AND {_YEAR_10000_MICROSECONDS} THEN {plain} ELSE {general} END'


def _utc_text(value: str, kind: str) -> str:
    """A cast would give the time in the job's zone."""
    finite = value
    utc = f'make_timestamp(epoch_us({value}))'
    if kind.endswith('_NS'):  # few functions accept these
        finite = f'{value}::TIMESTAMP_NS'
        utc = f'make_timestamp_ns(epoch_ns({value}))'
    return f"CASE WHEN isfinite({finite}) THEN {utc}::VARCHAR || 'Z' ELSE {value}::VARCHAR END"


def _iso_interval(value: str) -> str:
    """As PostgreSQL writes it: each part has its own sign."""

    def parts(*units: str) -> str:
        return commas(f"nullif({unit}({value}), 0) || '{unit[0].upper()}'" for unit in units)

    seconds = f"rtrim(rtrim((nullif(microsecond({value}), 0) * 0.000001)::VARCHAR, '0'), '.') || 'S'"
    text = f"rtrim(concat({parts('year', 'month', 'day')}, 'T', {parts('hour', 'minute')}, {seconds}), 'T')"
    return f"""CASE WHEN {value} IS NOT NULL THEN '"P' || coalesce(nullif({text}, ''), 'T0S') || '"' END"""


def _or_null(value: str, duck: DuckType, depth: int) -> str:
    return f"coalesce({json_text(value, duck, depth)}, 'null')"


def _joined(items: str, item: str, text: str) -> str:
    texts = f'list_transform({items}, lambda {item}: {text})'
    return f"CASE WHEN len({items}) = 0 THEN '' ELSE list_aggr({texts}, 'string_agg', ',') END"


def json_object(fields: Sequence[tuple[str, str, DuckType]], depth: int = 0) -> str:
    parts = []
    for n, (name, value, duck) in enumerate(fields):
        separator = ',' if n > 0 else ''
        parts.append(literal(f'{separator}{json.dumps(name, ensure_ascii=False)}:'))
        parts.append(_or_null(value, duck, depth))
    return f'concat({commas([literal("{"), *parts, literal("}")])})'


def _with_inner_marks(duck: DuckType) -> DuckType:
    if duck[0] == 'STRUCT':
        return 'STRUCT', {name: _with_inner_marks(member) for name, member in duck[1].items()}
    if duck[0] in ('LIST', 'MAP'):
        return *duck[:-1], _with_inner_marks(duck[-1])
    return (_INNER_JSON,) if duck[0] == 'JSON' else duck


def key_fields(plan: Plan, fields: Sequence[tuple[str, str, DuckType]]) -> list[tuple[str, str, DuckType]]:
    """Those of the `written_fields` that make up the key, in its order."""
    key = []
    for name in plan.key or ():
        key += [field for field in fields if field[0] == name]
    return key


def _reads_json(plan: Plan) -> bool:
    meanings = chain.from_iterable(table.meanings.values() for table in plan.inputs)
    return any(meaning.is_json for meaning in meanings)


def _written_type(plan: Plan, name: str, position: int) -> DuckType:
    meaning = plan.meanings.get(name)
    stored = parse_duck(plan.stores[-1].types[position])
    if meaning is not None and meaning.is_marked and (marked := _with_inner_marks(stored)) != stored:
        # Marks slow down a load, so numbers get them only if those of an input may have had them.
        marks_numbers = _reads_json(plan)
        return (_MARKED_JSON, marks_numbers) if stored[0] == 'JSON' else (_MARKED_NESTED, marked)
    if meaning is None or meaning.kind != 'numeric':
        return stored
    duck: DuckType = (_NUMERIC, meaning.size)
    for _ in range(meaning.depth):
        duck = ('LIST', duck)
    return duck


def written_fields(plan: Plan) -> list[tuple[str, str, DuckType]]:
    """The name, the expression and the type of each column of the result, for `json_object`."""
    return [(name, f'c{n}', _written_type(plan, name, n)) for n, name in enumerate(plan.columns)]


def copy_row(plan: Plan) -> str | None:
    """An expression for a result in the text of PostgreSQL's COPY, with values spelled as in JSON; or None."""
    cells = []
    for name, value, duck in written_fields(plan):
        kind = plan.columns[name]
        text = json_text(value, duck)
        if duck[0] == _NUMERIC or kind.startswith(_NOT_COPIED):  # a 'numeric' may exceed its declared type
            return None
        if kind == 'boolean':
            cells.append(f"CASE {value} WHEN true THEN 't' WHEN false THEN 'f' END")
        elif kind == 'json':
            cells.append(_escaped(f"nullif({text}, 'null')"))
        elif kind == 'string':
            cells.append(_escaped(f'{value}::VARCHAR'))
        else:
            cells.append(unquoted(value, duck))
    return 'concat({})'.format(', chr(9), '.join(rf"coalesce({cell}, '\N')" for cell in cells))


def unquoted(value: str, duck: DuckType) -> str:
    """`json_text` without quotes. Removing them would take as long as printing, so the usual types never get any."""
    kind = duck[0]
    if kind in INTEGERS or kind.startswith('DECIMAL'):
        return json_text(value, duck)
    if kind in ('BOOLEAN', 'DATE', 'TIME', 'UUID'):
        return f'{value}::VARCHAR'
    if kind in ('DOUBLE', 'FLOAT'):
        return _float_text(value, kind, quote='')
    if kind.startswith('TIMESTAMP'):
        return _timestamp_text(value, kind, quote='')
    return f"""replace({json_text(value, duck)}, '"', '')"""


def _escaped(text: str) -> str:
    escaped = text
    needs_escape = []
    for character, letter in zip('\\\t\n\r', '\\tnr'):
        escaped = f"replace({escaped}, chr({ord(character)}), '\\{letter}')"
        needs_escape.append(f'contains({text}, chr({ord(character)}))')
    return f'CASE WHEN {" OR ".join(needs_escape)} THEN {escaped} ELSE {text} END'


def check_form(plan: Plan, form: str) -> None:
    if form not in ('rows', 'changes', 'upserts'):
        raise ValueError(f'unknown form of results: {form!r}')
    if form == 'rows' and not plan.append_only:
        raise SqlError('the results of this query change, so they cannot be written as plain rows')
    if form == 'upserts' and plan.key is None:
        raise SqlError('the results of this query have no key, so they cannot be written as upserts')


def appended_line(plan: Plan, form: str, row: str | None) -> str:
    """An expression for the line of a result of an append-only plan. A `row` takes the place of its JSON."""
    row = row or json_object(written_fields(plan))
    return f"""'{{"op":"insert","before":null,"after":' || {row} || '}}'""" if form == 'changes' else row


def lines_query(
    plan: Plan, form: str, condition: str, times: Sequence[str], is_repeatable: bool, table: str, row: str | None
) -> str:
    """A query for the column `line`. In the form 'upserts', `DELETED` precedes the key of a deleted row.

    With `is_repeatable`, a restored view gets the lines in the same order. A `row` takes the place of its JSON.
    """
    rows = f'FROM {table} WHERE {condition}'
    fields = written_fields(plan)
    row = row or json_object(fields)
    if plan.append_only:
        return f'SELECT {appended_line(plan, form, row)} AS line {rows}{order_clause(plan, times, is_repeatable)}'
    key = key_fields(plan, fields)
    values = [value for _, value, _ in key]
    net = consolidated(f'SELECT {commas(values, f"{row} AS json", "w")} FROM ({rows})', [*values, 'json'])
    old = 'CASE WHEN w < 0 THEN json END'
    new = 'CASE WHEN w > 0 THEN json END'
    if plan.key is None or (plan.is_key_optional and form == 'changes'):
        pairs = expanded(f'SELECT {old} AS old, {new} AS new, abs(w) AS w FROM ({net})')
        ties = ['old', 'new']
    else:
        sides = commas(values, f'any_value({old}) AS old', f'any_value({new}) AS new')
        pairs = f'SELECT {sides} FROM ({net}) GROUP BY {commas(values) or "()"} HAVING count(*) > 0'
        ties = values
    if form == 'upserts':
        line = f'coalesce(new, {literal(DELETED.decode())} || {json_object(key)})'
    else:
        op = "CASE WHEN old IS NULL THEN 'insert' WHEN new IS NULL THEN 'delete' ELSE 'update' END"
        images = """'","before":', coalesce(old, 'null'), ',"after":', coalesce(new, 'null')"""
        line = f"""concat('{{"op":"', {op}, {images}, '}}')"""
    return f'SELECT {line} AS line FROM ({pairs}) ORDER BY {commas("new IS NOT NULL", ties if is_repeatable else [])}'


def order_clause(plan: Plan, times: Sequence[str], is_repeatable: bool) -> str:
    """For the rows of an append-only plan. It is empty if they keep the order of the store."""
    by_time = commas(f'c{list(plan.columns).index(name)}' for name in times)
    order = (by_time or plan.order) if plan.is_sorted_by_parts else (plan.order or by_time)
    if order and is_repeatable:
        order += ', rowid'
    if not order and plan.time is not None and plan.statements:  # threads and splits mix up the closed windows
        order = f'c{plan.time}, rowid'
    return f' ORDER BY {order}' if order else ''


def null_keys_query(plan: Plan, condition: str, table: str) -> str:
    """A query for each key that has a null, as JSON, and for the number of rows that it has gained."""
    columns = enumerate(zip(plan.columns, plan.stores[-1].types))
    key = [(name, f'c{n}', parse_duck(kind)) for n, (name, kind) in columns if name in (plan.key or ())]
    rows = f'FROM {table} WHERE {condition} AND {_has_null([value for _, value, _ in key])}'
    return f'SELECT {json_object(key)}, sum(w)::BIGINT {rows} GROUP BY 1 HAVING sum(w) <> 0'


def changed_keys_query(plan: Plan, rows: str, key: Sequence[str], jsons: Sequence[str], texts: Sequence[str]) -> str:
    """A query for each key as JSON, the exact text of its doubtful columns, and the number of rows that it has gained.

    Losses come first. Without `jsons`, it has only the keys in which one of `texts` is NULL or 'null'.
    """
    fields = [field for field in written_fields(plan) if field[0] in key]
    doubtful = [f'{value}::VARCHAR' for name, value, _ in fields if name in (*jsons, *texts)]
    wanted = 'true' if jsons else ' OR '.join(f"coalesce({text}, 'null') = 'null'" for text in doubtful)
    selected = f'{json_object(fields)}, to_json([{commas(doubtful)}])::VARCHAR, sum(w)::BIGINT'
    return f'SELECT {selected} {rows} AND ({wanted}) GROUP BY 1, 2 HAVING sum(w) <> 0 ORDER BY 3'


def _has_null(values: Sequence[str]) -> str:
    return f'({" OR ".join(f"{value} IS NULL" for value in values)})'


def read_lines(database: Database, query: str, is_small: bool) -> Iterator[Lines]:
    """The lines of a query, which is evaluated before the first piece is returned."""
    if is_small:
        yield from pieces_of(*copy_lines(database, query), WHOLE_BYTES)
        return
    count = database.run(f'CREATE OR REPLACE TEMP TABLE lines AS {query}')
    for start in range(0, count, ROWS_AT_ONCE):
        rows = f'FROM lines WHERE rowid >= {start} AND rowid < {start + ROWS_AT_ONCE}'
        yield from pieces_of(*copy_lines(database, rows), PIECE_BYTES)
    database.run('DROP TABLE lines')


def copy_lines(database: Database, query: str) -> tuple[int, bytes]:
    """The number of rows of a query with one column, and their text, each with a line feed."""
    options = "FORMAT csv, HEADER false, QUOTE '', ESCAPE '', USE_TMP_FILE false"
    count = database.run(f'COPY ({query}) TO {literal(database.file.path)} ({options})')
    return count, database.file.read() if count else b''


def pieces_of(count: int, data: bytes, size: int) -> Iterator[Lines]:
    """`count` lines in pieces of about `size` bytes. Deleted keys come first, and get pieces of their own."""
    if count and len(data) <= size and not data.startswith(DELETED):
        yield Lines('put', count, data)
        return
    deletes_end = 0
    if data.startswith(DELETED):
        last_delete = data.rfind(b'\n' + DELETED) + 1
        deletes_end = data.find(b'\n', last_delete) + 1
    start = 0
    while start < len(data):
        is_delete = start < deletes_end
        limit = deletes_end if is_delete else len(data)
        end = data.find(b'\n', min(start + size, limit) - 1) + 1
        if is_delete:
            keys = data[start + len(DELETED) : end].replace(b'\n' + DELETED, b'\n')
            yield Lines('delete', keys.count(b'\n'), keys)
        else:
            rows = data[start:end]
            yield Lines('put', rows.count(b'\n'), rows)
        start = end
