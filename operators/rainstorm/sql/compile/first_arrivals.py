"""Makes a deduplication keep the first row to arrive, where DuckDB would be free to keep any.

DuckDB moves a later filter below a DISTINCT ON without ORDER BY, so a duplicate would replace a first row that fails
the filter. A running join passes the range of its keys down as such a filter, even if there is an ORDER BY. No filter
moves below an OFFSET, which thus serves as a *fence*:

    FROM (SELECT DISTINCT ON (id) * FROM t OFFSET 0) WHERE status = 'paid'

Its windows sort ties in any order. Followed rows have tiebreakers (`ties.py`). Static rows have none, but they are
stored in the order of their arrival, so they can be numbered as they are read.
"""

from __future__ import annotations

from ..._dataclass import replace
from ..duckdb.syntax import Syntax, Tree, columns_in, constant_of, walk
from ..duckdb.text import as_columns, columns, commas
from .frames import direction_of
from .general_rule import Recomputation

FENCE = 'OFFSET 0'
_ARRIVAL = 'arrival'


def with_fences(syntax: Syntax, sql: str, will_run: bool) -> str:
    """Fences the inner DISTINCT ONs of a query that DuckDB has printed, and will run or only plan."""
    if 'DISTINCT ON' not in sql:
        return sql
    query = syntax.parse(sql)
    unfenced = [node for node in walk(query) if node is not query and _needs_fence(node, will_run)]
    for node in unfenced:
        node['modifiers'] += syntax.parse(f'SELECT 1 {FENCE}')['modifiers']
    return syntax.query(query) if unfenced else sql


def _needs_fence(node: Tree, will_run: bool) -> bool:
    modifiers = node.get('modifiers', ())
    if not any(modifier.get('distinct_on_targets') for modifier in modifiers):
        return False
    fences = ['LIMIT_MODIFIER'] if will_run else ['LIMIT_MODIFIER', 'ORDER_MODIFIER']
    return not any(modifier['type'] in fences for modifier in modifiers)


def remove_fences(plan: Tree) -> None:
    """Takes the fences out of an optimized plan, where the rules would treat them as a LIMIT."""
    for node in walk(plan):
        if node.get('modifiers'):
            node['modifiers'] = [modifier for modifier in node['modifiers'] if not _is_fence(modifier)]


def _is_fence(modifier: Tree) -> bool:
    if modifier['type'] != 'LIMIT_MODIFIER' or modifier['limit'] or not modifier['offset']:
        return False
    offset = modifier['offset']
    return bool(constant_of(offset['child'] if offset['class'] == 'CAST' else offset) == 0)


def numbers_partitions(call: Tree) -> bool:
    return call['function_name'] == 'row_number' and bool(call['partitions'])


def numbering_by_arrival(syntax: Syntax, operator: Recomputation, calls: list[Tree]) -> Recomputation:
    """Gives the ties of a static window operator, whose calls are all row_number(), the order of their arrival."""
    names = columns(len(operator.labels) - len(calls))
    selected = commas(as_columns([*names, *(_by_arrival(syntax, call) for call in calls)]))
    return replace(operator, body=lambda rows: f'SELECT {selected} FROM ({_with_arrival(rows)})')


def keeping_first_arrivals(syntax: Syntax, operator: Recomputation, call: Tree) -> Recomputation:
    """The same for `row_number() = 1`, which keeps one row for each key."""
    selected = commas(as_columns([*columns(len(operator.labels) - 1), '1::BIGINT']))
    key = commas(f'c{n}' for n in operator.key)
    order = [f'{syntax.text(term["expression"])} {direction_of(term)}' for term in call['orders']]

    def merge(rows: str) -> str:
        return f'SELECT * EXCLUDE ({_ARRIVAL}) FROM ({_with_arrival(rows)}) QUALIFY {_by_arrival(syntax, call)} = 1'

    def body(rows: str) -> str:
        if len(order) == 1 and columns_in(call['orders']):
            # DuckDB uses a hash table for a single sort key. With the arrival as a second, it would sort all rows.
            return f'SELECT {selected} FROM (SELECT DISTINCT ON ({key}) * FROM ({rows}) ORDER BY {order[0]} {FENCE})'
        return f'SELECT {selected} FROM ({merge(rows)})'

    return replace(operator, body=body, merge=merge, needs_merge=False)


def _by_arrival(syntax: Syntax, call: Tree) -> str:
    last_key = syntax.expression(f'row_number() OVER (ORDER BY {_ARRIVAL})')['orders']
    return syntax.text({**call, 'orders': call['orders'] + last_key})


def _with_arrival(rows: str) -> str:
    return f'SELECT *, row_number() OVER () AS {_ARRIVAL} FROM ({rows})'
