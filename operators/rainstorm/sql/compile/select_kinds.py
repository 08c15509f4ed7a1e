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
    """The SELECT with window functions from which only filters and projections lead to this grouped one."""
    if not is_grouped(node):
        return None
    source = node
    while source['from_table']['type'] == 'SUBQUERY':
        source = source['from_table']['subquery']['node']
        if source['type'] != 'SELECT_NODE' or source['modifiers'] or any(map(is_unnest, walk(source['select_list']))):
            return None
        if has_window(source['select_list']):
            return None if has_marker(node) else source
        if is_grouped(source):
            return None
    return None


def depends_on_order(node: Tree) -> bool:
    if node.get('class') == 'WINDOW':
        is_total = node['function_name'] in AGGREGATES - ORDER_SENSITIVE and 'ROWS' not in node['start'] + node['end']
        return not node['orders'] and not is_total
    return function_name(node) in ORDER_SENSITIVE and not node['order_bys']['orders']
