"""Finds the event time of a table from the text of a query, for a tumble(), hop() or session() that does not name it.

It follows the column of `timed()` through views, subqueries and joins. Here the event time of `e` is `sold_at`:

    WITH e AS (SELECT ts AS sold_at, price FROM timed('orders.csv', 'ts'))
"""

from __future__ import annotations

from collections.abc import Mapping

from ..duckdb.syntax import Tree, arguments, constant_of, function_name
from ..duckdb.text import default_alias


def event_columns(table: Tree, ctes: Mapping[str, Tree]) -> list[str]:
    """The names under which an item of a FROM clause shows a column of `timed()` unchanged."""
    kind = table['type']
    if table.get('column_name_alias'):
        return []
    if kind == 'JOIN':
        names = event_columns(table['left'], ctes)
        if table['join_type'] not in ('SEMI', 'ANTI'):  # those show no column of their right side
            names += event_columns(table['right'], ctes)
        return names
    if kind == 'SUBQUERY':
        return _selected(table['subquery']['node'], ctes)
    if kind == 'BASE_TABLE' and (name := table['table_name'].lower()) in ctes:
        cte = ctes[name]['value']
        if cte['aliases']:
            return []
        # Within a CTE, its own name means another table.
        others = {key: definition for key, definition in ctes.items() if key != name}
        return _selected(cte['query_node'], others)
    if kind == 'TABLE_FUNCTION' and function_name(table['function']) == 'timed':
        return _timed_columns(table['function'])
    return []


def _timed_columns(call: Tree) -> list[str]:
    """The column that `timed(source, ts)` or `timed(source, column := 'ts')` names."""
    names = []
    for position, argument in enumerate(call['arguments']):
        is_second = position == 1 and not argument['name']
        if is_second or argument['name'].lower() == 'column':
            name = _written_name(argument['expression'])
            if name is not None:
                names.append(name)
    return names


def _written_name(argument: Tree) -> str | None:
    """A name may be written with or without quotes."""
    name = '.'.join(argument.get('column_names', ())) or constant_of(argument)
    return name if isinstance(name, str) else None


def _selected(query: Tree, ctes: Mapping[str, Tree]) -> list[str]:
    """The same as `event_columns`, for the result of a query."""
    if query['type'] != 'SELECT_NODE':
        return []
    own_ctes = {cte['key'].lower(): cte for cte in query['cte_map']['map']}
    ctes = {**ctes, **own_ctes}
    times = event_columns(query['from_table'], ctes)
    owners = ('', _timed_alias(query['from_table'], ctes))  # `ts`, or `orders.ts`
    found = []
    for item in query['select_list']:
        if item['class'] == 'STAR':
            is_plain = not (item['columns'] or item['expr'] or item['replace_list'] or item['rename_list'])
            if is_plain and item['relation_name'].lower() in owners:
                hidden = {name.lower() for name in item['exclude_list']}
                found += [time for time in times if time.lower() not in hidden]
        elif item['class'] == 'COLUMN_REF':
            *owner, name = item['column_names']
            if '.'.join(owner).lower() in owners and name.lower() in map(str.lower, times):
                found.append(item['alias'] or name)
    return found


def _timed_alias(table: Tree, ctes: Mapping[str, Tree]) -> str | None:
    """The name of a table, or of the only table in a join that has an event time."""
    if table['type'] != 'JOIN':
        return alias_of(table).lower()
    timed_sides = [side for side in (table['left'], table['right']) if event_columns(side, ctes)]
    return _timed_alias(timed_sides[0], ctes) if len(timed_sides) == 1 else None


def alias_of(table: Tree) -> str:
    """The name of an item of a FROM clause: `orders` for `timed(csv('orders.csv'), ...)`."""
    if table['alias']:
        return str(table['alias'])
    if table['type'] != 'TABLE_FUNCTION':
        return default_alias(table.get('table_name', ''))
    source = table['function']
    while source['class'] == 'FUNCTION' and arguments(source):
        source = _source_argument(source)
    name = _written_name(source)
    return '' if name is None else default_alias(name)


def _source_argument(call: Tree) -> Tree:
    for argument in call['arguments']:
        if argument['name'].lower() == 'source':
            source: Tree = argument['expression']
            return source
    return arguments(call)[0]
