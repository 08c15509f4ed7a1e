"""Translates a query with its CTEs and set operations, and lists the columns of its result.

To *translate* is to rewrite a syntax tree so that DuckDB treats PostgreSQL's values as PostgreSQL does
(`translation.py`). Each column carries its *meaning*, such as "text that is an enum", to the queries that read it. If a
UNION combines a `numeric`, which is held as text, with an integer, one of its parts must convert the column.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._dataclass import replace
from ..duckdb.syntax import Tree
from ..duckdb.text import columns as numbered
from ..duckdb.text import commas
from .comparisons import Comparisons
from .expressions import Expressions, Result, selecting
from .scopes import Column, Scope
from .selects import Selects
from .tables import Tables
from .trees import Untranslatable, defined, reference
from .values import Value, trees_of

# The kinds of values that DuckDB can mix without a conversion or a key.
_PLAIN_KINDS = frozenset(('', 'text', 'decimal'))


class Queries:
    def __init__(
        self, comparisons: Comparisons, inputs: Mapping[str, Sequence[Column]], traced: dict[int, Tree] | None = None
    ) -> None:
        self._comparisons = comparisons
        self._trees = comparisons.trees
        expressions = Expressions(comparisons, self.query, traced)
        tables = Tables(comparisons, expressions, inputs, self.query)
        self._selects = Selects(comparisons, expressions, tables)

    def query(self, node: Tree, outer: Scope) -> Result:
        ctes, scope = self._ctes(node, outer)
        body = {**node, 'cte_map': {'map': []}}
        if node['type'] == 'SELECT_NODE':
            query, columns = self._selects.select(body, scope)
        elif node['type'] == 'SET_OPERATION_NODE' and node['setop_type'] != 'UNION_BY_NAME':
            query, columns = self._set_operation(body, scope)
        else:
            raise Untranslatable('this kind of query')
        return {**query, 'cte_map': {'map': ctes}}, columns

    def _ctes(self, node: Tree, scope: Scope) -> tuple[list[Tree], Scope]:
        """The translated CTEs, and a scope that has them. Each can read those before it."""
        ctes = []
        for cte in node['cte_map']['map']:
            names = cte['value']['aliases']
            body = cte['value']['query_node']
            if body['type'] == 'RECURSIVE_CTE_NODE':
                query, columns = self._recursive(body, scope, names)
            else:
                query, columns = self.query(body, scope)
            ctes.append({**cte, 'value': {**cte['value'], 'query_node': query}})
            scope = scope.with_table(cte['key'], _renamed(columns, names))
        return ctes, scope

    def _recursive(self, node: Tree, outer: Scope, names: Sequence[str]) -> Result:
        anchor, columns = self.query(node['left'], outer)
        scope = outer.with_table(node['cte_name'], _renamed(columns, names))
        step, step_columns = self.query(node['right'], scope)
        for column, step_column in zip(columns, step_columns):
            # The step was translated for the anchor's columns, but it also reads its own results.
            kinds = {column.value.kind, step_column.value.kind}
            if len(kinds) > 1 and not kinds <= _PLAIN_KINDS:
                raise Untranslatable('a recursive query that converts a column')
            if not node['union_all']:
                self._comparisons.require_exact(column.value)
        return {**node, 'left': anchor, 'right': step}, columns

    def _set_operation(self, node: Tree, outer: Scope) -> Result:
        if any(modifier['type'] == 'ORDER_MODIFIER' for modifier in node['modifiers']):
            # A set operation can only be sorted by its columns, so the sort keys need a SELECT around it.
            template = self._trees.query('SELECT * FROM (SELECT 1)')
            select = selecting(template, template['select_list'], {**node, 'modifiers': []})
            return self._selects.select({**select, 'modifiers': node['modifiers']}, outer)

        parts = [self.query(child, outer) for child in node['children']]
        _, first_columns = parts[0]
        names = [column.name for column in first_columns]
        values_by_part = []
        for _, columns in parts:
            if len(columns) != len(names):
                raise Untranslatable('parts of different widths')
            values_by_part.append(self._read_part(columns))

        # A column has one meaning in all parts, so some of them may have to convert it.
        united_by_column = [self._comparisons.united(values) for values in zip(*values_by_part)]
        united_by_part = zip(*united_by_column)
        children = []
        for (query, _), own, united in zip(parts, values_by_part, united_by_part):
            children.append(self._converted_part(query, names, own, united))

        is_union_all = node['setop_type'] == 'UNION' and node['setop_all']
        results = []
        for name, values in zip(names, united_by_column):
            if not is_union_all:  # the other set operations compare rows
                self._comparisons.require_exact(values[0])
            common = self._trees.of_common_type(trees_of(values))
            results.append(Column('', name, values[0].of(common)))
        return {**node, 'children': children}, results

    def _read_part(self, columns: Sequence[Column]) -> list[Value]:
        """The columns of a part, as the SELECT of `_converted_part` reads them."""
        values = []
        for position, column in enumerate(columns):
            value = column.value
            # A constant stays one, because it takes the type of the other parts.
            if value.tree['class'] != 'CONSTANT':
                definition = self._trees.define(value.tree)
                value = value.of(defined(reference('part', f'c{position}'), definition))
            values.append(value)
        return values

    def _converted_part(self, query: Tree, names: Sequence[str], own: Sequence[Value], united: Sequence[Value]) -> Tree:
        """Wraps a part in a SELECT of the `united` values, unless those are its `own`."""
        if all(before.tree is after.tree for before, after in zip(own, united)):
            return query
        template = self._trees.query(f'SELECT 1 FROM (SELECT 1) AS part({commas(numbered(len(names)))})')
        items = [{**value.tree, 'alias': name} for name, value in zip(names, united)]
        return selecting(template, items, query)


def _renamed(columns: Sequence[Column], names: Sequence[str]) -> list[Column]:
    """A CTE may name only its first columns."""
    renamed = [replace(column, name=name) for name, column in zip(names, columns)]
    return [*renamed, *columns[len(names) :]]
