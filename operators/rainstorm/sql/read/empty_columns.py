"""Columns and nested members that have had no value yet. A type has 'null' in their places."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import reduce

from ...formats.data_types import parse_type
from ..duckdb.text import commas, literal
from ..duckdb.types import DataType
from ..plan import Input
from .conversion import MISSING
from .members import PATH_SEPARATOR, any_member, column_of_path, paths_to, with_members
from .wider_types import common_type

NULL: DataType = ('null',)
MARKERS = commas(map(literal, ('', *MISSING)))


def null_paths(data_type: DataType, column: str) -> list[str]:
    """The paths, as in `Table.doubts`, of what has no type in a column."""
    return [PATH_SEPARATOR.join(path) for path in paths_to(data_type, 'null', (column,))]


def with_nulls(data_type: DataType, column: str, paths: Iterable[str]) -> DataType:
    return with_members(data_type, {tuple(path.split(PATH_SEPARATOR)): NULL for path in paths}, (column,))


def filled(known: DataType, found: DataType) -> DataType:
    """`known`, with the types of `found` where it has none."""
    if known[0] == 'struct':
        members = found[1] if found[0] == 'struct' else dict.fromkeys(known[1], _items(found, 'map'))
        return 'struct', {name: filled(kind, members.get(name, NULL)) for name, kind in known[1].items()}
    if known[0] in ('list', 'map'):
        return *known[:-1], filled(known[-1], _items(found, known[0]))
    return found if known == NULL else known


def _items(data_type: DataType, collection: str) -> DataType:
    if (data_type[0], collection) == ('struct', 'map'):
        return reduce(common_type, data_type[1].values(), NULL)
    return data_type[-1] if data_type[0] == collection else NULL


def member_type(data_type: DataType, known: DataType, path: str) -> DataType:
    """The type that `filled` has given to a path of `known`."""
    names = path.split(PATH_SEPARATOR)[1:]
    while known != NULL:
        if known[0] == 'struct':
            name = names.pop(0)
            known = known[1][name]
            data_type = data_type[1][name]
        else:  # a list or a map, which adds nothing to a path
            known = known[-1]
            data_type = data_type[-1]
    return data_type


def first_value_conditions(spec: Input, empty: Mapping[str, bool]) -> dict[str, str]:
    """For each path in `RunningTable.empty` that the query reads, a condition that a typed row has a value there."""
    positions = {name: n for n, name in enumerate(spec.columns)}
    conditions = {}
    for path, has_markers in empty.items():
        if (name := column_of_path(path)) in positions:
            value = f'c{positions[name]}'
            kind = parse_type(spec.columns[name])
            conditions[path] = f'{value} NOT IN ({MARKERS})' if has_markers else has_value(value, kind, [path])
    return conditions


def has_value(value: str, data_type: DataType, paths: Iterable[str]) -> str:
    """A condition that the typed value of a column is not null at one of these paths."""
    conditions = []
    for path in paths:
        below_column = tuple(path.split(PATH_SEPARATOR)[1:])
        conditions.append(any_member(value, data_type, below_column, '{} IS NOT NULL'.format))
    return ' OR '.join(conditions)
