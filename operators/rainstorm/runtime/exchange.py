"""Carries streams from one part of a graph to another, as one line for each record or watermark.

A line is a pickled tuple in base64: `(edge, time, rank, key, event time, record)` or `(edge, watermark)`.

Results must not depend on the number of tasks, so a consumer merges the tasks of a keyed part by time and rank, which
restores the order of a single process. A part with one task ranks its records by their position in its input, which
also serves as the time of an untimed stream. A keyed part derives the rank of each result from its cause.
"""

from __future__ import annotations

import pickle
from binascii import a2b_base64, b2a_base64
from itertools import repeat

from .._pickled import PROTOCOL, dumps
from ..state.errors import UnreadableStateError
from ..state.slots import slot_of
from .chunk import FOREVER, NEVER, SCATTERED, Chunk
from .merge import Merge
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from typing import Any

    from ..graph.nodes import Node
    from .context import Context
    from .operator import Failed


def encode_line(value: Any) -> bytes:
    return b2a_base64(dumps(value))


def decode_lines(lines: Iterable[str]) -> list[Any]:
    try:
        return list(map(pickle.loads, map(a2b_base64, lines)))
    except Exception as error:  # logged by other code, in which a class had another name
        raise UnreadableStateError('the records between two steps', error) from error


class Port:
    """The lines for each task of one consuming part. `table` has the task of each slot."""

    def __init__(self) -> None:
        self.tasks = 1
        self.table: Sequence[int] | None = None
        self.lines: dict[int, list[bytes]] = {}
        self.marks = 0  # how many of the lines are watermarks


class Outlet(Operator):
    """Sends the output of `node`. Watermarks go to the `progress` tasks: 'all', the 'owners' of slots, or 'none'."""

    only_reads = True

    def __init__(self, context: Context, node: Node, edge: str, port: Port, is_ranked: bool, progress: str) -> None:
        super().__init__(context, node)
        self.edge, self.port, self.progress = edge, port, progress
        self.name = f'to {edge}'
        self.is_ranked = is_ranked
        self.has_times = is_ranked or node.is_timed
        self._position, self._count = NEVER, 0
        self._finite, self._has_ended = NEVER, False
        self._sent: dict[int, int] = {}

    def push(self, side: int, chunk: Chunk) -> None:
        size, position = len(chunk.values), self.context.position
        if position != self._position:
            self._position, self._count = position, 0
        numbers = range(self._count, self._count + size)
        self._count += size
        ranks: Iterable[Any] = zip(chunk.ranks or repeat(position), numbers)
        times = chunk.times if self.has_times and chunk.times else repeat(position)
        keys, events = (repeat(None) if one is None else one for one in (chunk.keys, chunk.events))
        rows = list(zip(repeat(self.edge), times, ranks, keys, events, chunk.values))
        try:
            lines = list(map(b2a_base64, map(pickle.dumps, rows, repeat(PROTOCOL))))
        except Exception:
            lines = self._encode_each(chunk, rows)
        table, by_task = self.port.table, self.port.lines
        if table is None or chunk.keys is None:
            by_task.setdefault(0, []).extend(filter(None, lines))
            return
        for slot, line in zip(map(slot_of, chunk.keys), lines):
            if line:
                by_task.setdefault(table[slot], []).append(line)

    def _encode_each(self, chunk: Chunk, rows: Sequence[tuple[Any, ...]]) -> list[bytes]:
        lines, failed = [], list['Failed']()
        for index, row in enumerate(rows):
            try:
                lines.append(encode_line(row))
            except Exception as error:
                lines.append(b'')
                reason = f'the record cannot be sent to another task: {error}; use plain data, or run with one task'
                failed.append((index, TypeError(reason), row[-1]))
        if failed:
            self.report(chunk, failed, {0: self.node.label})
        return lines

    def advance(self, side: int, watermark: int) -> None:
        if watermark == FOREVER:
            self._has_ended = True
        elif self.has_times:
            self._finite = watermark

    def flush(self) -> None:
        """Add the newest watermark after the records, once per commit."""
        if self.progress == 'none':
            return
        port = self.port
        finite = self._finite if self.has_times else self.context.position + 1
        for task in set(port.table) if self.progress == 'owners' and port.table else range(port.tasks):
            for watermark in (finite, FOREVER) if self._has_ended else (finite,):
                if watermark > self._sent.get(task, NEVER):
                    self._sent[task] = watermark
                    port.lines.setdefault(task, []).append(encode_line((self.edge, watermark)))
                    port.marks += 1


class Inlet(Merge):
    """Receives one edge from the tasks `producers` of another part. A single producer's order needs no buffer."""

    def __init__(self, context: Context, node: Node, edge: str, producers: Sequence[int], keeps_ranks: bool) -> None:
        super().__init__(context, node, len(producers), f'input of {edge}')
        self.name = f'from {edge}'
        self.state.signature = 'records from another stage'
        self.producers = producers
        self.is_ranked = keeps_ranks
        self.keeps_times = keeps_ranks or node.is_timed
        self.has_keys = False

    def receive(self, producer: int, rows: Sequence[tuple[Any, ...]], first: int) -> None:
        """`rows` are the decoded lines of one kind, from index `first` of the batch on."""
        side = self.producers.index(producer)
        if len(rows[0]) == 2:
            for _, watermark in rows:
                self.advance(side, watermark)
            return
        _, times, ranks, keys, events, values = zip(*rows)
        if len(self.producers) > 1:
            self.release(list(zip(times, repeat(0), ranks, keys, values, repeat(None), events)))
            return
        chunk = Chunk(values, list(times), ranks, range(first, first + len(rows)), SCATTERED)
        chunk.keys, chunk.events = keys, None if events[0] is None else events
        self.consume(chunk, ())

    def advance(self, side: int, watermark: int) -> None:
        if len(self.producers) > 1:
            super().advance(side, watermark)
        else:
            Operator.forward(self, watermark)

    def bound(self) -> tuple[Any, ...]:
        return (self.merged(),)

    def consume(self, chunk: Chunk, sides: Sequence[int]) -> None:
        if not self.has_keys:
            chunk.keys = None
        self.emit(chunk)

    def slowest(self) -> set[int]:
        return set(self.producers)

    all_inputs = slowest

    def ahead(self, limit: int) -> set[int]:
        return set()
