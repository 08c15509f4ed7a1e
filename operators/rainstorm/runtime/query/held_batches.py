"""The batches that wait in the store until a query has a plan.

Each is a tuple of its table's side, its JSON Lines, whether they come from CSV, the types that they declare, their
given type, and their split in the table's clock. Earlier releases did not store the last two.
"""

from __future__ import annotations

from ...sql.api import NOT_GIVEN, merged_given
from .schema import SAMPLE_BYTES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import Any

    from ...formats.data_types import DataType
    from ..split_tracker import SplitId


def joined(held: Iterable[tuple[Any, ...]]) -> Iterator[tuple[int, SplitId | None, bytes, DataType]]:
    """The side, split, lines and given type of each. Small ones are joined, because each costs a statement."""
    owner: tuple[int, SplitId | None] = 0, None
    data, given = b'', NOT_GIVEN
    for batch in held:
        side, lines = batch[:2]
        split = batch[5] if len(batch) > 5 else None
        if data and ((side, split) != owner or len(data) >= SAMPLE_BYTES):
            yield *owner, data, given
            data, given = b'', NOT_GIVEN
        owner = side, split
        data += lines
        given = merged_given(given, given_of(batch))
    if data:
        yield *owner, data, given


def given_of(held: tuple[Any, ...]) -> DataType:
    return held[4] if len(held) > 4 else NOT_GIVEN
