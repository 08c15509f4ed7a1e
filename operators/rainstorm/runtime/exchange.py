"""Carries streams from one part of a graph to another, as one line for each record or watermark.

A line is empty, or a pickled tuple in base64: `(edge, watermark)`, or `(edge, position, *columns)` for a group of
records. Pickling records one by one would take longer than most steps. A group of n records is written as n - 1 empty
lines and then the tuple, so the engine still counts records, and may cut a batch between any two lines.

Results must not depend on the number of tasks, so a consumer merges the tasks of a keyed part by time and rank, which
restores the order of a single process. A part with one task ranks its records by their position in its input, which
also serves as the time of an untimed stream. A keyed part derives the rank of each result from its cause.

After `--drop-state`, the edge into that step ends in `#` and the job's revision. Records from before may have been
routed by another key. They cannot reach their task any more, so they are discarded with the state.
"""

from __future__ import annotations

import pickle
from binascii import a2b_base64, b2a_base64
from itertools import chain, compress, count, groupby, islice, repeat
from operator import length_hint

from .._loop import Loop
from .._pickled import dumps
from .._warnings import warn
from ..state.errors import UnreadableStateError
from ..state.nan_keys import canonical
from ..state.slots import slots_of
from .chunk import FOREVER, NEVER, SCATTERED, Chunk, gather
from .merge import Merge
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from typing import Any

    from .._pieces import Piece
    from ..graph.keys import Key
    from ..graph.nodes import Node
    from .context import Context
    from .operator import Failed

# A group commits as a whole, so groups only grow once many records have been sent: by one for each GROWTH records.
GROUP_RECORDS = 128
GROWTH = 32
GROUP_BYTES = 256 * 1024
INLET_SIGNATURE = 'records from another stage'


def inlet_name(edge: str) -> str:
    """The name under which the inlet of an edge keeps its state."""
    return f'input of {edge}'


def encode_line(value: Any) -> bytes:
    return b2a_base64(dumps(value))


def decode_lines(lines: Iterable[str]) -> list[Any]:
    try:
        return list(map(pickle.loads, map(a2b_base64, lines)))
    except Exception as error:  # logged by other code, in which a class had another name
        raise UnreadableStateError('the records between two steps', error) from error


class Records:
    """Consecutive groups of one edge. `origins` has the line of each record, unless some were in an earlier batch."""

    def __init__(self, groups: Sequence[tuple[Any, ...]], last_line: int) -> None:
        _, self._positions, self._numbers, times, causes, keys, events, values = zip(*groups)
        self.values = list(chain.from_iterable(values))
        self._times, self._causes = times, causes
        self.keys = None if keys[0] is None else list(chain.from_iterable(keys))
        self.events = None if events[0] is None else list(chain.from_iterable(events))
        first_line = last_line + 1 - len(self.values)
        self.origins = range(first_line, last_line + 1) if first_line >= 0 else None

    def times(self) -> list[int]:
        return list(self._or_positions(self._times))

    def ranks(self) -> list[Any]:
        return list(zip(self._or_positions(self._causes), chain.from_iterable(self._numbers)))

    def _or_positions(self, columns: Sequence[Sequence[Any] | None]) -> Iterator[Any]:
        groups = zip(columns, self._positions, self._numbers)
        return chain.from_iterable(column or repeat(position, len(numbers)) for column, position, numbers in groups)


def read_lines(piece: Piece, limit: int) -> Iterator[tuple[str, Records | int]]:
    """The records and watermarks in the next `limit` lines, and in the rest of the last group, with their edges."""
    first = piece.size - length_hint(piece.cursor)
    lines = list(islice(piece.cursor, limit))
    if not lines[-1]:
        for line in piece.cursor:
            lines.append(line)
            if line:
                break
    rows = zip(decode_lines(filter(None, lines)), compress(count(first), lines))
    for (edge, *columns), run in groupby(rows, _shape_of):
        found, places = zip(*run)
        if columns:
            yield edge, Records(found, places[-1])
        else:
            yield from found


def _shape_of(row: tuple[tuple[Any, ...], int]) -> tuple[Any, ...]:
    """The edge, and which columns a group lacks."""
    edge, _, *columns = row[0]
    return edge, *(column is None for column in columns)


def have_keys(present: Key, keys: Iterable[Any], records: Iterable[Any]) -> list[bool]:
    """Whether the present code gives each record the key that it came with."""
    loop = Loop()
    found: list[Any] = []
    present.write(loop, False)
    loop.add(f'put({loop.bind(canonical)}(k))')
    loop.function('put')(iter(records), lambda error, record: found.append(error), found.append)
    same = [(key,) == (now,) for key, now in zip(keys, found)]  # a tuple also finds NaN by identity
    if not all(same):
        step = present.step
        warn(f'old keys of {step}', f'records that were waiting for {step} under its old key are dropped too')
    return same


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
        self._records_sent = 0

    def push(self, side: int, chunk: Chunk) -> None:
        size, position = len(chunk.values), self.context.position
        if position != self._position:
            self._position, self._count = position, 0
        columns = (
            range(self._count, self._count + size),
            chunk.times if self.has_times else None,
            chunk.ranks,
            chunk.keys,
            chunk.events,
            chunk.values,
        )
        self._count += size
        self._records_sent += size
        most = min(GROUP_RECORDS, 1 + self._records_sent // GROWTH)
        failed: list[Failed] = []
        for task, picks in self._route(chunk).items():
            lines = self.port.lines.setdefault(task, [])
            for start in range(0, len(picks), most):
                self._encode(columns, picks[start : start + most], lines, failed)
        if failed:
            self.report(chunk, sorted(failed, key=lambda one: one[0]), {0: self.node.label})

    def _route(self, chunk: Chunk) -> dict[int, Sequence[int]]:
        """The indexes of the records for each task."""
        table = self.port.table
        if table is None or chunk.keys is None:
            return {0: range(len(chunk.values))}
        picks: list[list[int]] = [[] for _ in range(max(table) + 1)]
        for index, slot in enumerate(slots_of(chunk.keys)):
            picks[table[slot]].append(index)
        return dict(enumerate(picks))

    def _encode(self, columns: Sequence[Any], picks: Sequence[int], lines: list[bytes], failed: list[Failed]) -> None:
        """A group that is too large, or has a record that cannot be pickled, is halved."""
        try:
            line = encode_line((self.edge, self._position, *(gather(column, picks) for column in columns)))
        except Exception as error:
            if len(picks) == 1:
                reason = f'the record cannot be sent to another task: {error}; use plain data, or run with one task'
                failed.append((picks[0], TypeError(reason), columns[-1][picks[0]]))
                return
        else:
            if len(line) <= GROUP_BYTES or len(picks) == 1:
                lines += [b'\n'] * (len(picks) - 1)
                lines.append(line)
                return
        for half in (picks[: len(picks) // 2], picks[len(picks) // 2 :]):
            self._encode(columns, half, lines, failed)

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
        super().__init__(context, node, len(producers), inlet_name(edge))
        self.name = f'from {edge}'
        self.state.signature = INLET_SIGNATURE
        self.producers = producers
        self.is_ranked = keeps_ranks
        self.keeps_times = keeps_ranks or node.is_timed
        self.has_keys = False
        self.key: Key | None = None
        self.dropped_in = 0

    def receive(self, producer: int, found: Records | int, is_outdated: bool = False) -> None:
        side = self.producers.index(producer)
        if isinstance(found, int):
            self.advance(side, found)
        elif len(self.producers) > 1:
            keys, events = found.keys or repeat(None), found.events or repeat(None)
            entries = list(zip(found.times(), repeat(0), found.ranks(), keys, found.values, repeat(None), events))
            self.release(list(compress(entries, self._have_keys(keys, found.values))) if is_outdated else entries)
        else:
            times, ranks = found.times() if self.keeps_times else None, found.ranks() if self.is_ranked else None
            chunk = Chunk(found.values, times, ranks, found.origins, SCATTERED)
            chunk.keys, chunk.events = found.keys, found.events
            if is_outdated:
                chunk = chunk.select(list(compress(count(), self._have_keys(found.keys or (), found.values))))
            self.consume(chunk, ())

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
