"""Identifies an expression by its *formula*: how it is computed from the columns of the tables.

Unlike a signature (`signatures.py`), a formula does not depend on which rows there are. So `max(price)::INT` has the
same one in two queries with other filters, groups, windows or further aggregates.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from ..compile.sliding import is_unnest
from ..duckdb.functions import AGGREGATES
from ..duckdb.syntax import Syntax, Tree, arguments, function_name, walk
from ..duckdb.text import columns
from .flat_statements import FlatStatement, is_projection
from .query_signatures import QuerySignatures
from .signed_rows import NO_COLUMNS, Column, Rows, digest
from .store_graph import StoreGraph, Writer


class Projection(NamedTuple):
    """A SELECT of scalar expressions, or the arguments of an aggregate or unnest(). `scope` describes its input."""

    select: Tree
    scope: Rows


class Formulas(QuerySignatures):
    """Reads one writer. `path` has the stores whose formulas wait for it, and `known` caches the finished ones."""

    def __init__(
        self, syntax: Syntax, graph: StoreGraph, writer: Writer, known: dict[str, Rows], path: tuple[str, ...] = ()
    ) -> None:
        super().__init__(syntax, {})
        self._graph = graph
        self._writer = writer
        self._known = known
        self._path = path
        self.statement = FlatStatement(syntax, graph, writer)
        self.projections: list[Projection] = []
        self.written = self._query(self.statement.tree)

    def of(self, expression: Tree, scope: Rows) -> str:
        return self._value(expression, scope)

    def _query(self, node: Tree) -> Rows:
        if node['type'] != 'SET_OPERATION_NODE' or node['setop_type'] != 'UNION':
            return super()._query(node)
        parts = [self._query(child).columns for child in node['children']]
        merged = [same[0]._replace(value=_any_of(column.value for column in same)) for same in zip(*parts)]
        return Rows('', tuple(merged))

    def _select(self, node: Tree) -> Rows:
        scope = self._table(node['from_table'], NO_COLUMNS)
        if is_projection(node):
            self.projections.append(Projection(node, scope))
        for call in walk(node['select_list']):
            if function_name(call) in AGGREGATES or is_unnest(call):
                self.projections.append(Projection({'select_list': arguments(call), 'where_clause': None}, scope))
        selected = []
        for item in node['select_list']:
            selected += self._selected(item, scope)
        return Rows('', tuple(selected))

    def _join(self, table: Tree) -> Rows:
        left = self._table(table['left'], NO_COLUMNS)
        right = self._table(table['right'], left)
        if table['join_type'] in ('SEMI', 'ANTI'):
            return left
        # The two sides of a self-join must differ.
        added = [column._replace(value=digest('right', column.value)) for column in right.columns]
        kept = [column for column in added if column.name not in table['using_columns']]
        return Rows('', (*left.columns, *kept))

    def _named(self, name: str) -> Rows:
        if name.startswith('$batch'):
            read = enumerate(self._writer.columns)
            return Rows('', tuple(Column('', f'c{place}', digest(name, column)) for place, column in read))
        if name not in self._graph.stores:
            return Rows.opaque(name)
        if name not in self._known:
            self._known[name] = self._stored(name)
        return self._known[name]

    def _stored(self, store: str) -> Rows:
        """A writer in a cycle only retracts or moves rows, so it adds no formula."""
        path = (*self._path, store)
        writers = [writer for writer in self._graph.writers_to(store) if set(writer.reads).isdisjoint(path)]
        written = [Formulas(self._syntax, self._graph, writer, self._known, path).written for writer in writers]
        found = []
        for name in columns(len(self._graph.stores[store].types)):
            values = [rows.value(name) for rows in written] or [digest(store, name)]
            found.append(Column('', name, _any_of(values)))
        return Rows('', (Column('', 'h', 'h'), *found, Column('', 'w', 'w'), Column('', 'step', 'step')))


def _any_of(formulas: Iterable[str]) -> str:
    """The formula of a column that gets its values from several others."""
    distinct = sorted(set(formulas))
    return distinct[0] if len(distinct) == 1 else digest(distinct)
