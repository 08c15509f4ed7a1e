"""The clock of a keyed aggregate, of which each task of that aggregate runs a copy (`graph/fed_clocks.py`).

1. Every copy sees the times of all records, in the order of the source. All therefore have the watermark of one task.
2. `Clock` works on the indexes of a chunk's times. Only where it stores or emits them do they become the task's own
   records, and the other indexes are dropped.
3. A record waits with its key, and moves with it. The splits are the same in every task, and never move.
4. A commit may fall between the times of a chunk and its records, so the times that are left are part of the state.
5. A record's rank is the order of its split and its position in the source, as if one clock had numbered them.
6. Among punctual times, no record delays another. A clock that sorts then needs only the times of its own records, and
   the highest of all. So a task's work does not grow with the records of other tasks.
"""

from __future__ import annotations

from itertools import compress, count, repeat

from ..graph.time import ARRIVAL
from .chunk import FOREVER, NEVER, Chunk, chunks_of, gather
from .exchange import have_keys
from .messages import NOTICE, TIMES
from .relayed_clock import RelayedClock
from .sent_times import SentTimes
from .split_times import ORDER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from typing import Any

    from ..graph.keys import Key
    from ..graph.routes import Route
    from ..graph.time import Timed
    from .context import Context
    from .received import Signal
    from .split_tracker import SplitId

# The payload of the last TIMES message, and how many of its times the clock has taken (4).
OPEN_TIMES = 'open times'
# The latest time at which a record of any task leaves.
LAST_TIME = 'last time'
# Stands for a record of another task.
NO_INDEX = -1
# Takes the place of a key that could not be computed for a record of a savepoint.
NO_KEY = '\0no key'


class SharedClock(RelayedClock):
    def __init__(self, context: Context, node: Timed, routes: Sequence[Route], key: Key) -> None:
        super().__init__(context, node, routes)
        self.key = key
        self.state.unkeyed_tables = ('splits',)
        self._own = Chunk(())  # the records that are being processed
        self._own_places: dict[int, int] = {}  # by index, the place of each in `_own`
        self._order = 0  # of their split

    def rebuild(self) -> None:
        super().rebuild()
        payload, _ = self.state.task.data.get(OPEN_TIMES) or (None, 0)
        self._sent = SentTimes(payload) if payload else None

    def receive(self, signal: Signal) -> None:
        if signal.kind == NOTICE:
            super().receive(signal)
        elif signal.kind == TIMES:
            self._sent = SentTimes(signal.payload)
            self.state.task.put(OPEN_TIMES, (signal.payload, 0))
        else:
            self._take_times(None, Chunk((), []))
            self.state.task.put(OPEN_TIMES, None)

    def push(self, side: int, chunk: Chunk) -> None:
        """The `times` of the chunk are indexes. Retried records come without the times of others."""
        if self.context.is_retried:
            indexes = range(len(chunk.values))
            chunk.times = list(indexes)
            self._run(indexes, chunk.events or (), chunk)
        elif chunk.times:
            self._take_times(chunk.times[-1] + 1, chunk)

    def _take_times(self, end: int | None, own: Chunk) -> None:
        """Runs the clock over the open times before the index `end`, or over all that are left."""
        sent = self._sent
        assert sent is not None
        payload, start = self.state.task.data[OPEN_TIMES]
        self.state.task.put(OPEN_TIMES, (payload, end))
        context = self.context
        own_wall_clock, context.received_at = context.received_at, sent.received_at
        if sent.peak is None or not self._needs_only_own_times(sent.peak):
            times = sent.all()[start:end]
            if times:
                self._run(range(start, start + len(times)), times, own)
        elif end is None:
            self._run((NO_INDEX,), (sent.peak,), own)
        else:
            self._run(own.times or (), own.events or (), own)
        context.received_at = own_wall_clock

    def _needs_only_own_times(self, peak: int) -> bool:
        """The rules for wrong clocks count times, so every task must see all while one of them may apply (6)."""
        with self._at_source():
            is_ordered = not self.context.is_unordered and self.node.time is not ARRIVAL
            return self.sorts and is_ordered and self.outliers.wrong_clocks.accepts_all(peak)

    def _run(self, indexes: Sequence[int], events: Sequence[int], own: Chunk) -> None:
        self._own = own
        self._own_places = dict(zip(own.times or (), count()))
        stand_ins = Chunk(indexes)
        stand_ins.events = events
        super().push(0, stand_ins)
        self._own = Chunk(())

    def _current_split(self) -> tuple[SplitId, list[Any]]:
        split_id, split = super()._current_split()
        self._order = split[ORDER]
        return split_id, split

    def _own_records(self, stand_ins: Chunk) -> Chunk:
        """The task's records among the indexes, with the times that the clock has given those (2)."""
        last_time = max(stand_ins.times or (), default=NEVER)
        if last_time > self.state.task.data.get(LAST_TIME, NEVER):
            self.state.task.put(LAST_TIME, last_time)
        places = self._own_places
        picks = list(compress(count(), map(places.__contains__, stand_ins.values)))
        records = self._own.select([places[stand_ins.values[pick]] for pick in picks])
        records.times = gather(stand_ins.times, picks)
        records.events = records.times if stand_ins.events is stand_ins.times else gather(stand_ins.events, picks)
        return records

    def _entries(self, chunk: Chunk) -> list[tuple[Any, ...]]:
        own = self._own_records(chunk)
        orders = repeat(self._order)
        origins = own.origins or repeat(None)
        events = own.events or repeat(None)
        return list(zip(own.times or (), orders, own.ranks or (), own.keys or (), own.values, origins, events))

    def _sort(self, chunk: Chunk, split_order: int) -> None:
        self.flush(self._entries(chunk), *self._output_mark())

    def give(self, chunk: Chunk) -> None:
        self._emit_ranked(self._own_records(chunk), repeat(self._order))

    def _give_ready(self, entries: list[tuple[Any, ...]], watermark: int, order: int) -> None:
        if entries or self.buffer.size:
            ready = self.buffer.exchange(entries, (watermark, order + 1), self.context.detach)
            for chunk, orders in chunks_of(ready):
                self._emit_ranked(chunk, orders)

    def _emit_ranked(self, chunk: Chunk, orders: Iterable[int]) -> None:
        chunk.ranks = list(zip(orders, chunk.ranks or ()))  # (5)
        self.emit(self._without_keyless(chunk) if NO_KEY in (chunk.keys or ()) else chunk)

    def _without_keyless(self, chunk: Chunk) -> Chunk:
        """Reports the records that one task would have failed on now, when it computed their keys."""
        kept = []
        for index, key in enumerate(chunk.keys or ()):
            if key != NO_KEY:
                kept.append(index)
                continue
            error = LookupError(f'{self.key.step} found no key in this record when the savepoint was restored')
            failure = self.failure(chunk, index, error, chunk.values[index], {0: self.key.step})
            failure.retry = None  # its key would belong to another task
            self.context.failed(failure)
        return chunk.select(kept)

    def forward(self, watermark: int) -> None:
        if watermark == FOREVER:
            self._last_time = self.state.task.data.get(LAST_TIME, NEVER)
        super().forward(watermark)

    def discard_waiting(self) -> None:
        """Remove the restored records that were routed by another key, as an `Inlet` does."""
        waiting = self.state.table('waiting')
        entries = list(waiting.data.values())
        keys = (key for _, _, _, key, *_ in entries)
        records = (record for _, _, _, _, record, *_ in entries)
        for entry, is_kept in zip(entries, have_keys(self.key, keys, records)):
            if not is_kept:
                waiting.delete(entry[:3])
