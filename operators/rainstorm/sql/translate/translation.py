"""Rewrites a query so that DuckDB treats PostgreSQL's values as PostgreSQL does. This is the entry to the folder.

DuckDB holds an enum, a `citext` or an unlimited `numeric` as text. The *meaning* of a column says what it really is
(`../meaning.py`). `translate` traces such columns through the query and rewrites their uses, so that `ORDER BY status`
sorts by the position of the label, for example. If they cannot be traced, `untraced.py` takes over.

After compilation, `Translation.complete` tells the plan which input values to check and how to write its results. It
refuses a query that would ignore the order or the equality of a type, and warns where DuckDB's dialect differs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._dataclass import dataclass, replace
from ..._warnings import WarningText, warning
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.errors import DuckError, SqlError, UnreadablePlan
from ..duckdb.syntax import Syntax, Tree
from ..duckdb.text import distinct_names
from ..duckdb.types import DECIMAL_DIGITS_MAX, DEFAULT_SCALE, to_duck
from ..meaning import SCALE_MAX, Meaning
from ..plan import Input, Plan, Table
from ..read.type_names import sql_type
from .array_uses import with_array_uses
from .comparisons import Comparisons
from .numbers import decimal_of
from .queries import Queries
from .scopes import Column, Scope
from .trees import Trees, Untranslatable, defined, reference, unmarked
from .untraced import converted_at_once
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
        """Raises SqlError if the query would misread a column."""
        for table in plan.inputs:
            for name, meaning in self.tables[table.name].meanings.items():
                if name in table.columns:
                    self._add_input_meaning(table, name, meaning)
                    plan.warnings += self._checked(table.name, name)
        for view in self.views:
            if view in self.tables:
                for name in self.tables[view].meanings:
                    plan.warnings += self._checked(view, name)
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

    def _checked(self, table: str, name: str) -> list[WarningText]:
        """The warnings about the uses of a column. Raises SqlError."""
        if (table, name) in self.findings.misreadings:
            operation, cause = self.findings.misreadings[table, name]
            raise SqlError(
                f'{name} of {table} has {cause}, which the query ignores where it {operation} the values as plain '
                f"text. To accept that, declare the column as {sql_type(self.tables[table].columns[name])}. For "
                "PostgreSQL's result, create the query as a view in the database, and read that view."
            )
        if (table, name) not in self.findings.differences:
            return []
        operation, cause = self.findings.differences[table, name]
        kind = sql_type(self.tables[table].columns[name])
        return [warning('OTHER_TEXT_RULES', column=name, table=table, cause=cause, operation=operation, type=kind)]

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
        tree = converted_at_once(database, trees, query, columns, findings)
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
