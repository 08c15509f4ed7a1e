"""The batches of a source that wait to be absorbed together. None is left when the host answers."""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import dataclass, field
from itertools import accumulate

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from ...sql.api import Format


@dataclass
class QueuedBatch:
    data: bytes
    count: int
    start: int  # the place of its first record among all that wait for an answer
    open_records: Callable[[], Callable[[int], Any]]  # for dead letters: what gives the record at an index
    # For CSV, its rows as the package reads them, which accepts more than DuckDB does.
    read_rows: Callable[[], list[Any]] | None = None


@dataclass
class Queue:
    format: Format
    is_ordered: bool
    batches: list[QueuedBatch] = field(default_factory=list)

    def located(self, rejected: list[tuple[int, Exception]]) -> Iterator[tuple[int, Exception, Any]]:
        """For each rejected row of the joined batches: its place as in `QueuedBatch.start`, its error and record."""
        firsts = [0, *accumulate(batch.count for batch in self.batches)]
        readers: dict[int, Callable[[int], Any]] = {}
        for row, error in rejected:
            number = bisect_right(firsts, row) - 1
            batch = self.batches[number]
            index = row - firsts[number]
            if number not in readers:
                readers[number] = batch.open_records()
            yield batch.start + index, error, readers[number](index)
