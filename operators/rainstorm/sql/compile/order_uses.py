"""Finds whether the results of a query depend on the order of one column or member `v`.

They do for `max(v)`, `v < w` and `ORDER BY v LIMIT 3`. In `GROUP BY v ORDER BY v`, however, the values are labels, such
as the statuses 200 and "timeout", and the order only arranges the rows.

The answer can refuse a query, so this leaves out every use in which the name may mean something else.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ..duckdb.syntax import Tree, arguments, constant_of, order_keys
from ..read.ordered_values import OrderUses
from .doubts import ORDERING_FUNCTIONS
from .named_flow import NamedFlow
from .value_flow import EXTRACTIONS, called_name, grouping_keys, operands_of, sort_keys

_DATE = re.compile(r'\d{4}(-\d\d){0,2}')  # or its beginning, such as 2026-03
_LOWER = 'lower'
_UPPER = 'upper'


def order_uses(flow: NamedFlow) -> OrderUses:
    nodes = flow.certain_nodes()
    readers = list(flow.readers())
    has_other_uses = not all(_only_orders(reader, flow) for reader in readers)
    is_grouped = any(_groups(node, flow) for node in nodes)

    bounds: list[tuple[str, Tree]] = []
    orders = False
    for node in nodes:
        bounds += _bounds(node, flow)
        keys = _deciding_keys(node) if is_grouped else _named_sort_keys(node)
        orders = orders or any(map(flow.carries, [*keys, *_ordered_arguments(node)]))
    orders = orders or bool(bounds)

    # As text, a word lies outside any range of dates. With one bound, another condition has to exclude it.
    are_dates = all(_DATE.fullmatch(str(constant_of(bound))) for _, bound in bounds)
    excludes_words = has_other_uses or {side for side, _ in bounds} == {_LOWER, _UPPER}
    compares_times = bool(bounds) and not (are_dates and excludes_words)
    return OrderUses(orders, compares_times, only_orders=orders and not (has_other_uses or is_grouped))


def star_sort_positions(node: Tree, table: str) -> list[object]:
    """The constant sort keys of a query that selects all columns of the table first, and in their order."""
    first = (node.get('select_list') or [{}])[0]
    is_altered = any(first.get(part) for part in ('columns', 'exclude_list', 'replace_list'))
    if first.get('class') != 'STAR' or is_altered or node['from_table'].get('table_name') != table:
        return []
    return list(map(constant_of, order_keys(node)))


def _only_orders(reader: Tree, flow: NamedFlow) -> bool:
    """Whether a node does no more than order, group or extract the values."""
    if 'modifiers' in reader or reader.get('type') in EXTRACTIONS or _is_inequality(reader):
        return True
    if function := called_name(reader):
        return function in ORDERING_FUNCTIONS or not any(map(flow.carries, arguments(reader)))
    return False


def _groups(node: Tree, flow: NamedFlow) -> bool:
    keys = operands_of(node) if node.get('distinct') else [*grouping_keys(node), *node.get('partitions', ())]
    # GROUP BY ALL lists the aggregates too.
    return any(flow.carries(key) for key in keys if called_name(key) not in ORDERING_FUNCTIONS)


def _is_inequality(node: Tree) -> bool:
    return node.get('class') == 'BETWEEN' or (node.get('class') == 'COMPARISON' and 'THAN' in node['type'])


def _bounds(node: Tree, flow: NamedFlow) -> Iterator[tuple[str, Tree]]:
    """Yields each expression that a node compares with the values, after _LOWER or _UPPER."""
    if not _is_inequality(node):
        return
    if node['class'] == 'BETWEEN':
        ascending = [node['lower'], node['input'], node['upper']]
    elif 'LESS' in node['type']:
        ascending = [node['left'], node['right']]
    else:
        ascending = [node['right'], node['left']]
    for smaller, larger in zip(ascending, ascending[1:]):
        if flow.carries(larger):
            yield _LOWER, smaller
        if flow.carries(smaller):
            yield _UPPER, larger


def _ordered_arguments(node: Tree) -> list[Tree]:
    function = called_name(node)
    return arguments(node)[ORDERING_FUNCTIONS[function] :] if function in ORDERING_FUNCTIONS else []


def _named_sort_keys(node: Tree) -> list[Tree]:
    """The later keys of ORDER BY ALL only make the order of the rows repeatable."""
    is_by_all = any(key['class'] == 'STAR' for key in order_keys(node))
    return sort_keys(node)[:1] if is_by_all else sort_keys(node)


def _deciding_keys(node: Tree) -> list[Tree]:
    """The first sort key, if it selects or ranks rows instead of only arranging them."""
    modifiers = node.get('modifiers', ())
    selects_rows = any('LIMIT' in part['type'] or part.get('distinct_on_targets') for part in modifiers)
    return sort_keys(node)[:1] if selects_rows or node.get('class') == 'WINDOW' else []
