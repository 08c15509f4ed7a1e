"""Follows one column or member through a query, but only where the query names it.

`ValueFlow` includes too much, which is safe for a warning but not for a refusal. This leaves out stars, and
references that clearly mean something else: for `repo.name` of the table `events`, those are `user.name`, and
`u.name` if `u` is another table.
"""

from __future__ import annotations

from ..duckdb.syntax import Tree, ctes_of, member_name, walk
from ..read.conversion import Path
from .dependent_nodes import row_names
from .value_flow import ValueFlow


class NamedFlow(ValueFlow):
    """The first of the `queries` reads the `table`, and the others read its results."""

    def __init__(self, queries: list[Tree], table: str, path: Path, has_maps: bool) -> None:
        nodes = list(walk(queries))
        self._name = path[-1].lower()
        self._tables = row_names(nodes)
        other_tables = _other_tables(nodes, table) if len(queries) == 1 else set()
        # What may precede the name in a reference: its own parent, or a name that the query has introduced.
        self._qualifiers = (self._tables - other_tables) | _value_aliases(nodes) | set(map(str.lower, path[-2:-1]))
        super().__init__(queries, [self._name], has_maps)

    def _may_be_unnamed(self, node: Tree) -> bool:
        return bool(node.get('columns'))  # as in `upper(COLUMNS(*))`

    def _is_named_at(self, parts: list[str], position: int) -> bool:
        name = parts[position]
        if position == 0:
            is_table = len(parts) > 1 and name in self._tables
            return name in self.names and not is_table
        return parts[position - 1] in self._qualifiers if name == self._name else name in self.names


def _other_tables(nodes: list[Tree], table: str) -> set[str]:
    """The names that stand only for sources other than `table`. A view or subquery may pass its columns on."""
    own = {table.lower()}
    for node in nodes:
        own.update(cte['key'].lower() for cte in ctes_of(node))
    foreign = []
    rest = []
    for node in nodes:
        is_foreign = node.get('type') == 'BASE_TABLE' and node['table_name'].lower() not in own
        if is_foreign and not node.get('schema_name'):
            foreign.append(node)
        else:
            rest.append(node)
    return row_names(foreign) - row_names(rest)


def _value_aliases(nodes: list[Tree]) -> set[str]:
    """The names that a query gives to values, including the parameters of lambdas."""
    names = ['unnest']
    for node in nodes:
        names += node.get('column_name_alias') or node.get('aliases') or ()
        if 'class' in node:
            names.append(node.get('alias', ''))
        if node.get('class') == 'LAMBDA':
            names += map(member_name, walk(node['lhs']))
    return set(map(str.lower, names))
