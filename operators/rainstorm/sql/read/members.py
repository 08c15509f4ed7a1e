"""Finds and replaces the members of nested types and values.

A *path* names a column and the struct fields down to a member. Lists and maps add nothing to it: in the row `{"order":
{"items": [{"sku": "a"}]}}`, the path of "a" is `('order', 'items', 'sku')`.

A nested type is `('struct', {name: member})`, `('list', item)` or `('map', key, item)`.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from ..duckdb.text import literal
from ..duckdb.types import DataType
from .conversion import Path

# Joins a path to a key of `Table.doubts`. A dot could be part of a name.
PATH_SEPARATOR = '\0'


def column_of_path(key: str) -> str:
    return key.partition(PATH_SEPARATOR)[0]


def by_column(by_path: Mapping[str, str]) -> dict[str, dict[str, str]]:
    grouped: dict[str, dict[str, str]] = {}
    for key, value in by_path.items():
        grouped.setdefault(column_of_path(key), {})[key] = value
    return grouped


def text_members(data_type: DataType, values: Sequence[Any], path: Path = ()) -> Iterator[tuple[Path, list[str]]]:
    """The path and the values of each member that is text. The values are parsed JSON of this type, or None."""
    values = [value for value in values if value is not None]
    if data_type[0] == 'struct':
        found: dict[str, list[Any]] = {name: [] for name in data_type[1]}
        for members in values:
            for name, value in members.items():
                found[name].append(value)
        for name, kind in data_type[1].items():
            yield from text_members(kind, found[name], (*path, name))
    elif data_type[0] == 'list':
        yield from text_members(data_type[1], list(chain.from_iterable(values)), path)
    elif data_type[0] == 'map':
        items = chain.from_iterable(entries.values() for entries in values)
        yield from text_members(data_type[2], list(items), path)
    elif data_type[0] == 'string':
        yield path, [value if isinstance(value, str) else json.dumps(value) for value in values]


def with_members(data_type: DataType, types: Mapping[Path, DataType], path: Path) -> DataType:
    """The type of the value at `path`, in which the texts at the paths of `types` have those types."""
    if data_type[0] == 'struct':
        return 'struct', {name: with_members(kind, types, (*path, name)) for name, kind in data_type[1].items()}
    if data_type[0] in ('list', 'map'):
        return *data_type[:-1], with_members(data_type[-1], types, path)
    return types.get(path, data_type)


def paths_to(data_type: DataType, kind: str, path: Path = ()) -> Iterator[Path]:
    """The paths below a value of its members of one kind."""
    if data_type[0] == 'struct':
        for name, member in data_type[1].items():
            yield from paths_to(member, kind, (*path, name))
    elif data_type[0] in ('list', 'map'):
        yield from paths_to(data_type[-1], kind, path)
    elif data_type[0] == kind:
        yield path


def type_at_path(data_type: DataType, path: Path) -> DataType | None:
    """The type of the member at a path below a value, or of its items. None if there is no such member."""
    if data_type[0] in ('list', 'map'):
        return type_at_path(data_type[-1], path)
    if not path:
        return data_type
    has_member = data_type[0] == 'struct' and path[0] in data_type[1]
    return type_at_path(data_type[1][path[0]], path[1:]) if has_member else None


def collections_around(data_type: DataType, path: Path) -> list[str]:
    """The lists and maps that have the name of the member at a path: `['list']` for `tags` in `{"tags": ["a"]}`."""
    if data_type[0] in ('list', 'map'):
        inner = collections_around(data_type[-1], path)
        return inner if path else [data_type[0], *inner]
    return collections_around(data_type[1][path[0]], path[1:]) if path else []


def any_member(value: str, data_type: DataType, path: Path, condition: Callable[[str], str], depth: int = 0) -> str:
    """An expression for whether a member at a path below a typed value meets a condition."""
    if data_type[0] == 'struct' and path:
        field = f'struct_extract({value}, {literal(path[0])})'
        return any_member(field, data_type[1][path[0]], path[1:], condition, depth)
    if data_type[0] in ('list', 'map'):
        items = f'map_values({value})' if data_type[0] == 'map' else value
        item = f'member{depth}'
        inner = any_member(item, data_type[-1], path, condition, depth + 1)
        return f'len(list_filter({items}, lambda {item}: {inner})) > 0'
    return condition(value)


def object_names(name: str, data_type: DataType) -> Iterator[str]:
    """The names, in lower case, of the column and of its fields that are structs or hold structs."""
    if data_type[0] in ('list', 'map'):
        yield from object_names(name, data_type[-1])
    elif data_type[0] == 'struct':
        yield name.lower()
        for field, kind in data_type[1].items():
            yield from object_names(field, kind)
