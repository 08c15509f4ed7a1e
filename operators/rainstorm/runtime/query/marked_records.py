"""Gives a query the marks (`sql/read/marked_values.py`) that a shared source has lost by parsing its records."""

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
    """The records of a chunk that comes straight from a source. If a column may have marks, they are as it sent them.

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
