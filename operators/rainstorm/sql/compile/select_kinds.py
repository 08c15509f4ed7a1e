"""Recognizes the nodes of a plan that group rows, have window functions or depend on the order of rows."""

from __future__ import annotations

from ..duckdb.functions import AGGREGATES, ORDER_SENSITIVE
from ..duckdb.syntax import Tree, function_name, walk
from .clock_calls import has_marker
from .sliding import is_unnest


def is_aggregate(node: Tree) -> bool:
    return function_name(node) in AGGREGATES or node.get('type') == 'GROUPING_FUNCTION'


def is_window(node: Tree) -> bool:
    return node.get('class') == 'WINDOW'


def has_window(tree: Tree) -> bool:
    return any(map(is_window, walk(tree)))


def is_grouped(node: Tree) -> bool:
    return bool(node['group_expressions']) or any(map(is_aggregate, walk([node['select_list'], node['having']])))


def source_of_aggregate(node: Tree) -> Tree | None:
    """For a grouped SELECT, the subquery with window functions that feeds it through only filters and projections.

    That is the shape of `SELECT count(*) FROM session(...) GROUP BY ...`. Returns None for any other.
    """
    if not is_grouped(node):
        return None
    source = node
    while source['from_table']['type'] == 'SUBQUERY':
        source = source['from_table']['subquery']['node']
        if source['type'] != 'SELECT_NODE' or source['modifiers']:
            return None
        if any(map(is_unnest, walk(source['select_list']))):
            return None
        if has_window(source['select_list']):
            return None if has_marker(node) else source  # a marker stands for a condition on now()
        if is_grouped(source):
            return None
    return None


def depends_on_order(node: Tree) -> bool:
    """Whether the result of a call depends on the order in which rows arrive, as that of `first(x)` does."""
    if is_window(node):
        is_by_rows = 'ROWS' in node['start'] or 'ROWS' in node['end']
        is_partition_total = node['function_name'] in AGGREGATES - ORDER_SENSITIVE and not is_by_rows
        return not node['orders'] and not is_partition_total
    return function_name(node) in ORDER_SENSITIVE and not node['order_bys']['orders']
