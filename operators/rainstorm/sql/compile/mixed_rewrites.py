"""Rewrites the expressions that would misread an inferred column with values of several kinds.

A key/value table may have 9, 100 and "open" in `v`, which is therefore text. `max(v) FILTER (key = 'temp')` must still
give 100. `uses/orders.py` chooses the comparisons that can be corrected like this, and the job refuses the others.

Names are matched without their types, so each replacement is valid for an operand of any type, and keeps that type.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from functools import partial
from itertools import cycle

from ..._patterns import lazy_pattern
from ...formats.data_types import parse_type
from ..duckdb.syntax import Tree, arguments, constant_of, order_keys, walk
from ..duckdb.text import identifier
from ..plan import Table
from ..read.conversion import Path
from ..read.members import PATH_SEPARATOR, paths_to
from ..read.ordered_values import ISO_TIMES, NUMBERS, SPACED_TIMES, SQLITE_NUMBERS
from ..translate.trees import GROUP_BY_ALL, Trees
from ..uses.column_uses import Uses
from ..uses.named_flow import NamedFlow
from ..uses.operands import ORDERING_FUNCTIONS, called_name, order_items, sort_keys
from ..uses.orders import EXTREMES, correctable_nodes, is_mixed_key, star_sort_positions, union_keys
from ..uses.query_index import QueryIndex
from .references import input_name

_NUMBER = 'CASE WHEN isfinite(try_cast(c0::VARCHAR AS DOUBLE)) THEN try_cast(c0::VARCHAR AS DOUBLE) END'
# Sorts numbers by value. Other text keeps its side of them, so 'open' follows all numbers, and '' precedes them.
# `whole` separates the integers that share a double.
_SORT_KEY = f"""CASE WHEN c0 IS NOT NULL THEN struct_pack(
    number := coalesce({_NUMBER}, CASE WHEN c0::VARCHAR < '0' THEN '-inf'::DOUBLE ELSE 'inf'::DOUBLE END),
    whole := coalesce(try_cast(c0::VARCHAR AS HUGEINT), 0),
    original := c0
) END"""
_PICKING_AGGREGATES = (*EXTREMES, 'mode', 'first', 'last', 'any_value', 'arbitrary')
_LIKE_OPERATORS = ('~~', '~~*', '!~~', '!~~*')
# A pattern such as '%error%', which is not written for the quotes and escapes of JSON.
_SEARCH_PATTERN = lazy_pattern(r'%[^"\\]*%')

# It gets a node as it was written, and a copy that it may change, in which the inner nodes have been rewritten.
Rewrite = Callable[[Trees, Tree, Tree], Tree]


def with_mixed_values(trees: Trees, index: QueryIndex, tables: Mapping[str, Table]) -> Tree:
    (query,) = index.queries
    rewrites: dict[int, Rewrite] = {}  # by the id of the node
    number_flows: list[NamedFlow] = []  # one node may sort by several such columns
    for number, table in enumerate(tables.values()):
        for path, kind in _mixed_paths(table).items():
            flow = Uses(index, path, parse_type(table.columns[path[0]]), input_name(number)).flow
            nodes = correctable_nodes(flow, kind)
            positions = corrected_positions(index, input_name(number), table, PATH_SEPARATOR.join(path))
            rewrites.update(dict.fromkeys(map(id, positions), _position_by_value))
            if kind in (ISO_TIMES, SPACED_TIMES):
                rewrites.update(dict.fromkeys(map(id, nodes), _without_words))
            elif nodes or positions:
                number_flows.append(flow)
                rewrites.update(dict.fromkeys(map(id, nodes), partial(_by_value, number_flows)))
        json_paths = _inferred_paths(table, 'json')
        searches = list(filter(_is_search, index.nodes)) if json_paths else []
        for path in json_paths if searches else ():
            flow = Uses(index, path, parse_type(table.columns[path[0]]), input_name(number)).flow
            rewrites.update({id(node): _unescaped for node in searches if flow.carries(arguments(node)[0])})
    return _rewritten(trees, query, rewrites) if rewrites else query


def _inferred_paths(table: Table, kind: str) -> list[Path]:
    paths: list[Path] = []
    for name in table.mixable:
        if kind in table.columns[name]:
            paths += paths_to(parse_type(table.columns[name]), kind, (name,))
    return paths


def _mixed_paths(table: Table) -> dict[Path, str]:
    """The columns and members that have numbers or times as text or JSON, each with the kind of those values."""
    paths = [*_inferred_paths(table, 'string'), *_inferred_paths(table, 'json')] if table.ordered else []
    return {path: kind for path in paths if (kind := table.ordered.get(PATH_SEPARATOR.join(path)))}


def corrected_positions(index: QueryIndex, input_table: str, table: Table, column: str) -> list[Tree]:
    """The sort keys that stand for a column of numbers beside words, as the 2 in `SELECT * FROM t ORDER BY 2` does."""
    if column not in table.mixable or table.ordered.get(column) not in (NUMBERS, SQLITE_NUMBERS):
        return []
    own = list(table.columns).index(column) + 1
    found = []
    for node in index.nodes:
        keys = zip(order_keys(node), star_sort_positions(node, input_table))
        found += [key for key, position in keys if position == own]
    return found


def _position_by_value(trees: Trees, _original: Tree, position: Tree) -> Tree:
    return trees.expression(_SORT_KEY, trees.expression(f'#{constant_of(position)}'))


def _is_search(node: Tree) -> bool:
    if called_name(node) not in _LIKE_OPERATORS:
        return False
    return bool(_SEARCH_PATTERN.fullmatch(str(constant_of(arguments(node)[1]))))


def _rewritten(trees: Trees, node: Tree, rewrites: Mapping[int, Rewrite]) -> Tree:
    """A copy in which inner nodes are rewritten first, and all result columns keep their names."""

    def copy_of(member: object) -> object:
        if isinstance(member, list):
            return list(map(copy_of, member))
        return _rewritten(trees, member, rewrites) if isinstance(member, dict) else member

    copy: Tree = {name: copy_of(member) for name, member in node.items()}
    if 'select_list' in node:
        copy['select_list'] = list(map(trees.syntax.with_name_of, node['select_list'], copy['select_list']))
    if len(node.get('aggregates', ())) > 1:  # PIVOT then names its columns after them
        copy['aggregates'] = list(map(trees.syntax.with_name_of, node['aggregates'], copy['aggregates']))
    if id(node) not in rewrites:
        return copy
    rewritten = rewrites[id(node)](trees, node, copy)
    return {**rewritten, 'alias': node['alias']} if 'class' in node else rewritten


def _by_value(flows: Sequence[NamedFlow], trees: Trees, original: Tree, node: Tree) -> Tree:
    """For `max(v)`, `arg_max(id, v)`, `a.v < b.v` and `ORDER BY v`."""

    def is_mixed(expression: Tree) -> bool:
        return any(flow.carries(expression) for flow in flows)

    if node.get('class') in ('COMPARISON', 'BETWEEN'):
        return _compared_by_value(trees, node, is_mixed)
    if node.get('type') == 'SET_OPERATION_NODE':
        return _union_by_value(flows, trees, original, node)
    _expand_order_by_all(trees, node)
    for order, key in zip(order_items(node), sort_keys(original)):
        if is_mixed(key):
            order['expression'] = trees.expression(_SORT_KEY, _sortable(trees, node, order['expression']))
    position = ORDERING_FUNCTIONS.get(called_name(node))
    if position is None or not any(map(is_mixed, arguments(original)[position:])):
        return node
    _wrap_argument(trees, node, position, _SORT_KEY)
    returns_key = position == 0
    return trees.expression("struct_extract(c0, 'original')", node) if returns_key else node


def _union_by_value(flows: Sequence[NamedFlow], trees: Trees, original: Tree, union: Tree) -> Tree:
    """A set operation sorts only by its result columns, so this gives `FROM (a UNION b) ORDER BY ...`."""
    orders = []
    for order, key in zip(cycle(order_items(union)), union_keys(original) or ()):  # ALL is one item for all keys
        column = trees.expression(identifier(key) if isinstance(key, str) else f'#{key}')
        is_mixed = any(is_mixed_key(original, key, flow) for flow in flows)
        orders.append({**order, 'expression': trees.expression(_SORT_KEY, column) if is_mixed else column})
    outer = deepcopy(trees.query('SELECT * FROM (SELECT 1)'))
    outer['from_table']['subquery']['node'] = {**union, 'modifiers': [], 'cte_map': outer['cte_map']}
    outer['cte_map'] = union['cte_map']
    outer['modifiers'] = [{**part, 'orders': orders} if 'orders' in part else part for part in union['modifiers']]
    return outer


def _compared_by_value(trees: Trees, node: Tree, is_mixed: Callable[[Tree], bool]) -> Tree:
    sides = ('left', 'right') if node['class'] == 'COMPARISON' else ('input', 'lower', 'upper')
    if all(is_mixed(node[side]) for side in sides):
        return node | {side: trees.expression(_SORT_KEY, node[side]) for side in sides}
    # A bound such as '2026' may also be meant for the dates among the words, so those are still compared as text.
    numbers = node | {side: trees.expression(_NUMBER, node[side]) for side in sides}
    return trees.expression('coalesce(c0, c1)', numbers, node)


def _expand_order_by_all(trees: Trees, query: Tree) -> None:
    for modifier in query.get('modifiers', ()):
        orders = modifier.get('orders')
        if orders and orders[0]['expression']['class'] == 'STAR':
            positions = range(1, len(query['select_list']) + 1)
            modifier['orders'] = [{**orders[0], 'expression': trees.expression(str(n))} for n in positions]


def _sortable(trees: Trees, query: Tree, key: Tree) -> Tree:
    """After GROUP BY ALL, DuckDB sorts by an expression over a grouping key only through an aggregate."""
    expression = _selected_as(query, key)
    has_aggregate = any(called_name(part) in _PICKING_AGGREGATES for part in walk(expression))
    if query.get('aggregate_handling') == GROUP_BY_ALL and not has_aggregate:
        return trees.expression('min(c0)', expression)
    return expression


def _selected_as(query: Tree, key: Tree) -> Tree:
    """The expression that a position or an alias stands for. Either would lose that meaning inside `_SORT_KEY`."""
    names = [name.lower() for name in key.get('column_names', ())]
    selected: list[Tree] = query.get('select_list', [])
    for position, item in enumerate(selected, 1):
        column = item['alias'] or item.get('column_names', [''])[-1]
        if constant_of(key) == position or names == [column.lower()]:
            return item
    return key


def _without_words(trees: Trees, _original: Tree, comparison: Tree) -> Tree:
    """For `day < '2026-03-15'`. Letters follow every date, but a value such as `-` precedes them all."""
    day = comparison['left' if 'LESS' in comparison['type'] else 'right']
    return trees.expression("c0 AND c1::VARCHAR >= '0'", comparison, day)


def _unescaped(trees: Trees, _original: Tree, search: Tree) -> Tree:
    r"""For `v LIKE '%ne%'`, which would otherwise match the JSON string "a\nerror"."""
    _wrap_argument(trees, search, 0, "json_extract_string(to_json(c0), '$')")
    return search


def _wrap_argument(trees: Trees, call: Tree, position: int, template: str) -> None:
    argument = call['arguments'][position]
    argument['expression'] = trees.expression(template, argument['expression'])
