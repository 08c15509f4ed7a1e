"""Walks parsed JSON values along their type, and finds which of them a type does not hold."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from typing import Any

from ...duckdb.database import Database
from ...duckdb.types import DataType
from ...plan import Spelling
from ...read.conversion import Path, converted
from ...read.input_formats import JSON_LINES
from ...read.spellings import respelled
from ..profiles import Place

# Each value comes with the number of its row.
Values = Sequence[tuple[int, Any]]
SHAPES = {'struct': dict, 'map': dict, 'list': list}


def path_to(column: str, place: Place) -> Path:
    return column, *filter(None, place)


def type_at(data_type: DataType, place: Place) -> DataType | None:
    for name in place:
        if name is None and data_type[0] in ('list', 'map'):
            data_type = data_type[-1]
        elif data_type[0] == 'struct' and name in data_type[1]:
            data_type = data_type[1][name]
        else:
            return None
    return data_type


def with_type_at(data_type: DataType, place: Place, member: DataType) -> DataType:
    if not place:
        return member
    name = place[0]
    if name is None:
        return *data_type[:-1], with_type_at(data_type[-1], place[1:], member)
    return 'struct', {**data_type[1], name: with_type_at(data_type[1][name], place[1:], member)}


def places(data_type: DataType, values: Values, place: Place = ()) -> Iterator[tuple[Place, DataType, Values]]:
    """Each place that has values, with its type. An object precedes its members, which omit values of another shape."""
    values = [(row, value) for row, value in values if value is not None]
    if not values:
        return
    yield place, data_type, values
    if data_type[0] not in SHAPES:
        return
    shaped: Values = [(row, value) for row, value in values if isinstance(value, SHAPES[data_type[0]])]
    if data_type[0] == 'struct':
        for name, member in data_type[1].items():
            yield from places(member, [(row, value.get(name)) for row, value in shaped], (*place, name))
        return
    items = []
    for row, value in shaped:
        items += [(row, item) for item in (value.values() if data_type[0] == 'map' else value)]
    yield from places(data_type[-1], items, (*place, None))


def text_of(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value)


def table_of(database: Database, values: Values) -> str:
    """Overwrites the database's input file. Returns a table with the `n`, `text` and `is_quoted` of each value."""
    lines = []
    for row, value in values:
        cells = {'n': row, 'text': text_of(value), 'is_quoted': isinstance(value, str)}
        lines.append(json.dumps(cells, ensure_ascii=False) + '\n')
    wanted: dict[str, DataType] = dict.fromkeys(('n', 'text', 'is_quoted'), ('string',))
    raw = JSON_LINES.read(database, [''.join(lines).encode(errors='replace')], wanted)
    number, text, is_quoted = raw.values
    return f'(SELECT {number} AS n, {text} AS text, {is_quoted}::BOOLEAN AS is_quoted FROM {raw.table})'


def misfits_in(database: Database, table: str, data_type: DataType, spelling: Spelling) -> list[tuple[int, str]]:
    """The row and the text of each value in such a table that a type does not hold."""
    value = converted(respelled('text', data_type, spelling), data_type, 'inferred')
    return [(int(row), text) for row, text in database.texts(f'SELECT n, text FROM {table} WHERE {value} IS NULL')]


def rows_of(values: Values) -> frozenset[int]:
    return frozenset(row for row, _ in values)
