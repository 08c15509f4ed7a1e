"""Turns the column names in DuckDB's plan into the positions that the rules use.

A *scope* lists the columns of a FROM clause. That of `(...) AS t(a, b)` is [('t', 'a'), ('t', 'b')], in which
`t.b + 1` resolves to `c1 + 1`.
"""

from __future__ import annotations

from typing import Any

from ..duckdb.errors import UnreadablePlan
from ..duckdb.syntax import Tree, column, column_index, replaced, walk

# The qualified name of a column.
Name = tuple[str, ...]
Scope = list[Name]


def name_of(node: Tree) -> Name:
    return tuple(node['column_names']) if node.get('class') == 'COLUMN_REF' else ()


def references(tree: Any) -> set[Name]:
    return {name for name in map(name_of, walk(tree)) if name}


def scope_of(table: Tree) -> Scope:
    return [(table['alias'], name) for name in table.get('column_name_alias') or ()]


def resolved(tree: Any, scope: Scope) -> Any:
    """Expressions with the Nth column of `scope` as cN. Other unqualified names are parameters of lambdas."""
    positions = {name: n for n, name in reversed(list(enumerate(scope)))}  # the first of equal names wins

    def resolve(node: Tree) -> Tree | None:
        name = name_of(node)
        if name in positions:
            return column(positions[name])
        if len(name) > 1 or column_index(node) is not None or node.get('class') in ('SUBQUERY', 'STAR'):
            raise UnreadablePlan('an expression that reads another relation')
        return None

    return replaced(tree, resolve)
