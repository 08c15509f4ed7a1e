"""Runs in each reader before a fed clock (`graph/fed_clocks.py`), and tells that clock what its records do not.

The engine delivers the messages of all readers in the order of the source. For one batch, each task of the clock gets:

    NOTICE     the source's notice, which names the split
    TIMES      the event times of a chunk, including those of records for other tasks  ┐ for each chunk,
    records    each with its index in that chunk, in place of a time                   │ if the clock
    TIMES_END                                                                          ┘ is shared
    NOTICE     the same notice again, for what it says about the time after the records

The reader also reports each split's newest time to the source, which reads the split that is furthest behind.
"""

from __future__ import annotations

import json
from time import time_ns

from ..graph.time import AHEAD_MICROSECONDS, ARRIVAL
from .chunk import CHUNK_RECORDS, NEVER
from .messages import NOTICE, TIMES, TIMES_END, message
from .operator import Operator
from .sent_times import pack_times

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from ..graph.fed_clocks import FedClock
    from .chunk import Chunk
    from .context import Context
    from .exchange import Outlet


class ClockFeed(Operator):
    """Its chunks have their `events`. `outlet` is the one through which they leave."""

    def __init__(self, context: Context, clock: FedClock, outlet: Outlet) -> None:
        super().__init__(context, clock.node)
        self.clock = clock
        self.keeps_times = clock.aggregate is not None
        self.changed: dict[tuple[int, str], int] = {}  # by input and split, the newest times that are not reported
        self._outlet = outlet
        self._has_seen_present = False
        if self.keeps_times and context.chunk_records:  # every task of the clock has a fixed cost for each chunk
            context.chunk_records = CHUNK_RECORDS

    def notify(self, index: int, notice: dict[str, Any], is_after: bool) -> None:
        is_own = index >= 0 and self.context.inputs[index].source is self.clock.source
        if is_own and notice and self.clock.tracks_splits and not self.context.is_out_of_order:
            self._broadcast(NOTICE, json.dumps([notice, is_after]).encode())

    def push(self, side: int, chunk: Chunk) -> None:
        context = self.context
        events = chunk.events or ()
        is_shared = self.clock.aggregate is not None
        if is_shared:
            chunk.times = list(range(len(events)))
        if context.is_retried:  # such a record moves no watermark
            self.emit(chunk)
            return
        # Every task must take the same times for those of a wrong clock, so they use this task's wall clock.
        received_at = context.received_at or time_ns() // 1000
        self._note_newest(events, received_at)
        if is_shared:
            self._broadcast(TIMES, pack_times(received_at, events, self.clock.node.late))
        self.emit(chunk)
        if is_shared:
            self._broadcast(TIMES_END, b'')

    def _note_newest(self, events: Sequence[int], received_at: int) -> None:
        """Leaves out the times of a wrong clock, whose split the source would otherwise read last."""
        split = self.context.split
        if split is None:
            return
        node = self.clock.node
        limit = received_at + (node.ahead or AHEAD_MICROSECONDS)
        newest = received_at if node.time is ARRIVAL else max(events)
        if newest <= limit:
            self._has_seen_present = True
        elif self._has_seen_present or min(events) <= limit:
            newest = max((time for time in events if time <= limit), default=NEVER)
        split_id = self.context.input, split
        if newest > self.changed.get(split_id, NEVER):
            self.changed[split_id] = newest

    def _broadcast(self, kind: int, payload: bytes) -> None:
        port = self._outlet.port
        signal = message(kind, self._outlet.edge, 1, payload)
        for task in range(port.tasks):
            port.add(task, signal)
