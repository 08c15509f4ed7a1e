"""The select list of a query, to which GROUP BY, ORDER BY and DISTINCT ON can refer by position or by name.

A query over PostgreSQL's values is *translated*: `ORDER BY 2` needs a sort key if the second item is an enum, for
example (`selects.py`). This file expands stars, resolves such references as DuckDB does, and preserves column names.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..._dataclass import dataclass, replace
from ..duckdb.syntax import Syntax, Tree
from .scopes import Column, Scope
from .trees import literal_of, reference
from .values import Value


@dataclass(frozen=True)
class Item:
    """A result column before its translation. `is_alias` is set if the query gives it its name."""

    name: str
    node: Tree
    is_alias: bool


@dataclass(frozen=True)
class SelectList:
    """`values` has the translation of each item."""

    items: Sequence[Item]
    values: Sequence[Value]

    def columns(self) -> list[Column]:
        return [Column('', item.name, value) for item, value in zip(self.items, self.values)]

    def trees(self) -> list[Tree]:
        """The translated list. DuckDB names an expression by its text, so an alias keeps the original name."""
        trees = []
        for item, value in zip(self.items, self.values):
            path = item.node.get('column_names')
            is_same_column = path is not None and value.tree.get('column_names') == path
            needs_alias = item.is_alias or not is_same_column
            trees.append({**value.tree, 'alias': item.name if needs_alias else ''})
        return trees

    def find(self, node: Tree, hiding: Scope | None = None) -> Value | None:
        """The item that a position or a bare name stands for, unless `hiding` has a column of that name."""
        kind, text = literal_of(node)
        if kind == 'INTEGER' and 1 <= int(text) <= len(self.values):
            return self.values[int(text) - 1]
        names = node.get('column_names', ())
        if len(names) != 1:
            return None
        if hiding and replace(hiding, outer=None).find(names):
            return None
        # An alias wins over a plain column of the same name. Otherwise the last item does.
        last_alias = last_column = None
        for item, value in zip(self.items, self.values):
            if item.name.lower() != names[0].lower():
                continue
            if item.is_alias:
                last_alias = value
            else:
                last_column = value
        return last_alias or last_column


def items_of(syntax: Syntax, selected: Sequence[Tree], scope: Scope) -> Iterator[Item]:
    """Expands the stars, because each of their columns may need a translation of its own."""
    for node in selected:
        if node['class'] == 'STAR':
            yield from _star_items(node, scope)
        else:
            name = _default_name(syntax, node, scope)
            alias = node.get('alias')
            yield Item(alias or name, node, is_alias=bool(alias))


def _default_name(syntax: Syntax, node: Tree, scope: Scope) -> str:
    if node['class'] != 'COLUMN_REF':
        return syntax.text(node)
    path: list[str] = node['column_names']
    if found := scope.find(path):
        column, length = found
        if length == len(path):  # a longer path names a field of the column
            return column.name
    return path[-1]


def _star_items(star: Tree, scope: Scope) -> Iterator[Item]:
    replacements = {entry['key'].lower(): entry['value'] for entry in star['replace_list']}
    new_names = {entry['key']['column'].lower(): entry['value'] for entry in star['rename_list']}
    for column in scope.starred(star):
        name = column.name.lower()
        path = filter(None, (column.table, column.name))  # a column that USING has merged has no table
        node = replacements.get(name) or reference(*path)
        is_alias = name in new_names or name in replacements
        yield Item(new_names.get(name, column.name), node, is_alias)
