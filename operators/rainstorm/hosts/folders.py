"""Makes the columns of a folder the union of those of its files, with its Hive partitions and `filename`."""

from __future__ import annotations

import json
import re

from ..formats.data_types import format_type, parse_type
from ..graph.nodes import Source
from ..graph.query import ROWS
from ..runtime.query.schema import Choice
from ..sql.api import CSV_OBJECTS, FILENAME, common_type, infer_columns, text_uses

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence
    from typing import Any

    from ..formats.data_types import DataType
    from ..graph.query import Query, TableInput
    from ..runtime.query.schema import Schema

    Facts = Mapping[str, Any]

NAMED_FILES_MAX = 10


def unite_schemas(schema: Schema, facts: Facts) -> None:
    """Widen the columns of a Parquet folder to the types in all its files. One that may still differ is a guess."""
    assert schema.columns is not None
    names = {name.lower(): name for name in schema.columns}
    differing: dict[str, None] = {}
    for spelled, kind in (column for file in facts.get('fileTypes', ()) for column in file):
        name = spelled if spelled in schema.columns else names[spelled.lower()]
        if kind != schema.columns[name]:
            schema.columns[name] = format_type(common_type(parse_type(schema.columns[name]), parse_type(kind)))
            differing[name] = None
    is_complete = facts.get('fileTypes') and not facts['follow']
    schema.guessed = list(dict.fromkeys([*schema.guessed, *differing]) if is_complete else schema.columns)


def add_logged_columns(schema: Schema, facts: Facts) -> None:
    """Add the columns and fields that the log of a Delta table declares, and none of its files has yet."""
    if schema.columns is None or schema.form != ROWS:
        return
    names = {name.lower(): name for name in schema.columns}
    for column in (one for one in facts.get('logged', ()) if not one['isPartition']):
        name = names.get(column['name'].lower(), column['name'])
        own = parse_type(schema.columns.get(name, 'null'))
        schema.columns[name] = format_type(_with_fields(own, parse_type(column['type'])))


def _with_fields(own: DataType, logged: DataType) -> DataType:
    if own[0] == logged[0] == 'struct':
        fields = {name: _with_fields(own[1].get(name, ('null',)), kind) for name, kind in logged[1].items()}
        return 'struct', {**own[1], **fields}
    if own[0] == logged[0] and own[0] in ('list', 'map'):
        return (own[0], *map(_with_fields, own[1:], logged[1:]))
    return logged if own[0] == 'null' else own


def add_partitions(node: Query, schema: Schema, facts: Facts) -> None:
    if schema.columns is None or not facts.get('partitions'):
        return
    lines = ''.join(f'{json.dumps({name: value})}\n' for name, value in facts.get('partitionSample', ()))
    found, doubts = infer_columns(lines.encode(), CSV_OBJECTS) if lines else ({}, {})
    for name, value in facts.get('partitionSample', ()):
        if found.get(name) == 'double' and value and not _is_plain_number(value):  # such as the version 1.10
            found[name], doubts[name] = 'string', value
    guessed = {name: kind for name, kind in found.items() if kind.startswith(('date', 'timestamp', 'double'))}
    types = {**guessed, **{one['name']: one['type'] for one in facts.get('logged', ()) if one['type'] != 'binary'}}
    for one in facts['partitions']:
        name = one['name']
        kind = types.get(name, 'int64' if one['isInteger'] else 'string')
        schema.columns[name] = 'int64' if kind.startswith('int') else kind
        schema.guessed = [*schema.guessed, name]
        schema.plain = [column for column in schema.plain if column != name]
        if name not in types and kind == 'string' and doubts.get(name):
            schema.doubts = {**schema.doubts, name: doubts[name]}
        if kind != 'string' and not one['isInteger']:
            _add_choice_of_text(node, schema, facts, name)


def _add_choice_of_text(node: Query, schema: Schema, facts: Facts, name: str) -> None:
    """Partitions were text in an earlier release. One stays text if the query needs that, or it changes no value."""
    assert schema.columns is not None
    kind = schema.columns[name]
    uses = text_uses(node.text, name, kind, schema.columns)
    values = [value for partition, value in facts.get('partitionSample', ()) if partition == name and value]
    # Dates and times that are all spelled alike compare as their text does.
    spellings = {re.sub(r'\d', '0', text) for text in (*values, *uses.strings)}
    sorts_alike = kind in ('date', 'timestamp') and len(spellings) == 1
    is_declared = any(column['name'] == name for column in facts.get('logged', ()))
    is_hidden = kind == 'date' and not (node.result_readers and node.result_readers.see_types())
    is_text = bool(uses.misfits) or (not is_declared and (sorts_alike or (uses.is_only_copied and not uses.strings)))
    shows = 'never' if uses.misfits or is_declared or is_hidden else 'in types'
    schema.columns[name], other = ('string', kind) if is_text else (kind, 'string')
    schema.choices = {**(schema.choices or {}), name: Choice(other, {}, shows)}


def _is_plain_number(text: str) -> bool:
    """Whether a double has the same digits."""
    return bool(re.fullmatch(r'-?[\d.]+', text)) and repr(float(text)) in (text, f'{text}.0')


def add_filename(table: TableInput, schema: Schema, facts: Facts) -> bool:
    """False if the table has a column of that name, or its rows cannot get one."""
    is_named = isinstance(table.origin, Source) and table.origin.is_named and facts.get('path') and facts['isSole']
    if not is_named or schema.filename is not None or FILENAME in map(str.lower, schema.columns or [FILENAME]):
        return False
    if not facts['isFolder']:  # a later row may have such a field, so the engine searches for it first
        schema.filename = facts['path'] if FILENAME in facts['searched'] else None
    elif not (table.has_lines or schema.has_values) and schema.form == ROWS:
        schema.filename, schema.columns = '', {**(schema.columns or {}), FILENAME: 'string'}
    return schema.filename is not None


def warnings_of_missing(fields: Mapping[str, Collection[str]], read: Sequence[str]) -> Iterator[str]:
    """`fields` has the names in each sampled file."""
    missing = {file: [one for one in read if one.lower() not in names] for file, names in fields.items() if names}
    for file, columns in [one for one in missing.items() if one[1]][:NAMED_FILES_MAX]:
        yield f'{file} has no column {", ".join(columns)}, so its rows have null there'
