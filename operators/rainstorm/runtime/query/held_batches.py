"""The batches that a query holds in its task's state until it can be compiled.

A query has no plan before the column types of all its tables are known, which may take a sample of their first rows.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from ...sql.api import NOT_GIVEN, merged_given
from .schema import SAMPLE_BYTES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from ...formats.data_types import DataType
    from ..split_tracker import SplitId


class HeldBatch(NamedTuple):
    """Stored as a plain tuple, so the order of the fields is fixed. Earlier releases did not store the last two."""

    side: int  # the number of its table in the query
    lines: bytes  # JSON Lines
    is_csv: bool
    declared_types: dict[str, str]
    given: DataType = NOT_GIVEN  # the Python types that JSON hides (`python_values.py`)
    split_id: SplitId | None = None  # the file or partition, whose watermark the rows advance


def held_sizes(stored: Iterable[tuple[Any, ...]], side: int) -> list[int]:
    """The bytes in each batch of a table. This runs whenever one is added, so it creates no `HeldBatch`."""
    return [len(fields[1]) for fields in stored if fields[0] == side]


def joined(held: Iterable[HeldBatch]) -> Iterator[tuple[int, SplitId | None, bytes, DataType]]:
    """Yields the side, split, lines and given type of each batch.

    Consecutive small batches of one split are joined, because each batch costs a statement in DuckDB.
    """
    side = 0
    split_id: SplitId | None = None
    lines = b''
    given = NOT_GIVEN
    for batch in held:
        can_join = batch.side == side and batch.split_id == split_id and len(lines) < SAMPLE_BYTES
        if lines and not can_join:
            yield side, split_id, lines, given
            lines = b''
            given = NOT_GIVEN
        side = batch.side
        split_id = batch.split_id
        lines += batch.lines
        given = merged_given(given, batch.given)
    if lines:
        yield side, split_id, lines, given
