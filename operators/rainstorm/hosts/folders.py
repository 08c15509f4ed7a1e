"""Gives a query's table the columns of all files of its folder, its Hive partitions, and `filename`.

If `day=2026-01-01/a.parquet` has `id` as an int32, and another file has it as an int64, the table has an int64 `id` and
the column `day`. `facts` are what the engine reports about the source. A guessed column may widen later.
"""

from __future__ import annotations

import json
import re

from ..formats.data_types import format_type, parse_type
from ..graph.nodes import Source
from ..graph.query import ROWS
from ..sql.api import (
    CSV_OBJECTS,
    FILENAME,
    Alternative,
    common_type,
    infer_columns,
    named_members,
    text_uses,
    with_alternative,
    with_guessed,
    with_partition,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..formats.data_types import DataType
    from ..graph.query import Query, TableInput
    from ..runtime.query.schema import Schema
    from ..sql.api import Input

    Facts = Mapping[str, Any]


def unite_schemas(schema: Schema, facts: Facts) -> None:
    """Widen the columns of a Parquet folder to the types in all its files. One that may still differ is a guess."""
    columns = dict(schema.types.kinds)
    names = {name.lower(): name for name in columns}
    differing: dict[str, None] = {}
    for file_columns in facts.get('fileTypes', ()):
        for spelled, kind in file_columns:
            name = spelled if spelled in columns else names[spelled.lower()]
            if kind != columns[name]:
                columns[name] = format_type(common_type(parse_type(columns[name]), parse_type(kind)))
                differing[name] = None
    knows_all_files = facts.get('fileTypes') and not facts['follow']
    schema.take_columns(columns)
    schema.types = with_guessed(schema.types, {*schema.types.guessed, *differing} if knows_all_files else columns)


def use_logged_columns(schema: Schema, facts: Facts) -> None:
    """Gives a Delta table the columns and fields that its log declares, even if none of its files has them yet.

    Files may have further columns that are not part of the table, such as row ids and `_change_type`.
    """
    if schema.columns is None or schema.form != ROWS or not facts.get('logged'):
        return
    logged = {column['name'].lower() for column in facts['logged']}
    columns = {name: kind for name, kind in schema.columns.items() if name.lower() in logged}
    names = {name.lower(): name for name in columns}
    for column in facts['logged']:
        if column['isPartition']:
            continue
        name = names.get(column['name'].lower(), column['name'])
        own = parse_type(columns.get(name, 'null'))
        columns[name] = format_type(_with_fields(own, parse_type(column['type'])))
    schema.take_columns(columns)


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
        doubt = doubts.get(name, '') if name not in types and kind == 'string' else ''
        schema.types = with_partition(schema.types, name, 'int64' if kind.startswith('int') else kind, doubt)
        if kind != 'string' and not partition['isInteger']:
            _add_choice_of_text(node, schema, facts, name)


def _add_choice_of_text(node: Query, schema: Schema, facts: Facts, name: str) -> None:
    """A partition of fractions, dates or timestamps is text if that changes no value, or if the query needs text."""
    kind = schema.types.kinds[name]
    readers = node.result_readers
    uses = text_uses(node.text, name, kind, schema.types.kinds)
    values = [value for partition, value in facts.get('partitionSample', ()) if partition == name and value]
    # Dates and times that are all spelled alike compare as their text does.
    spellings = {re.sub(r'\d', '0', text) for text in (*values, *uses.strings)}
    sorts_alike = kind in ('date', 'timestamp') and len(spellings) == 1
    is_only_copied = uses.is_only_copied and not uses.strings and not (readers and readers.include_query())
    is_declared = any(column['name'] == name for column in facts.get('logged', ()))
    is_stored_as_time = kind != 'double' and readers and readers.write_parquet()
    is_text = uses.misfits or ((sorts_alike or is_only_copied) and not (is_declared or is_stored_as_time))
    chosen, other = ('string', kind) if is_text else (kind, 'string')
    schema.types = with_alternative(with_partition(schema.types, name, chosen, doubt=''), name, Alternative(other, {}))


def _is_plain_number(text: str) -> bool:
    """Whether a double has the same digits."""
    return bool(re.fullmatch(r'-?[\d.]+', text)) and repr(float(text)) in (text, f'{text}.0')


def add_filename(table: TableInput, schema: Schema, facts: Facts) -> None:
    """Gives a table the column `filename`, unless it has a column of that name, or its rows cannot get one.

    `Schema.filename` becomes the path of a single file, or '' if the engine must add the name to each row.
    """
    is_named_source = isinstance(table.origin, Source) and table.origin.is_named
    if not (is_named_source and facts.get('path') and facts['isSole']):
        return
    may_have_column = not schema.columns or FILENAME in map(str.lower, schema.columns)
    if schema.filename is not None or may_have_column:
        return
    if not facts['isFolder']:  # a later row may have such a field, so the engine searches for it first
        schema.filename = facts['path'] if FILENAME in facts['searched'] else None
    elif not schema.has_values and schema.form == ROWS:
        schema.filename = ''
        schema.take_columns({**schema.types.kinds, FILENAME: 'string'})


def file_columns(sql: str, table: TableInput, spec: Input, is_read: bool, facts: Facts) -> dict[str, Any]:
    """How the columns of a file may differ from those of the others (`connectors/text/file-columns.ts`).

    `is_read` is false if the query only counts the rows.
    """
    first, *others = [[name for name, _ in columns] for columns in facts.get('fileTypes') or [()]]
    may_lack_any = facts.get('isFolder') and (not is_read or facts.get('logged'))  # a table's log declares its columns
    members = {
        'optional': ['*'] if may_lack_any else table.optional,
        'members': named_members(sql, spec.columns) if facts.get('isFolder') and not facts.get('types') else [],
        'later': sorted({name for columns in others for name in columns}.difference(first)),
        'ignoresNew': bool(facts.get('isFolder') and facts.get('types')) and (spec.is_closed or not spec.known_fields),
    }
    return {name: value for name, value in members.items() if value}
