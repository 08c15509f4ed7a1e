"""Finds where a query reads the job's clock, and checks that `clock.py` has a rule for each such place.

On followed input the clock may only be compared with a row. Each comparison becomes a *marker*:

    ts > now() - INTERVAL 1 HOUR   becomes   __clock(ts, '[">", "(__clock_time - INTERVAL 1 HOUR)", 0]')

DuckDB's optimizer moves a marker like any other condition. A bounded query has one fixed time, and may use it anywhere.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection
from typing import Any

from ..._dataclass import asdict, dataclass
from ..duckdb.errors import SqlError
from ..duckdb.functions import AGGREGATES
from ..duckdb.syntax import (
    Syntax,
    Tree,
    arguments,
    column,
    columns_in,
    conjuncts,
    constant_of,
    function_name,
    is_constant,
    replaced,
    substituted,
    walk,
)
from ..duckdb.text import columns, literal, parameter
from .event_time import rising_step
from .time_zones import is_whole_days, may_fall_in_zone

MARKER = '__clock'
# Stands for the clock as a TIMESTAMPTZ.
CLOCK_TIME = '__clock_time'
# No change of a zone's offset is larger than half of this, and a bound may pass through local time twice.
LOCAL_MARGIN_SECONDS = 4 * 3600

_DATE = f'{CLOCK_TIME}::DATE'
_LOCAL = f'{CLOCK_TIME}::TIMESTAMP'
# The keywords that read the clock, and their definitions.
_KEYWORDS = {
    'current_timestamp': CLOCK_TIME,
    'current_date': _DATE,
    'localtimestamp': _LOCAL,
    'current_time': f'{CLOCK_TIME}::TIMETZ',
    'localtime': f'{_LOCAL}::TIME',
}
# The same for functions, by name and number of arguments. The argument is c0.
_FUNCTIONS = {
    ('now', 0): CLOCK_TIME,
    ('get_current_timestamp', 0): CLOCK_TIME,
    ('transaction_timestamp', 0): CLOCK_TIME,
    ('current_date', 0): _DATE,
    ('today', 0): _DATE,
    ('current_localtimestamp', 0): _LOCAL,
    ('get_current_time', 0): _KEYWORDS['current_time'],
    ('current_localtime', 0): _KEYWORDS['localtime'],
    ('ago', 1): f'{CLOCK_TIME} - c0::INTERVAL',
    ('age', 1): f'age({_DATE}::TIMESTAMP, c0)',
}
# Each comparison, and the same with its sides swapped.
_OPERATORS = {
    'COMPARE_EQUAL': ('=', '='),
    'COMPARE_NOTEQUAL': ('<>', '<>'),
    'COMPARE_LESSTHAN': ('<', '>'),
    'COMPARE_LESSTHANOREQUALTO': ('<=', '>='),
    'COMPARE_GREATERTHAN': ('>', '<'),
    'COMPARE_GREATERTHANOREQUALTO': ('>=', '<='),
}
_EXAMPLE = "ts > now() - INTERVAL '1 hour'"
_AS_VALUE = (
    'the current time cannot be used as a value on followed input, because every row would change with each tick. '
    f'Compare it with a column, as in {_EXAMPLE}, or select a time that the row has.'
)
_MIXED = (
    'the current time must be on one side of a comparison, and the columns on the other. '
    f"Instead of now() - ts < INTERVAL '1 hour', write {_EXAMPLE}."
)
_MONTHS = (
    'now() plus or minus months goes backwards at the end of a month. '
    "Write INTERVAL '30 days', or start from a date, as in current_date - INTERVAL '1 month'."
)
_FALLS = (
    'this expression of the current time may go backwards, so rows could return for ever. '
    "Use one that only rises, such as now() - INTERVAL '1 hour' or date_trunc('day', now())."
)
# Finds the clock in the user's text, for `SqlError.near`.
CLOCK_WORDS = r'\b(now\s*\(|current_(timestamp|date)\b)'


@dataclass(frozen=True)
class ClockTest:
    """`value operator bound`, where `bound` is an expression of `CLOCK_TIME`.

    The bound is never below what it was `margin` seconds earlier. The margin is 0 unless the bound is in local time,
    which goes back when daylight saving ends.
    """

    operator: str
    bound: str
    margin: int

    @staticmethod
    def of(marker: Tree) -> ClockTest:
        # The string may be inside a cast, or beside a pin (`clock_pins.py`).
        constants = map(constant_of, walk(arguments(marker)[1]))
        text = next(constant for constant in constants if isinstance(constant, str))
        return ClockTest(*json.loads(text))


def is_marker(node: Tree) -> bool:
    return function_name(node) == MARKER


def has_marker(tree: Any) -> bool:
    return any(map(is_marker, walk(tree)))


def at_clock(text: str, when: str, seconds_earlier: int = 0) -> str:
    """`text` with the clock of the running flush or of the previous one (`event_time.py`)."""
    earlier = f' - {seconds_earlier * 1_000_000}' if seconds_earlier else ''
    clock = parameter(f'{when}.clock')
    return text.replace(CLOCK_TIME, f'make_timestamptz({clock}{earlier})')


def clock_calls(query: Tree, column_names: Collection[str] = ()) -> list[Tree]:
    """The nodes that read the clock. A column or an alias hides a keyword such as `current_date`."""
    calls = [node for node in walk(query) if _definition(node)]
    if not calls:
        return []
    hidden = set(column_names)
    for node in walk(query):
        if not _definition(node):
            hidden.add(str(node.get('alias')).lower())
    return [call for call in calls if function_name(call) or call['column_names'][0].lower() not in hidden]


def _definition(node: Tree) -> str | None:
    """The node as an expression of `CLOCK_TIME`, or None if it does not read the clock."""
    if node.get('class') == 'COLUMN_REF':
        return _KEYWORDS.get('.'.join(node['column_names']).lower())
    return _FUNCTIONS.get((function_name(node), len(arguments(node)))) if function_name(node) else None


def with_clock_time(syntax: Syntax, query: Tree, calls: Collection[Tree]) -> Tree:
    """The query with an expression of `CLOCK_TIME` for each of its `clock_calls`. Its columns keep their names."""
    found = set(map(id, calls))

    def change(node: Tree) -> Tree | None:
        if 'select_list' in node:
            changed = {name: replaced(part, change) for name, part in node.items()}
            items = map(syntax.with_name_of, node['select_list'], changed['select_list'])
            return {**changed, 'select_list': list(items)}
        if id(node) not in found:
            return None
        given = replaced(arguments(node), change)
        tree = syntax.expression(str(_definition(node)))
        for part in walk(tree):
            part['query_location'] = node.get('query_location')
        return {**substituted(tree, lambda n: given[n]), 'alias': node.get('alias', '')}

    result: Tree = replaced(query, change)
    return result


def with_markers(syntax: Syntax, query: Tree, error: Callable[[str, Tree], SqlError]) -> Tree:
    """Replaces each comparison with `CLOCK_TIME`. Raises SqlError if the query uses it in any other way."""
    marked: Tree = _Marking(syntax, error).marked(query)
    if other := next(filter(_is_clock, walk(marked)), None):
        raise error(_AS_VALUE, other)
    return marked


def _is_clock(node: Tree) -> bool:
    return node.get('column_names') == [CLOCK_TIME]


def _has_clock(tree: Any) -> bool:
    return any(map(_is_clock, walk(tree)))


def _reads_rows(node: Tree) -> bool:
    is_column = node.get('class') == 'COLUMN_REF' and not _is_clock(node)
    return is_column or node.get('class') in ('SUBQUERY', 'WINDOW') or function_name(node) in AGGREGATES


def _is_comparison(node: Tree) -> bool:
    return 'class' in node and node.get('type') in (*_OPERATORS, 'COMPARE_BETWEEN', 'COMPARE_IN', 'COMPARE_NOT_IN')


def _simple_comparisons(node: Tree) -> tuple[list[Tree], str]:
    """Spells out BETWEEN and IN as comparisons of two values. Also returns the word that connects them."""
    if node['type'] == 'COMPARE_IN':
        kind, connective = 'COMPARE_EQUAL', ' OR '
    elif node['type'] == 'COMPARE_NOT_IN':
        kind, connective = 'COMPARE_NOTEQUAL', ' AND '
    else:
        return conjuncts(node), ' AND '
    left, *items = node['children']
    comparison = {'class': 'COMPARISON', 'type': kind, 'alias': '', 'left': left}
    return [{**comparison, 'right': item} for item in items], connective


class _Marking:
    def __init__(self, syntax: Syntax, error: Callable[[str, Tree], SqlError]) -> None:
        self._syntax = syntax
        self._error = error

    def marked(self, tree: Any) -> Any:
        """The tree with its markers. It works bottom-up, because the row's side may have a subquery or a CASE."""
        if isinstance(tree, list):
            return [self.marked(item) for item in tree]
        if not isinstance(tree, dict) or is_constant(tree):
            return tree
        node = {name: self.marked(member) for name, member in tree.items()}
        if not (_is_comparison(node) and _has_clock(node)):
            return node
        comparisons, connective = _simple_comparisons(node)
        parts = [self._marker(part) if _has_clock(part) else part for part in comparisons]
        whole = self._syntax.expression(connective.join(columns(len(parts))))
        return {**substituted(whole, lambda n: parts[n]), 'alias': node.get('alias', '')}

    def _marker(self, comparison: Tree) -> Tree:
        value, bound = comparison['left'], comparison['right']
        operator, mirrored = _OPERATORS[comparison['type']]
        if _has_clock(value):
            value, bound, operator = bound, value, mirrored
        place = next(filter(_is_clock, walk(bound)))
        if _has_clock(value) or any(map(_reads_rows, walk(bound))):
            raise self._error(_MIXED, place)
        bound_of_c0 = replaced(bound, lambda node: column(0) if _is_clock(node) else None)
        margin = self._margin(bound_of_c0, place)
        test = ClockTest(operator, self._syntax.text(bound), margin)
        # A string takes the type of the other side.
        row = f'coalesce(c0, {_sample(test.bound)})' if is_constant(value) else 'c0'
        call = self._syntax.expression(f'{MARKER}({row}, {literal(json.dumps(list(asdict(test).values())))})')
        marker: Tree = substituted(call, lambda _: value)
        return marker

    def _margin(self, bound: Tree, place: Tree) -> int:
        """`ClockTest.margin` for a bound in which c0 is the clock.

        It unwraps one function at a time, and raises SqlError at any that may fall when the clock rises.
        """
        syntax = self._syntax
        if bound['class'] == 'COLUMN_REF':
            return 0
        if step := rising_step(syntax, bound):
            operand, rising = step
            own_margin = LOCAL_MARGIN_SECONDS if may_fall_in_zone(syntax, rising, self._sample(operand)) else 0
            return max(self._margin(operand, place), own_margin)
        if bound['class'] == 'CAST' and str(syntax.evaluate(f'typeof({self._sample(bound)})')).startswith('DECIMAL'):
            return self._margin(bound['child'], place)
        name = function_name(bound)
        given = arguments(bound)
        with_clock = [position for position, argument in enumerate(given) if columns_in(argument)]
        if name == 'timezone' and with_clock == [1]:
            return max(self._margin(given[1], place), LOCAL_MARGIN_SECONDS)
        if name in ('date_part', 'datepart') and with_clock == [1]:
            if str(syntax.evaluate(syntax.text(given[0]))).lower() in ('epoch', 'year'):
                return self._margin(given[1], place)
        # `rising_step` has taken the shifts by a fixed length, which leaves those by months.
        subtracts_constant = name == '-' and with_clock == [0]
        adds_constant = name == '+' and len(with_clock) == 1
        if len(given) == 2 and (subtracts_constant or adds_constant):
            operand = given[with_clock[0]]
            length = syntax.text(given[1 - with_clock[0]])
            if syntax.evaluate(f'{length} IS NOT NULL') == 'true':
                if not self._is_midnight(operand):
                    raise self._error(_MONTHS, place)
                return self._margin(operand, place)
        raise self._error(_FALLS, place)

    def _is_midnight(self, time: Tree) -> bool:
        """Whether a time is always the start of a day. Adding months to such times keeps their order."""
        # A followed view names its zone, so its midnight passes through an instant and back to local time.
        if function_name(time) == 'timezone' and len(arguments(time)) == 2:
            zone, instant = arguments(time)
            is_named = function_name(instant) == 'timezone' and is_constant(zone)
            if is_named and constant_of(arguments(instant)[0]) == constant_of(zone):
                return self._is_midnight(arguments(instant)[-1])
        if time['class'] == 'CAST' and self._syntax.evaluate(f'typeof({self._sample(time)})') == 'TIMESTAMP':
            return self._is_midnight(time['child'])
        if function_name(time) in ('date_trunc', 'datetrunc'):
            return is_whole_days(self._syntax, arguments(time)[0])
        return self._syntax.evaluate(f'typeof({self._sample(time)})') == 'DATE'

    def _sample(self, expression: Tree) -> str:
        """A value of the same type."""
        clock = self._syntax.expression(CLOCK_TIME)
        return _sample(self._syntax.text(substituted(expression, lambda _: clock)))


def _sample(bound: str) -> str:
    return bound.replace(CLOCK_TIME, 'make_timestamptz(0::BIGINT)')
