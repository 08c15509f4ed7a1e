"""Finds CSV rows whose values may not be in their columns: those with a surplus or missing field, or a stray quote."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from ..._patterns import lazy_pattern
from ..._rows import Row, short_row_problem, surplus_row
from ...formats.stray_quotes import joined_lines, stray_quote_problem
from ...graph.query import TableInput
from ...sql.api import SqlError
from ..context import UnsupportedError

_FENCE = lazy_pattern(r'`{3,} ?\w* *')


def is_fence(row: Row) -> bool:
    """Whether a row is a line of Markdown around the table. A single column could have such a value."""
    return None in row and len(row) > 1 and row[1] is None and bool(_FENCE.fullmatch(str(row[0])))


def check_header(names: Sequence[str]) -> None:
    """Raises SqlError."""
    if names and _FENCE.fullmatch(names[0]):
        raise SqlError(f"a CSV file has the Markdown fence {names[0]} as its header; use csv(..., comment := '`')")


def check_file_columns(table: TableInput, read: Sequence[str]) -> None:
    """For the CSV files that have been read so far. Raises UnsupportedError."""
    headers = table.dialect.headers if table.dialect else {}
    if problem := missing_column(headers, read, table.optional):
        raise UnsupportedError(problem)


def missing_column(headers: Mapping[tuple[str, ...], str], read: Sequence[str], optional: Collection[str]) -> str:
    """Without the engine, applies the rule of `connectors/text/file-columns.ts`. Returns the problem, or ''.

    `headers` has each list of columns, in reading order, with a file that has it.
    """
    if len(headers) < 2 or '*' in optional:
        return ''
    files = [(file, names, set(map(str.lower, names))) for names, file in headers.items()]
    for column in read:
        if column.lower() in map(str.lower, optional):
            continue
        having = [n for n, (_, _, own) in enumerate(files) if column.lower() in own]
        for n, (file, names, own) in enumerate(files if having else ()):
            if n not in having and (n > having[0] or not own <= files[having[0]][2]):
                return (
                    f'{file} has no column {column}, unlike other files of its source (its columns are '
                    f"{', '.join(names)}); correct the file, or read null there with "
                    f"source(..., optional := ['{column}'])"
                )
    return ''


def check_row(row: Row, is_quote_declared: bool, pads: bool = False) -> None:
    """Raises ValueError if the row must not be read."""
    if row._surplus > 0:
        noun = 'fields' if row._surplus > 1 else 'field'
        raise ValueError(
            f'the row has {row._surplus} more {noun} than its file has columns; '
            'quote a value that contains the delimiter, or read a log with lines()'
        )
    if row._surplus < 0 and not pads:
        raise ValueError(short_row_problem(row, 'null_padding := true'))
    if not is_quote_declared and (lines := joined_lines(row)):
        raise ValueError(stray_quote_problem(lines, 'quote := '))


def retried_row(record: object, columns: Collection[str], partitions: Collection[str] = ()) -> object:
    """The row of a dead letter that holds a JSON object, in which a surplus field is named by its position.

    A missing field is null there, and an empty one is ''.
    """
    fields = dict(zip(record._names, record)) if isinstance(record, Row) and not record._surplus else record
    if isinstance(record, str):
        with suppress(ValueError):  # the query reports it
            fields = json.loads(record)
    if not isinstance(fields, dict):
        return record
    surplus = sum(name.rstrip('_') == str(place) and name not in columns for place, name in enumerate(fields))
    missing = sum(value is None for name, value in fields.items() if name not in partitions)
    return surplus_row(tuple(fields), fields.values(), surplus or -missing)
