"""Carries streams from one part of a graph to another, as the messages of `messages.py`.

Results must not depend on the number of tasks, so a consumer merges the tasks of a keyed part by time and rank, which
restores the order of a single process. A part with one task ranks its records by their position in its input, which
also serves as the time of an untimed stream. A keyed part derives the rank of each result from its cause.

After `--drop-state`, the edge into that step ends in `#` and the job's revision. Records from before may have been
routed by another key. They cannot reach their task any more, so they are discarded with the state.

The edge of retried records ends in `RETRIED`, so that the next part also treats them as such. No watermark follows
them on an idle source, so a merge releases them once it has reached their time. They stay behind what their producer
has sent before, because that may have the same key.
"""

from __future__ import annotations

from collections import Counter, deque
from functools import cache
from itertools import compress, count, groupby, repeat

from .._loop import Loop
from .._warnings import note
from ..state.nan_keys import canonical
from ..state.slots import slot_of
from .chunk import FOREVER, NEVER, SCATTERED, Chunk, picker
from .merge import Merge
from .messages import WATERMARK, OutgoingRecords, control_message, record_message
from .operator import Operator
from .sent_objects import Objects, message_reducers
from .source_positions import UNNUMBERED, Numbering, encode_positions

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from typing import Any

    from ..graph.keys import Key
    from ..graph.nodes import Node
    from .context import Context
    from .operator import Failed
    from .received import Records

# Each cut of a batch copies and decodes a message once more, so messages are kept small.
MESSAGE_RECORDS = 1024
MESSAGE_BYTES = 64 * 1024
# With more keys than this, hashing them again is faster than remembering their slots.
CACHED_KEYS = 20_000
RETRIED = ' retried'
# The order of waiting records with the same time: before, among and after retried ones.
_USUAL, _RETRIED, _LATER = range(3)
INLET_SIGNATURE = 'records from another stage'


def inlet_name(edge: str) -> str:
    """The name under which the inlet of an edge keeps its state."""
    return f'input of {edge}'


def keys_of(present: Key, records: Iterable[Any]) -> list[Any]:
    """The key of each record, or the exception that computing it has raised."""
    loop = Loop()
    found: list[Any] = []
    present.write(loop, False)
    loop.add(f'put({loop.bind(canonical)}(k))')
    loop.function('put')(iter(records), lambda error, record: found.append(error), found.append)
    return found


def have_keys(present: Key, keys: Iterable[Any], records: Iterable[Any]) -> list[bool]:
    """Whether the present code gives each record the key that it came with."""
    found = keys_of(present, records)
    same = [(key,) == (now,) for key, now in zip(keys, found)]  # a tuple also finds NaN by identity
    if not all(same):
        step = present.step
        note(f'old keys of {step}', f'records that were waiting for {step} under its old key are dropped too')
    return same


class Port:
    """The messages for each task of one consuming part. `table` has the task of each slot."""

    def __init__(self) -> None:
        self.tasks = 1
        self.table: Sequence[int] | None = None
        self.messages: dict[int, list[bytes]] = {}
        self.counts: Counter[int] = Counter()  # of the records and control messages in them
        self.record_bytes = MESSAGE_BYTES // 16  # as in the last record message
        self._slot_of: dict[Any, int] | None = {}
        self._picks: list[list[int]] = []  # by task
        self._picks_by_slot: list[list[int]] = []

    def reroute(self, tasks: int, table: Sequence[int]) -> None:
        if (tasks, table) != (self.tasks, self.table):
            self.tasks, self.table, self._picks = tasks, table, [[] for _ in range(max(table) + 1)]
            self._picks_by_slot = [self._picks[task] for task in table]

    def add(self, task: int, message: bytes, count: int = 1) -> None:
        self.messages.setdefault(task, []).append(message)
        self.counts[task] += count

    def encode_records(self, records: OutgoingRecords) -> bytes:
        return record_message(records)

    def encode_control(self, kind: int, edge: str, value: int) -> bytes:
        return control_message(kind, edge, value)

    def message_records(self) -> int:
        """How many records the next messages should have."""
        return max(1, min(MESSAGE_RECORDS, MESSAGE_BYTES // self.record_bytes))

    def route(self, slots: Sequence[int]) -> list[list[int]]:
        """The indexes of the slots of each task."""
        deque(map(list.append, picker(slots)(self._picks_by_slot), count()), 0)
        routes = [picks.copy() for picks in self._picks]
        deque(map(list.clear, self._picks), 0)
        return routes

    def slots_of(self, keys: Sequence[Any]) -> Sequence[int]:
        known = self._slot_of
        if known is None:
            return list(map(slot_of, keys))
        try:
            return picker(keys)(known)
        except KeyError:
            new = list(set(keys).difference(known))
            known.update(zip(new, map(slot_of, new)))
            if len(known) > CACHED_KEYS:
                self._slot_of = None
            return picker(keys)(known)


class Outlet(Operator):
    """Sends the output of `node`. Watermarks go to the `progress` tasks: 'all', the 'owners' of slots, or 'none'."""

    only_reads = True

    def __init__(self, context: Context, node: Node, edge: str, port: Port, is_ranked: bool, progress: str) -> None:
        super().__init__(context, node)
        self.edge, self.port, self.progress = edge, port, progress
        self.name = f'to {edge}'
        self.is_ranked = is_ranked
        self.has_times = is_ranked or node.is_timed
        self.key: Key | None = None
        self._objects = Objects()
        # Tracing every record through an earlier part or a batch step would take too long.
        reads_source = any(given.source is not None for given in context.inputs)
        follows_batch = any(earlier.kind == 'batch' for earlier in context.graph.upstream(node))
        self._sends_origins = context.sends_origins and reads_source and not follows_batch
        self._position, self._count = NEVER, 0
        self._finite, self._has_ended = NEVER, False
        self._sent: dict[int, int] = {}
        self.stored_watermark: Callable[[], int] = lambda: NEVER  # unlike `_finite`, it survives a restart

    def _begin(self, size: int) -> tuple[str, int, int]:
        """Prepare to send `size` records. Return their edge and position, and the number of the first."""
        if self.context.is_retried and self.progress == 'owners' and (watermark := self.stored_watermark()) < FOREVER:
            self.advance(0, watermark)
            self.flush()  # a task that has just received its first keys does not know which windows have closed
        position = self.context.position
        if position != self._position:
            self._position, self._count = position, 0
        self._count += size
        return self.edge + RETRIED * self.context.is_retried, position, self._count - size

    def push(self, side: int, chunk: Chunk) -> None:
        size = len(chunk.values)
        head, times = self._begin(size), chunk.times if self.has_times else None
        failed: list[Failed] = []
        routes: Sequence[Sequence[int]] = [range(size)]
        slots = None
        if self.port.table is not None and chunk.keys is not None:
            slots = self.port.slots_of(self.key.routed(chunk.keys) if self.key else chunk.keys)
            routes = self.port.route(slots)
        origins = chunk.origins if self._sends_origins else None
        columns = times, chunk.ranks, chunk.keys, chunk.events, chunk.values, slots, origins
        for task, picks in enumerate(routes):
            while picks:
                messages = -(-len(picks) // self.port.message_records())
                cut = len(picks) // messages
                self._encode(task, head, columns, picks[:cut], failed)
                picks = picks[cut:]
        if failed:
            self.report(chunk, sorted(failed, key=lambda one: one[0]), {0: self.node.label})

    def _encode(
        self, task: int, head: tuple[str, int, int], columns: Sequence[Any], picks: Sequence[int], failed: list[Failed]
    ) -> None:
        """A message that is much too large, or has a record that cannot be pickled, is halved."""
        pick = picker(picks)
        all_times, ranks, keys, events, values, slots, origins = columns
        times, ranks, values = all_times and pick(all_times), ranks and pick(ranks), pick(values)
        keys, slots = keys and pick(keys), slots and pick(slots)
        events = times if events is all_times else events and pick(events)
        numbering = Numbering(*self.context.numbering) if self.context.numbering else UNNUMBERED
        sources = encode_positions(numbering, pick(origins)) if origins else b''
        records = OutgoingRecords(*head, picks, (times, ranks, keys, events, values), slots, sources)
        message_reducers.begin(self._objects)
        try:
            message = self.port.encode_records(records)
        except Exception as error:
            if len(picks) == 1:
                reason = f'the record cannot be sent to another task: {error}; use plain data, or run with one task'
                failed.append((picks[0], TypeError(reason), values[0]))
                return
        else:
            self.port.record_bytes = -(-len(message) // len(picks))
            if len(message) <= 4 * MESSAGE_BYTES or len(picks) == 1:
                message_reducers.commit()
                self.port.add(task, message, len(picks))
                return
        for half in (picks[: len(picks) // 2], picks[len(picks) // 2 :]):
            self._encode(task, head, columns, half, failed)

    def advance(self, side: int, watermark: int) -> None:
        if watermark == FOREVER:
            self._has_ended = True
        elif self.has_times:
            self._finite = watermark

    def flush(self) -> None:
        """Add the newest watermark after the records, once per commit."""
        if self.progress == 'none' or self.context.is_out_of_order:
            return
        port = self.port
        finite = self._finite if self.has_times else self.context.position + 1
        for task in set(port.table) if self.progress == 'owners' and port.table else range(port.tasks):
            for watermark in (finite, FOREVER) if self._has_ended else (finite,):
                if watermark > self._sent.get(task, NEVER):
                    self._sent[task] = watermark
                    port.add(task, port.encode_control(WATERMARK, self.edge, watermark))


class Inlet(Merge):
    """Receives one edge from the tasks `producers` of another part. A single producer's order needs no buffer."""

    def __init__(self, context: Context, node: Node, edge: str, producers: Sequence[int], keeps_ranks: bool) -> None:
        super().__init__(context, node, len(producers), inlet_name(edge))
        self.name = f'from {edge}'
        self.state.signature = INLET_SIGNATURE
        self.producers = producers
        self.is_ranked = keeps_ranks
        self.keeps_times = keeps_ranks or node.is_timed
        self.has_keys = False
        self.key: Key | None = None
        self.dropped_in = 0
        self._newest = [NEVER] * len(producers)  # the time of each producer's last record
        self._retried_times: set[int] = set()

    def rebuild(self) -> None:
        super().rebuild()
        self._newest = list(self.state.task.data.get('newest', self._newest))
        self._retried_times = {one[0] for one in self.state.table('waiting').data.values() if one[1] == _RETRIED}

    def receive(self, producer: int, found: Records | int, is_outdated: bool = False) -> None:
        side = self.producers.index(producer)
        if isinstance(found, int):
            self.advance(side, found)
        elif len(self.producers) > 1:
            keys, (times, orders, events) = found.keys or repeat(None), self._places(side, found)
            origins = repeat(RETRIED if self.context.is_retried else None)
            entries = list(zip(times, orders, found.ranks(), keys, found.values, origins, events or repeat(None)))
            self.release(list(compress(entries, self._have_keys(keys, found.values))) if is_outdated else entries)
        else:
            times, ranks = found.times() if self.keeps_times else None, found.ranks() if self.is_ranked else None
            chunk = Chunk(found.values, times, ranks, found.origins, SCATTERED)
            chunk.keys, chunk.events = found.keys, found.events
            chunk.originals = cache(found.originals)
            if is_outdated:
                chunk = chunk.select(list(compress(count(), self._have_keys(found.keys or (), found.values))))
            self.consume(chunk, ())

    def _places(self, side: int, found: Records) -> tuple[Any, Iterable[int], Sequence[int] | None]:
        """The time and order with which each record waits, and its own time."""
        times, events, newest, merged = found.times(), found.events, self._newest[side], self.merged()
        orders: Iterable[int] = repeat(_USUAL)
        if self.context.is_retried:
            if newest >= merged and newest > min(times):
                times, events = [max(time, newest) for time in times], events or times
            orders = repeat(_RETRIED)
            self._retried_times.update(time for time in times if time >= merged)
        elif self._retried_times:
            self._retried_times = {time for time in self._retried_times if time >= merged}
            orders = [_LATER if time in self._retried_times else _USUAL for time in times]
        if times[-1] > newest:
            self._newest[side] = times[-1]
            self.state.task.put('newest', tuple(self._newest))
        return times, orders, events

    def discard_waiting(self) -> None:
        """Remove the restored records that were routed by another key."""
        waiting = self.state.table('waiting')
        entries = list(waiting.data.values())
        for entry, is_kept in zip(entries, self._have_keys((one[3] for one in entries), (one[4] for one in entries))):
            if not is_kept:
                waiting.delete(entry[:3])

    def _have_keys(self, keys: Iterable[Any], records: Iterable[Any]) -> list[bool]:
        assert self.key is not None
        return have_keys(self.key, keys, records)

    def advance(self, side: int, watermark: int) -> None:
        if len(self.producers) > 1:
            super().advance(side, watermark)
        else:
            Operator.forward(self, watermark)

    def bound(self) -> tuple[Any, ...]:
        merged = self.merged()
        return (merged, _LATER + 1) if merged in self._retried_times else (merged,)

    def consume(self, chunk: Chunk, sides: Sequence[int]) -> None:
        if not self.has_keys:
            chunk.keys = None
        if len(self.producers) == 1 or RETRIED not in (origins := chunk.origins or ()):
            self.emit(chunk)
            return
        was_retried = self.context.is_retried
        for origin, run in groupby(range(len(origins)), origins.__getitem__):
            part = chunk.select(list(run))
            part.trace(None)
            self.context.is_retried = origin == RETRIED
            self.emit(part)
        self.context.is_retried = was_retried

    def slowest(self) -> set[int]:
        return set(self.producers)

    all_inputs = slowest

    def ahead(self, limit: int) -> set[int]:
        return set()
