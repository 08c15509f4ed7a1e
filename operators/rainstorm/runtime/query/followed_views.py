"""What differs for a query that follows a PostgreSQL view (`graph/followed_views.py`)."""

from __future__ import annotations

import json
from time import time_ns

from ..._errors import NarrowTypesError
from ...sql.api import Meaning, Table

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ...graph.query import Query

_DECODER = json.JSONDecoder()
_BEFORE = b',"before":'
_AFTER = b',"after":'


def view_tables(node: Query) -> dict[str, Table]:
    """The result of each view, as the rest of the query sees it."""
    tables = {}
    for name, view in node.expansion.views.items() if node.expansion else ():
        columns = {column['name']: column['type'] for column in view['columns']}
        meanings = {
            column: Meaning.from_json(fields).of_column(columns[column]) for column, fields in view['meanings'].items()
        }
        tables[name] = Table(columns, followed=True, meanings=meanings)
    return tables


def view_failure(node: Query, cause: str, has_flushed: bool) -> NarrowTypesError:
    """Fails the job instead of rejecting a row, since a view without that row is nothing that PostgreSQL would return.

    A resumed job would meet the same change again, so this asks for a rebuild from a new snapshot. After the first
    flush that happens at once, because a later change, even in the same transaction, may have corrected the row.
    """
    assert node.expansion is not None
    names = ', '.join(dict.fromkeys(view['name'] for view in node.expansion.views.values()))
    problem = f'a row makes the query fail: {cause.rstrip(".")}'
    # The engine rebuilds unasked if a request has columns, and differs from the previous one.
    request = {'problem': problem, 'table': names, 'columns': [('row', str(time_ns()))] if has_flushed else []}
    advice = 'correct the row or the view, and run the same command again to rebuild the results'
    return NarrowTypesError(f'{names}: {problem}; {advice}', request)


def rows_of_changes(changes: bytes) -> tuple[list[bytes], list[bytes]]:
    """The old and the new rows in lines of `op`, `before` and `after`, with their text unchanged."""
    old_rows = []
    new_rows = []
    for line in changes.split(b'\n')[:-1]:
        images = line[line.index(_BEFORE) + len(_BEFORE) : -1]
        if line.startswith(b'{"op":"insert"'):
            new_rows.append(images[len(b'null' + _AFTER) :])
        elif line.startswith(b'{"op":"delete"'):
            old_rows.append(images[: -len(_AFTER + b'null')])
        else:
            end = _DECODER.raw_decode(images.decode('latin-1'))[1]  # which keeps the offsets of bytes
            old_rows.append(images[:end])
            new_rows.append(images[end + len(_AFTER) :])
    return old_rows, new_rows
