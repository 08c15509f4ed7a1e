"""Lists the members of a table's structs that a query names."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from ...formats.data_types import parse_type
from ..duckdb.syntax import function_name, member_name
from ..duckdb.types import DataType
from ..read.conversion import Path
from .query_index import QueryIndex, index_of

_EXTRACT = 'struct_extract'


def named_members(sql: str, columns: Mapping[str, str]) -> list[Path]:
    """`SELECT user.address.city` names `('user', 'address')` and `('user', 'address', 'city')`."""
    nested = {name: parse_type(kind) for name, kind in columns.items() if 'struct<' in kind}
    if not nested:
        return []
    query = index_of(sql)
    members = _member_names(query)
    return [path for name, kind in nested.items() if query.mentions(name) for path in _named(members, kind, (name,))]


def _member_names(query: QueryIndex) -> set[str]:
    """The names after a dot or in a subscript. A name by itself is a column, and so is one after a table's name."""
    names: set[str] = set()
    for node in query.nodes:
        if node.get('class') != 'COLUMN_REF':
            is_subscript = node.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT') or function_name(node) == _EXTRACT
            names.update([member_name(node)] if is_subscript else ())
            continue
        first, *further = map(str.lower, node['column_names'])
        names.update(further[1:] if first in query.row_names else further)
    return names


def _named(members: Collection[str], data_type: DataType, path: Path) -> Iterator[Path]:
    if data_type[0] == 'list':
        yield from _named(members, data_type[1], path)
    elif data_type[0] == 'struct':
        for name, member in data_type[1].items():
            if name.lower() in members:
                yield *path, name
                yield from _named(members, member, (*path, name))
