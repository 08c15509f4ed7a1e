"""Finds out which earlier rows a window function needs, if its rows come in the order of its ORDER BY.

    lag(x, 2), ROWS 2 PRECEDING           the last 2 rows of the partition
    GROUPS 2 PRECEDING                    the rows of its last 2 values
    RANGE INTERVAL 1 HOUR PRECEDING       the rows of the last hour
    first_value(x), nth_value(x, 2)       the first rows
    last_value(x), arg_max(x, y)          the row that has the present result
    f(DISTINCT x)                         a row for each value

IGNORE NULLS and FILTER count only the rows that pass them. Any other function over a frame from the start of the
partition needs all rows, unless `running.py` has totals for it.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..duckdb.functions import AGGREGATES
from ..duckdb.syntax import Syntax, Tree, arguments, columns_in
from ..duckdb.text import commas
from .ties import EXTREMES

RANKS = ('row_number', 'rank', 'dense_rank', 'rank_dense')
ALL_ROWS = 'true'
_FRAMED = AGGREGATES | {'first_value', 'last_value', 'nth_value'}


def looks_only_back(syntax: Syntax, call: Tree) -> bool:
    """Whether no row that sorts later can change the result of a call."""
    name = call['function_name']
    edges = (call['start'], call['end'])
    if name in (*RANKS, 'lag'):
        offsets = arguments(call)[1:2]  # only lag(x, n) has one
        return not call.get('arg_orders') and all(_is_distance(syntax, offset) for offset in offsets)
    if name not in _FRAMED or any('FOLLOWING' in edge for edge in edges):
        return False
    is_by_rows = any('ROWS' in edge for edge in edges)
    if is_by_rows and call['exclude_clause'] in ('GROUP', 'TIES'):
        return False  # tiebreakers would change its peers, so its rows have no fixed order
    return all(_is_distance(syntax, offset) for offset in (call['start_expr'], call['end_expr']) if offset)


def _is_distance(syntax: Syntax, expression: Tree) -> bool:
    """Whether it is a constant that is not negative."""
    text = syntax.text(expression)
    # x - x is the zero of its type, which may be a number or an interval.
    return not columns_in(expression) and syntax.evaluate(f'{text} >= {text} - {text}') == 'true'


def has_all_earlier_rows(syntax: Syntax, call: Tree) -> bool:
    """Whether the frame of each row has all rows with an earlier time."""
    if call['function_name'] in (*RANKS, 'lag'):
        return call['function_name'] in RANKS
    is_by_rows = call['end'] == 'EXPR_PRECEDING_ROWS' and _count(syntax, call['end_expr']) <= 1
    return call['start'] == 'UNBOUNDED_PRECEDING' and (is_by_rows or call['end'].startswith('CURRENT_ROW'))


def reach_in_time(call: Tree) -> Tree | None:
    """How far back a RANGE frame begins."""
    is_range = call['function_name'] in _FRAMED and call['start'] == 'EXPR_PRECEDING_RANGE'
    return call['start_expr'] if is_range else None


def needed_rows(syntax: Syntax, call: Tree) -> str | None:
    """A QUALIFY condition for the rows that later results of a call need, or None if they need no row.

    More rows never make the condition true again, so a row that fails it can be dropped. The call's order must have no
    ties. Calls with running totals or a RANGE frame are handled elsewhere (`histories.py`).
    """
    name = call['function_name']
    given = arguments(call)
    present = [f'{syntax.text(given[0])} IS NOT NULL'] if call['ignore_nulls'] else []
    if name == 'lag':
        count = _count(syntax, given[1]) if given[1:] else 1
        return _among_first(syntax, call, _order(syntax, call['orders'], is_reversed=True), count, present)
    if call['start'].startswith('CURRENT_ROW'):
        return None
    if call['start'] == 'UNBOUNDED_PRECEDING':
        return _deciding_rows(syntax, call, present) if has_all_earlier_rows(syntax, call) else ALL_ROWS
    rank = 'dense_rank' if call['start'] == 'EXPR_PRECEDING_GROUPS' else 'row_number'
    latest = _order(syntax, call['orders'], is_reversed=True)
    return _among_first(syntax, call, latest, _count(syntax, call['start_expr']), rank=rank)


def _deciding_rows(syntax: Syntax, call: Tree, present: list[str]) -> str | None:
    """`needed_rows` for a frame from the start of the partition. `present` has the test for IGNORE NULLS, if any."""
    name = call['function_name']
    given = arguments(call)
    texts = [syntax.text(argument) for argument in given]
    own_orders = call.get('arg_orders') or []  # as in first_value(x ORDER BY y), which overrides the window's
    orders = own_orders + call['orders']
    tests = list(present)
    if call['filter_expr']:
        tests.append(syntax.text(call['filter_expr']))
    earliest = _order(syntax, orders)
    if call['distinct']:
        return _among_first(syntax, call, earliest, 1, tests, texts)
    if name in ('first_value', 'last_value'):
        return _among_first(syntax, call, _order(syntax, orders, is_reversed=name == 'last_value'), 1, tests)
    if name == 'nth_value' and _is_distance(syntax, given[1]):
        return _among_first(syntax, call, earliest, _count(syntax, given[1]), tests)
    if name == 'any_value':
        return _among_first(syntax, call, earliest, 1, [*tests, f'{texts[0]} IS NOT NULL'])
    if name in EXTREMES and len(given) == 2:
        value, key = texts
        if not name.endswith('_null'):  # arg_max_null() may return a null
            tests.append(f'{value} IS NOT NULL')
        tests.append(f'{key} IS NOT NULL')
        direction = 'DESC' if 'max' in name else 'ASC'
        return _among_first(syntax, call, [f'{key} {direction}', *earliest], 1, tests)
    return ALL_ROWS


def _among_first(
    syntax: Syntax,
    call: Tree,
    order: Sequence[str],
    count: int,
    tests: Sequence[str] = (),
    values: Sequence[str] = (),
    rank: str = 'row_number',
) -> str | None:
    """A condition for the first `count` rows that pass the `tests`, per partition and combination of `values`."""
    passed = [f'(({test}) IS TRUE)' for test in tests]
    by = commas(map(syntax.text, call['partitions']), passed, values)
    partition = f'PARTITION BY {by} ' if by else ''
    place = f'{rank}() OVER ({partition}ORDER BY {commas(order)})'
    return ' AND '.join([*passed, f'{place} <= {count}']) if count else None


def _count(syntax: Syntax, constant: Tree) -> int:
    return int(syntax.evaluate(f'({syntax.text(constant)})::BIGINT') or 0)


def _order(syntax: Syntax, orders: Sequence[Tree], is_reversed: bool = False) -> list[str]:
    return [f'{syntax.text(order["expression"])} {direction_of(order, is_reversed)}' for order in orders]


def direction_of(order: Tree, is_reversed: bool = False) -> str:
    """The keywords after a sort key, such as `DESC NULLS LAST`."""
    is_descending = order['type'] == 'DESCENDING'
    are_nulls_first = 'FIRST' in order['null_order']
    if is_reversed:
        is_descending = not is_descending
        are_nulls_first = not are_nulls_first
    direction = 'DESC' if is_descending else 'ASC'
    nulls = 'FIRST' if are_nulls_first else 'LAST'
    return f'{direction} NULLS {nulls}'
