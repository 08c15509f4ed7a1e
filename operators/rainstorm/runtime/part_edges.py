"""Builds the ends of the edges between one part of a graph and the others, and decides what records carry on them.

A *part* is the piece of a job's graph that one task runs. A *keyed* part runs in several tasks, which share the keys.
Records leave a part through an `Outlet`, and enter the next through an `Inlet`. Where it is needed, they carry their
event time and a *rank*, by which the records of several tasks are put back into one order.
"""

from __future__ import annotations

from ..graph.aggregate import Aggregate
from ..graph.keyed import OTHER, Join
from ..graph.nodes import Map, Node
from ..graph.planner import Part
from ..graph.time import Late, Timed
from .chunk import NEVER
from .operator import Operator, StatefulOperator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from .._batch import Batch as InputBatch
    from .._pieces import Piece
    from ..graph.fed_clocks import FedClock
    from ..state.store import Changes
    from .clock_feed import ClockFeed
    from .context import Context
    from .exchange import Inlet, Outlet, Port
    from .received import Decoded, Signal


class PartEdges:
    """The base of `Builder`. Hosts that exchange records in another form override its public methods."""

    def __init__(self, context: Context, parts: list[Part], part: Part) -> None:
        self.context = context
        self.graph = context.graph
        self.part = part
        self._part_of = {node: each for each in parts for node in each.nodes}
        self.operators: list[Operator] = []
        self.inlets: dict[str, Inlet] = {}
        self.outlets: list[Outlet] = []
        self.ports: dict[str, Port] = {}
        self.feeds: list[ClockFeed] = []

    def _fed_clock(self, node: Node) -> FedClock | None:
        """How the readers feed `node`, if it is such a clock."""
        clock = self._part_of[node].fed_clock
        return clock if clock is not None and clock.node is node else None

    def _receiver(self, node: Node) -> Node:
        """The step whose key routes the records for `node`. For a shared clock, that is its aggregate."""
        clock = self._fed_clock(node)
        return clock.aggregate if clock is not None and clock.aggregate is not None else node

    def _is_reloaded(self, node: Node, side: int) -> bool:
        """Whether input `side` of `node` is a lookup table that comes in versions."""
        table = node.inputs[side]
        while isinstance(table, Map):
            table = table.inputs[0]
        return isinstance(node, Join) and side == OTHER and table in self.context.reloaded

    def _leaves(self, node: Node) -> bool:
        """Whether `node` is in this part, and its output reaches another."""
        consumers = self.graph.consumers[node] if self._part_of[node] is self.part else ()
        return any(self._part_of[consumer] is not self.part or self._leaves(consumer) for consumer, _ in consumers)

    def _is_ranked(self, node: Node) -> bool:
        """Whether the results of `node` need ranks, because a later part merges them with those of other tasks."""
        return self.part.mode == 'keyed' and (self._leaves(node) or self._fed_clock(node) is not None)

    def _needs_ranks(self, node: Node) -> bool:
        """Whether the first step of this part needs to know the order of its input across all tasks."""
        is_total = isinstance(node, Aggregate) and not (node.size or node.inputs[0].is_timed)
        return self.part.mode == 'keyed' and (not is_total or self._is_ranked(node))

    def _needs_times(self, node: Node) -> bool:
        """Whether the results of `node` must keep their times, for such a merge or for a later step."""
        if self._is_ranked(node):
            return True
        consumers = [consumer for consumer, _ in self.graph.consumers[node] if not isinstance(consumer, (Timed, Late))]
        return node.is_timed and any(consumer.uses_time or self._needs_times(consumer) for consumer in consumers)

    def _edge(self, node: Node, side: int) -> str:
        """Edges are named after the parts that they enter, whose names do not change when stateless steps do."""
        return f'{self._part_of[node].name}/{side}'

    def _generation_edge(self, node: Node) -> str:
        return f'{self._part_of[node].name}/generation'

    def _dropped_in(self, node: Node) -> int:
        """The revision in which the key of `node` may last have changed; 0 if it never has."""
        names = (self.graph.state_names.get(node), node.was) if node.is_keyed else ()
        return max((self.context.dropped.get(name, 0) for name in names if name), default=0)

    def route(self, head: dict[str, Any]) -> None:
        """Takes the engine's latest assignment of key slots to the tasks of the next parts."""
        for name, slots in head.get('slots', {}).items():
            self.ports[name].reroute(slots['tasks'], slots['table'])

    def new_port(self) -> Port:
        from .exchange import Port

        return Port()

    def open_batch(self, data: bytes, records: int, read: Callable[[str], Piece]) -> InputBatch:
        """A batch from another part."""
        from .messages import MessageBatch

        return MessageBatch(data, records, read)

    def read_messages(self, piece: Piece, limit: int) -> Iterator[tuple[str, Decoded | Signal | int]]:
        """The next `limit` records and control messages of such a batch, with their edges."""
        from .messages import MessagePiece

        assert isinstance(piece, MessagePiece)
        return piece.read(limit)

    def routed(self, key: Any) -> Any:
        """The value whose slot decides which task of this part has the state of `key`."""
        first = self._receiver(self.part.nodes[0])
        return first.keys[0].routed((key,))[0] if first.keys else key

    def release(self, shares: Sequence[Sequence[int]], slot_of: Callable[[Any], int]) -> Iterator[tuple[int, Changes]]:
        return self.context.store.release(shares, slot_of)

    def check_key(self) -> Callable[[object], object]:
        """A function that raises for a key which cannot be sent to another part."""
        from ..state.slots import slot_of

        return slot_of

    def outlet(self, upstream: Node, node: Node, side: int) -> Operator:
        from .exchange import Outlet

        consumer = self._part_of[node]
        port = self.ports.setdefault(consumer.name, self.new_port())
        merges = self.part.mode == 'keyed' or len(node.inputs) > 1
        forwards = consumer.mode == 'keyed' and any(isinstance(output, Part) for output in consumer.outputs)
        # Which tasks of the consumer are told how far this one has come.
        if merges or forwards:
            progress = 'all'
        elif upstream.is_timed:
            progress = 'owners'
        else:
            progress = 'none'
        outlet = Outlet(self.context, upstream, self._edge(node, side), port, self.part.mode == 'keyed', progress)
        outlet.has_times = self._needs_times(upstream) or self._is_reloaded(node, side)
        outlet.key = node.keys[side] if node.is_keyed else None
        outlet.stored_watermark = lambda: self._watermark_at(upstream)
        if revision := self._dropped_in(node):
            outlet.edge += f'#{revision}'
        self.outlets.append(outlet)
        return outlet

    def feed(self, clock: FedClock) -> tuple[ClockFeed, Outlet]:
        """The first and the last operator on the way to a fed clock."""
        from .clock_feed import ClockFeed

        self.outlet(clock.node.inputs[0], self._receiver(clock.node), 0)
        outlet = self.outlets[-1]
        outlet.progress = 'none'
        outlet.has_times = clock.aggregate is not None
        self.feeds.append(ClockFeed(self.context, clock, outlet))
        return self.feeds[-1], outlet

    def _watermark_at(self, node: Node) -> int:
        """The watermark that the last step with state, up to `node`, has passed on."""
        nodes = self.graph.upstream(node)
        stateful = [operator for operator in self.operators if isinstance(operator, StatefulOperator)]
        found = [operator for operator in stateful if operator.node in nodes]
        return found[-1].watermark if found else NEVER

    def inlet(self, upstream: Node, node: Node, side: int) -> Operator:
        from .exchange import Inlet

        node = self._receiver(node)
        name = self._part_of[upstream].name
        edge = self._edge(node, side)
        producers = [index for index, given in enumerate(self.context.inputs) if given.part == name]
        inlet = self.inlets[edge] = Inlet(self.context, upstream, edge, producers, self._needs_ranks(node))
        inlet.keeps_times |= self._is_reloaded(node, side)
        inlet.has_keys = node.is_keyed
        if node.is_keyed:
            inlet.key = node.keys[side]
            inlet.dropped_in = self._dropped_in(node)
        return inlet
