"""Rewrites the clauses of a single SELECT, so that DuckDB groups and sorts PostgreSQL's values as PostgreSQL does.

A clause that groups or sorts gets a key in place of the value. If `mail` is a `citext`,

    SELECT mail, count(*) FROM t GROUP BY mail

becomes

    SELECT min(mail) AS mail, count(*) FROM t GROUP BY lower(mail)
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ..._dataclass import replace
from ..duckdb.syntax import Tree, walk
from .comparisons import Comparisons
from .expressions import Expressions, Result, is_aggregate
from .scopes import Scope
from .select_list import Item, SelectList, items_of
from .tables import Tables
from .trees import GROUP_BY_ALL, defined, identity, literal_of, reads_columns, reference
from .values import Value


class Selects:
    def __init__(self, comparisons: Comparisons, expressions: Expressions, tables: Tables) -> None:
        self._comparisons = comparisons
        self._expressions = expressions
        self._tables = tables
        self._trees = comparisons.trees

    def select(self, node: Tree, outer: Scope) -> Result:
        table, columns = self._tables.table(node['from_table'], outer)
        from_scope = outer.inner(columns)
        items = list(items_of(self._trees.syntax, node['select_list'], from_scope))
        selected, row_scope = self._select_list(items, from_scope)

        node = _distinct_as_groups(node, selected.values)
        grouping, grouped = self._grouping(node, selected, row_scope)
        group_scope = row_scope
        if grouped:
            # GROUP BY can refer to the items, so only now is it known which of them are grouped by a key.
            selected, group_scope = self._select_list(items, replace(from_scope, grouped=grouped))
        result_scope = replace(group_scope, prefers_aliases=_has_groups(node))

        select = {**node, **grouping, 'from_table': table, 'select_list': selected.trees()}
        scopes = {'where_clause': row_scope, 'having': result_scope, 'qualify': group_scope}
        for clause, scope in scopes.items():
            if node[clause]:
                select[clause] = self._expressions.number(node[clause], scope)
        select['modifiers'] = [self._modifier(modifier, selected, result_scope) for modifier in node['modifiers']]
        return select, selected.columns()

    def _select_list(self, items: Sequence[Item], scope: Scope) -> tuple[SelectList, Scope]:
        """The translated items, and the scope with their aliases."""
        values = []
        aliases: dict[str, Value] = {}
        scope = replace(scope, aliases=aliases)  # it grows below, because an item can name the aliases before it
        for item in items:
            value = self._expressions.value(item.node, scope)
            values.append(value)
            if item.is_alias:
                alias = defined(reference(item.name), self._trees.define(value.tree))
                aliases[item.name.lower()] = value.of(alias)
        return SelectList(items, values), scope

    def _grouping(self, node: Tree, selected: SelectList, scope: Scope) -> tuple[Tree, frozenset[str]]:
        """The node's new members for GROUP BY, and the `identity` of each group that a key has replaced."""
        is_by_all = node['aggregate_handling'] == GROUP_BY_ALL
        if is_by_all:
            groups = [value for value in selected.values if _is_group(value.tree)]
            sets = [list(range(len(groups)))]
        else:
            groups = self._listed_groups(node, selected, scope)
            sets = node['group_sets']

        keys = []
        grouped = set()
        for group in groups:
            if len(sets) > 1:
                # A set without this group must show it as null, which the min() of its spellings would not.
                self._comparisons.require_exact(group)
                key = group.tree
            else:
                key = self._comparisons.equality_key(group)
            keys.append(key)
            if key is not group.tree:
                grouped.add(identity(group.tree))
        if is_by_all and not grouped:
            return {}, frozenset()

        originals = keys if is_by_all else node['group_expressions']
        expressions = []
        for original, group, key in zip(originals, groups, keys):
            literal_kind, _ = literal_of(original)
            keeps_position = literal_kind and key is group.tree  # as in GROUP BY 1
            expressions.append(original if keeps_position else {**key, 'alias': ''})
        members = {'group_expressions': expressions, 'group_sets': sets, 'aggregate_handling': 'STANDARD_HANDLING'}
        return members, frozenset(grouped)

    def _listed_groups(self, node: Tree, selected: SelectList, scope: Scope) -> list[Value]:
        # In GROUP BY, unlike in ORDER BY, a column of the FROM clause hides an alias.
        from_scope = replace(scope, aliases={})
        groups = []
        for expression in node['group_expressions']:
            item = selected.find(expression, hiding=from_scope)
            groups.append(item or self._expressions.value(expression, scope))
        return groups

    def _modifier(self, node: Tree, selected: SelectList, scope: Scope) -> Tree:
        if node['type'] == 'ORDER_MODIFIER':
            return self._order_by(node, selected, scope)
        if node['type'] == 'DISTINCT_MODIFIER':
            return self._distinct(node, selected, scope)
        limit = dict(node)
        for bound in ('limit', 'offset'):
            if node.get(bound):
                limit[bound] = self._expressions.number(node[bound], scope)
        return limit

    def _order_by(self, node: Tree, selected: SelectList, scope: Scope) -> Tree:
        orders = []
        for order in node['orders']:
            written = order['expression']
            is_by_all = written['class'] == 'STAR' and not written['expr']
            expressions = self._positions(selected) if is_by_all else [written]
            for expression in expressions:
                key = self._key(expression, self._comparisons.order_key, selected, scope)
                orders.append({**order, 'expression': key})
        return {**node, 'orders': orders}

    def _distinct(self, node: Tree, selected: SelectList, scope: Scope) -> Tree:
        """A plain DISTINCT becomes DISTINCT ON if one of its columns needs a key."""
        positions = self._positions(selected)
        targets = node['distinct_on_targets'] or positions
        keys = [self._key(target, self._comparisons.equality_key, selected, scope) for target in targets]
        if keys == positions:
            return node
        return {**node, 'distinct_on_targets': keys}

    def _positions(self, selected: SelectList) -> list[Tree]:
        return [self._trees.expression(str(index + 1)) for index in range(len(selected.items))]

    def _key(self, node: Tree, key_of: Callable[[Value], Tree], selected: SelectList, scope: Scope) -> Tree:
        """The key for a term of ORDER BY or DISTINCT ON. A reference to an item that needs none stays as written."""
        item = selected.find(node)
        if item is None:
            return key_of(self._expressions.value(node, scope))
        self._expressions.trace(node, item)
        key = key_of(item)
        return node if key is item.tree else key


def _distinct_as_groups(node: Tree, values: Sequence[Value]) -> Tree:
    """Turns a DISTINCT with `citext` into GROUP BY ALL. Unlike DISTINCT ON, that gives the result a key."""
    others = [modifier for modifier in node['modifiers'] if not _is_plain_distinct(modifier)]
    is_distinct = others != node['modifiers']
    has_citext = any(value.kind == 'citext' for value in values)
    if not (is_distinct and has_citext):
        return node
    # DISTINCT applies after all of the following, and GROUP BY would not.
    if node['group_expressions'] or node['having'] or node['qualify']:
        return node
    for part in walk([node['select_list'], node['modifiers']]):
        if is_aggregate(part) or part.get('class') == 'WINDOW' or part.get('function_name') == 'unnest':
            return node
    return {**node, 'modifiers': others, 'aggregate_handling': GROUP_BY_ALL}


def _is_plain_distinct(modifier: Tree) -> bool:
    return modifier['type'] == 'DISTINCT_MODIFIER' and not modifier['distinct_on_targets']


def _has_groups(select: Tree) -> bool:
    return bool(select['group_expressions']) or _has_aggregate([select['select_list'], select['having']])


def _is_group(item: Tree) -> bool:
    """Whether GROUP BY ALL groups by an item."""
    return reads_columns(item) and not _has_aggregate(item)


def _has_aggregate(tree: Tree | list[Tree]) -> bool:
    return any(map(is_aggregate, walk(tree)))
