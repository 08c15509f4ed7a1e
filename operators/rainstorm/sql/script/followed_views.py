"""Lets a script read a followed view in each way that it can read a source.

`CREATE FOLLOWED VIEW "postgres://db/shop/sales" AS ...` is generated (`graph/followed_views.py`), and is named as the
user has named the source. These then read it, under the alias `sales`:

    FROM 'postgres://db/shop/sales'
    FROM source('postgres://db/shop/sales', follow := true)
    FROM timed('postgres://db/shop/sales', 'sold_at')
"""

from __future__ import annotations

from collections.abc import Collection

from ..duckdb.syntax import Tree, arguments, constant_of, function_name, replaced
from ..duckdb.text import default_alias


def with_followed_views(query: Tree, views: Collection[str]) -> Tree:
    def as_view(node: Tree) -> Tree | None:
        if node.get('type') == 'BASE_TABLE' and node['table_name'] in views:
            return {**node, 'alias': node['alias'] or default_alias(node['table_name'])}
        if node.get('type') != 'TABLE_FUNCTION':
            return None
        call = node['function']
        if function_name(call) == 'source' and (name := _view_in(call, views)):
            kept = {member: node[member] for member in ('sample', 'column_name_alias', 'query_location')}
            path = {'table_name': name, 'qualified_name': {'path': [name]}}
            return {**kept, 'type': 'BASE_TABLE', 'alias': node['alias'] or default_alias(name), **path}
        if function_name(call) == 'timed' and (name := _view_in(call, views)):
            first, *others = call['arguments']
            reference = {'class': 'COLUMN_REF', 'type': 'COLUMN_REF', 'alias': '', 'column_names': [name]}
            renamed = {**call, 'arguments': [{**first, 'expression': reference}, *others]}
            return {**node, 'function': renamed, 'alias': node['alias'] or default_alias(name)}
        return None

    rewritten: Tree = replaced(query, as_view) if views else query
    return rewritten


def _view_in(call: Tree, views: Collection[str]) -> str | None:
    """The view that the first argument names."""
    for source in arguments(call)[:1]:
        if function_name(source) == 'source':
            return _view_in(source, views)
        name = constant_of(source)
        if isinstance(name, str) and name in views:
            return name
    return None


def copied_view(query: Tree, views: Collection[str], ctes: Collection[Tree]) -> str | None:
    """The followed view of which the query returns all rows and columns as they are, perhaps through other views."""
    if query['type'] != 'SELECT_NODE' or query['from_table']['type'] != 'BASE_TABLE' or query['cte_map']['map']:
        return None
    table = query['from_table']
    clauses = (query.get(name) for name in ('where_clause', 'having', 'qualify', 'sample', 'group_expressions'))
    is_only_sorted = all(modifier['type'] == 'ORDER_MODIFIER' for modifier in query['modifiers'])
    if any(clauses) or not is_only_sorted or query['aggregate_handling'] != 'STANDARD_HANDLING':
        return None
    if table.get('sample') or table.get('column_name_alias') or not _is_plain_star(query['select_list']):
        return None
    name: str = table['table_name']
    if name in views:
        return name
    for cte in ctes:
        if cte['key'].lower() == name.lower():
            return copied_view(cte['value']['query_node'], views, [other for other in ctes if other is not cte])
    return None


def _is_plain_star(items: list[Tree]) -> bool:
    changes = ('exclude_list', 'qualified_exclude_list', 'replace_list', 'rename_list', 'columns', 'expr')
    return len(items) == 1 and items[0]['class'] == 'STAR' and not any(items[0].get(name) for name in changes)
