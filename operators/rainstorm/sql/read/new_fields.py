"""Warns of fields that the sample lacked, if the results would have had them, as with `SELECT *`."""

from __future__ import annotations

import json

from ..._warnings import warn
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.text import commas, json_pointer, literal
from ..duckdb.types import DataType
from ..plan import Input, Table
from .conversion import Path, naming, pointers, tree_of
from .input_formats import Changes, CopyText, Csv, Format, JsonLines

# Bounds the warnings about objects whose keys are data.
REPORTED_MAX = 10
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
        fields = {name: _wider(kind) for name, kind in data_type[1].items()}
        return 'struct', {**fields, _PROBE: ('string',)}
    return (*data_type[:-1], _wider(data_type[-1])) if data_type[0] in ('list', 'map') else data_type


def warn_of_new_fields(database: Database, spec: Input, input_format: Format) -> None:
    """Call this while the batch is in the database's input files."""
    if len(_reported) >= REPORTED_MAX:
        return
    for path in new_fields(database, spec, input_format, 2 * REPORTED_MAX):
        field = f'{".".join(path)} of {spec.name}'
        remedy = f'{path[0]}=JSON' if len(path) > 1 else f'{spec.name}.{path[0]}=VARCHAR'
        if len(_reported) < REPORTED_MAX:
            _reported.add(field)
            warn(
                f'new field {field}',
                f'the results lack the field {field}, because its first rows did not have it. '
                f'To read it, declare a type such as {remedy}',
            )


def new_fields(database: Database, spec: Input, input_format: Format, limit: int) -> list[list[str]]:
    """The paths of the batch's fields that are not known, up to a limit. The batch is in the database's files."""
    if not spec.known_fields:
        return []
    known = {name: parse_type(kind) for name, kind in spec.known_fields.items()}
    if isinstance(input_format, Csv):
        return [[name] for name in [*input_format.columns, *dict(input_format.constants)] if name not in known]
    if isinstance(input_format, CopyText):
        return [[name] for name in input_format.types if name not in known]
    if not isinstance(input_format, JsonLines):
        return []
    lines = f'read_ndjson_objects({database.lines}, ignore_errors = true)'
    row = "json_extract(json, '$.after')" if isinstance(input_format, Changes) else 'json'
    paths = f'SELECT unnest({_unknown(row, ("struct", known), ())})::VARCHAR AS path FROM {lines}'
    # In the order of their appearance, which is the same wherever a batch ends. Numbering takes a single thread.
    ordered = f'SELECT path FROM (SELECT path, row_number() OVER () AS n FROM ({paths})) GROUP BY 1 ORDER BY min(n)'
    found = database.texts(f'SELECT DISTINCT path FROM ({paths}) LIMIT 2')
    if len(found) > 1:
        found = database.texts(f'{ordered} LIMIT {limit}')
    return [json.loads(path) for (path,) in found]


def _unknown(value: str, data_type: DataType, prefix: Path, depth: int = 0) -> str:
    """An expression for the paths, as JSON, of the fields in `value` that its type lacks.

    It descends only as far as the type does. DuckDB's `json_structure` fails on a deeply nested value.
    """
    name = f'value{depth}'
    if items := {'list': '$[*]', 'map': '$.*'}.get(data_type[0]):
        each = _unknown(name, data_type[-1], prefix, depth + 1)
        return f"flatten(list_transform(json_extract({value}, '{items}'), lambda {name}: {each}))"
    tree = dict(tree_of(data_type))
    structs = [path for path, kind in tree.items() if kind[0] == 'struct']
    own = []
    for n, path in enumerate(structs, 1):
        keys = f'list_filter({name}[{n}], lambda key: NOT list_contains([{commas(map(literal, tree[path][1]))}], key))'
        own.append(f'list_transform({keys}, lambda key: to_json([{commas(map(literal, prefix + path), "key")}]))')
    inner = (
        _unknown(f'json_extract({value}, {json_pointer(*path)})', kind, prefix + path, depth + 1)
        for path, kind in tree.items()
        if kind[0] in ('list', 'map') and _wider(kind) != kind
    )
    found = naming(f'json_keys({value}, {pointers(structs)})', name, f'flatten([{commas(own)}])')
    return f'flatten([{commas(found, inner)}])'
