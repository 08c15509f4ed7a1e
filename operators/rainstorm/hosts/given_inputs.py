"""Turns what a program passes to `collect()` or `test()` into paths or records."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..graph.nodes import Source


def is_path(value: Any) -> bool:
    return isinstance(value, (str, os.PathLike))


def input_of(source: Source, value: Any) -> list[str | list[Any]]:
    """Paths, or one list of records."""
    if source.function is not None and is_path(value):
        raise TypeError(f'the source {source.label} is a function, and reads no file; pass a list of records')
    if is_path(value):
        return [os.fspath(value)]
    records = _records(value)
    if records and all(isinstance(one, os.PathLike) for one in records):
        return list(map(os.fspath, records))
    if source.form.kind != 'lines' and records and all(isinstance(one, str) and os.path.isfile(one) for one in records):
        raise TypeError('collect() takes a list as records, but this one has file names; write collect(*names)')
    is_text = source.form.dialect is not None and not source.form.typed
    return [_as_rows(records) if is_text and all(hasattr(one, 'keys') for one in records) else records]


def _records(value: Any) -> list[Any]:
    if hasattr(type(value), 'columns'):
        from ..formats.frames import records_of

        return records_of(value)
    if not isinstance(value, Iterable) or isinstance(value, (bytes, Mapping)):
        raise TypeError(f'collect() takes paths, lists of records and data frames, not {type(value).__name__}')
    return list(value)


def _as_rows(records: list[Any]) -> list[Any]:
    """As in a CSV file, every row has all columns, and a missing value is empty text."""
    from ..formats.values import JsonWriter

    def cell(value: Any) -> str:
        if value is None or isinstance(value, str):
            return value or ''
        text = writer.text(value)
        return '' if text == 'null' else text[1:-1] if text[0] == '"' else text

    writer = JsonWriter()
    rows = [{str(name): cell(record[name]) for name in record.keys()} for record in records]
    empty = dict.fromkeys((name for row in rows for name in row), '')
    return [{**empty, **row} for row in rows]
