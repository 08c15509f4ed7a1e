"""Compiles a query over the schemas of its tables and the user's declarations.

A `Schema` has what a source or a sample says about a table. This module combines it with the user's options, such as
`types=` and the keys, into the `Table` that the SQL compiler takes. `compile_known` is for submission, when some tables
may have no rows yet. `compile_final` is for when nothing more can be learned.
"""

from __future__ import annotations

import re

from ...formats.data_types import parse_type
from ...graph.query import CHANGES, OPTIONS, ROWS
from ...graph.refusals import about_table, located_warning
from ...sql.api import (
    COMMAS,
    COMMAS_IN_TEXT,
    COMMAS_OR_LISTS,
    LATEST_EDITION,
    SKIP,
    Meaning,
    Place,
    Plan,
    Spelling,
    SqlError,
    Table,
    column_of_path,
    compile_query,
    default_alias,
    is_number,
    json_meanings,
    outline_of,
)
from .closed_tables import close_inputs
from .declarations import declared_column, declared_types, spelled_column, table_columns
from .followed_views import view_tables
from .passed_time import lost_time_warnings, passed_floors
from .result_form import check_form, compile_in_form
from .schema import DIGITS, NUMBER_TYPES, Schema

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from ...graph.query import Query, TableInput

TIME_TYPES = ('timestamp', 'timestamp_ns', 'timestamptz', 'timestamptz_ns', 'date')
# Stands for the columns that `types=` does not name.
UNDECLARED = 'a column that is not in types'


def compile_known(node: Query, schemas: Sequence[Schema]) -> Plan | None:
    """The plan, if it does not depend on columns that are still unknown. Raises SqlError."""
    unknown = [table for table, schema in zip(node.tables, schemas) if schema.columns is None]
    if not unknown:
        return compile_final(node, schemas)
    if not all(table.types or node.types for table in unknown):
        return None
    if any(table.name in outline_of(node.text).takes_time and not table.time for table in unknown):
        return None  # only the plan of the earlier query has that time
    # The declared columns suffice unless the query would read a further one, as `SELECT *` does.
    try:
        probe = _compile(node, schemas, {UNDECLARED: 'string'})
    except SqlError:
        return None  # if the query is at fault, the error returns once the columns are known
    if any(UNDECLARED in columns for columns in probe.used.values()):
        return None
    return _compile(node, schemas, {})


def compile_final(node: Query, schemas: Sequence[Schema], like: Plan | None = None) -> Plan:
    """A table without a sample has only the columns in `types=`. `like` is the running plan. Raises SqlError."""
    tables = list(zip(node.tables, schemas))
    for name in node.types:
        if not any(declared_column(name, table, schema) for table, schema in tables):
            raise _unknown_column_error(node, schemas, name)
    plan = _compile(node, schemas, {}, like)
    for table, schema in tables:
        for name in declared_types(node, table, schema):
            if schema.columns is not None and name not in (*schema.columns, *plan.used[table.name]):
                problem = f'{table.name} has no such column, and the query does not read it'
                raise SqlError(f'a type is declared for {name}, but {problem}. Check the spelling.', table=table.name)
        plan.warnings += _added_column_warnings(node, table, schema)
    return plan


def _added_column_warnings(node: Query, table: TableInput, schema: Schema) -> list[str]:
    """Finds likely typos in `types := {...}`: columns that the table lacks, and that only a `*` reads."""
    warnings = []
    for name in table.types:
        if not schema.columns or spelled_column(name, schema):
            continue
        word = rf'(?<!\w){re.escape(name)}(?!\w)'
        declaration = re.search(rf"""{word}['"]?\s*:\s*'""", node.text)
        if declaration and len(re.findall(word, node.text, re.IGNORECASE)) == 1:
            place = Place(node.text, declaration.start())
            problem = f'a type is declared for {name} at {place}, but {table.name} has no such column so far'
            warnings.append(located_warning(node, f'{problem}, so * adds it as null. Check the spelling.'))
    return warnings


def _unknown_column_error(node: Query, schemas: Sequence[Schema], name: str) -> SqlError:
    columns: dict[str, str] = {}
    sampled = []
    for table, schema in zip(node.tables, schemas):
        columns |= table_columns(node, table, schema)
        if schema.columns:
            sampled.append(default_alias(table.name))
    listed = ', '.join(columns)
    remedy = f' If only later rows have it, name its table too, as in {sampled[0]}.{name}.' if sampled else ''
    problem = f'a type is declared for {name}, but no table has that column. The columns are: {listed}.'
    return SqlError(f'{problem}{remedy} ({OPTIONS["types"]})')


def tables_of(node: Query, schemas: Sequence[Schema], extra: dict[str, str] | None = None) -> dict[str, Table]:
    """The tables as the compiler gets them. Those without a sample also have the columns `extra`."""
    tables = {}
    for table, schema in zip(node.tables, schemas):
        with about_table(table.name):
            tables[table.name] = _table(node, table, schema, extra or {})
    return {**tables, **view_tables(node)}


def _compile(node: Query, schemas: Sequence[Schema], extra: dict[str, str], like: Plan | None = None) -> Plan:
    tables = tables_of(node, schemas, extra)
    edition = LATEST_EDITION if node.stored_edition is None else node.stored_edition

    def compile_plan(prefers_changes: bool) -> Plan:
        return compile_query(node.text, tables, node.python_functions, node.time_zone, like, prefers_changes, edition)

    plan = compile_in_form(node, compile_plan, like is not None)
    plan.warnings = [located_warning(node, warning) for warning in plan.warnings]
    if any(schema.followed for schema in schemas):
        plan.warnings += lost_time_warnings(node, tables, plan)
        check_form(node, plan)
    close_inputs(node, schemas, plan)
    clocked = {table.name for table in node.tables if table.has_own_clock}
    for table_input in plan.inputs:
        if table_input.name in clocked:
            table_input.late = None  # its clock supplies the watermark
    return plan


def _table(node: Query, table: TableInput, schema: Schema, extra: dict[str, str]) -> Table:
    columns = dict(table_columns(node, table, schema))
    if schema.columns is None:
        columns.update(extra)
    key = tuple(spelled_column(name, schema) or name for name in table.key or schema.key)
    changing = schema.form != ROWS or bool(table.key)
    if changing:
        _check_changing(table, schema, key)
    declared = declared_types(node, table, schema)
    inferred = tuple(name for name in columns if name not in declared)
    guessed = tuple(name for name in inferred if schema.is_inferred or _may_round(schema, name))
    has_event_time = not changing and columns.get(table.time or '') in TIME_TYPES
    commas, lists = _comma_columns(schema, declared)
    found = Table(
        {**columns, **dict.fromkeys(lists, 'string')},
        followed=schema.followed,
        key=key,
        changing=changing,
        has_null_keys=schema.has_old_rows and bool(schema.key) and not table.key,
        time=table.time if has_event_time else None,
        inferred=guessed,
        doubts={path: example for path, example in schema.doubts.items() if column_of_path(path) in inferred},
        is_open=schema.columns is not None and not table.listed_columns,
        filename=schema.filename,
        spelling=_spelling(table, schema, columns, commas),
        lists={name: columns[name] for name in lists},
        meanings=_meanings(schema, columns, inferred),
        is_versioned=schema.is_versioned,
        database=schema.database,
        has_commits=schema.database is not None and table.is_direct,
        is_sequential=schema.is_sequential,
        is_postgres=str(getattr(table.origin, 'path', '')).startswith(('postgres://', 'postgresql://')),
        not_null=table.not_null,
        floors=passed_floors(node, table, schema, columns),
        mixable=tuple(filter(schema.mixable.__contains__, guessed)),
        ordered=schema.ordered,
    )
    return found.as_inserts(SKIP) if table.takes_inserts and changing else found


def _check_changing(table: TableInput, schema: Schema, key: Sequence[str]) -> None:
    """To apply an update or a delete, the query needs a key or the old row, unless it takes only the inserts."""
    if table.takes_inserts and schema.form != CHANGES:
        raise SqlError(f'inserts := true needs changes, but the records of {table.name} replace rows. Remove its key.')
    if not (key or schema.has_old_rows or table.takes_inserts):
        remedy = f'Add one, or name unique columns with {OPTIONS["keys"]}.'
        raise SqlError(f'{table.name} changes, but has no primary key. {remedy}')


def _spelling(table: TableInput, schema: Schema, columns: Mapping[str, str], commas: list[str]) -> Spelling:
    """How the table writes numbers and dates. `commas` are the columns with decimal commas."""
    spelling = schema.spelling(table.spelling).copy()
    if schema.commas is not None:
        unsure = [name for name in commas if schema.commas[name] == COMMAS_IN_TEXT and not schema.are_commas_usual]
        spelling.update({'commas': commas, 'cast': [], 'unsure': unsure})
    if digits := [name for name, kind in schema.copied.items() if kind == DIGITS and columns[name] == 'string']:
        spelling['digits'] = digits
    return spelling


def _meanings(schema: Schema, columns: Mapping[str, str], inferred: Sequence[str]) -> dict[str, Meaning]:
    """The PostgreSQL types behind the columns, such as enums and numeric. A declared type overrides them."""
    meanings = {}
    for name, fields in schema.meanings.items():
        meaning = Meaning.from_json(fields)
        if name in inferred:
            meanings[name] = meaning.of_column(columns[name]).widened(schema.wider.get(name))
        elif meaning.is_marked and name in columns:
            meanings.update(json_meanings({name: columns[name]}))
    return meanings


def _comma_columns(schema: Schema, declared: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """The columns with decimal commas, and the columns in which 1,5 may be a list, so that the query must decide."""
    commas = list[str]()
    lists = list[str]()
    for name, kind in (schema.commas or {}).items():
        if kind == COMMAS_IN_TEXT:
            commas.append(name)
        elif name not in declared and kind == COMMAS:
            commas.append(name)
        elif name not in declared:
            lists.append(name)
        elif kind in (COMMAS, COMMAS_OR_LISTS) and is_number(parse_type(declared[name])):
            commas.append(name)
    return commas, lists


def _may_round(schema: Schema, name: str) -> bool:
    """Whether a numeric type came from the first Parquet file, so that later files need the checks of a guess."""
    kind = (schema.columns or {}).get(name, '')
    is_numeric = 'double' in kind or bool(NUMBER_TYPES.fullmatch(kind))
    return schema.schema_id is None and name in schema.guessed and is_numeric
