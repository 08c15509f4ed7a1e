"""Finds the fields of a batch that the table's first rows lacked, and that the results would lack too.

This matters only if the results would show such a field, as with `SELECT *`. To find that out, the compiler tries the
query on a `widened` table. If the extra field shows, it puts the table's `known_fields` into the plan.
"""

from __future__ import annotations

import json
from collections.abc import Collection

from ..._warnings import note
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.text import commas, json_pointer, literal
from ..duckdb.types import DataType
from ..plan import Input, Table
from .conversion import Path, naming, pointers, tree_of
from .input_formats import Changes, CopyText, Csv, Format, JsonLines

# Bounds the messages about objects whose keys are data.
REPORTED_MAX = 10
NEW_COLUMN = 'a field that the sample lacks'
# Among the known fields, it stands for all further columns, which the results would not show.
_ANY_OTHER = 'any other column'
_reported: set[str] = set()


def known_fields(table: Table, visible: Collection[str]) -> dict[str, str]:
    """The types to compare a batch with. A column whose new members would not be `visible` counts as any JSON."""
    known = {name: kind if name in visible else 'json' for name, kind in table.columns.items()}
    return known if NEW_COLUMN in visible else {**known, _ANY_OTHER: 'json'}


def shows_new_columns(spec: Input) -> bool:
    """Whether the results would change if the table gained a column."""
    return bool(spec.known_fields) and _ANY_OTHER not in spec.known_fields and not spec.is_closed


def growing_places(table: Table) -> list[str]:
    """`NEW_COLUMN`, and the columns whose objects may gain members. A declared type may omit some on purpose."""
    undeclared = (*table.inferred, *table.registered)
    return [NEW_COLUMN, *(name for name in undeclared if 'struct<' in table.columns[name])]


def widened(table: Table, places: Collection[str]) -> dict[str, DataType]:
    """The columns if each of these `growing_places` had another field."""
    types = {name: parse_type(kind) for name, kind in table.columns.items()}
    return {**types, **{name: _with_probe(types.get(name, ('string',))) for name in places}}


def _with_probe(data_type: DataType) -> DataType:
    if data_type[0] == 'struct':
        fields = {name: _with_probe(kind) for name, kind in data_type[1].items()}
        return 'struct', {**fields, NEW_COLUMN: ('string',)}
    return (*data_type[:-1], _with_probe(data_type[-1])) if data_type[0] in ('list', 'map') else data_type


def report_unlisted_fields(database: Database, spec: Input, input_format: Format) -> None:
    """For a table whose columns a schema file lists. Call this while the batch is in the database's input files."""
    for path in new_fields(database, spec, input_format, 2 * REPORTED_MAX) if len(_reported) < REPORTED_MAX else ():
        field = f'{".".join(path)} of {spec.name}'
        if len(_reported) < REPORTED_MAX:
            _reported.add(field)
            note(f'new field {field}', unlisted_field(field))


def lost_field(value: object, data_type: DataType) -> Path | None:
    """The path of the first field of a JSON value that its type lacks, and that is not null."""
    if data_type[0] == 'struct' and isinstance(value, dict):
        for name, member in value.items():
            if member is not None and data_type[1].keys().isdisjoint((name, _ANY_OTHER)):
                return (name,)
            if name in data_type[1] and (path := lost_field(member, data_type[1][name])):
                return (name, *path)
    elif data_type[0] in ('list', 'map') and isinstance(value, (list, dict)):
        items = value.values() if isinstance(value, dict) else value
        return next(filter(None, (lost_field(item, data_type[-1]) for item in items)), None)
    return None


def lost_field_problem(spec: Input, path: Path) -> str:
    declaration = f'{literal(path[0])}: {literal("JSON" if len(path) > 1 else "VARCHAR")}'
    return (
        f'the results would lack the field {".".join(path)}, because the first rows of {spec.name} did not have it; '
        f'to read it, write source(..., types := {{{declaration}}}) and run `rainstorm update JOB --from-now`, '
        'or else list the columns in the query'
    )


def gained_field_problem(spec: Input, path: Path) -> str:
    return (
        f'the results would lack the field {".".join(path)}, which the schema of {spec.name} has gained; '
        'start over with --restart to read it, or list the columns in the query'
    )


def unlisted_field(field: str) -> str:
    return f'the field {field} is not in the schema file, and is ignored; add it there to read it'


def new_fields(database: Database, spec: Input, input_format: Format, limit: int) -> list[list[str]]:
    """The paths of the batch's fields that are not known, up to a limit. The batch is in the database's files."""
    if not spec.known_fields or (_ANY_OTHER in spec.known_fields and isinstance(input_format, (Csv, CopyText))):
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
    found = database.texts(f'SELECT DISTINCT path FROM ({paths}) LIMIT 2')
    if len(found) > 1:
        # The order of appearance does not depend on where a batch ends. It takes a slower query, on a single thread.
        numbered = f'SELECT path, row_number() OVER () AS n FROM ({paths})'
        found = database.texts(f'SELECT path FROM ({numbered}) GROUP BY 1 ORDER BY min(n) LIMIT {limit}')
    return [json.loads(path) for (path,) in found]


def _unknown(value: str, data_type: DataType, prefix: Path, depth: int = 0) -> str:
    """An expression for the paths, as JSON, of the fields in `value` that its type lacks.

    It descends only as far as the type does. DuckDB's `json_structure` fails on a deeply nested value.
    """
    name = f'value{depth}'
    if data_type[0] in ('list', 'map'):
        items = '$[*]' if data_type[0] == 'list' else '$.*'
        each = _unknown(name, data_type[-1], prefix, depth + 1)
        return f"flatten(list_transform(json_extract({value}, '{items}'), lambda {name}: {each}))"
    tree = dict(tree_of(data_type))
    searches = [_unknown_keys(value, tree, prefix, name)]
    for path, kind in tree.items():
        is_collection_of_structs = kind[0] in ('list', 'map') and _with_probe(kind) != kind
        if is_collection_of_structs:
            member = f'json_extract({value}, {json_pointer(*path)})'
            searches.append(_unknown(member, kind, prefix + path, depth + 1))
    return f'flatten([{commas(searches)}])'


def _unknown_keys(value: str, tree: dict[Path, DataType], prefix: Path, name: str) -> str:
    """The part of `_unknown` for the structs in `tree`. One call of json_keys() lists the keys of all, as `name`."""
    structs = {path: kind[1] for path, kind in tree.items() if kind[0] == 'struct' and _ANY_OTHER not in kind[1]}
    if not structs:
        return '[]'
    searches = []
    for n, (path, fields) in enumerate(structs.items(), 1):
        is_known = f'list_contains([{commas(map(literal, fields))}], key)'
        new_keys = f'list_filter({name}[{n}], lambda key: NOT {is_known})'
        full_path = f'to_json([{commas(map(literal, prefix + path), "key")}])'
        searches.append(f'list_transform({new_keys}, lambda key: {full_path})')
    return naming(f'json_keys({value}, {pointers(structs)})', name, f'flatten([{commas(searches)}])')
