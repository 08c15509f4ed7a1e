"""Chooses the order of inner joins. No sizes are known, and every intermediate result is stored.

The order is the query's own, except that a join waits while a better one is possible. From best to worst, a join has:

1. an equality;
2. an equality that covers no key although both sides have one, so that it is probably many-to-many;
3. another condition;
4. no condition.

`FROM parts p, suppliers s, items i WHERE p.id = i.part AND s.id = i.supplier` becomes (p join i) join s.
A join of timed rows may free its state only in the query's order, so with these only a cross product waits.
A lookup join never moves, because its left side decides when a row is enriched.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from enum import IntEnum

from ..duckdb.syntax import Tree, comparisons, conjuncts, replaced
from ..script.lookups import is_lookup
from .builder import Builder
from .clock import filtered
from .clock_calls import has_marker
from .join_base import MARKER, Join
from .join_keys import cross_comparisons, is_on_key
from .joins import join
from .relation import Relation
from .scopes import Name, Scope, name_of, references, resolved, scope_of

# Some rows, and the names of their columns.
Side = tuple[Relation, Scope]


class _Rank(IntEnum):
    EQUALITY = 0
    MANY_TO_MANY = 1
    CONDITION = 2


def is_inner(table: Tree) -> bool:
    """Whether an item of a FROM clause is a join whose sides may come in any order."""
    if table['type'] != 'JOIN' or table['ref_type'] not in ('REGULAR', 'CROSS'):
        return False
    if table['using_columns'] or table['join_type'] != 'INNER':
        return False
    return not (is_lateral(table) or is_lookup(table['right']))


def is_lateral(table: Tree) -> bool:
    """Whether a join calls a table function, such as unnest, for each of its left rows."""
    other = table['right']
    return table['ref_type'] == 'CROSS' and other['type'] == 'TABLE_FUNCTION' and bool(references(other))


def join_chain(builder: Builder, table: Tree, read: Callable[[Tree], Side]) -> Side:
    """The rows of a chain of inner joins. `read` gives those of each of its tables."""
    aliases: dict[Name, Name] = {}
    tables, conditions = _flattened(table, aliases)

    def original(node: Tree) -> Tree | None:
        return {**node, 'column_names': list(aliases[name_of(node)])} if name_of(node) in aliases else None

    conditions = replaced(conditions, original)
    sides = list(map(read, tables))
    # A condition on the clock has a rule of its own, so it is applied after the joins.
    without_clock = [condition for condition in conditions if not has_marker(condition)]
    relation, scope = _join_all(builder, sides, without_clock)
    for condition in filter(has_marker, conditions):
        relation = filtered(builder, relation, resolved(condition, scope))
    # The outermost name of a column comes first, because a key keeps only the first copy of its columns.
    shown = [(alias, name) for alias, name in reversed(aliases.items()) if name in scope]
    shown += [(name, name) for name in scope if name not in aliases.values()]
    return relation.pick(scope.index(name) for _, name in shown), [alias for alias, _ in shown]


def _flattened(table: Tree, aliases: dict[Name, Name]) -> tuple[list[Tree], list[Tree]]:
    """The tables and conditions of a chain. A join in parentheses stays whole if it has an equality.

    A subquery that only filters a join is dissolved. `aliases` then maps its column names to the original ones.
    """
    if node := _filtered_join(table):
        tables, conditions = _flattened(node['from_table'], aliases)
        for alias, name in zip(scope_of(table), map(name_of, node['select_list'])):
            aliases[alias] = aliases.get(name, name)
        return tables, conditions + conjuncts(node['where_clause'])
    if not is_inner(table):
        return [table], []
    tables, conditions = _flattened(table['left'], aliases)
    node = _filtered_join(table['right'])
    right = node['from_table'] if node else table['right']
    is_whole = is_inner(right) and any(operator in ('=', 'is') for _, operator, _ in comparisons(right['condition']))
    if is_whole:
        return [*tables, table['right']], conditions + conjuncts(table['condition'])
    right_tables, right_conditions = _flattened(table['right'], aliases)
    return tables + right_tables, conditions + right_conditions + conjuncts(table['condition'])


def _filtered_join(table: Tree) -> Tree | None:
    """The query of a subquery that only filters an inner join, as DuckDB prints some conditions."""
    node: Tree = table['subquery']['node'] if table['type'] == 'SUBQUERY' else {}
    if node.get('type') != 'SELECT_NODE' or not is_inner(node['from_table']) or table.get('sample'):
        return None
    clauses = [node[name] for name in ('modifiers', 'group_expressions', 'having', 'qualify', 'sample')]
    if any(clauses) or node['cte_map']['map']:
        return None
    selects_only_columns = all(len(name_of(selected)) == 2 for selected in node['select_list'])  # table.column
    if not selects_only_columns or (MARKER,) in references(node):
        return None
    return node


def _join_all(builder: Builder, sides: Sequence[Side], conditions: Sequence[Tree]) -> Side:
    """Joins two sides at a time, each pair on all conditions whose columns it has."""
    sides = list(sides)
    is_timed = any(relation.floors for relation, _ in sides)
    known: set[Name] = set()
    for _, scope in sides:
        known.update(scope)
    pending = [(condition, references(condition) & known) for condition in conditions]
    while len(sides) > 1:
        first, second = _next_pair(builder, sides, pending, is_timed)
        left, left_scope = sides[first]
        right, right_scope = sides.pop(second)
        scope = left_scope + right_scope
        due = [condition for condition, names in pending if names <= set(scope)]
        pending = [(condition, names) for condition, names in pending if not names <= set(scope)]
        spec = _join_of((left, left_scope), (right, right_scope), due)
        sides[first] = join(builder, spec), scope
    return sides[0]


def _next_pair(
    builder: Builder, sides: Sequence[Side], pending: Sequence[tuple[Tree, set[Name]]], is_timed: bool
) -> tuple[int, ...]:
    """The positions of the two sides to join next. `pending` has the unused conditions, each with its columns."""
    owners: dict[Name, int] = {}  # found again, because each join renumbers the sides
    for n, (_, scope) in enumerate(sides):
        owners.update(dict.fromkeys(scope, n))
    linking: dict[tuple[int, ...], list[Tree]] = defaultdict(list)
    for condition, names in pending:
        linked_sides = sorted({owners[name] for name in names})
        linking[tuple(linked_sides)].append(condition)

    def rank(pair: tuple[int, ...]) -> _Rank:
        first, second = pair
        return _rank(builder, _join_of(sides[first], sides[second], linking[pair]))

    pairs = sorted(pair for pair in linking if len(pair) == 2)
    if not pairs:  # only a cross product is left
        return 0, 1
    return pairs[0] if is_timed else min(pairs, key=rank)


def _join_of(left: Side, right: Side, conditions: list[Tree]) -> Join:
    left_rows, left_scope = left
    right_rows, right_scope = right
    condition: Tree | None = None
    if len(conditions) > 1:
        condition = {'class': 'CONJUNCTION', 'type': 'CONJUNCTION_AND', 'alias': '', 'children': conditions}
    elif conditions:
        condition = conditions[0]
    return Join(left_rows, right_rows, 'INNER', resolved(condition, left_scope + right_scope))


def _rank(builder: Builder, spec: Join) -> _Rank:
    compared = cross_comparisons(spec.condition, spec.left.width)
    equalities = [comparison for comparison in compared if comparison.operator in ('=', 'is')]
    if not equalities:
        return _Rank.CONDITION
    if spec.left.keys and spec.right.keys and not is_on_key(builder, spec.left, spec.right, equalities):
        return _Rank.MANY_TO_MANY
    return _Rank.EQUALITY
