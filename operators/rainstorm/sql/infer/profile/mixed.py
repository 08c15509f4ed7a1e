"""Probes for JSON values of another kind in a path that holds anything: objects or numbers in text, scalars in JSON.

A string such as "[1]" looks like an array once it has been read as text. So the conditions on typed rows find only
suspects, for which the batch is read again. Searching its bytes first often saves that.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from functools import partial

from ...._patterns import lazy_pattern
from ...duckdb.optimizers import keeping_order
from ...duckdb.types import DataType
from ...read.conversion import Path, converted, naming
from ...read.input_formats import Format, has_bare_values
from ...read.members import any_member, collections_around, paths_to, type_at_path, with_members
from ...uses.column_uses import Uses
from ..profiles import (
    DOCUMENT,
    NESTED,
    NUMBER,
    OUTRANKED,
    REFUSED,
    SCALAR,
    TOLERATED,
    Profiles,
    Value,
    having,
    key_of,
    marked,
    merge,
    path_of,
    seen,
)
from ..running import RunningTable
from .empty_objects import parsed_lines, values_at
from .raw_batch import RawBatch

# No writer escapes a character in such a key, so it can be found in the bytes of a batch.
_SIMPLE_KEY = lazy_pattern(r'[\w @.-]+', re.ASCII)


def mixed_conditions(table: RunningTable, input_format: Format) -> dict[Path, str]:
    """For each path to watch, a condition that a typed row may have a value of the other shape there."""
    conditions: dict[Path, str] = {}
    for position, name in enumerate(table.spec.columns if has_bare_values(input_format) else ()):
        if name not in table.plain:
            continue
        column_type = table.type_of(name)
        for path in paths_to(column_type, 'string', (name,)):
            if not _has_documents(table, key_of(path)):
                # Each mention of a wide struct slows down planning, so its members get the rougher test.
                is_member = len(path) > 1 and _is_searchable(column_type, path)
                test = _is_nested if is_member else _spells_nested_value
                conditions[path] = any_member(f'c{position}', column_type, path[1:], test)
        for path in paths_to(column_type, 'json', (name,)):
            uses = table.uses.of(column_type, path)
            if uses.only_as_text or uses.may_misread_quotes or (uses.as_json and not uses.expects_json):
                conditions[path] = any_member(f'c{position}', column_type, path[1:], partial(_is_misread, uses))
    return {path: condition for path, condition in conditions.items() if not table.has(key_of(path), TOLERATED)}


def _has_documents(table: RunningTable, key: str) -> bool:
    """Each string of such a path would be a suspect. But rejecting a row needs the route that suspects take."""
    return table.has(key, DOCUMENT) and not table.has(key, REFUSED)


def objects_among_documents(batch: RawBatch) -> Profiles:
    table = batch.table
    keys = [key for key, _ in having(table.profiles, DOCUMENT) if _has_documents(table, key)]
    return _objects_at(batch, [path_of(key) for key in sorted(keys) if not table.has(key, TOLERATED)])


def other_shapes(batch: RawBatch) -> Profiles:
    if not batch.staged.is_lenient:
        return {}
    table = batch.table
    conditions = mixed_conditions(table, batch.format)
    suspects = batch.met(conditions)
    texts = [path for path in suspects if type_at_path(table.type_of(path[0]), path[1:]) == ('string',)]
    scalars = {}
    for path in suspects:
        if path not in texts:
            rows = batch.database.rows(f'SELECT rowid FROM staged WHERE {conditions[path]}')
            scalars[key_of(path)] = seen(SCALAR, (Value(SCALAR, row) for (row,) in rows))
    return merge(
        _objects_at(batch, texts),
        scalars,
        marked((key_of(path) for path in texts if _is_searchable(table.type_of(path[0]), path)), DOCUMENT),
    )


def _objects_at(batch: RawBatch, paths: Iterable[Path]) -> Profiles:
    found = {}
    for path in paths:
        if rows := _rows_with(batch, path, r'[{\[]', _is_nested):
            found[key_of(path)] = seen(NESTED, (Value(NESTED, row) for row in rows))
    return found


def numbers_in_text(batch: RawBatch) -> Profiles:
    """Looks only where the query would compare them alphabetically. First values have their own probe."""
    table = batch.table
    found = {}
    for path in table.query.ordered_texts if table.types.profiles and has_bare_values(batch.format) else ():
        name = path[0]
        key = key_of(path)
        is_watched = name in table.guessed and key not in table.empty and not table.has(key, OUTRANKED)
        if not (is_watched and _rows_with(batch, path, r'[-\d]', _is_number)):
            continue
        column = parsed_lines({text for _, text in batch.texts(name, 'true')})
        members = values_at(column, table.type_of(name), path[1:], with_maps=True)
        if numbers := {str(member) for member in members if type(member) in (int, float)}:
            digits = frozenset(len(number.partition('.')[0]) for number in numbers)
            found[key] = seen(NUMBER, (Value(NUMBER, text=text) for text in numbers))._replace(digits=digits)
    return found


def _rows_with(batch: RawBatch, path: Path, start: str, test: Callable[[str], str]) -> list[int]:
    """The rows whose JSON at a text path passes a test. The pattern `start` matches the first character of that."""
    name = path[0]
    column_type = batch.table.type_of(name)
    if _is_searchable(column_type, path):
        pattern = re.compile(rf'"{re.escape(path[-1])}"\s*:\s*{start}'.encode())
        if not any(map(pattern.search, batch.blocks)):
            return []
    with_json = with_members(column_type, {path: ('json',)}, (name,))
    is_found = naming(converted('value', with_json), 'typed', any_member('typed', with_json, path[1:], test))
    with keeping_order(batch.database):
        return [n for (n,) in batch.database.rows(f'SELECT n FROM {batch.column(name, with_json)} WHERE {is_found}')]


def _is_searchable(column_type: DataType, path: Path) -> bool:
    """Whether a key precedes each value at the path. The items of a list have none."""
    return _SIMPLE_KEY.fullmatch(path[-1]) is not None and not collections_around(column_type, path[1:])


def _is_number(value: str) -> str:
    return f'(unicode({value}) BETWEEN {ord("-")} AND {ord("9")})'


def _is_nested(value: str) -> str:
    """The codes of `[` and `{` differ only in the bit 32."""
    return f'((unicode({value}) | 32) = {ord("{")})'


def _is_misread(uses: Uses, value: str) -> str:
    """A condition for a JSON value that the query would read differently as text."""
    if uses.only_as_text:
        return f'NOT {_is_nested(value)}'
    if uses.may_misread_quotes:
        return f"""prefix({value}, '"')"""
    return f"""CASE WHEN prefix({value}, '"{{') OR prefix({value}, '"[') THEN json_valid({value}->>'$') END"""


def _spells_nested_value(text: str) -> str:
    return f'CASE WHEN {_is_nested(text)} THEN json_valid({text}) END'
