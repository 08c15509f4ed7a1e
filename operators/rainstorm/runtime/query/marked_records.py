"""Gives a query the original records of a source that it shares with Python steps.

A source *marks* values that plain JSON cannot express: a tab after `null` distinguishes JSON's null from SQL's NULL,
for example (`sql/read/marked_values.py`). Parsing the records for the other steps loses the marks. So the query gets
them from the *piece*, the batch that the source sent, in which `chunk.origins` has their positions.
"""

from __future__ import annotations

from ...formats.exact_json import for_query
from ...formats.row_columns import ColumnPiece
from ...sql.api import Meaning

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from ..chunk import Chunk
    from ..context import Context
    from .schema import Schema


def marked_records(chunk: Chunk, schema: Schema, context: Context) -> Sequence[Any]:
    """For a chunk straight from a source: the originals if a column may have marks, or else the parsed records.

    All chunks of a table get the same form, because a clock merges them, and a batch must not mix two spellings.
    """
    piece = context.taken
    records = chunk.values
    if piece is None or context.is_retried or not records or isinstance(records[0], str):
        return records
    may_have_marks = any(Meaning.from_json(meaning).is_marked for meaning in schema.meanings.values())
    if not may_have_marks or chunk.origins is None:
        return records
    if isinstance(piece, ColumnPiece):
        return [piece.original(at, for_query) for at in chunk.origins]
    return [piece.origins[at] for at in chunk.origins]
