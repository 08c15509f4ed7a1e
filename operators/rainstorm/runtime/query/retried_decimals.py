"""Converts the decimal commas in a dead letter from before an edit of the schema file.

A letter holds its row as the reader gave it, so only the columns that had a decimal comma then are converted. In a
column that has got one since, `2,5` still needs that, whereas `1.200` may or may not have had it.
"""

from __future__ import annotations

from ..._decimals import is_ambiguous, with_point
from ..._rows import Row, surplus_row
from ...graph.nodes import Source
from .originals import RowError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from ...graph.query import TableInput
    from .state import ViewState


def note_comma_columns(state: ViewState, table: TableInput) -> set[str]:
    """Stores which columns have always had a decimal comma, and returns those that have got one later."""
    dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
    if dialect is None or not table.listed_columns:
        return set()
    listed = set() if isinstance(dialect.decimal, str) else {name.lower() for name in dialect.decimal or ()}
    known = state.by_table('comma columns')
    lasting = sorted(listed.intersection(known.get(table.name, listed)))
    if known.get(table.name) != lasting:
        state.task.put('comma columns', {**known, table.name: lasting})
    return listed.difference(lasting)


def with_points(record: object, columns: Collection[str]) -> object:
    """Raises RowError for a number that could be read in two ways."""
    if not isinstance(record, Row):
        return record
    values = list(record)
    for place, (name, value) in enumerate(zip(record._names, record)):
        if name.lower() not in columns or not isinstance(value, str):
            continue
        if is_ambiguous(value.strip()):
            raise RowError(
                f'column {name}: "{value}" is ambiguous, because the column has not always had a decimal comma; '
                'add the row to the input again'
            )
        values[place] = with_point(value)
    return surplus_row(record._names, values, record._surplus)
