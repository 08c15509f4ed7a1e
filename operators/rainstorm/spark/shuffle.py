"""Carries streams between parts through Spark's shuffle, and restores the order of a single process.

Each record becomes an entry that starts with its place in that order, as in `runtime/exchange.py`: its event time and a
rank that derives from its input position. Spark moves sorted blocks of entries and sorts them by their first entry. The
receiver merges the blocks that overlap, so neither a partition nor the records of one key have to fit in memory.

A *side* is one input of a step. A *clock* is a `timed` step, which keeps a watermark for each file. So on the way to a
clock, an entry has its *lane* in place of an event time: its file, and the sides by which it has entered unions.
"""

from __future__ import annotations

from bisect import bisect_left
from itertools import groupby, repeat
from operator import itemgetter
from typing import cast

from .._pickled import dumps, loads
from ..graph.time import Timed
from ..runtime.builder import Builder
from ..runtime.chunk import CHUNK_RECORDS, FOREVER, NEVER, Chunk
from ..runtime.context import Failure
from ..runtime.operator import Operator
from ..state.slots import slot_of
from .planning import ONE_TASK

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from typing import Any

    from ..graph.nodes import Node, Sink
    from ..graph.planner import Part
    from ..graph.query import Query
    from ..runtime.context import Context
    from .job import Job
    from .query_tasks import Absorber, QueryShare

    # A plain tuple, for speed. The indexes of its fields are below.
    Entry = tuple[Any, ...]
    Lane = tuple[Any, ...]
    Block = tuple[tuple[int, Entry], bytes]  # its partition, the order of its first entry, and the pickled entries

# The fields before KEY are unique and give the order. All entries of one phase come before those of the next.
PHASE, TIME, SIDE, RANK, KEY, EVENT, RECORD = range(7)

BLOCK_RECORDS = 1024
# A rank is the number of its task followed by this many bits of a counter.
COUNTER_BITS = 40


class Sender(Operator):
    """Collects the output of `node` for the input `side` of `consumer`."""

    def __init__(self, context: Context, node: Node, consumer: Node, side: int, first_rank: int) -> None:
        super().__init__(context, node)
        self.lane: Callable[[], Lane] | None = None
        self.name = f'to {self.name}'
        self.consumer = consumer
        self.side = side
        self.phase = 0 if consumer.uses_time else side  # lookup joins and untimed unions read one input after another
        self.is_ranked = self.has_times = False
        self.watermark = NEVER  # the last finite one
        self.entries: list[Entry] = []
        self._next = first_rank

    def push(self, side: int, chunk: Chunk) -> None:
        numbers = range(self._next, self._next + len(chunk.values))
        self._next = numbers.stop
        ranks: Iterable[Any] = zip(chunk.ranks or repeat(0), numbers) if self.is_ranked else numbers
        times = chunk.times if self.has_times and chunk.times else repeat(0)
        keys: Iterable[Any] = repeat(None) if chunk.keys is None else chunk.keys
        events: Iterable[Any] = repeat(None) if chunk.events is None else chunk.events
        if self.lane is not None:
            events = repeat(self.lane())
        self.entries += zip(repeat(self.phase), times, repeat(self.side), ranks, keys, events, chunk.values)

    def advance(self, side: int, watermark: int) -> None:
        if watermark < FOREVER and self.has_times:
            self.watermark = watermark

    def blocks(self, partitions: int) -> Iterator[Block]:
        """Takes the collected entries, as sorted blocks for the partitions that own their keys."""
        entries = self.entries
        self.entries = []
        entries.sort()
        buckets = [entries]
        if self.consumer.is_keyed:
            buckets = [[] for _ in range(partitions)]
            routed = self.consumer.keys[self.side].routed(list(map(itemgetter(KEY), entries)))
            for slot, entry in zip(map(slot_of, routed), entries):
                buckets[slot % partitions].append(entry)
        for partition, bucket in enumerate(buckets):
            for start in range(0, len(bucket), BLOCK_RECORDS):
                block = bucket[start : start + BLOCK_RECORDS]
                try:
                    data = dumps(block)
                except Exception:  # the records that cannot be pickled become dead letters
                    data = dumps(list(filter(self._can_send, block)))
                yield (partition, block[0][:KEY]), data

    def _can_send(self, entry: Entry) -> bool:
        try:
            dumps(entry)
        except Exception as error:
            reason = f'the record cannot be sent to another task: {error}; use plain data'
            self.context.failed(Failure(TypeError(reason), entry[RECORD], {0: self.node.label}))
            return False
        return True


class Receiver(Operator):
    """Emits the output of `node`, which another part has computed, to `consumer`."""

    def __init__(self, context: Context, node: Node, consumer: Node, is_ranked: bool) -> None:
        super().__init__(context, node)
        self.name = f'from {self.name}'
        self.consumer = consumer
        self.is_ranked = is_ranked
        self.keeps_times = is_ranked or node.is_timed
        self.enter: Callable[[Lane], None] | None = None  # is called with the lane of the next records
        self._watermark = NEVER

    def take(self, entries: Sequence[Entry]) -> None:
        if self.enter is None:
            self._take(entries)
            return
        for lane, group in groupby(entries, lane_of):
            self.enter(lane)
            self._take(list(group))

    def _take(self, entries: Sequence[Entry]) -> None:
        _, times, _, ranks, keys, events, values = zip(*entries)
        chunk = Chunk(values, list(times), ranks if self.is_ranked else None)
        chunk.keys = keys if self.consumer.is_keyed else None
        chunk.events = None if self.enter or events[0] is None else events
        self.emit(chunk)

    def forward(self, watermark: int) -> None:
        if watermark > self._watermark:
            self._watermark = watermark
            if self.enter is not None:  # an outer join now emits rows that belong to no file
                self.enter((None, self.name))
            super().forward(watermark)


class SparkBuilder(Builder):
    """Builds the operators of a part, with a Receiver for each input and a Sender or Absorber for each output.

    `task` orders the tasks of one part. Only the first node of a part has inputs from other parts.
    """

    def __init__(
        self, context: Context, parts: list[Part], part: Part, sink: Callable[[Sink], Operator], task: int, job: Job
    ) -> None:
        super().__init__(context, parts, part, sink)
        self._task = task
        self._job = job
        self.lane: Lane = ()  # of the records that are being processed
        self._route_edges: set[tuple[Node | None, Node | None]] = set()  # on these, entries carry their lanes
        for other in parts:
            clock = other.nodes[0]
            if isinstance(clock, Timed) and other.mode == 'ordered':
                for route in self.graph.routes(clock):
                    path = (route.source, *route.nodes, clock)
                    self._route_edges.update(zip(path, path[1:]))
        self.senders: list[tuple[Part, Sender]] = []
        self.receivers: list[Receiver] = []  # by side
        self.shares: list[QueryShare] = []
        self.absorbers: list[tuple[Part, Absorber]] = []

    def _is_shared(self, node: Node) -> bool:
        return node.kind == 'sql' and self._job.sharing[self.graph.names[node]] != ONE_TASK

    def _operator(self, node: Node) -> Operator:
        if not self._is_shared(node):
            return super()._operator(node)
        from .query_tasks import QueryShare

        share = QueryShare(self.context, cast('Query', node), self._job.filled)
        self.shares.append(share)
        self.queries.append(share)
        return share

    def _absorber(self, node: Node, side: int) -> Operator:
        from .query_tasks import Absorber

        absorber = Absorber(self.context, cast('Query', node), self._job.filled)
        absorber.side = side
        self.shares.append(absorber)
        self.absorbers.append((self._part_of[node], absorber))
        return absorber

    def _needs_times(self, node: Node) -> bool:
        """Files are merged by time in the shuffle, even if no later step reads the times."""
        return (node.is_timed and self._leaves(node)) or super()._needs_times(node)

    def outlet(self, upstream: Node, node: Node, side: int) -> Operator:
        if self._is_shared(node):
            return self._absorber(node, side)
        sender = Sender(self.context, upstream, node, side, self._task << COUNTER_BITS)
        sender.is_ranked = self.part.mode == 'keyed'
        sender.has_times = self._needs_times(upstream)
        if (upstream, node) in self._route_edges:
            sender.lane = lambda: self.lane
        self.senders.append((self._part_of[node], sender))
        return sender

    def inlet(self, upstream: Node, node: Node, side: int) -> Operator:
        def enter(lane: Lane) -> None:
            self.lane = (lane, side) if node.kind == 'union' else lane

        receiver = Receiver(self.context, upstream, node, self.part.mode == 'keyed')
        if any(node is consumer for _, consumer in self._route_edges):
            receiver.enter = enter
        self.receivers.append(receiver)
        return receiver


def lane_of(entry: Entry) -> Lane:
    lane: Lane = entry[EVENT] if isinstance(entry[EVENT], tuple) else ()
    return lane


def by_lane(blocks: Iterable[Block]) -> Iterator[Iterator[list[Entry]]]:
    """The chunks of each lane. Lanes follow one another, as in a single process that reads the files in order."""
    runs = (list(run) for chunk in _merged(blocks) for _, run in groupby(chunk, lane_of))
    return (chunks for _, chunks in groupby(runs, lambda run: lane_of(run[0])))


def receive(receivers: Sequence[Receiver], blocks: Iterable[Block], watermarks: Sequence[int]) -> Iterator[int]:
    """Feed sorted blocks to the sides, then end each at its last watermark. Yields the size of each chunk."""

    def end_sides_before(side: int) -> None:
        for receiver, watermark in zip(receivers[:side], watermarks):
            receiver.forward(watermark)
            receiver.forward(FOREVER)

    is_merged = receivers[0].consumer.uses_time
    for chunk in _merged(blocks):
        for phase, group in groupby(chunk, itemgetter(PHASE)):
            end_sides_before(phase)
            entries = list(group)
            sides = range(len(receivers)) if is_merged else (phase,)
            for side in sides:
                if own := [entry for entry in entries if entry[SIDE] == side]:
                    receivers[side].take(own)
                if receivers[side].node.is_timed:
                    receivers[side].forward(entries[-1][TIME])
        yield len(chunk)
    end_sides_before(len(receivers))


def _merged(blocks: Iterable[Block]) -> Iterator[list[Entry]]:
    """All entries in order. Blocks are sorted by their first entries, so whatever precedes one of those is ready."""
    pending: list[Entry] = []
    limit = CHUNK_RECORDS
    for (_, first), data in blocks:
        if len(pending) >= limit:
            pending.sort()
            ready = bisect_left(pending, first)
            yield from _chunks(pending[:ready])
            del pending[:ready]
            limit = max(CHUNK_RECORDS, 2 * len(pending))
        pending += loads(data)
    pending.sort()
    yield from _chunks(pending)


def _chunks(entries: list[Entry]) -> Iterator[list[Entry]]:
    return (entries[start : start + CHUNK_RECORDS] for start in range(0, len(entries), CHUNK_RECORDS))
