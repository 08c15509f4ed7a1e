"""Gives a query the marks (`sql/read/marked_values.py`) that a shared source has lost by parsing its records."""

from __future__ import annotations

from ...formats.exact_json import for_query
from ...formats.row_columns import ColumnPiece

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from ..._pieces import Piece
    from ..chunk import Chunk


def marked_records(chunk: Chunk, piece: Piece | None) -> Sequence[Any]:
    """The records of a chunk that comes straight from `piece`. If one has marks, all are as the source sent them."""
    if piece is None or not chunk.values or isinstance(chunk.values[0], str) or chunk.origins is None:
        return chunk.values
    if isinstance(piece, ColumnPiece):
        has_marks = any(b'\t' in bytes(one.data) for one in piece.stored.values() if one.kind == 'json')
        return [piece.original(at, for_query) for at in chunk.origins] if has_marks else chunk.values
    lines = [piece.origins[at] for at in chunk.origins]
    return lines if any('\t' in line for line in lines) else chunk.values
