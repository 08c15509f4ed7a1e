"""Translates a SELECT, a set operation or a recursive query, and lists the columns of its result."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from ..duckdb.syntax import Tree, walk
from ..duckdb.text import columns as numbered
from ..duckdb.text import commas
from .comparisons import Comparisons
from .expressions import Expressions, Result, is_aggregate, selecting
from .scopes import Column, Scope
from .tables import Tables
from .trees import Untranslatable, defined, identity, literal_of, reference
from .values import Value

# The name of a result column, its expression, and whether the name is an alias.
Item = tuple[str, Tree, bool]


class Queries:
    def __init__(
        self, comparisons: Comparisons, inputs: Mapping[str, Sequence[Column]], traced: dict[int, Tree] | None = None
    ) -> None:
        self._comparisons, self._trees = comparisons, comparisons.trees
        self._expressions = Expressions(comparisons, self.query, traced)
        self._tables = Tables(comparisons, self._expressions, inputs, self.query)

    def query(self, node: Tree, outer: Scope) -> Result:
        definitions = []
        for cte in node['cte_map']['map']:
            names = cte['value']['aliases']
            inner = cte['value']['query_node']
            is_recursive = inner['type'] == 'RECURSIVE_CTE_NODE'
            query, columns = self._recursive(inner, outer, names) if is_recursive else self.query(inner, outer)
            definitions.append({**cte, 'value': {**cte['value'], 'query_node': query}})
            outer = replace(outer, tables={**outer.tables, cte['key'].lower(): _renamed(columns, names)})
        body = {**node, 'cte_map': {'map': []}}
        if node['type'] == 'SELECT_NODE':
            query, columns = self._select(body, outer)
        elif node['type'] == 'SET_OPERATION_NODE' and node['setop_type'] != 'UNION_BY_NAME':
            query, columns = self._set_operation(body, outer)
        else:
            raise Untranslatable('this kind of query')
        return {**query, 'cte_map': {'map': definitions}}, columns

    def _recursive(self, node: Tree, outer: Scope, names: Sequence[str]) -> Result:
        left, columns = self.query(node['left'], outer)
        tables = {**outer.tables, node['cte_name'].lower(): _renamed(columns, names)}
        right, later = self.query(node['right'], replace(outer, tables=tables))
        for ours, theirs in zip(columns, later):
            if ours.value.kind != theirs.value.kind and {ours.value.kind, theirs.value.kind} - {'', 'text', 'decimal'}:
                raise Untranslatable('a recursive query that converts a column')
            if not node['union_all']:
                self._comparisons.require_exact(ours.value)
        return {**node, 'left': left, 'right': right}, columns

    def _set_operation(self, node: Tree, outer: Scope) -> Result:
        if any(one['type'] == 'ORDER_MODIFIER' for one in node['modifiers']):
            template = self._trees.query('SELECT * FROM (SELECT 1)')
            ordered = selecting(template, template['select_list'], {**node, 'modifiers': []})
            return self._select({**ordered, 'modifiers': node['modifiers']}, outer)
        parts = [self.query(one, outer) for one in node['children']]
        names = [one.name for one in parts[0][1]]
        if any(len(columns) != len(names) for _, columns in parts):
            raise Untranslatable('parts of different widths')
        read = [[self._read(one.value, n) for n, one in enumerate(columns)] for _, columns in parts]
        united = list(zip(*(self._comparisons.united(column) for column in zip(*read))))
        template = self._trees.query(f'SELECT 1 FROM (SELECT 1) AS part({commas(numbered(len(names)))})')
        children = [
            query
            if all(one.tree is other.tree for one, other in zip(before, after))
            else selecting(template, [{**one.tree, 'alias': name} for name, one in zip(names, after)], query)
            for (query, _), before, after in zip(parts, read, united)
        ]
        for one in united[0] if node['setop_type'] != 'UNION' or not node['setop_all'] else ():
            self._comparisons.require_exact(one)
        common = f'coalesce({commas(numbered(len(parts)))})'
        values = (one[0].of(self._trees.expression(common, *(each.tree for each in one))) for one in zip(*united))
        return {**node, 'children': children}, [Column('', name, one) for name, one in zip(names, values)]

    def _read(self, value: Value, position: int) -> Value:
        """A constant stays one, because it takes the type of the other parts."""
        if value.tree['class'] == 'CONSTANT':
            return value
        return value.of(defined(reference('part', f'c{position}'), self._trees.define(value.tree)))

    def _select(self, node: Tree, outer: Scope) -> Result:
        table, columns = self._tables.table(node['from_table'], outer)
        items = list(self._items(node['select_list'], outer.inner(columns)))
        values, rows = self._selected(items, outer.inner(columns))
        node = self._distinct_as_groups(node, values)
        grouping, grouped = self._grouping(node, items, values, rows)
        scope = rows
        if grouped:
            values, scope = self._selected(items, replace(outer.inner(columns), grouped=grouped))
        is_grouped = node['group_expressions'] or any(map(is_aggregate, walk([node['select_list'], node['having']])))
        later = replace(scope, prefers_aliases=bool(is_grouped))
        clauses = {'where_clause': rows, 'having': later, 'qualify': scope}
        select = {
            **node,
            **grouping,
            **{name: self._expressions.number(node[name], one) for name, one in clauses.items() if node[name]},
            'from_table': table,
            'select_list': [_named(item, value.tree) for item, value in zip(items, values)],
            'modifiers': [self._modifier(one, items, values, later) for one in node['modifiers']],
        }
        return select, [Column('', name, value) for (name, _, _), value in zip(items, values)]

    def _items(self, selected: Sequence[Tree], scope: Scope) -> Iterator[Item]:
        """Without stars. A column of a star is named by its table, unless USING has merged it."""
        for node in selected:
            if node['class'] != 'STAR':
                found = scope.find(node['column_names']) if node['class'] == 'COLUMN_REF' else None
                if found and found[1] == len(node['column_names']):
                    name = found[0].name
                else:
                    name = node['column_names'][-1] if 'column_names' in node else self._trees.syntax.text(node)
                yield node.get('alias') or name, node, bool(node.get('alias'))
                continue
            replacements = {one['key'].lower(): one['value'] for one in node['replace_list']}
            renamed = {one['key']['column'].lower(): one['value'] for one in node['rename_list']}
            for column in scope.starred(node):
                name = column.name.lower()
                tree = replacements.get(name) or reference(*filter(None, (column.table, column.name)))
                yield renamed.get(name, column.name), tree, name in renamed or name in replacements

    def _selected(self, items: Sequence[Item], scope: Scope) -> tuple[list[Value], Scope]:
        """The values, and the scope with their aliases. An item can name the aliases before it."""
        values, aliases = [], dict[str, Value]()
        scope = replace(scope, aliases=aliases)
        for name, node, is_alias in items:
            values.append(value := self._expressions.value(node, scope))
            if is_alias:
                aliases[name.lower()] = value.of(defined(reference(name), self._trees.define(value.tree)))
        return values, scope

    def _distinct_as_groups(self, node: Tree, values: Sequence[Value]) -> Tree:
        """GROUP BY keeps a key for the rows of a DISTINCT with `citext`, unlike DISTINCT ON."""
        others = [one for one in node['modifiers'] if one['type'] != 'DISTINCT_MODIFIER' or one['distinct_on_targets']]
        nodes = walk([node['select_list'], node['modifiers']])
        is_plain = not any(is_aggregate(one) or one.get('class') == 'WINDOW' or _unnests(one) for one in nodes)
        is_free = not (node['group_expressions'] or node['having'] or node['qualify'])
        if others != node['modifiers'] and is_plain and is_free and any(one.kind == 'citext' for one in values):
            return {**node, 'modifiers': others, 'aggregate_handling': 'FORCE_AGGREGATES'}
        return node

    def _grouping(
        self, node: Tree, items: Sequence[Item], values: Sequence[Value], scope: Scope
    ) -> tuple[Tree, frozenset[str]]:
        """The members for GROUP BY, and `Scope.grouped`."""
        sets, is_all = node['group_sets'], node['aggregate_handling'] == 'FORCE_AGGREGATES'
        if is_all:
            groups = [one for one in values if _is_group(one.tree)]
            sets = [list(range(len(groups)))]
        else:
            columns = replace(scope, aliases={})
            groups = [
                self._selected_value(one, items, values, columns) or self._expressions.value(one, scope)
                for one in node['group_expressions']
            ]
        if len(sets) > 1:
            for one in groups:
                self._comparisons.require_exact(one)
        keys = [one.tree if len(sets) > 1 else self._comparisons.equality_key(one) for one in groups]
        grouped = frozenset(identity(one.tree) for one, key in zip(groups, keys) if key is not one.tree)
        if is_all and not grouped:
            return {}, grouped
        given = keys if is_all else node['group_expressions']
        trees = [
            old if literal_of(old)[0] and key is one.tree else {**key, 'alias': ''}
            for old, one, key in zip(given, groups, keys)
        ]
        return {'group_expressions': trees, 'group_sets': sets, 'aggregate_handling': 'STANDARD_HANDLING'}, grouped

    def _selected_value(
        self, node: Tree, items: Sequence[Item], values: Sequence[Value], hiding: Scope | None = None
    ) -> Value | None:
        """The item that a position or a bare name stands for, unless `hiding` has a column of that name."""
        kind, text = literal_of(node)
        if kind == 'INTEGER' and 1 <= int(text) <= len(values):
            return values[int(text) - 1]
        names = node.get('column_names', ())
        if len(names) != 1 or (hiding and replace(hiding, outer=None).find(names)):
            return None
        found = [(is_alias, n) for n, (name, _, is_alias) in enumerate(items) if name.lower() == names[0].lower()]
        return values[max(found)[1]] if found else None

    def _modifier(self, node: Tree, items: Sequence[Item], values: Sequence[Value], scope: Scope) -> Tree:
        def key(tree: Tree, is_order: bool) -> Tree:
            selected = self._selected_value(tree, items, values)
            value = selected or self._expressions.value(tree, scope)
            found = self._comparisons.order_key(value) if is_order else self._comparisons.equality_key(value)
            return tree if selected and found is value.tree else found

        positions = [self._trees.expression(str(n + 1)) for n in range(len(values))]
        if node['type'] == 'ORDER_MODIFIER':
            orders = [
                {**order, 'expression': key(one, is_order=True)}
                for order in node['orders']
                for one in (positions if _is_all(order['expression']) else [order['expression']])
            ]
            return {**node, 'orders': orders}
        if node['type'] == 'DISTINCT_MODIFIER':
            targets = [key(one, is_order=False) for one in node['distinct_on_targets'] or positions]
            return node if targets == positions else {**node, 'distinct_on_targets': targets}
        bounds = (name for name in ('limit', 'offset') if node.get(name))
        return {**node, **{name: self._expressions.number(node[name], scope) for name in bounds}}


def _is_all(order: Tree) -> bool:
    return order['class'] == 'STAR' and not order['expr']


def _unnests(node: Tree) -> bool:
    return node.get('function_name') == 'unnest'


def _is_group(tree: Tree) -> bool:
    """Whether GROUP BY ALL groups by an item."""
    nodes = list(walk(tree))
    return any(one.get('class') == 'COLUMN_REF' for one in nodes) and not any(map(is_aggregate, nodes))


def _named(item: Item, tree: Tree) -> Tree:
    name, node, is_alias = item
    is_same_column = tree.get('column_names', 0) == node.get('column_names') and not is_alias
    return {**tree, 'alias': '' if is_same_column else name}


def _renamed(columns: Sequence[Column], names: Sequence[str]) -> list[Column]:
    return [*(replace(one, name=name) for name, one in zip(names, columns)), *columns[len(names) :]]
