"""Finds the *floor* of a sliding window's start: the lowest value that it can still take, given the watermark.

Windows below the floor are complete (`event_time.py`). A query derives the start from the event time in one of two
ways:

    time_bucket(INTERVAL '1 min', ts) - to_minutes(i)        with i from a constant table or list
    unnest(range(time_bucket(...) - INTERVAL '4 min', ...))  or unnest([...]), in the select list

The floor is that of the earliest window to which a later row can belong. A *domain* is a query for all values of i.

    floor(x - i)                 = floor(x) - max(i)
    floor(unnest(range(x, ...))) = floor(x), for a positive step
    floor(unnest([x, y]))        = min(floor(x), floor(y))

With i from range(5) and the watermark at 10:07:30, the first form has the floor 10:07 - 4 minutes = 10:03.

A `Floor` also has *peaks*, the highest values so far. They are found in the same way, from a row's latest window.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import reduce

from ..._dataclass import replace
from ..duckdb.syntax import Syntax, Tree, arguments, column, column_index, columns_in, function_name, replaced, walk
from ..duckdb.text import literal
from .event_time import Floor, floor_of
from .relation import Relation


def projected_bounds(
    syntax: Syntax, relation: Relation, expressions: Sequence[Tree]
) -> tuple[dict[int, Floor], dict[int, str]]:
    """The floors and the domains of the columns that `expressions` compute, by position."""
    floors = {}
    domains = {}
    # Several lists are unnested side by side, and the shorter ones are padded with null, which no floor allows.
    is_padded = sum(map(is_unnest, walk(list(expressions)))) > 1
    for position, expression in enumerate(expressions):
        if is_padded and any(map(is_unnest, walk(expression))):
            continue
        if floor := _floor(syntax, expression, relation):
            floors[position] = floor
        elif domain := _domain(syntax, expression, relation.domains):
            domains[position] = domain
    return floors, domains


def is_unnest(node: Tree) -> bool:
    return function_name(node) in ('unnest', 'unlist')


def _domain(syntax: Syntax, expression: Tree, domains: Mapping[int, str]) -> str | None:
    """A query for all values of an expression of constants, as in `SELECT to_minutes(c2) FROM (range(5)) AS t(c2)`."""
    used = columns_in(expression)
    if not used and is_unnest(expression):
        return f'SELECT {syntax.text(expression)}'
    if len(used) == 1 and used[0] in domains:
        return f'SELECT {syntax.text(expression)} FROM ({domains[used[0]]}) AS t(c{used[0]})'
    return None


def _floor(syntax: Syntax, expression: Tree, relation: Relation) -> Floor | None:
    """The floor of an expression. Its bounds come from a row's earliest window, and its peaks from the latest."""
    if not relation.floors:
        return None
    floor = _window_floor(syntax, expression, relation, is_least=True)
    has_many_windows = any(is_unnest(node) or column_index(node) in relation.domains for node in walk(expression))
    if floor is None or not has_many_windows:
        return floor
    greatest = _window_floor(syntax, expression, relation, is_least=False)
    return replace(floor, peaks=greatest.peaks if greatest else ())


def _window_floor(syntax: Syntax, expression: Tree, relation: Relation, is_least: bool) -> Floor | None:
    """The floor of the earliest window of a row, or of the latest."""
    if is_unnest(expression) and len(arguments(expression)) == 1:
        items = _extreme_items(syntax, arguments(expression)[0], is_least)
        floors = [_window_floor(syntax, item, relation, is_least) for item in items]
        if not floors or not all(floors):
            return None
        return reduce(Floor.lowered_to, filter(None, floors))
    offset_count = sum(column_index(node) in relation.domains for node in walk(expression))
    if offset_count == 1:  # two offsets need not be extreme in the same row
        expression = replaced(expression, lambda node: _at_extreme_offset(syntax, node, relation.domains, is_least))
    return floor_of(syntax, expression, relation.floors)


def _extreme_items(syntax: Syntax, items: Tree, is_least: bool) -> list[Tree]:
    """The candidates for the least item of a list, or for an upper limit of its items. Empty if they are unknown."""
    if items['class'] == 'CAST':
        kind = _item_type(syntax, items)
        inner = _extreme_items(syntax, items['child'], is_least)
        return [syntax.expression(f'CAST({syntax.text(item)} AS {kind})') for item in inner]
    name = function_name(items)
    given = arguments(items)
    if name == 'list_value':
        return given
    # Only range(start, stop, step) with a constant, positive step is known to begin with its least item.
    if name not in ('range', 'generate_series') or len(given) < 2 or columns_in(given[2:]):
        return []
    step = syntax.text(given[2]) if given[2:] else '1'
    is_rising = syntax.evaluate(f'{step} > {step} * 0') == 'true'  # the step may be a number or an interval
    if not is_rising:
        return []
    start, stop = given[:2]
    return [start if is_least else stop]


def _item_type(syntax: Syntax, cast: Tree) -> str:
    """`TIMESTAMP` for `CAST(... AS TIMESTAMP[])`."""
    text = syntax.text({**cast, 'child': column(0)})
    return text.removeprefix('CAST(c0 AS ').removesuffix(')').strip().removesuffix('[]')


def _at_extreme_offset(syntax: Syntax, node: Tree, domains: Mapping[int, str], is_least: bool) -> Tree | None:
    """`time - offset` or `time + offset` with the constant offset that makes it least, or greatest."""
    name = function_name(node)
    given = arguments(node)
    if name not in ('+', '-') or len(given) != 2 or not columns_in(given[0]):
        return None
    domain = _domain(syntax, given[1], domains)
    if domain is None:
        return None
    if name == '+':
        aggregate = 'min' if is_least else 'max'
    else:
        aggregate = 'max' if is_least else 'min'
    constant = _extreme_constant(syntax, domain, aggregate)
    if constant is None:
        return None
    time, offset = node['arguments']
    return {**node, 'arguments': [time, {**offset, 'expression': constant}]}


def _extreme_constant(syntax: Syntax, domain: str, aggregate: str) -> Tree | None:
    """The min or max of a domain, such as `'00:04:00'::INTERVAL`. None if its values cannot all be compared."""
    offsets = f'FROM ({domain}) AS t(x)'
    is_incomparable = "x IS NULL OR regexp_matches(x::VARCHAR, 'year|month')"  # months differ in length
    extreme = syntax.evaluate(f'SELECT {aggregate}(x) {offsets} HAVING NOT bool_or({is_incomparable})')
    if extreme is None:
        return None
    kind = syntax.evaluate(f'SELECT any_value(typeof(x)) {offsets}')
    return syntax.expression(f'{literal(extreme)}::{kind}')
