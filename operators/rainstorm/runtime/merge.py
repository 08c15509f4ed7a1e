"""Operators with several inputs: their common watermark, merging by time, and `union`."""

from __future__ import annotations

from itertools import repeat

from ..state.buffer import SortBuffer
from .chunk import FOREVER, NEVER, Chunk, chunks_of
from .operator import StatefulOperator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from typing import Any

    from ..graph.nodes import Node
    from .context import Context


class Merge(StatefulOperator):
    """Buffers its inputs and consumes them in order of time, then of input. Subclasses can choose another order."""

    def __init__(self, context: Context, node: Node, sides: int, name: str | None = None) -> None:
        super().__init__(context, node, name)
        self.buffer = SortBuffer(self.state)
        self.marks = [NEVER] * sides
        self.highest = NEVER  # of the finite watermarks
        self.pausable: Collection[int] = range(sides)

    @property
    def has_waiting(self) -> bool:
        return bool(self.buffer.size)

    def rebuild(self) -> None:
        super().rebuild()
        self.buffer.rebuild()
        marks, self.highest = self.state.task.data.get('marks', (self.marks, NEVER))
        self.marks = list(marks)

    def push(self, side: int, chunk: Chunk) -> None:
        self.count(self.node, len(chunk.values), 0)
        self.catch_up(chunk)
        self.release(self.entries(chunk, chunk.times or repeat(0), side))

    def entries(self, chunk: Chunk, times: Any, order: int) -> list[tuple[Any, ...]]:
        keys, origins, events = (
            repeat(None) if one is None else one for one in (chunk.keys, chunk.origins, chunk.events)
        )
        return list(zip(times, repeat(order), self.ranks_of(chunk), keys, chunk.values, origins, events))

    def advance(self, side: int, watermark: int) -> None:
        if watermark <= self.marks[side]:
            return
        self.marks[side] = watermark
        if watermark < FOREVER:
            self.highest = max(self.highest, watermark)
        self.state.task.put('marks', (tuple(self.marks), self.highest))
        self.release([])
        # The last finite watermark must not depend on which input ends first.
        for merged in (self.highest, FOREVER) if self.merged() == FOREVER else (self.merged(),):
            if merged > self.watermark:
                self.passed(merged)
                self.forward(merged)

    def merged(self) -> int:
        return min(self.marks)

    def bound(self) -> tuple[Any, ...]:
        """No entry below this can still arrive."""
        return min((mark, side + 1) for side, mark in enumerate(self.marks))

    def release(self, entries: list[tuple[Any, ...]]) -> None:
        for ready in self.buffer.drain(entries, self.bound(), self.context.detach):
            self.consume_entries(ready)

    def consume_entries(self, entries: list[tuple[Any, ...]]) -> None:
        for chunk, sides in chunks_of(entries):
            self.consume(chunk, sides)

    def consume(self, chunk: Chunk, sides: Sequence[int]) -> None:
        raise NotImplementedError

    def passed(self, watermark: int) -> None:
        """All records before `watermark` have been consumed."""

    def awaited(self) -> int:
        return self.marks.index(min(self.marks))

    def slowest(self) -> set[int]:
        return self.upstream[self.awaited()].slowest()

    def ahead(self, limit: int) -> set[int]:
        if self.buffer.size <= limit:
            return set()
        sides = [side for side in self.pausable if side != self.awaited()]
        return set().union(*(self.upstream[side].all_inputs() for side in sides))


class TimedUnion(Merge):
    def bound(self) -> tuple[Any, ...]:
        """A retried record has the watermark's time, and no later watermark may follow it."""
        return (self.merged() + 1,) if self.context.is_retried else super().bound()

    def consume(self, chunk: Chunk, sides: Sequence[int]) -> None:
        self.count(self.node, 0, len(chunk.values))
        chunk.keys = None
        self.emit(chunk)


class UntimedUnion(Merge):
    """Passes on the inputs `ordered` one after the other, and the others as they arrive."""

    def __init__(self, context: Context, node: Node, ordered: Sequence[int]) -> None:
        super().__init__(context, node, len(node.inputs))
        self.ordered = self.pausable = ordered

    def push(self, side: int, chunk: Chunk) -> None:
        self.count(self.node, len(chunk.values), 0)
        chunk.times = chunk.ranks = None
        if side in self.ordered and side > self.awaited():
            self.release(self.entries(chunk, repeat(side), 0))
        else:
            self.consume(chunk, ())

    def advance(self, side: int, watermark: int) -> None:
        if watermark == FOREVER:
            super().advance(side, watermark)

    def awaited(self) -> int:
        return next((side for side in self.ordered if self.marks[side] < FOREVER), len(self.marks) - 1)

    def bound(self) -> tuple[Any, ...]:
        return (self.awaited() + 1,)

    def slowest(self) -> set[int]:
        unordered = [side for side in self.upstream if side not in self.ordered]
        return super().slowest().union(*(self.upstream[side].slowest() for side in unordered))

    def consume(self, chunk: Chunk, sides: Sequence[int]) -> None:
        self.count(self.node, 0, len(chunk.values))
        chunk.times = chunk.keys = chunk.events = None
        self.emit(chunk)
