"""Finds the *picks*: aggregates such as `arg_max`, whose result comes from one row, so that only that row is stored.

With the tiebreakers of `ties.py`, each is `first`, `last` or `any_value` with an ORDER BY. A partial result has the
value and the sort keys of the winning row of one batch. The overall winner is the winner among those.

`SELECT k, arg_max(v, ts) FROM t GROUP BY k` stores this for each batch, where `number` is a row's position in t:

    SELECT k, arg_min_null(v, key), arg_min_null(ts, key), arg_min_null(number, key), count(key)
    FROM (SELECT *, create_sort_key(ts, 'DESC', number, 'ASC') AS key FROM batch)
    GROUP BY k

The key itself is not stored, because its bytes could not be cast to a wider type.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._dataclass import dataclass
from ..duckdb.syntax import Syntax, Tree, arguments, function_name
from ..duckdb.text import commas, literal
from .frames import direction_of
from .ties import EXTREMES

BY_POSITION = ('first', 'arbitrary', 'any_value', 'last')
_OPPOSITES = {'ASC': 'DESC', 'DESC': 'ASC', 'FIRST': 'LAST', 'LAST': 'FIRST'}


@dataclass(frozen=True)
class Pick:
    """The value in the first row that passes a test.

    `operands` are the test, which is null for a row that fails it, the value, and a sort key for each direction.
    """

    operands: tuple[str, ...]
    directions: tuple[str, ...]

    def of(self, value: str, test: str, keys: Sequence[str]) -> str:
        """An aggregate for `value` in the winning row. `test` is a condition, and `keys` has the sort keys."""
        return f'arg_min_null({value}, {self.sort_key(test, keys)})'

    def sort_key(self, test: str, keys: Sequence[str]) -> str:
        """An expression that is lowest for the winning row, and null for a row that fails the test."""
        order = commas(f'{key}, {literal(direction)}' for key, direction in zip(keys, self.directions))
        return f'CASE WHEN {test} THEN create_sort_key({order}) END'


def is_pick(call: Tree) -> bool:
    """Whether `pick_of` will accept a call once it has its tiebreakers."""
    name = function_name(call)
    is_extreme = name in EXTREMES and len(arguments(call)) == 2 and not call['order_bys']['orders']
    return (is_extreme or name in BY_POSITION) and not call['distinct']


def pick_of(syntax: Syntax, call: Tree) -> Pick | None:
    """The pick for a call that has its tiebreakers, or None if the call is no pick."""
    name = function_name(call)
    if name not in BY_POSITION or call['distinct'] or call['export_state'] or not call['order_bys']['orders']:
        return None
    value = syntax.text(arguments(call)[0])
    tests = []
    if call['filter']:
        tests.append(syntax.text(call['filter']))
    if name == 'any_value':  # unlike first(), it skips nulls
        tests.append(f'{value} IS NOT NULL')
    test = f'CASE WHEN {" AND ".join(tests)} THEN 1 END' if tests else '1'
    keys = []
    directions = []
    for order in call['order_bys']['orders']:
        for key, direction in _sort_keys(syntax, order, is_reversed=name == 'last'):
            keys.append(key)
            directions.append(direction)
    return Pick((test, value, *keys), tuple(directions))


def _sort_keys(syntax: Syntax, order: Tree, is_reversed: bool) -> list[tuple[str, str]]:
    """The keys and directions of one ORDER BY term.

    DuckDB's planner may have packed several into `create_sort_key(key, direction, ...)`.
    """
    expression = order['expression']
    direction = direction_of(order, is_reversed)
    if function_name(expression) != 'create_sort_key':
        return [(syntax.text(expression), direction)]
    texts = [syntax.text(argument) for argument in arguments(expression)]
    keys = []
    for key, constant in zip(texts[::2], texts[1::2]):
        words = str(syntax.evaluate(constant)).upper().split()
        if direction.startswith('DESC'):  # reversing the whole key reverses each of its parts
            words = [_OPPOSITES.get(word, word) for word in words]
        keys.append((key, ' '.join(words)))
    return keys
