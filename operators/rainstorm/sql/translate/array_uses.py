"""Finds what a query does with a PostgreSQL array, so that values which would give wrong results can be refused.

An array may begin at any index, and have several dimensions. A DuckDB list keeps neither fact. That is harmless for
`tags IS NULL`, but not for `tags[1]`. The column is followed by its name and aliases, in any scope. Any use that is not
known to ignore the bounds counts as needing them.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..._dataclass import replace
from ..duckdb.syntax import Tree, arguments, function_name, order_keys, walk
from ..meaning import Meaning
from .trees import GROUP_BY_ALL, literal_of

# These see only the elements and their order.
_OF_ELEMENTS = frozenset(
    """unnest len length array_length cardinality array_to_string contains list_contains array_contains list_has
    array_has list_has_any array_has_any list_has_all array_has_all && @> <@ to_json array_to_json list_aggregate
    list_aggr list_sum list_avg list_min list_max list_count""".split()
)
_NULL_TESTS = ('OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL')


def with_array_uses(meaning: Meaning, query: Tree, column: str) -> Meaning:
    """The meaning of an array column, with whether the query copies it, reads its elements, or needs its bounds."""
    nodes = list(walk(query))
    items: list[Tree] = []
    for node in nodes:
        items += node.get('select_list', ())
    array = _Array(column, _table_names(nodes))
    array.add_aliases(items)

    # These three uses ignore the bounds.
    copies = [item for item in items if array.may_be(item)]
    null_tested: list[Tree] = []
    iterated: list[Tree] = []
    for node in nodes:
        if node.get('type') in _NULL_TESTS:
            null_tested += node['children']
        elif function_name(node) == 'count' and not node['distinct']:
            null_tested += arguments(node)
        elif function_name(node) in _OF_ELEMENTS:
            iterated += filter(array.may_be, arguments(node))
    harmless = {id(node) for node in copies + null_tested + iterated}

    def needs_bounds(node: Tree) -> bool:
        is_other_use = id(node) not in harmless and array.may_be(node)
        is_used_by_position = any(map(array.may_be, _by_position(node)))
        is_joined = any(name.lower() in array.names for name in node.get('using_columns', ()))
        return is_other_use or is_used_by_position or is_joined or _hides_names(node, bool(copies))

    return replace(
        meaning,
        is_copied=bool(copies),
        is_iterated=bool(iterated),
        needs_bounds=any(map(needs_bounds, nodes)),
    )


class _Array:
    """The names, in lower case, by which a query can reach the array."""

    def __init__(self, column: str, tables: set[str]) -> None:
        self.names = {column.lower()}
        self._tables = tables

    def may_be(self, node: Tree) -> bool:
        """Whether a node may stand for the array, or for a row that has it."""
        if node.get('class') in ('STAR', 'POSITIONAL_REFERENCE'):
            return True
        path = node.get('column_names')
        if not path:
            return False
        name = path[-1].lower()
        is_row = len(path) == 1 and name in self._tables
        return is_row or name in self.names

    def add_aliases(self, items: Sequence[Tree]) -> None:
        while True:  # an outer query may rename an alias again
            aliases = {item['alias'].lower() for item in items if self.may_be(item) and item['alias']}
            if aliases <= self.names:
                return
            self.names |= aliases


def _table_names(nodes: Sequence[Tree]) -> set[str]:
    names = set()
    for node in nodes:
        is_expression = 'class' in node  # which can have the type SUBQUERY too
        if node.get('type') in ('BASE_TABLE', 'SUBQUERY') and not is_expression:
            name = node['alias'] or node.get('table_name', '')
            names.add(name.lower())
    return names


def _by_position(node: Tree) -> Iterator[Tree]:
    """The items of a SELECT that are used without their names."""
    if node.get('subquery_type') in ('SCALAR', 'ANY'):
        yield from node['subquery']['node'].get('select_list', ())
    if not (items := node.get('select_list')):
        return
    keys = [*node['group_expressions'], *order_keys(node)]
    uses_all = node['aggregate_handling'] == GROUP_BY_ALL
    for modifier in node['modifiers']:
        if modifier['type'] == 'DISTINCT_MODIFIER':
            keys += modifier['distinct_on_targets']
            uses_all |= not modifier['distinct_on_targets']
    positions = [int(text) for kind, text in map(literal_of, keys) if kind == 'INTEGER']
    if positions and any(item['class'] == 'STAR' for item in items):
        uses_all = True  # the width of a star is not known, so a position may mean any item
    for position, item in enumerate(items, 1):
        if uses_all or position in positions:
            yield item


def _hides_names(node: Tree, is_copied: bool) -> bool:
    """Whether it may read the array without its name, or give it another."""
    kind = node.get('type')
    reads_unnamed_columns = kind == 'PIVOT' or node.get('ref_type') == 'NATURAL'
    renames_table_columns = kind == 'BASE_TABLE' and node['column_name_alias']
    if reads_unnamed_columns or renames_table_columns:
        return True
    if not is_copied:  # the other cases see only what a select list passes on
        return False
    if kind in ('SET_OPERATION_NODE', 'RECURSIVE_CTE_NODE'):
        return True
    renames_subquery_columns = kind == 'SUBQUERY' and node.get('column_name_alias')
    return bool(node.get('aliases') or node.get('rename_list') or renames_subquery_columns)
