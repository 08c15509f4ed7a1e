"""Warns of fields that the sample lacked, if the results would have had them, as with `SELECT *`."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from .._warnings import warn
from ..formats.data_types import parse_type
from .database import Database
from .input_formats import Changes, Csv, Format, JsonLines
from .plan import Input, Table
from .text import json_pointer
from .types import DataType

# Bounds the warnings about objects whose keys are data.
REPORTED_MAX = 10
_SHAPES_MAX = 20_000
_PROBE = 'a field that the sample lacks'
_reported: set[str] = set()


def known_fields(table: Table) -> dict[str, str]:
    """A declared type may leave out fields on purpose, so it stands for any value."""
    return {name: kind if name in table.inferred else 'json' for name, kind in table.columns.items()}


def widened(table: Table) -> dict[str, DataType]:
    """The columns if the table and each of its inferred objects had another field."""
    types = {name: parse_type(kind) for name, kind in table.columns.items()}
    return {**types, **{name: _wider(types[name]) for name in table.inferred}, _PROBE: ('string',)}


def _wider(data_type: DataType) -> DataType:
    if data_type[0] == 'struct':
        return 'struct', {**{name: _wider(one) for name, one in data_type[1].items()}, _PROBE: ('string',)}
    return ('list', _wider(data_type[1])) if data_type[0] == 'list' else data_type


def warn_of_new_fields(database: Database, spec: Input, input_format: Format) -> None:
    """Call this while the batch is in the database's input files."""
    if not spec.known_fields or len(_reported) >= REPORTED_MAX:
        return
    known = {name: parse_type(kind) for name, kind in spec.known_fields.items()}
    for shape in _shapes(database, known, input_format):
        for path in _unknown(shape, ('struct', known), ()):
            field = f'{".".join(path)} of {spec.name}'
            remedy = f'{path[0]}=JSON' if len(path) > 1 else f'{spec.name}.{path[0]}=VARCHAR'
            if len(_reported) < REPORTED_MAX:
                _reported.add(field)
                warn(
                    f'new field {field}',
                    f'the results lack the field {field}, because its first rows did not have it. '
                    f'To read it, declare a type such as {remedy}',
                )


def _shapes(database: Database, known: Mapping[str, DataType], input_format: Format) -> Iterator[dict[str, Any]]:
    """Objects that together have every field of the batch."""
    if isinstance(input_format, Csv):
        yield dict.fromkeys([*input_format.columns, *dict(input_format.constants)])
    if not isinstance(input_format, JsonLines):
        return
    lines = f'read_ndjson_objects({database.lines}, ignore_errors = true)'
    row = "json_extract(json, '$.after')" if isinstance(input_format, Changes) else 'json'

    def distinct(expression: str) -> list[str]:
        values = f'SELECT DISTINCT {expression}::VARCHAR AS value FROM {lines}'
        return [value for (value,) in database.texts(f'FROM ({values}) WHERE value IS NOT NULL LIMIT {_SHAPES_MAX}')]

    yield dict.fromkeys(distinct(f'unnest(json_keys({row}))'))  # Several times faster than json_structure.
    for name, data_type in known.items():
        if _wider(data_type) != data_type:
            shapes = distinct(f'json_structure(json_extract({row}, {json_pointer(name)}))')
            yield from ({name: json.loads(shape)} for shape in shapes)


def _unknown(shape: Any, data_type: DataType, path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    if data_type[0] == 'struct' and isinstance(shape, Mapping):
        for name, member in shape.items():
            if name in data_type[1]:
                yield from _unknown(member, data_type[1][name], (*path, name))
            else:
                yield (*path, name)
    elif data_type[0] == 'list' and isinstance(shape, list):
        for item in shape:
            yield from _unknown(item, data_type[1], path)
