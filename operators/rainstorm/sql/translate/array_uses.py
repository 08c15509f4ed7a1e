"""Finds what a query does with an array of PostgreSQL, whose list has neither its bounds nor its dimensions.

The column is followed by its names, in any scope. Whatever is not known to ignore the bounds depends on them.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from ..duckdb.syntax import Tree, arguments, function_name, walk
from ..meaning import Meaning
from .trees import literal_of

# These see only the elements and their order.
_OF_ELEMENTS = frozenset(
    """unnest len length array_length cardinality array_to_string contains list_contains array_contains list_has
    array_has list_has_any array_has_any list_has_all array_has_all && @> <@ to_json array_to_json list_aggregate
    list_aggr list_sum list_avg list_min list_max list_count""".split()
)
_NULL_TESTS = ('OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL')


def with_array_uses(meaning: Meaning, query: Tree, column: str) -> Meaning:
    nodes = list(walk(query))
    items = [item for node in nodes for item in node.get('select_list', ())]
    tables = (node for node in nodes if node.get('type') in ('BASE_TABLE', 'SUBQUERY') and 'class' not in node)
    rows = {(one['alias'] or one.get('table_name', '')).lower() for one in tables}
    names = {column.lower()}

    def has_it(node: Tree) -> bool:
        path = [name.lower() for name in node.get('column_names', ())]
        is_row = len(path) == 1 and path[0] in rows
        return is_row or not names.isdisjoint(path[-1:]) or node.get('class') in ('STAR', 'POSITIONAL_REFERENCE')

    while aliases := {one['alias'].lower() for one in items if has_it(one) and one['alias']} - names:
        names |= aliases
    copies = [one for one in items if has_it(one)]
    tested = [one for node in nodes if node.get('type') in _NULL_TESTS for one in node['children']]
    counts = (node for node in nodes if function_name(node) == 'count' and not node['distinct'])
    tested += [one for node in counts for one in arguments(node)]
    iterated = [one for node in nodes if function_name(node) in _OF_ELEMENTS for one in arguments(node) if has_it(one)]
    known = set(map(id, (*copies, *tested, *iterated)))
    others = [*(one for one in nodes if id(one) not in known), *(one for node in nodes for one in _by_position(node))]
    is_joined = any(name.lower() in names for node in nodes for name in node.get('using_columns', ()))
    is_untraced = is_joined or any(_hides_names(node, bool(copies)) for node in nodes)
    needs_bounds = is_untraced or any(map(has_it, others))
    return replace(meaning, is_copied=bool(copies), is_iterated=bool(iterated), needs_bounds=needs_bounds)


def _by_position(node: Tree) -> Iterator[Tree]:
    """The items of a SELECT that are used without their names."""
    if node.get('subquery_type') in ('SCALAR', 'ANY'):
        yield from node['subquery']['node'].get('select_list', ())
    if not (items := node.get('select_list')):
        return
    keys = list(node['group_expressions'])
    takes_all = node['aggregate_handling'] == 'FORCE_AGGREGATES'
    for modifier in node['modifiers']:
        keys += [*modifier.get('distinct_on_targets', ()), *(one['expression'] for one in modifier.get('orders', ()))]
        takes_all |= modifier['type'] == 'DISTINCT_MODIFIER' and not modifier['distinct_on_targets']
    positions = [int(text) for kind, text in map(literal_of, keys) if kind == 'INTEGER']
    if takes_all or (positions and any(one['class'] == 'STAR' for one in items)):
        yield from items
    else:
        yield from (item for n, item in enumerate(items, 1) if n in positions)


def _hides_names(node: Tree, is_copied: bool) -> bool:
    """Whether it may read the array without its name, or give it another."""
    kind = node.get('type')
    if kind == 'PIVOT' or node.get('ref_type') == 'NATURAL' or (kind == 'BASE_TABLE' and node['column_name_alias']):
        return True
    renames = node.get('aliases') or node.get('rename_list') or (kind == 'SUBQUERY' and node.get('column_name_alias'))
    return is_copied and bool(renames or kind in ('SET_OPERATION_NODE', 'RECURSIVE_CTE_NODE'))
