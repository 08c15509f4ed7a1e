"""Sorts the entries of maps by key. `{"a": 1, "b": 2}` equals `{"b": 2, "a": 1}` in JSON, but not as a DuckDB map."""

from __future__ import annotations

from ...formats.data_types import format_type
from ..duckdb.text import commas, identifier
from ..duckdb.types import DataType
from .conversion import naming


def with_sorted_maps(value: str, data_type: DataType, depth: int = 0) -> str:
    """An expression for `value`, with the maps at any depth sorted."""
    if 'map<' not in format_type(data_type):
        return value
    name = f'unsorted{depth}'
    if data_type[0] == 'list':
        return f'list_transform({value}, lambda {name}: {with_sorted_maps(name, data_type[1], depth + 1)})'
    if data_type[0] == 'map':
        entry = f"{{'key': {name}.key, 'value': {with_sorted_maps(f'{name}.value', data_type[2], depth + 1)}}}"
        return f'map_from_entries(list_sort(list_transform(map_entries({value}), lambda {name}: {entry})))'
    fields = []
    for field, kind in data_type[1].items():
        member = with_sorted_maps(f'{name}.{identifier(field)}', kind, depth + 1)
        fields.append(f'{identifier(field)} := {member}')
    return naming(value, name, f'CASE WHEN {name} IS NOT NULL THEN struct_pack({commas(fields)}) END')
