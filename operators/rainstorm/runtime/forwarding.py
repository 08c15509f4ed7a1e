"""Lets the single task of a `timed` step forward records without decoding them.

This applies between a part with several processes and one keyed step, if the time and the key are fields. No function
of the user's is involved then, so it does not matter which process reads them, or how often.

1. The processes before `timed` read the times and keys, and encode the records in blocks (`blocks.py`), one for each
   task that the keyed part had at first. If a time or key of a chunk fails, they send the chunk in the usual form.
2. The clock works on the places of the records in their blocks. Each keyed task gets places, and the blocks for them.
3. A block is decoded for the records that enter the clock's buffer, so the state never has a place. While the
   times are so dense that most records would enter it, few blocks are made.
4. Messages are decoded and take the usual path if an update has changed how times or keys are read, or if the web UI
   wants samples. So do results whose blocks have too many records for other tasks or messages, as after rescaling.
"""

from __future__ import annotations

from itertools import groupby
from struct import pack, unpack

from .._loop import Loop
from ..graph.time import Timed
from ..state.slots import SLOTS, slot_of
from . import blocks
from .builder import Builder
from .chunk import Chunk, picker
from .clock import Clock
from .exchange import Inlet, Outlet, Port
from .fused import write_key
from .messages import BLOCKS, MessagePiece, decoded, record_message
from .received import Decoded, Records, in_runs

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
    from typing import Any

    from .._pieces import Piece
    from ..graph.graph import Graph
    from ..graph.nodes import Node, Sink
    from ..graph.planner import Part
    from ..graph.routes import Route
    from .blocks import Block
    from .context import Context
    from .messages import Span
    from .operator import Operator
    from .received import Columns, Received

# The keyed tasks decode at most this many records for each one that is forwarded to them.
DECODED_PER_RECORD = 3
# A block is repeated in each message that has one of its records, so these messages are larger than others.
MESSAGE_FACTOR = 4
# If `late` spans more records than this, most of them wait beyond their batch, and blocks would only cost time.
# The density of the times is then measured again after some chunks.
WAITING_RECORDS = 4096
UNREAD_CHUNKS = 30


def reading_of(graph: Graph, timed: Node) -> str:
    """Everything that decides the times and keys of the records of `timed`."""
    assert isinstance(timed, Timed)
    reader, key = timed.reader, graph.consumers[timed][0][0].keys[0]
    time_format = reader.format and reader.format.pattern
    return repr((timed.time, time_format, reader.is_seconds, reader.earliest, reader.latest, key.fields))


class BlockPort(Port):
    """Encodes records that come with times and keys in one block for each of `groups` tasks (1)."""

    def __init__(self, reading: str, groups: int) -> None:
        super().__init__()
        self._reading = reading
        self.reroute(groups, [slot % groups for slot in range(SLOTS)])
        self.tasks, self.table = 1, None  # all messages go to the one task of `timed`

    def encode_records(
        self, edge: str, position: int, first: int, picks: Sequence[int], columns: Columns, slots: Sequence[int] | None
    ) -> bytes:
        _, _, keys, events, values = columns
        if keys is None or events is None:
            return super().encode_records(edge, position, first, picks, columns, slots)
        slots = self.slots_of(keys)
        by_place: list[int] = []
        made: list[Block] = []
        order: list[int] = []
        for indexes in filter(None, self.route(slots)):
            pick = picker(indexes)
            made.append(blocks.encode_block(len(order), pick(keys), pick(values)))
            by_place += pick(slots)
            order += indexes
        places = sorted(range(len(order)), key=order.__getitem__)
        reading = self._reading, pack(f'<{len(places)}q', *events), pack(f'<{len(places)}H', *by_place)
        return record_message(edge, position, first, picks, (None, None, None, None, places), None, made, reading)


class ReadingOutlet(Outlet):
    """Sends records to `timed`, with their times and keys if all of those can be read (1)."""

    timed: Timed
    _read: Any = None
    _unread = 0  # how many of the next records are sent in the usual form

    def push(self, side: int, chunk: Chunk) -> None:
        chunk.events = chunk.keys = None
        if self._unread > 0:
            self._unread -= len(chunk.values)
        else:
            self._annotate(chunk)
        super().push(side, chunk)

    def _annotate(self, chunk: Chunk) -> None:
        self._read = self._read or self._compile()
        events: list[int] = []
        keys: list[Any] = []
        self._read(iter(chunk.values), lambda error, record: None, events, keys)  # `timed` reports the failures
        if len(keys) < len(chunk.values):
            return
        chunk.events, chunk.keys = events, keys
        if self.timed.sorts and self.timed.late * (len(events) - 1) > WAITING_RECORDS * (max(events) - min(events)):
            self._unread = UNREAD_CHUNKS * len(events)

    def _compile(self) -> Any:
        loop, graph = Loop(), self.context.graph
        self.timed.write(loop, graph.has_rows(self.node))
        loop.add('events.append(t)')
        write_key(loop, graph.consumers[self.timed][0][0].keys[0], graph.has_rows(self.timed), slot_of)
        loop.add('keys.append(k)')
        return loop.function('events, keys', ['r = None', self.timed.PROLOGUE])


class EncodedRecords(Records):
    """Consecutive messages for `timed`. Its `values` are places, by which `slots` and `block_of` are indexed."""

    def __init__(self, spans: Iterable[Span]) -> None:
        self.blocks: list[Block] = []
        self.slots: list[int] = []
        self.block_of: list[int] = []
        super().__init__([self._add(span) for span in spans])
        self._records: list[Any] = [None] * len(self.slots)
        self._decoded: set[int] = set()

    def _add(self, span: Span) -> Decoded:
        message, start, stop, end = span
        position, numbers, (*_, places), own, reading = message.places
        assert reading is not None
        offset = len(self.slots)
        events = unpack(f'<{message.size}q', reading[1])
        self.slots += unpack(f'<{message.size}H', reading[2])
        for first, size, data in own:
            self.block_of += [len(self.blocks)] * size
            self.blocks.append((offset + first, size, data))
        columns = None, None, None, events[start:stop], [offset + place for place in places[start:stop]]
        return Decoded(position, numbers[start:stop], columns, end, lambda: message.values(start, stop))

    def blocks_with(self, places: Sequence[int]) -> list[int]:
        return sorted(set(picker(places)(self.block_of)))

    def at(self, places: Sequence[int]) -> Sequence[Any]:
        """The records at these places."""
        for number in set(self.blocks_with(places)) - self._decoded:
            start, size, _ = block = self.blocks[number]
            self._records[start : start + size] = blocks.decode_block(block)[1]
            self._decoded.add(number)
        return picker(places)(self._records)


class ForwardingOutlet(Outlet):
    def push_places(self, chunk: Chunk, records: EncodedRecords) -> bool:
        """Like `push`, for places in `records`. False, and nothing is sent, if that would waste too much (4)."""
        port, slots = self.port, picker(chunk.values)(records.slots)
        port.record_bytes = 1 + sum(len(block[2]) for block in records.blocks) // len(records.slots)
        planned: list[tuple[int, Sequence[int], Sequence[int], list[Block]]] = []
        for task, routed in enumerate(port.route(slots)):
            for picks in _even_parts(routed, MESSAGE_FACTOR * port.message_records()):
                places = picker(picks)(chunk.values)
                planned.append((task, picks, places, [records.blocks[one] for one in records.blocks_with(places)]))
        if sum(size for *_, own in planned for _, size, _ in own) > DECODED_PER_RECORD * len(slots):
            return False
        head = self.begin(len(slots))
        for task, indexes, places, own in planned:
            pick, times, events = picker(indexes), None, None
            if self.has_times:
                times = pick(chunk.times)
                events = times if chunk.events is chunk.times else chunk.events and pick(chunk.events)
            message = record_message(*head, indexes, (times, None, None, events, places), pick(slots), own)
            port.add(task, message, len(indexes))
        return True


def _even_parts(items: list[int], most: int) -> list[list[int]]:
    parts = -(-len(items) // most)
    return [items[len(items) * part // parts : len(items) * (part + 1) // parts] for part in range(parts)]


class ForwardingClock(Clock):
    outlet: ForwardingOutlet
    _encoded: EncodedRecords | None = None  # set while the chunks have places for records

    def push_places(self, records: EncodedRecords) -> None:
        chunk = Chunk(records.values, None, None, records.origins)
        chunk.events = records.events
        self.park()
        self._encoded = records
        self.push(0, chunk)
        self.park()
        self._encoded = None

    def _decode(self, chunk: Chunk) -> Chunk:
        if self._encoded is not None and chunk.values:
            chunk.values = self._encoded.at(chunk.values)
        return chunk

    def _entries(self, chunk: Chunk) -> list[tuple[Any, ...]]:
        return super()._entries(self._decode(chunk))

    def _give_ready(self, entries: list[tuple[Any, ...]], watermark: int, order: int) -> None:
        encoded, self._encoded = self._encoded, None  # the buffer has records (3)
        super()._give_ready(entries, watermark, order)
        self._encoded = encoded

    def _give(self, chunk: Chunk) -> None:
        if self._encoded is not None and chunk.values and self.outlet.push_places(chunk, self._encoded):
            self.count(self.node, 0, len(chunk.values))
            self._last_time = chunk.times[-1] if chunk.times else self._last_time
        else:
            super()._give(self._decode(chunk))


class ForwardingInlet(Inlet):
    clocks: Sequence[Clock]

    def receive(self, producer: int, found: Records | int, is_outdated: bool = False) -> None:
        if isinstance(found, EncodedRecords):
            assert isinstance(self.clocks[0], ForwardingClock)
            self.clocks[0].push_places(found)
        else:
            super().receive(producer, found, is_outdated)


class ForwardingBuilder(Builder):
    """`first_tasks` has the number of tasks with which each part began."""

    def __init__(
        self,
        context: Context,
        parts: list[Part],
        part: Part,
        sink: Callable[[Sink], Operator],
        first_tasks: Mapping[str, int],
    ) -> None:
        super().__init__(context, parts, part, sink)
        self._first_tasks = first_tasks

    def _forwards(self, timed: Node) -> bool:
        graph, part_of = self.graph, self._part_of
        if not isinstance(timed, Timed) or not isinstance(timed.time, str) or part_of[timed].nodes != [timed]:
            return False
        upstream, keyed = timed.inputs[0], graph.sole_consumer(timed)
        if part_of[upstream].mode != 'ordered' or graph.sole_consumer(upstream) is None:
            return False
        return keyed is not None and keyed.is_keyed and len(keyed.inputs) == 1 and keyed.keys[0].function is None

    def new_clock(self, node: Timed, routes: Sequence[Route]) -> Clock:
        return (ForwardingClock if self._forwards(node) else Clock)(self.context, node, routes)

    def outlet_type(self, upstream: Node, node: Node) -> type[Outlet]:
        return ReadingOutlet if self._forwards(node) else ForwardingOutlet if self._forwards(upstream) else Outlet

    def outlet(self, upstream: Node, node: Node, side: int) -> Operator:
        if self._forwards(node):
            groups = self._first_tasks.get(self._part_of[self.graph.consumers[node][0][0]].name, 1)
            self.ports[self._part_of[node].name] = BlockPort(reading_of(self.graph, node), groups)
        outlet = super().outlet(upstream, node, side)
        if isinstance(outlet, ReadingOutlet) and isinstance(node, Timed):
            outlet.timed = node
        elif isinstance(outlet, ForwardingOutlet) and isinstance(clock := self._made[upstream], ForwardingClock):
            clock.outlet = outlet
        return outlet

    def inlet_type(self, node: Node) -> type[Inlet]:
        return ForwardingInlet if self._forwards(node) else Inlet

    def inlet(self, upstream: Node, node: Node, side: int) -> Operator:
        inlet = super().inlet(upstream, node, side)
        if isinstance(inlet, ForwardingInlet):
            inlet.clocks = self.clocks
        return inlet

    def read_runs(self, piece: Piece, limit: int) -> Iterator[Received]:
        timed = self.part.nodes[0]
        if not self._forwards(timed) or len(self.context.inputs) > 1 or self.context.tap is not None:
            yield from super().read_runs(piece, limit)
            return
        assert isinstance(piece, MessagePiece)
        own = reading_of(self.graph, timed)

        def kind(span: Span) -> tuple[str, bool]:
            reading = span[0].places[-1] if span[0].codec == BLOCKS else None
            return span[0].edge, reading is not None and reading[0] == own

        for (edge, is_forwarded), spans in groupby(piece.spans(limit), kind):
            if is_forwarded:
                yield edge, EncodedRecords(spans)
            else:
                yield from in_runs(map(decoded, spans), self.context.chunk_records)
