"""The records that wait in a clock between the chunks of one piece."""

from __future__ import annotations

from bisect import bisect_right
from itertools import islice
from operator import le

from .chunk import Chunk, picker

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    # The number of a chunk's first record, its size, and what computes its origins.
    Tracer = tuple[int, int, Callable[[], Any]]

# A tracer keeps the input of its chunk alive, so beyond this many, those of records that have left are dropped.
TRACERS = 64


class Held:
    """Columns that are sorted by time. A new chunk is sorted only with the records that it overlaps."""

    def __init__(self) -> None:
        self.times: list[int] = []
        self._values: list[Any] = []
        self._numbers: list[int] = []  # in the order of arrival
        self._events: list[int] | None = None  # only while some differ from the times
        self._has_events = False
        self._tracers: list[Tracer] = []
        self._added = 0

    def add(self, chunk: Chunk) -> None:
        times, events, size = chunk.times, chunk.events, len(chunk.values)
        if not times:
            return
        if self._events is not None and self._events == self.times:
            self._events = None
        self._has_events = events is not None or self._events is not None
        if self._events is None and events is not None and events is not times:
            self._events = self.times.copy()
        if not self.times or len(self._tracers) >= TRACERS:
            oldest = min(self._numbers, default=self._added)
            self._tracers = [tracer for tracer in self._tracers if tracer[0] + tracer[1] > oldest]
        self._tracers.append((self._added, size, chunk.tracer()))
        columns: list[tuple[list[Any], Sequence[Any]]] = [
            (self.times, times),
            (self._values, chunk.values),
            (self._numbers, range(self._added, self._added + size)),
        ]
        if self._events is not None:
            columns.append((self._events, events or times))
        self._added += size
        start = bisect_right(self.times, min(times))
        if start == len(self.times) and all(map(le, times, islice(times, 1, None))):
            for column, new in columns:
                column += new
            return
        unsorted = self.times[start:] + times
        pick = picker(sorted(range(len(unsorted)), key=unsorted.__getitem__))
        for column, new in columns:
            column[start:] = pick(unsorted if column is self.times else [*column[start:], *new])

    def take(self, count: int, siblings: int) -> Chunk:
        """Remove the first records."""
        numbers, tracers = _cut(self._numbers, count), self._tracers
        chunk = Chunk(_cut(self._values, count), _cut(self.times, count), None, None, siblings)
        chunk.trace(lambda: _origins(numbers, tracers))
        if self._has_events:
            chunk.events = chunk.times if self._events is None else _cut(self._events, count)
        return chunk


def _cut(column: list[Any], count: int) -> list[Any]:
    first = column[:count]
    del column[:count]
    return first


def _origins(numbers: Sequence[int], tracers: Sequence[Tracer]) -> list[Any]:
    low, high = min(numbers, default=0), max(numbers, default=0)
    needed = [(first, size, trace) for first, size, trace in tracers if first <= high and low < first + size]
    start = needed[0][0] if needed else 0
    origins: list[Any] = []
    for _, size, trace in needed:
        origins += trace() or [None] * size
    return [origins[number - start] for number in numbers]
