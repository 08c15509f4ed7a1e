"""Decides the order of rows where a followed query leaves it open, so that no flush or compaction can change a result.

Calls such as first() and row_number() depend on that order, but joins, compaction and DuckDB's sorts all reorder rows.
So the rows that reach such a call carry hidden columns, the *tiebreakers*, and the call gets these as its last sort
keys:

    an append-only table          the number of the row, which rises with its arrival
    a changing table, GROUP BY    the key
    a join                        those of each side, in the query's order, and with bounded sides last
    unnest                        those of its row, and the position of the item

If those may be equal in two rows, the values follow. `SELECT first(v) FROM t JOIN c USING (k)` becomes:

    SELECT first(v ORDER BY t.number, c.k, v) FROM t JOIN c USING (k)
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ..duckdb.functions import ORDER_SENSITIVE, TIE_SENSITIVE
from ..duckdb.syntax import Tree, arguments, column, columns_in, function_name

_SENSITIVE = ORDER_SENSITIVE | TIE_SENSITIVE
EXTREMES = ('arg_max', 'arg_max_null', 'arg_min', 'arg_min_null', 'argmax', 'argmin', 'max_by', 'min_by')
_COUNTING = ('row_number', 'lag', 'lead', 'ntile')
_PICKING = ('first_value', 'last_value', 'nth_value')
_BY_PEERS = ('rank', 'dense_rank', 'rank_dense', 'percent_rank', 'cume_dist', 'fill')


def shows_ties(node: Tree) -> bool:
    """Whether a node is a call whose result can depend on the order of rows that its ORDER BY leaves open."""
    if node.get('class') != 'WINDOW':
        return function_name(node) in _SENSITIVE
    name = node['function_name']
    is_by_rows = 'ROWS' in node['start'] + node['end'] and name not in _BY_PEERS
    return is_by_rows or name in (*_COUNTING, *_PICKING, *_SENSITIVE)


def with_tiebreakers(call: Tree, columns: Sequence[int]) -> Tree:
    """An aggregate or window call that sorts its ties by `columns`."""
    if not columns or not shows_ties(call):
        return call
    if call['class'] == 'WINDOW':
        return _window(call, _ascending(map(column, columns)))
    is_plain = len(arguments(call)) == 2 and not call['distinct'] and not call['order_bys']['orders']
    if is_plain and function_name(call) in EXTREMES:
        call = _as_first(call)
    # With DISTINCT, only the arguments may sort.
    orders = _ascending(filter(columns_in, arguments(call)) if call['distinct'] else map(column, columns))
    return {**call, 'order_bys': {**call['order_bys'], 'orders': call['order_bys']['orders'] + orders}}


def _as_first(call: Tree) -> Tree:
    """DuckDB sorts all rows for an arg_max() with ORDER BY, but needs a single pass for first().

    arg_max(x, y)  becomes  first(x ORDER BY y DESC) FILTER (x IS NOT NULL AND y IS NOT NULL)
    """
    name = function_name(call)
    value, by = arguments(call)
    needed = [by] if name.endswith('_null') else [value, by]
    tests = []
    for operand in needed:
        tests.append({'class': 'OPERATOR', 'type': 'OPERATOR_IS_NOT_NULL', 'alias': '', 'children': [operand]})
    if call['filter']:
        tests.append(call['filter'])
    both = {'class': 'CONJUNCTION', 'type': 'CONJUNCTION_AND', 'alias': '', 'children': tests}
    order = {'type': 'DESCENDING' if 'max' in name else 'ASCENDING', 'null_order': 'ORDER_DEFAULT', 'expression': by}
    return {
        **call,
        'function_name': 'first',
        'qualified_name': {'path': ['first']},
        'arguments': call['arguments'][:1],
        'order_bys': {**call['order_bys'], 'orders': [order]},
        'filter': both if len(tests) > 1 else tests[0],
    }


def _window(call: Tree, ties: list[Tree]) -> Tree:
    """Adds tiebreakers to a window call, in a way that leaves its frame alone.

    A RANGE or GROUPS frame includes the *peers* of a row, which sort equal, and a further sort key would separate them.
    """
    own = call.get('arg_orders') or []  # as in first_value(x ORDER BY y)
    edges = (call['start'], call['end'])
    if call['function_name'] in _COUNTING:
        return {**call, 'orders': call['orders'] + ties}
    if call['exclude_clause'] in ('NO_OTHER', 'CURRENT_ROW'):
        if not call['orders'] and edges == ('UNBOUNDED_PRECEDING', 'CURRENT_ROW_RANGE'):
            # Without ORDER BY all rows are peers, so the frame is the whole partition.
            return {**call, 'orders': ties, 'end': 'UNBOUNDED_FOLLOWING'}
        if all('ROWS' in edge or 'UNBOUNDED' in edge for edge in edges):
            return {**call, 'orders': call['orders'] + ties}
    # Otherwise the call sorts each frame by itself. An aggregate is left alone, because it would take quadratic time.
    return {**call, 'arg_orders': own + call['orders'] + ties} if call['function_name'] in _PICKING else call


def _ascending(expressions: Iterable[Tree]) -> list[Tree]:
    return [{'type': 'ASCENDING', 'null_order': 'ORDER_DEFAULT', 'expression': key} for key in expressions]
