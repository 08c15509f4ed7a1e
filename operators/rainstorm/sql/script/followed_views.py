"""Lets a script read a followed view in each way that it can read a source.

A *followed view* is a view in PostgreSQL, which RainStorm keeps current by following its tables.
`graph/followed_views.py` adds its definition to the script, under the URL that the user wrote:
`CREATE FOLLOWED VIEW "postgres://db/shop/sales" AS ...`. These are rewritten to read it, under the alias `sales`:

    FROM 'postgres://db/shop/sales'
    FROM source('postgres://db/shop/sales', follow := true)
    FROM timed('postgres://db/shop/sales', 'sold_at')
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

from ..duckdb.syntax import Tree, arguments, constant_of, function_name, replaced
from ..duckdb.text import default_alias


def cte_name(view: str, sql: str, number: int) -> str:
    """DuckDB ignores the case of a CTE's name. So a view gets a number if another URL differs from it only in case."""
    spellings = set(re.findall(re.escape(view) + r'''(?=['"])''', sql, re.IGNORECASE))
    return f'{view} {number}' if spellings - {view} else view


def with_followed_views(query: Tree, views: Mapping[str, str]) -> Tree:
    """`views` has the name of the CTE of each view."""

    def as_view(node: Tree) -> Tree | None:
        if node.get('type') == 'BASE_TABLE' and (name := node['table_name']) in views:
            return {**node, **_naming(views[name]), 'alias': node['alias'] or default_alias(name)}
        if node.get('type') != 'TABLE_FUNCTION':
            return None
        call = node['function']
        if function_name(call) == 'source' and (name := _view_in(call, views)):
            return _as_table(node, name, views[name])
        if function_name(call) == 'timed' and (name := _view_in(call, views)):
            return _with_view_argument(node, name, views[name])
        return None

    rewritten: Tree = replaced(query, as_view) if views else query
    return rewritten


def _naming(cte: str) -> Tree:
    return {'table_name': cte, 'qualified_name': {'path': [cte]}}


def _as_table(node: Tree, name: str, cte: str) -> Tree:
    """`source('name', ...)` becomes `"name"`."""
    kept = {member: node[member] for member in ('sample', 'column_name_alias', 'query_location')}
    return {**kept, 'type': 'BASE_TABLE', 'alias': node['alias'] or default_alias(name), **_naming(cte)}


def _with_view_argument(node: Tree, name: str, cte: str) -> Tree:
    """`timed('name', ...)` becomes `timed("name", ...)`."""
    call = node['function']
    first, *others = call['arguments']
    reference = {'class': 'COLUMN_REF', 'type': 'COLUMN_REF', 'alias': '', 'column_names': [cte]}
    renamed = {**call, 'arguments': [{**first, 'expression': reference}, *others]}
    return {**node, 'function': renamed, 'alias': node['alias'] or default_alias(name)}


def _view_in(call: Tree, views: Collection[str]) -> str | None:
    """The view that the first argument names."""
    given = arguments(call)
    if not given:
        return None
    source = given[0]
    if function_name(source) == 'source':
        return _view_in(source, views)
    name = constant_of(source)
    if isinstance(name, str) and name in views:
        return name
    return None


def copied_view(query: Tree, views: Mapping[str, str], ctes: Collection[Tree]) -> str | None:
    """The followed view of which the query returns all rows and columns as they are, perhaps through other views.

    `views` has the name of each view by that of its CTE.
    """
    if not _copies_table(query):
        return None
    name: str = query['from_table']['table_name']
    if name in views:
        return views[name]
    for cte in ctes:
        if cte['key'].lower() == name.lower():
            return copied_view(cte['value']['query_node'], views, [other for other in ctes if other is not cte])
    return None


def _copies_table(query: Tree) -> bool:
    """Whether it is `SELECT * FROM name`, with at most an ORDER BY."""
    if query['type'] != 'SELECT_NODE' or query['from_table']['type'] != 'BASE_TABLE' or query['cte_map']['map']:
        return False
    table = query['from_table']
    clauses = (query.get(name) for name in ('where_clause', 'having', 'qualify', 'sample', 'group_expressions'))
    is_only_sorted = all(modifier['type'] == 'ORDER_MODIFIER' for modifier in query['modifiers'])
    if any(clauses) or not is_only_sorted or query['aggregate_handling'] != 'STANDARD_HANDLING':
        return False
    if table.get('sample') or table.get('column_name_alias'):
        return False
    return _is_plain_star(query['select_list'])


def _is_plain_star(items: list[Tree]) -> bool:
    changes = ('exclude_list', 'qualified_exclude_list', 'replace_list', 'rename_list', 'columns', 'expr')
    return len(items) == 1 and items[0]['class'] == 'STAR' and not any(items[0].get(name) for name in changes)
