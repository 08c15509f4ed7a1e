"""Helpers for a query that reads a PostgreSQL view and keeps it up to date.

The view is *expanded*: its definition becomes part of the query, which then follows the tables behind it
(`graph/followed_views.py`). Its results may have no key, in which case the sink deletes old rows by all their
values.
"""

from __future__ import annotations

import json

from ...sql.api import Meaning, Table

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ...graph.query import Query

_DECODER = json.JSONDecoder()
_BEFORE = b',"before":'
_AFTER = b',"after":'


def view_tables(node: Query) -> dict[str, Table]:
    """The result of each view, as the rest of the query sees it."""
    if not node.expansion:
        return {}
    tables = {}
    for name, view in node.expansion.views.items():
        columns = {column['name']: column['type'] for column in view['columns']}
        meanings = {}
        for column, fields in view['meanings'].items():
            meanings[column] = Meaning.from_json(fields).of_column(columns[column])
        tables[name] = Table(columns, followed=True, meanings=meanings)
    return tables


def rows_of_changes(changes: bytes) -> tuple[list[bytes], list[bytes]]:
    """The old and the new rows in lines of `op`, `before` and `after`, with their text unchanged."""
    old_rows = []
    new_rows = []
    for line in changes.split(b'\n')[:-1]:
        images = line[line.index(_BEFORE) + len(_BEFORE) : -1]  # OLD,"after":NEW
        if line.startswith(b'{"op":"insert"'):
            new_rows.append(images[len(b'null' + _AFTER) :])
        elif line.startswith(b'{"op":"delete"'):
            old_rows.append(images[: -len(_AFTER + b'null')])
        else:
            # Parsing finds the end of the old row. In Latin-1, an offset in characters is also one in bytes.
            _, end = _DECODER.raw_decode(images.decode('latin-1'))
            old_rows.append(images[:end])
            new_rows.append(images[end + len(_AFTER) :])
    return old_rows, new_rows
