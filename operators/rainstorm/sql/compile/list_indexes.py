"""Points out `tags[0]` for a list of the input. It is always NULL, although Python and JSON count items from 0."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...formats.data_types import parse_type
from ..duckdb.syntax import Tree, arguments, constant_of, function_name, member_name, walk
from ..duckdb.types import DataType
from ..plan import Table
from ..uses.query_index import QueryIndex

_UNKNOWN: DataType = ('null',)


def zero_index_notes(query: QueryIndex, tables: Mapping[str, Table]) -> list[str]:
    """Names are matched in any scope, so each of their meanings must be a list."""
    names = set()
    for node in query.nodes:
        if node.get('type') == 'ARRAY_EXTRACT' and constant_of(node['children'][1]) == 0:
            indexed = node['children'][0]
            if {kind[0] for kind in _Types(query, tables, node).of(indexed)} == {'list'}:
                names.add(member_name(indexed))
    return [f'{name}[0] is always NULL, because a list counts from 1. Write {name}[1].' for name in sorted(names)]


class _Types:
    """The types that a column, or a member or item of one, may have."""

    def __init__(self, query: QueryIndex, tables: Mapping[str, Table], use: Tree) -> None:
        self._tables = tables
        aliased = [node for node in query.nodes if 'class' in node and node.get('alias')]
        # In `tags[0] AS tags`, the name cannot mean the alias.
        self._unvisited = [node for node in aliased if all(inner is not use for inner in walk(node))]

    def of(self, node: Tree) -> list[DataType]:
        if node.get('class') == 'COLUMN_REF':
            return self._of_path(node['column_names'])
        if node.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT'):
            whole, key = node['children']
            return [_inner(kind, str(constant_of(key))) for kind in self.of(whole)]
        if function_name(node) == 'unnest' and len(arguments(node)) == 1:
            return [_inner(kind, '') for kind in self.of(arguments(node)[0])]
        return [_UNKNOWN]

    def _of_path(self, path: list[str]) -> list[DataType]:
        first, *members = path
        kinds = list(self._of_name(first.lower()))
        if members and not kinds:
            return self._of_path(members)  # the first name is that of a table
        for member in members:
            kinds = [_inner(kind, member) for kind in kinds]
        return kinds

    def _of_name(self, name: str) -> Iterator[DataType]:
        for table in self._tables.values():
            yield from (parse_type(kind) for column, kind in table.columns.items() if column.lower() == name)
        aliased = [node for node in self._unvisited if node['alias'].lower() == name]
        self._unvisited = [node for node in self._unvisited if node['alias'].lower() != name]
        for node in aliased:
            yield from self.of(node)


def _inner(kind: DataType, key: str) -> DataType:
    if kind[0] == 'list':
        item: DataType = kind[1]
        return item
    members: dict[str, DataType] = kind[1] if kind[0] == 'struct' else {}
    return next((member for name, member in members.items() if name.lower() == key.lower()), _UNKNOWN)
