"""Lists the members of a table's structs that a query names."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...formats.data_types import parse_type
from ..duckdb.types import DataType
from ..read.conversion import Path
from .query_index import QueryIndex, index_of


def named_members(sql: str, columns: Mapping[str, str]) -> list[Path]:
    """`SELECT user.address.city` names `('user', 'address')` and `('user', 'address', 'city')`."""
    nested = {name: parse_type(kind) for name, kind in columns.items() if 'struct<' in kind}
    if not nested:
        return []
    query = index_of(sql)
    return [path for name, kind in nested.items() if query.mentions(name) for path in _named(query, kind, (name,))]


def _named(query: QueryIndex, data_type: DataType, path: Path) -> Iterator[Path]:
    if data_type[0] == 'list':
        yield from _named(query, data_type[1], path)
    elif data_type[0] == 'struct':
        for name, member in data_type[1].items():
            if query.mentions(name):
                yield *path, name
                yield from _named(query, member, (*path, name))
