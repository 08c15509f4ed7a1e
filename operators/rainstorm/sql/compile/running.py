"""Computes a cumulative window function from running totals, so that it keeps no earlier rows.

For `sum(v) OVER (ORDER BY ts)`, a row's result is the stored total of all earlier flushes, combined with the same
window function over the rows of this flush.

    Call                           Totals                          Combined by
    sum, count, min, bit_or, ...   the same function               +, least, | and so on
    avg                            sum and count                   +
    variance, stddev               count, mean, variance, range    the formula of Chan, Golub and LeVeque
    row_number, rank               the number of rows              +
    dense_rank                     the number of distinct values   +
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ..._dataclass import dataclass
from ..duckdb.syntax import Syntax, Tree, arguments
from ..duckdb.text import commas
from ..duckdb.types import INTEGERS
from .frames import RANKS, has_all_earlier_rows
from .partials import average

# An SQL expression for each total, by the name of its function, such as 'sum' and 'count' for avg().
Totals = Mapping[str, str]

# How two totals of a function give one.
_COMBINED = {
    **dict.fromkeys(('sum', 'count', 'count_star', 'count_if', 'countif', 'fsum', 'kahan_sum', 'sumkahan'), '{} + {}'),
    'product': '{} * {}',
    'min': 'least({}, {})',
    'max': 'greatest({}, {})',
    'bool_and': '{} AND {}',
    'bool_or': '{} OR {}',
    'bit_and': '{} & {}',
    'bit_or': '{} | {}',
    'bit_xor': 'xor({}, {})',
}
# The variance of a population and of a sample. A mean is rounded, so equal values need a test to give exactly 0.
_OF_ALL = 'CASE WHEN {min} = {max} THEN 0 ELSE {var_pop} END'
_OF_SAMPLE = f'CASE WHEN {{count}} > 1 THEN {_OF_ALL} * {{count}} / ({{count}} - 1) END'
_SPREADS = {
    **dict.fromkeys(('var_samp', 'variance'), _OF_SAMPLE),
    **dict.fromkeys(('stddev_samp', 'stddev'), f'sqrt({_OF_SAMPLE})'),
    'var_pop': _OF_ALL,
    'stddev_pop': f'sqrt({_OF_ALL})',
}


@dataclass(frozen=True)
class Running:
    """The SQL for the totals of one call."""

    # An aggregate for each total of some rows.
    aggregates: Totals
    # A window function for each total of the rows in a frame.
    windows: Totals
    # Gives the result of the call from its totals.
    result: Callable[[Totals], str]

    def combined(self, earlier: Totals, later: Totals) -> Totals:
        """The totals of two sets of rows. Those of an empty set may be null."""
        both = {name: _COMBINED[name].format(earlier[name], later[name]) for name in earlier if name in _COMBINED}
        if 'var_pop' in earlier:
            share = f'({later["count"]} / ({both["count"]}))'
            shift = f'({later["avg"]} - {earlier["avg"]})'
            spreads = f'{earlier["var_pop"]} * (1 - {share}) + {later["var_pop"]} * {share}'
            both['avg'] = f'{earlier["avg"]} + {shift} * {share}'
            both['var_pop'] = f'{spreads} + {shift} * {shift} * {share} * (1 - {share})'
        return {name: f'coalesce({both[name]}, {earlier[name]}, {later[name]})' for name in earlier}


def running(syntax: Syntax, call: Tree, types: list[str]) -> Running | None:
    """The running totals of a window call, or None if it has none. `types` are the types of its arguments."""
    name = call['function_name']
    if not has_all_earlier_rows(syntax, call) or call['distinct'] or len(types) > 1:
        return None
    if name in RANKS:
        values = commas(syntax.text(order['expression']) for order in call['orders'])
        count = f'count(DISTINCT row({values}))' if 'dense' in name else 'count(*)'
        return Running({'count': count}, {'count': syntax.text(call)}, lambda totals: totals['count'])
    if name in _COMBINED:
        return _of_functions(syntax, call, [name], lambda totals: totals[name])
    if name in _SPREADS:
        return _of_functions(syntax, call, ['count', 'avg', 'var_pop', 'min', 'max'], _SPREADS[name].format_map)
    if name in ('avg', 'mean') and (types[0] in (*INTEGERS, 'DOUBLE', 'FLOAT') or types[0].startswith('DECIMAL')):

        def mean(totals: Totals) -> str:
            return f'CASE WHEN {totals["count"]} > 0 THEN {average(totals["sum"], totals["count"], types[0])} END'

        return _of_functions(syntax, call, ['sum', 'count'], mean)
    return None


def _of_functions(syntax: Syntax, call: Tree, names: list[str], result: Callable[[Totals], str]) -> Running:
    """Totals that apply each of the functions `names` to the arguments, the filter and the frame of a call."""
    given = commas(map(syntax.text, arguments(call)))
    condition = f' FILTER (WHERE {syntax.text(call["filter_expr"])})' if call['filter_expr'] else ''
    aggregates = {}
    windows = {}
    for name in names:
        aggregates[name] = f'{name}({given}){condition}'
        windows[name] = syntax.text({**call, 'function_name': name, 'qualified_name': {'path': [name]}})
    return Running(aggregates, windows, result)
