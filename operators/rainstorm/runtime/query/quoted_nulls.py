"""Checks that a file whose first rows quote every field has only one way to write an empty one.

A load then reads `""` as null (`hosts/loaded_columns.py`). But PowerShell, and PostgreSQL with FORCE_QUOTE, write `""`
for an empty string and nothing for a null, and their first null may come after the sample.
"""

from __future__ import annotations

from ...formats.empty_strings import spellings_of_empty
from ...sql.api import SqlError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ...graph.query import TableInput
    from .state import ViewState


def check_quoted_nulls(state: ViewState, side: int, table: TableInput, data: bytes, delimiter: str) -> None:
    """Raises SqlError once the batches of a table have had both spellings."""
    schema = state.binding.schemas[side]
    is_declared = table.quotes_all is not None or table.allows_quoted_nulls is not None
    if is_declared or not any(schema.types.kinds.get(name) == 'string' for name in schema.quoted_nulls):
        return
    key = f'empty fields of {table.name}'
    known = state.task.data.get(key, [])
    found = sorted(spellings_of_empty(str(data, 'utf-8', 'replace'), delimiter).union(known))
    if len(found) > 1:
        raise SqlError(
            f'{table.name} has empty fields both with and without quotes, but its first rows quote every field, so "" '
            'is loaded as null; choose with csv(..., allow_quoted_nulls := true) for nulls, or load it again with '
            'allow_quoted_nulls := false for empty strings'
        )
    if found != known:
        state.task.put(key, found)
