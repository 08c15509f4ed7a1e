"""Probes for values where the sample had none: in new fields, and in paths that were always null."""

from __future__ import annotations

import json

from ....formats.data_types import parse_type
from ...duckdb.text import literal
from ...read.conversion import Path, converted, is_nested, naming
from ...read.empty_columns import MARKERS, first_value_conditions, has_value, null_paths
from ...read.input_formats import Changes, CopyText, Csv, JsonLines
from ...read.json_lines import parse_line
from ...read.members import column_of_path
from ...read.new_fields import lost_field, new_fields
from ..profiles import FIRST_VALUE, NEW_FIELD, OTHER_CASE, Profiles, Reading, Value, key_of, path_of, seen
from ..running import RunningTable
from ..thresholds import FIELDS_MAX, MANY_KEYS
from .commas import first_comma_kind
from .raw_batch import RawBatch


def is_open(table: RunningTable) -> bool:
    """Whether a new field is added. A table that has grown to the limit has data in the names of its fields."""
    return table.abilities.can_add_fields and _room(table) > 0


def _room(table: RunningTable) -> int:
    # Commas separate the members of a nested type.
    return FIELDS_MAX - sum(1 + kind.count(',') for kind in table.spec.known_fields.values())


def unknown_fields(batch: RawBatch) -> Profiles:
    """Finds only those that the results would show, as with `SELECT *`. Each value has the key of such a path."""
    if not is_open(batch.table):
        return {}
    paths = new_fields(batch.database, batch.spec, batch.format, _room(batch.table))
    known = batch.spec.known_fields
    found = {}
    for name in dict.fromkeys(path[0] for path in paths):
        own = [tuple(path) for path in paths if path[0] == name]
        tests = [f'contains(value, {literal(_json_key(path[-1]))})' for path in own if len(path) > 1]
        # The query may rely on an existing struct, so that does not readily become a map.
        struct_keys = MANY_KEYS if name in known and 'map<' not in known[name] else 0
        shown = batch.shown(name, ' OR '.join(tests) or 'true', struct_keys)
        values = [Value(NEW_FIELD, n, key_of(path)) for n, path in enumerate(own)]
        found[name] = seen(NEW_FIELD, values, [Reading(0, NEW_FIELD, shown=shown)])
    return found


def rows_with_lost_fields(batch: RawBatch) -> dict[int, Path]:
    """The rows that have a value in a field which the results should show, but for which the table has no place."""
    known = {name: parse_type(kind) for name, kind in batch.spec.known_fields.items()}
    if isinstance(batch.format, (Csv, CopyText)):
        names = [name for (name,) in new_fields(batch.database, batch.spec, batch.format, FIELDS_MAX)]
        return {row: (name,) for name in reversed(names) for row in _rows_with_text(batch, name)}
    found = {}
    for row, line in enumerate(batch.lines()):
        value = parse_line(line)
        if path := lost_field(value.get('after') if isinstance(batch.format, Changes) else value, ('struct', known)):
            found[row] = path
    return found


def _rows_with_text(batch: RawBatch, name: str) -> list[int]:
    """An empty string is a value in a database's rows, so the column is not read as JSON."""
    column = batch.column(name, ('string',))
    return [row for (row,) in batch.database.rows(f'SELECT n FROM {column} WHERE value IS NOT NULL')]


def other_cases(batch: RawBatch) -> Profiles:
    """Finds the members that only the query has named, and that the batch may spell in another case."""
    found = {}
    for name, column in batch.table.types.columns.items():
        if not (column.has_named_members and name in batch.spec.columns):
            continue
        members: set[str] = set()
        for path in null_paths(batch.table.known_type(name), name):
            members.update(path_of(path)[1:])
        readings = []
        for rank, key in enumerate(sorted(map(_json_key, members))):
            if any(_has_other_case(block, key.encode()) for block in batch.blocks):
                shown = batch.shown(name, f'contains(lower(value), lower({literal(key)}))')
                readings.append(Reading(rank, OTHER_CASE, example=key, shown=shown))
        if readings:
            found[name] = seen(OTHER_CASE, readings=readings)
    return found


def first_values(batch: RawBatch) -> Profiles:
    """Each value has the key of a path that was empty, and has something other than null in the staged rows."""
    if not (batch.table.empty and isinstance(batch.format, (Csv, JsonLines))):
        return {}
    conditions = first_value_conditions(batch.spec, batch.table.empty)
    with_values = batch.met(conditions)
    # A value that does not fit is staged as null, so the conditions have missed it.
    unfit = {rejection.column for rejection in batch.staged.rejections.values() if rejection.is_misfit}
    found = {}
    for name in dict.fromkeys(map(column_of_path, conditions)):
        values = [Value(FIRST_VALUE, text=key) for key in with_values if column_of_path(key) == name]
        if values or name in unfit:
            commas = first_comma_kind(batch, name)
            shown = None if commas else batch.shown(name, _may_be_first_value(batch.table, name))
            found[name] = seen(FIRST_VALUE, values, [Reading(0, FIRST_VALUE, commas=commas, shown=shown)])
    return found


def _may_be_first_value(table: RunningTable, name: str) -> str:
    """An SQL condition that the raw `value` of a column may have something at one of its empty paths."""
    kind = table.type_of(name)
    if not is_nested(kind):
        return f"""trim(value::VARCHAR, '"') NOT IN ({MARKERS})"""
    typed = converted('value', kind, table.spec.type_origin(name))
    is_filled = has_value('typed', kind, null_paths(table.known_type(name), name))
    return naming(typed, 'typed', f'typed IS NULL OR {is_filled}')


def _json_key(name: str) -> str:
    return json.dumps(name, ensure_ascii=False)


def _has_other_case(block: bytes, key: bytes) -> bool:
    return block.lower().count(key.lower()) != block.count(key)
