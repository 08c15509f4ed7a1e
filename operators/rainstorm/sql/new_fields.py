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
from .text import literal
from .types import DataType

# Bounds the warnings about objects whose keys are data.
REPORTED_MAX = 10
_SHAPES_MAX = 1000
_PROBE = 'a field that the sample lacks'


def known_fields(table: Table) -> dict[str, str]:
    """A declared type may leave out fields on purpose, so it stands for any value."""
    return {name: kind if name in table.inferred else 'json' for name, kind in table.columns.items()}


def widened(table: Table) -> dict[str, DataType]:
    """The columns if the table and each of its inferred objects had another field."""

    def wider(data_type: DataType) -> DataType:
        if data_type[0] == 'struct':
            return 'struct', {**{name: wider(one) for name, one in data_type[1].items()}, _PROBE: ('string',)}
        return ('list', wider(data_type[1])) if data_type[0] == 'list' else data_type

    types = {name: parse_type(kind) for name, kind in table.columns.items()}
    return {**{name: wider(one) if name in table.inferred else one for name, one in types.items()}, _PROBE: ('string',)}


class NewFields:
    """Watches the batches of one table."""

    def __init__(self, database: Database, spec: Input) -> None:
        self._database, self._table = database, spec.name
        self._known = {name: parse_type(kind) for name, kind in spec.known_fields.items()}
        self._reported: set[tuple[str, ...]] = set()

    def check(self, input_format: Format) -> None:
        """Call this while the batch is in the database's file."""
        if not self._known or len(self._reported) >= REPORTED_MAX:
            return
        for shape in self._shapes(input_format):
            for path in _unknown(shape, ('struct', self._known), ()):
                if len(self._reported) < REPORTED_MAX:
                    self._reported.add(path)
                    self._warn(path)

    def _shapes(self, input_format: Format) -> list[Any]:
        if isinstance(input_format, Csv):
            return [dict.fromkeys(input_format.columns)]
        if not isinstance(input_format, JsonLines):
            return []
        row = "json_extract(json, '$.after')" if isinstance(input_format, Changes) else 'json'
        lines = f'read_ndjson_objects({literal(self._database.file.path)}, ignore_errors = true)'
        shapes = f'SELECT DISTINCT json_structure({row})::VARCHAR AS shape FROM {lines}'
        found = self._database.texts(f'FROM ({shapes}) WHERE shape IS NOT NULL LIMIT {_SHAPES_MAX}')
        return [json.loads(shape) for (shape,) in found]

    def _warn(self, path: tuple[str, ...]) -> None:
        field = '.'.join(path)
        remedy = f'{path[0]}=JSON' if len(path) > 1 else f'{self._table}.{field}=VARCHAR'
        warn(
            f'new field {field} of {self._table}',
            f'the results lack the field {field} of {self._table}, because its first rows did not have it. '
            f'To read it, declare a type such as {remedy}',
        )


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
