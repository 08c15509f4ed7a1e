"""Rewrites a query so that DuckDB treats PostgreSQL's values as PostgreSQL does. This is the entry to the folder.

DuckDB holds an enum, a `citext` or an unlimited `numeric` as text. The *meaning* of a column says what it really is
(`../meaning.py`). `translate` traces such columns through the query and rewrites their uses, so that `ORDER BY status`
sorts by the position of the label, for example. If they cannot be traced, it only casts each `numeric` at its table.

After compilation, `Translation.complete` tells the plan which input values to check and how to write its results, and
adds a warning wherever a result may still differ from PostgreSQL's.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._dataclass import dataclass, replace
from ..._warnings import WarningText, wrong_result
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.errors import DuckError, UnreadablePlan
from ..duckdb.syntax import Syntax, Tree, replaced, walk
from ..duckdb.text import commas, distinct_names, identifier
from ..duckdb.types import DECIMAL_DIGITS_MAX, DEFAULT_SCALE, to_duck
from ..meaning import SCALE_MAX, Meaning
from ..plan import Input, Plan, Table
from ..read.type_names import sql_type
from .array_uses import with_array_uses
from .comparisons import Comparisons
from .expressions import selecting
from .numbers import decimal_of
from .queries import Queries
from .scopes import Column, Scope
from .trees import Trees, Untranslatable, defined, reference, unmarked
from .values import Findings, Value

# The digits of PostgreSQL's largest amount of money.
_MONEY_DIGITS = 19
# By the name that the query has for a table, its own name and the table.
Inputs = Mapping[str, tuple[str, Table]]


def stored_table(table: Table) -> Table:
    """The table with the types in which a query holds its values."""
    columns = dict(table.columns)
    for name, meaning in table.meanings.items():
        if meaning.kind == 'numeric':
            columns[name] = _in_lists('string', meaning.depth)
        elif meaning.kind == 'money':
            columns[name] = f'decimal({_MONEY_DIGITS},{meaning.size})'
    return replace(table, columns=columns)


def _in_lists(kind: str, depth: int) -> str:
    return 'list<' * depth + kind + '>' * depth


@dataclass(frozen=True)
class Translation:
    query: Tree
    original: Tree
    tables: Mapping[str, Table]
    findings: Findings
    # The meaning of each result column. None if the columns could not be traced.
    results: Sequence[Meaning | None] | None
    # The type that each result column would have without any meanings.
    declared: Sequence[str]
    # The `tables` that are views in PostgreSQL, and so no inputs of the plan.
    views: Sequence[str] = ()
    # The tables that only those views read.
    view_inputs: Sequence[str] = ()

    def complete(self, plan: Plan) -> None:
        for table in plan.inputs:
            for name, meaning in self.tables[table.name].meanings.items():
                if name in table.columns:
                    self._add_input_meaning(table, name, meaning)
                    plan.warnings += self._warnings(table.name, name)
        for view in self.views:
            if view in self.tables:
                for name in self.tables[view].meanings:
                    plan.warnings += self._warnings(view, name)
        self._add_result_meanings(plan)

    def _add_input_meaning(self, table: Input, name: str, meaning: Meaning) -> None:
        """An input gets only the meanings for which it must convert or check its values."""
        if meaning.depth:
            meaning = with_array_uses(meaning, self.original, name)
            if table.name in self.view_inputs:  # The SQL of a view treats each array as a plain list.
                meaning = replace(meaning, needs_bounds=True, is_iterated=True)
        if (table.name, name) in self.findings.limited:
            table.meanings[name] = meaning
        elif meaning.is_number or meaning.is_marked:
            # The query neither computes with it nor sorts by its labels, so no value needs to fit those.
            table.meanings[name] = replace(meaning, arithmetic='', labels=())

    def _add_result_meanings(self, plan: Plan) -> None:
        # If the columns could not be traced, any of them may have been computed from a 'numeric'.
        results = self.results or [Meaning('decimal', 'numeric')] * len(plan.columns)
        stored_types = plan.stores[-1].types
        for position, (name, result) in enumerate(zip(list(plan.columns), results)):
            written = result and self._written(result, stored_types[position], position)
            if written is None:
                continue
            plan.meanings[name] = written
            if written.kind == 'numeric':  # a sink widens its column for a value with more digits
                plan.columns[name] = _in_lists(f'decimal({DECIMAL_DIGITS_MAX},{written.size})', written.depth)

    def _warnings(self, table: str, name: str) -> list[WarningText]:
        if (table, name) in self.findings.rounded:
            problem = (
                f'{name} of {table} is a DECIMAL with up to {SCALE_MAX} places, because the query uses a form such as '
                'PIVOT or COLUMNS(), and DuckDB may give it fewer where it meets a wider number. To choose the places, '
                'declare the column as a DECIMAL.'
            )
            return [wrong_result(problem)]
        if (table, name) not in self.findings.differences:
            return []
        operation, cause = self.findings.differences[table, name]
        kind = sql_type(self.tables[table].columns[name])
        problem = (
            f'{name} of {table} has {cause}, and the query {operation} it as plain text, so the result may differ '
            f"from PostgreSQL's. To accept that, declare the column as {kind}."
        )
        return [wrong_result(problem)]

    def _written(self, meaning: Meaning, stored: str, position: int) -> Meaning | None:
        """The meaning with which a result column of the type `stored` is written, if it needs one.

        A number that has gained decimal places only for its arithmetic is written without those zeros.
        """
        if meaning.kind == 'numeric' or not meaning.is_number:
            return meaning if meaning.depth == stored.count('[]') else None
        shape = decimal_of(stored.replace('[]', ''))
        declared = decimal_of(self.declared[position].replace('[]', '')) if self.declared else None
        size = declared.scale if declared else DEFAULT_SCALE
        if shape is None or shape.scale < SCALE_MAX or shape.scale <= size:
            return None
        arithmetic = f'decimal({DECIMAL_DIGITS_MAX},{SCALE_MAX})'
        return Meaning('numeric', 'numeric', stored.count('[]'), size=size, arithmetic=arithmetic)


def translate(
    database: Database, syntax: Syntax, query: Tree, inputs: Inputs, declared: Sequence[tuple[str, ...]]
) -> Translation:
    """Translates a query over `inputs`, which have been through `stored_table`.

    `declared` has the name and type of each result column before that. It is empty if the query did not bind then.

    Raises:
        SqlError: The query compares an enum with a value that it does not have.
    """
    trees = Trees(database, syntax)
    findings = Findings()
    types = [kind for _, kind in declared]
    tables = dict(inputs.values())
    columns = {alias: _columns(trees, *named) for alias, named in inputs.items()}
    try:
        tree, results = Queries(Comparisons(trees, findings), columns).query(query, Scope())
        tree = unmarked(tree) if findings.is_rewritten else query
        if declared:
            width = len(database.describe(syntax.query(tree)))
            if width != len(results) or width != len(declared):
                raise Untranslatable('a struct that is unnested')
        meanings = [column.value.meaning for column in results]
        return Translation(tree, query, tables, findings, meanings, types)
    except (Untranslatable, DuckError, UnreadablePlan):
        findings = Findings()  # those of the abandoned attempt do not apply
        tree = _converted_at_once(trees, query, inputs, findings)
        return Translation(tree, query, tables, findings, None, types)


def _columns(trees: Trees, name: str, table: Table) -> list[Column]:
    columns = []
    for spelled, (column, kind) in zip(distinct_names(table.columns), table.columns.items()):
        tree = defined(reference(spelled), trees.define(to_duck(parse_type(kind))))
        meaning = table.meanings.get(column)
        is_plain = meaning is None or meaning.kind in ('interval', 'plain')  # an interval is recognized by its type
        value = Value(tree) if is_plain else Value(tree, meaning, frozenset([(name, column)]))
        columns.append(Column('', spelled, value))
    return columns


def _unrounded(column: str, meaning: Meaning) -> str:
    """The text of a 'numeric'. It fails if its cast would round it, because the query may only be copying it."""
    scale = parse_type(meaning.arithmetic)[2]
    problem = f"'a numeric has more than {scale} decimal places; declare its column as a DECIMAL or a DOUBLE: '"
    has_more_places = f"regexp_matches({column}::VARCHAR, '\\.\\d{{{scale}}}0*[1-9]')"
    return f'(CASE WHEN {has_more_places} THEN error({problem} || {column}::VARCHAR) ELSE {column} END)'


def _converted_at_once(trees: Trees, query: Tree, inputs: Inputs, findings: Findings) -> Tree:
    """The fallback: casts each 'numeric' where its table is read, and warns about other columns with a meaning."""
    sources = {}
    named: set[str] = set()
    reads_all = False
    for node in walk(query):
        named.update(name.lower() for name in node.get('column_names', ()))
        reads_all |= node.get('class') in ('STAR', 'POSITIONAL_REFERENCE')
    for alias, (name, table) in inputs.items():
        casts = []
        for column in _columns(trees, name, table):
            meaning = column.value.meaning
            if meaning is None:
                continue
            if meaning.kind == 'numeric':
                findings.limited |= column.value.origins
                findings.rounded |= column.value.origins
                spelled = identifier(column.name)
                kind = sql_type(meaning.arithmetic) + '[]' * meaning.depth
                casts.append(f'{_unrounded(spelled, meaning)}::{kind} AS {spelled}')
            elif not meaning.is_number and (reads_all or column.name.lower() in named):
                findings.differs(column.value, 'may compare')
        if casts:
            sources[alias] = trees.query(f'SELECT * REPLACE ({commas(casts)}) FROM {alias}')

    def converted(node: Tree) -> Tree | None:
        if node.get('type') != 'BASE_TABLE' or node['table_name'] not in sources:
            return None
        table = selecting(trees.query('SELECT 1 FROM (SELECT 1)'), [], sources[node['table_name']])['from_table']
        return {**table, **{name: node[name] for name in ('alias', 'sample', 'column_name_alias') if name in node}}

    result: Tree = replaced(query, converted)
    return result
