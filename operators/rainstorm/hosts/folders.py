"""Gives a query's table the columns of all files of its folder, its Hive partitions, and `filename`.

If `day=2026-01-01/a.parquet` has `id` as an int32, and another file has it as an int64, the table has an int64 `id` and
the column `day`. `facts` are what the engine reports about the source. A column in `Schema.guessed` may widen later.
"""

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
    from collections.abc import Collection, Mapping, Sequence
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
    for file_columns in facts.get('fileTypes', ()):
        for spelled, kind in file_columns:
            name = spelled if spelled in schema.columns else names[spelled.lower()]
            if kind != schema.columns[name]:
                schema.columns[name] = format_type(common_type(parse_type(schema.columns[name]), parse_type(kind)))
                differing[name] = None
    knows_all_files = facts.get('fileTypes') and not facts['follow']
    schema.guessed = list(dict.fromkeys([*schema.guessed, *differing]) if knows_all_files else schema.columns)


def add_logged_columns(schema: Schema, facts: Facts) -> None:
    """Add the columns and fields that the log of a Delta table declares, and none of its files has yet."""
    if schema.columns is None or schema.form != ROWS:
        return
    names = {name.lower(): name for name in schema.columns}
    for column in facts.get('logged', ()):
        if column['isPartition']:
            continue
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
    """Adds a column for each partition, with the type in the table's log, or else one inferred from its values."""
    if schema.columns is None or not facts.get('partitions'):
        return
    lines = ''.join(f'{json.dumps({name: value})}\n' for name, value in facts.get('partitionSample', ()))
    found, doubts = infer_columns(lines.encode(), CSV_OBJECTS) if lines else ({}, {})
    for name, value in facts.get('partitionSample', ()):
        if found.get(name) == 'double' and value and not _is_plain_number(value):  # such as the version 1.10
            found[name] = 'string'
            doubts[name] = value
    types = {name: kind for name, kind in found.items() if kind.startswith(('date', 'timestamp', 'double'))}
    for column in facts.get('logged', ()):
        if column['type'] != 'binary':
            types[column['name']] = column['type']

    for partition in facts['partitions']:
        name = partition['name']
        kind = types.get(name, 'int64' if partition['isInteger'] else 'string')
        schema.columns[name] = 'int64' if kind.startswith('int') else kind
        schema.guessed = [*schema.guessed, name]
        schema.plain = [column for column in schema.plain if column != name]
        if name not in types and kind == 'string' and doubts.get(name):
            schema.doubts = {**schema.doubts, name: doubts[name]}
        if kind != 'string' and not partition['isInteger']:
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
    text_gives_same_values = sorts_alike or (uses.is_only_copied and not uses.strings)
    is_stored_as_time = kind != 'double' and node.result_readers and node.result_readers.write_parquet()
    if uses.misfits or (text_gives_same_values and not (is_declared or is_stored_as_time)):
        schema.columns[name] = 'string'
        other_kind = kind
    else:
        other_kind = 'string'

    # In JSON and CSV results, a date looks just like its text.
    looks_like_text = kind == 'date' and not (node.result_readers and node.result_readers.see_types())
    shows = 'never' if uses.misfits or is_declared or looks_like_text else 'in types'
    schema.choices = {**(schema.choices or {}), name: Choice(kind=other_kind, doubts={}, shows=shows)}


def _is_plain_number(text: str) -> bool:
    """Whether a double has the same digits."""
    return bool(re.fullmatch(r'-?[\d.]+', text)) and repr(float(text)) in (text, f'{text}.0')


def add_filename(table: TableInput, schema: Schema, facts: Facts) -> bool:
    """Gives a table the column `filename`. False if it has a column of that name, or its rows cannot get one.

    `Schema.filename` becomes the path of a single file, or '' if the engine must add the name to each row.
    """
    is_named_source = isinstance(table.origin, Source) and table.origin.is_named
    if not (is_named_source and facts.get('path') and facts['isSole']):
        return False
    may_have_column = not schema.columns or FILENAME in map(str.lower, schema.columns)
    if schema.filename is not None or may_have_column:
        return False
    if not facts['isFolder']:  # a later row may have such a field, so the engine searches for it first
        schema.filename = facts['path'] if FILENAME in facts['searched'] else None
    elif not (table.has_lines or schema.has_values) and schema.form == ROWS:
        schema.filename = ''
        schema.columns = {**(schema.columns or {}), FILENAME: 'string'}
    return schema.filename is not None


def warnings_of_missing(fields: Mapping[str, Collection[str]], read: Sequence[str]) -> list[str]:
    """Warnings about files that lack a column in `read`. `fields` has the lowercase names in each sampled file."""
    warnings = []
    for file, names in fields.items():
        missing = [column for column in read if column.lower() not in names]
        if names and missing:
            warnings.append(f'{file} has no column {", ".join(missing)}, so its rows have null there')
    return warnings[:NAMED_FILES_MAX]
