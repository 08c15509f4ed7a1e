"""Hides the definitions of followed views from a translation, because they have PostgreSQL's meaning already.

While the rest of the query is translated, each view reads a table that stands in for its result:

    WITH "postgres://db/shop/sales" AS (SELECT ... FROM __input0) ...
    WITH "postgres://db/shop/sales" AS (FROM __view0) ...
"""

from __future__ import annotations

from collections.abc import Collection

from ..duckdb.syntax import Syntax, Tree, replaced


class HiddenViews:
    def __init__(self, syntax: Syntax, query: Tree, views: Collection[str]) -> None:
        self._syntax = syntax
        self._definitions: dict[str, Tree] = {}
        self.names: dict[str, str] = {}  # of each view, by the table that stands in for it
        ctes = []
        for cte in query['cte_map']['map']:
            if cte['key'] in views:
                stand_in = f'__view{len(self.names)}'
                self.names[stand_in] = cte['key']
                self._definitions[stand_in] = cte['value']['query_node']
                cte = {**cte, 'value': {**cte['value'], 'query_node': syntax.parse(f'FROM {stand_in}')}}
            ctes.append(cte)
        self.query: Tree = {**query, 'cte_map': {'map': ctes}}

    def restored(self, translated: Tree) -> Tree:
        """With the definitions in place of the tables that stood in for them."""

        def definition(node: Tree) -> Tree | None:
            if node.get('type') != 'BASE_TABLE' or node['table_name'] not in self._definitions:
                return None
            table: Tree = self._syntax.parse(f'FROM (SELECT 1) AS {node["table_name"]}')['from_table']
            return {**table, 'subquery': {**table['subquery'], 'node': self._definitions[node['table_name']]}}

        query: Tree = replaced(translated, definition) if self._definitions else translated
        return query
