"""Collects the results of an operator that calls the user's function record by record."""

from __future__ import annotations

from .chunk import CHUNK_RECORDS, Chunk, own_times

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from .operator import Operator

# At equal times, the results of records precede those of timers and closing windows.
RECORD, TIMER = 0, 1


class Results:
    def __init__(self, operator: Operator) -> None:
        self._operator = operator
        self.rows: list[tuple[Any, int, Any, Any, int | None]] = []  # the arguments of `add` for each value
        self.limit = CHUNK_RECORDS

    def add(self, values: Sequence[Any], time: int, rank: Any, origin: Any = None, event: int | None = None) -> None:
        """`event` is the time of a retried record, whose results take their turn at the later `time`."""
        for value in values:
            self.rows.append((value, time, rank, origin, event))
        if len(self.rows) >= self.limit:
            self.flush()

    def flush(self) -> None:
        if not self.rows:
            return
        values, times, ranks, origins, events = zip(*self.rows)
        self.rows = []
        operator = self._operator
        operator.context.beats += 1
        operator.count(operator.node, 0, len(values))
        chunk = Chunk(values, list(times), ranks, origins)
        chunk.events = own_times(events, times) if operator.node.is_timed else None
        operator.emit(chunk)
