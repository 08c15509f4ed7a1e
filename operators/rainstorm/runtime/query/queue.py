"""Collects consecutive batches of a source, so that DuckDB can read them with one statement.

A queue is not stored. It is always emptied before the process answers the engine, which then commits those batches.
"""

from __future__ import annotations

from bisect import bisect_right
from itertools import accumulate

from ..._dataclass import dataclass, field
from ..._pieces import Piece

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from ...sql.api import Format


@dataclass
class QueuedBatch:
    data: bytes
    count: int
    start: int  # the position of its first record among all that the engine has sent since the last answer
    # Returns a function from an index to that record. Only a batch with a rejected row needs it.
    open_records: Callable[[], Callable[[int], Any]]
    # Parses a CSV batch in Python, whose reader accepts more than DuckDB's.
    read_rows: Callable[[], list[Any]] | None = None
    # Gives the records with their layout, if they may have one.
    read: Callable[[], Piece] | None = None
    # `Context.origins_in` at the time of the batch.
    origins_in: Callable[[Piece], Callable[[int], Any]] | None = None

    def origins(self) -> list[Any]:
        """For a failure after the batch has been answered."""
        assert self.origins_in is not None
        piece = self.read() if self.read else Piece(list(map(self.open_records(), range(self.count))), int)
        return list(map(self.origins_in(piece), range(piece.size)))


@dataclass
class Queue:
    format: Format
    is_ordered: bool
    batches: list[QueuedBatch] = field(default_factory=list)

    def originals(self) -> list[tuple[Any, None]]:
        """An `Original` for each row."""
        return [(origin, None) for batch in self.batches for origin in batch.origins()]

    def located(self, rejected: list[tuple[int, Exception]]) -> Iterator[tuple[int, Exception, Any]]:
        """Yields the position (as in `QueuedBatch.start`), the error and the record of each rejected row.

        `rejected` numbers the rows through all batches of the queue.
        """
        firsts = [0, *accumulate(batch.count for batch in self.batches)]
        readers: dict[int, Callable[[int], Any]] = {}
        for row, error in rejected:
            number = bisect_right(firsts, row) - 1
            batch = self.batches[number]
            index = row - firsts[number]
            if number not in readers:
                readers[number] = batch.open_records()
            yield batch.start + index, error, readers[number](index)
