"""Finds whether the results of a query depend on the order of one column or member `v`.

They do for `max(v)`, `v < w` and `ORDER BY v LIMIT 3`. In `GROUP BY v ORDER BY v`, however, the values are labels, such
as the statuses 200 and "timeout", and the order only arranges the rows.

The answer can refuse a query, so this leaves out every use in which the name may mean something else.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from ..duckdb.syntax import Tree, arguments, constant_of, ctes_of, member_name, order_keys, walk
from ..read.ordered_values import ISO_TIMES, NUMBER_KINDS, NUMBERS, SPACED_TIMES, SQLITE_NUMBERS, UNSORTED_TIMES
from .named_flow import NamedFlow
from .operands import (
    EXTRACTIONS,
    ORDERING_FUNCTIONS,
    called_name,
    grouping_keys,
    is_inequality,
    operands_of,
    order_items,
    ordered_arguments,
    select_lists,
    sort_keys,
)

_DATE = r'\d{4}(-\d\d){0,2}'  # or its beginning, such as 2026-03
# For each kind of times, the constants that compare with them alike as text and as times.
_BOUNDS_FOR_TEXT = {ISO_TIMES: rf'{_DATE}(T[\d:.]+Z?)?', SPACED_TIMES: rf'{_DATE}( [\d:.]+)?'}
EXTREMES = ('min', 'max', 'arg_min', 'arg_max', 'argmin', 'argmax', 'min_by', 'max_by')
_LARGEST = ('max', 'arg_max', 'argmax', 'max_by', 'greatest')
_RETURNING_SORT_KEY = ('mode', 'quantile_disc', 'percentile_disc')  # as in `mode() WITHIN GROUP (ORDER BY v)`
_CONSTRUCTORS = ('list_value', 'list', 'array_agg', 'struct_pack', 'row')
_LOWER = 'lower'
_UPPER = 'upper'


class OrderUses(NamedTuple):
    """How the results of a query depend on the order of a column or member `v`."""

    misread_kinds: frozenset[str] = frozenset()
    corrected_kinds: frozenset[str] = frozenset()  # those for which `compile/mixed_rewrites.py` corrects every use
    only_orders: bool = False  # it does nothing else with the values, apart from copying them
    pivots: bool = False  # `max(CASE WHEN key = 'state' THEN v END)`, which may be meant to return the words too
    picks: bool = False  # the order decides values or rows, as in max(v), `v < w` or `ORDER BY v LIMIT 3`
    sorts: bool = False  # it compares the values with anything but constants
    bounds: tuple[str, ...] = ()  # the constants that it compares them with
    null_wins: bool = False  # one null decides the result for good, as in `SELECT max(coalesce(v, 'none')) FROM t`
    is_ordered: bool = False  # it sorts or compares them at all, if only as labels or to break ties
    # The kinds that text compares correctly with each other, so that only the place of the other values is in doubt.
    tolerated_kinds: frozenset[str] = frozenset()
    words_win: bool = False  # a word that sorts last would displace a value, as in max(v) or `v > '30'`
    is_indirect: bool = False  # it sorts a set operation, or a star by position

    def misread(self, kind: str) -> bool:
        """Whether text would give other results for values of a kind such as NUMBERS."""
        return kind in self.misread_kinds


def order_uses(flow: NamedFlow) -> OrderUses:
    has_other_uses = not all(_only_orders(reader, flow) for reader in flow.readers())
    ordering = _ordering_nodes(flow)
    bounds: list[tuple[str, Tree]] = []
    for node in ordering:
        bounds += _bounds(node, flow)

    # As text, a word lies outside any range of times. With one bound, another condition has to exclude it.
    excludes_words = has_other_uses or {side for side, _ in bounds} == {_LOWER, _UPPER}
    misread = {*NUMBER_KINDS, UNSORTED_TIMES} if ordering else set()
    tolerated = set()
    for kind in _BOUNDS_FOR_TEXT:
        are_spelled_alike = all(_is_spelled_as(kind, bound) for _, bound in bounds)
        if bounds and not (are_spelled_alike and excludes_words):
            misread.add(kind)
        if are_spelled_alike:
            tolerated.add(kind)

    corrected = set()
    for kind in misread:
        misreading = list(filter(is_inequality, ordering)) if kind in _BOUNDS_FOR_TEXT else ordering
        if set(map(id, misreading)) <= set(map(id, correctable_nodes(flow, kind))):
            corrected.add(kind)
    if NUMBERS in corrected and any(is_inequality(node) and not _forms_pairs(node, flow) for node in ordering):
        corrected.remove(NUMBERS)
        tolerated.add(NUMBERS)
    only_orders = bool(ordering) and not (has_other_uses or is_grouped(flow))
    pivots = any(_pivots(node, flow) for node in ordering)
    constants = [constant_of(bound) for _, bound in bounds]
    picks = None in constants or any(_picks(node, flow) for node in ordering)
    return OrderUses(
        frozenset(misread),
        frozenset(corrected),
        only_orders,
        pivots,
        picks,
        sorts=picks or not all(map(is_inequality, ordering)),
        bounds=tuple(str(constant) for constant in constants if constant is not None),
        null_wins=all(_picks_default(node, flow.query.queries[0]) for node in ordering),
        is_ordered=any(_orders(node, flow) for node in flow.certain_nodes),
        tolerated_kinds=frozenset(tolerated),
        words_win=any(_prefers_last(node, flow) for node in ordering) and not _tests_words(flow),
        is_indirect=any('setop_type' in node or _has_unknown_positions(node) for node in ordering),
    )


def correctable_nodes(flow: NamedFlow, kind: str) -> list[Tree]:
    """The comparisons that have a clear meaning beside words, so that `compile/mixed_rewrites.py` can correct them."""
    own_nodes = set(map(id, walk(flow.query.queries[0])))  # a later query only knows that the column is text
    nodes = [node for node in _ordering_nodes(flow) if id(node) in own_nodes]
    if kind in _BOUNDS_FOR_TEXT:
        return [node for node in nodes if _is_upper_bound(node, flow, kind)]
    if kind not in NUMBER_KINDS:
        return []
    if not nodes and kind != SQLITE_NUMBERS:
        return []  # the values are only labels
    return [node for node in flow.certain_nodes if id(node) in own_nodes and _takes_sort_keys(node, flow)]


def _takes_sort_keys(node: Tree, flow: NamedFlow) -> bool:
    """Whether a node compares the values, and would work with a key in place of each."""
    if is_inequality(node):
        return any(_bounds(node, flow))
    picked = list(filter(flow.carries, ordered_arguments(node)))
    if picked and not (called_name(node) in EXTREMES and len(ordered_arguments(node)) == 1):
        return False
    if node.get('type') == 'SET_OPERATION_NODE':
        return any(is_mixed_key(node, key, flow) for key in union_keys(node) or ())
    if node.get('distinct') and sort_keys(node):  # such an aggregate can sort only by its arguments
        return False
    if called_name(node) in _RETURNING_SORT_KEY:
        return False
    if _has_unknown_positions(node) and not _sorts_only_by_name(node, flow):
        return False
    compared = picked + list(filter(flow.carries, sort_keys(node)))
    return bool(compared) and not _is_nested(compared)


def _has_unknown_positions(node: Tree) -> bool:
    has_star = any(part.get('class') == 'STAR' for part in walk(node.get('select_list', [])))
    return has_star and any(key['class'] in ('STAR', 'CONSTANT') for key in order_keys(node))


def _sorts_only_by_name(node: Tree, flow: NamedFlow) -> bool:
    """Whether each sort key that has the values names them, as in `SELECT * ... ORDER BY 1, v`."""
    written, resolved = order_keys(node), sort_keys(node)
    if len(written) != len(resolved) or any(key['class'] == 'STAR' for key in written):
        return False
    return all(key is own for key, own in zip(resolved, written) if flow.carries(key))


def union_keys(union: Tree) -> list[str | int] | None:
    """The name or position of the result column for each sort key of a set operation. None if one is unknown."""
    sides = list(select_lists(union))
    has_star = any(part.get('class') == 'STAR' for part in walk(sides))
    has_positions = not has_star and all(part.get('setop_type') != 'UNION_BY_NAME' for part in walk(union))
    keys: list[str | int] = []
    for key in order_keys(union):
        name = member_name(key) if key['class'] == 'COLUMN_REF' else ''
        # Any side may name a column.
        named = [n for side in sides for n, item in enumerate(side, 1) if name and name == _result_name(item)]
        named += [n for side in sides for n, item in enumerate(side, 1) if name and name == member_name(item)]
        if key['class'] == 'STAR' and has_positions:
            keys += range(1, len(sides[0]) + 1)
        elif isinstance(position := constant_of(key), int):
            keys.append(position)
        elif name:
            keys.append(named[0] if named and has_positions else name)
        else:
            return None
    return keys


def _result_name(item: Tree) -> str:
    return str(item['alias']).lower() or member_name(item)


def is_mixed_key(union: Tree, key: str | int, flow: NamedFlow) -> bool:
    """Whether one of `union_keys` has the values themselves, and not a list or struct of them."""
    if isinstance(key, str):
        return key in flow.names
    items = [item for side in select_lists(union) for item in side[key - 1 : key]]
    return any(map(flow.carries, items)) and not _is_nested(items)


def _is_nested(expressions: list[Tree]) -> bool:
    return any(called_name(part) in _CONSTRUCTORS or part.get('class') == 'STAR' for part in walk(expressions))


def _ordering_nodes(flow: NamedFlow) -> list[Tree]:
    are_labels = is_grouped(flow)
    found = []
    for node in flow.certain_nodes:
        if called_name(node) == 'mode':  # its ORDER BY only names the values to count
            continue
        keys = _deciding_keys(node) if are_labels else _named_sort_keys(node, flow)
        if any(map(flow.carries, keys + ordered_arguments(node))) or any(_bounds(node, flow)):
            found.append(node)
    return found


def _orders(node: Tree, flow: NamedFlow) -> bool:
    return any(map(flow.carries, sort_keys(node) + ordered_arguments(node))) or any(_bounds(node, flow))


def is_grouped(flow: NamedFlow) -> bool:
    return any(_groups(node, flow) for node in flow.certain_nodes)


def _picks(node: Tree, flow: NamedFlow) -> bool:
    return any(map(flow.carries, ordered_arguments(node) + _deciding_keys(node)))


def _prefers_last(node: Tree, flow: NamedFlow) -> bool:
    """Whether a node keeps what sorts last. One that pivots chooses its own rows, and may be meant to give a word."""
    if is_inequality(node):
        return {side for side, _ in _bounds(node, flow)} == {_LOWER} or _compares_two(node, flow)
    if any(map(flow.carries, _deciding_keys(node))):
        return any(order['type'] == 'DESCENDING' for order in order_items(node)[:1])
    return called_name(node) in _LARGEST and not _pivots(node, flow)


def _compares_two(node: Tree, flow: NamedFlow) -> bool:
    has_two = node['class'] == 'COMPARISON' and flow.carries(node['left']) and flow.carries(node['right'])
    return has_two and not _forms_pairs(node, flow)


def _tests_words(flow: NamedFlow) -> bool:
    """Whether the query may leave out the words itself, as with `v <> 'ERR'`, or has an upper bound for them."""
    conditions = {id(part) for node in flow.nodes for part in walk(node.get('where_clause') or [])}
    for reader in flow.readers():
        is_bound = is_inequality(reader) and {side for side, _ in _bounds(reader, flow)} != {_UPPER}
        is_test = id(reader) in conditions and not (is_bound or 'NULL' in reader.get('type', ''))
        if is_test or called_name(reader) == 'nullif':
            return True
    return False


def _picks_default(node: Tree, query: Tree) -> bool:
    """Whether it is min() or max() over a whole table, with a default for null that beats every number."""
    if called_name(node) not in ('min', 'max') or node not in query.get('select_list', ()):
        return False
    reads_table = query['from_table']['type'] == 'BASE_TABLE' and not ctes_of(query)
    splits_rows = query['where_clause'] or grouping_keys(query) or node.get('filter') or node['class'] == 'WINDOW'
    value, *count = arguments(node)
    if not reads_table or splits_rows or count or value['type'] != 'OPERATOR_COALESCE':
        return False
    default = constant_of(value['children'][1])
    if value['children'][0]['class'] != 'COLUMN_REF' or not isinstance(default, str):
        return False
    return default in ('', '-') if called_name(node) == 'min' else default[:1].isalpha()


def _pivots(node: Tree, flow: NamedFlow) -> bool:
    """Whether an aggregate picks among only some rows, such as those with one key."""
    picked = list(filter(flow.carries, ordered_arguments(node)))
    if not picked:
        return False
    has_condition = any(value['class'] == 'CASE' or called_name(value) == 'if' for value in picked)
    is_in_pivot = any(node in other.get('aggregates', ()) for other in flow.nodes)
    return has_condition or is_in_pivot or bool(node.get('filter') or node.get('filter_expr'))


def _forms_pairs(node: Tree, flow: NamedFlow) -> bool:
    """Whether it is like `a.v < b.v`, with which a join lists each pair of labels once."""
    if node.get('class') != 'COMPARISON':
        return False
    sides = [node['left'], node['right']]
    return all(map(flow.carries, sides)) and len(set(map(member_name, sides))) == 1 and is_grouped(flow)


def _is_upper_bound(node: Tree, flow: NamedFlow, kind: str) -> bool:
    if node.get('class') != 'COMPARISON':
        return False
    return all(side == _UPPER and _is_spelled_as(kind, bound) for side, bound in _bounds(node, flow))


def _is_spelled_as(kind: str, bound: Tree) -> bool:
    return bool(re.fullmatch(_BOUNDS_FOR_TEXT[kind], str(constant_of(bound))))


def star_sort_positions(node: Tree, table: str) -> list[object]:
    """The constant sort keys of a query that selects all columns of the table first, and in their order."""
    first = (node.get('select_list') or [{}])[0]
    is_altered = any(first.get(part) for part in ('columns', 'exclude_list', 'replace_list'))
    if first.get('class') != 'STAR' or is_altered or node['from_table'].get('table_name') != table:
        return []
    return list(map(constant_of, order_keys(node)))


def _only_orders(reader: Tree, flow: NamedFlow) -> bool:
    """Whether a node does no more than order, group or extract the values."""
    if 'modifiers' in reader or reader.get('type') in EXTRACTIONS or is_inequality(reader):
        return True
    if function := called_name(reader):
        return function in ORDERING_FUNCTIONS or not any(map(flow.carries, arguments(reader)))
    return False


def _groups(node: Tree, flow: NamedFlow) -> bool:
    keys = operands_of(node) if node.get('distinct') else [*grouping_keys(node), *node.get('partitions', ())]
    # GROUP BY ALL lists the aggregates too.
    return any(flow.carries(key) for key in keys if called_name(key) not in ORDERING_FUNCTIONS)


def _bounds(node: Tree, flow: NamedFlow) -> Iterator[tuple[str, Tree]]:
    """Yields each expression that a node compares with the values, after _LOWER or _UPPER."""
    if not is_inequality(node):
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
