"""Finds whether the results of a query depend on the order of one column or member `v`.

They do for `max(v)`, `v < w` and `ORDER BY v LIMIT 3`. In `GROUP BY v ORDER BY v`, however, the values are labels, such
as the statuses 200 and "timeout", and the order only arranges the rows.

The answer can refuse a query, so this leaves out every use in which the name may mean something else.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ..duckdb.syntax import Tree, arguments, constant_of, order_keys, walk
from ..read.ordered_values import ISO_TIMES, NUMBERS, SPACED_TIMES, UNSORTED_TIMES, OrderUses
from .doubts import ORDERING_FUNCTIONS
from .named_flow import NamedFlow
from .value_flow import EXTRACTIONS, called_name, grouping_keys, operands_of, sort_keys

_DATE = r'\d{4}(-\d\d){0,2}'  # or its beginning, such as 2026-03
# For each kind of times, the constants that compare with them alike as text and as times.
_BOUNDS_FOR_TEXT = {ISO_TIMES: rf'{_DATE}(T[\d:.]+Z?)?', SPACED_TIMES: rf'{_DATE}( [\d:.]+)?'}
_LOWER = 'lower'
_UPPER = 'upper'


def order_uses(flow: NamedFlow) -> OrderUses:
    nodes = flow.certain_nodes()
    readers = list(flow.readers())
    has_other_uses = not all(_only_orders(reader, flow) for reader in readers)
    is_grouped = any(_groups(node, flow) for node in nodes)

    bounds: list[tuple[str, Tree]] = []
    orders = False
    pivots = False
    for node in nodes:
        bounds += _bounds(node, flow)
        keys = _deciding_keys(node) if is_grouped else _named_sort_keys(node, flow)
        picked = list(filter(flow.carries, _ordered_arguments(node)))
        orders = orders or bool(picked or bounds) or any(map(flow.carries, keys))
        pivots = pivots or any(node.get('filter') or value['class'] == 'CASE' for value in picked)

    # As text, a word lies outside any range of times. With one bound, another condition has to exclude it.
    excludes_words = has_other_uses or {side for side, _ in bounds} == {_LOWER, _UPPER}
    misread = {NUMBERS, UNSORTED_TIMES} if orders else set()
    for kind, pattern in _BOUNDS_FOR_TEXT.items():
        are_spelled_alike = all(re.fullmatch(pattern, str(constant_of(bound))) for _, bound in bounds)
        if bounds and not (are_spelled_alike and excludes_words):
            misread.add(kind)
    only_orders = orders and not (has_other_uses or is_grouped)
    return OrderUses(frozenset(misread), only_orders, pivots)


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


def _named_sort_keys(node: Tree, flow: NamedFlow) -> list[Tree]:
    """The first sort key that has the values. In `ORDER BY try_cast(v AS INT), v`, the second only breaks ties."""
    keys = sort_keys(node)
    if any(key['class'] == 'STAR' for key in order_keys(node)):
        return keys[:1]  # the later keys of ORDER BY ALL only make the order of the rows repeatable
    return [key for key in keys if any(map(flow.carries, walk(key)))][:1]


def _deciding_keys(node: Tree) -> list[Tree]:
    """The first sort key, if it selects or ranks rows instead of only arranging them."""
    modifiers = node.get('modifiers', ())
    selects_rows = any('LIMIT' in part['type'] or part.get('distinct_on_targets') for part in modifiers)
    ranks_rows = node.get('class') == 'WINDOW' or called_name(node) in ('first', 'last', 'any_value', 'arbitrary')
    return sort_keys(node)[:1] if selects_rows or ranks_rows else []
