"""The messages that carry records and watermarks between two parts. native-proto/batch.md describes their bytes.

A record message stands for a range of the records in its payload, so the engine can cut a batch at any record without
decoding it. Event times and key slots precede the payload, where they can be read without it.
"""

from __future__ import annotations

from collections import deque
from functools import partial
from itertools import islice
from operator import length_hint
from struct import Struct, pack, unpack_from
from struct import error as StructError

from .._batch import Batch
from .._pieces import Piece
from . import pickled_columns
from .received import Decoded, Signal
from .source_positions import decode_positions

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from typing import Any

    from .received import Columns
    from .source_positions import Position

# Kind, codec, flags, size, the start and the end of the range, and the bytes of the edge and of the payload.
HEADER = Struct('<BBBxHHHHI')
RECORDS, WATERMARK, GENERATION = range(3)
# For a clock (`clock_feed.py`).
SIGNALS = NOTICE, TIMES, TIMES_END = range(7, 10)
HAS_TIMES, HAS_SLOTS, EVENTS_ARE_TIMES, HAS_SOURCES = 1, 2, 4, 8
SOURCES_LENGTH = Struct('<I')
PICKLED_COLUMNS = 1
DECODERS = {PICKLED_COLUMNS: pickled_columns.decode}
# Watermarks reach beyond 64 bits.
VALUE_BYTES = 16


def message(
    kind: int, edge: str, size: int, payload: bytes, codec: int = 0, flags: int = 0, columns: bytes = b''
) -> bytes:
    name = edge.encode('utf-8', 'surrogatepass')
    return b''.join((HEADER.pack(kind, codec, flags, size, 0, size, len(name), len(payload)), name, columns, payload))


def control_message(kind: int, edge: str, value: int) -> bytes:
    return message(kind, edge, 1, value.to_bytes(VALUE_BYTES, 'little', signed=True))


class OutgoingRecords:
    """The content of one record message.

    Attributes:
        position: That of the sender's input.
        first: The number of their chunk's first record, among those that this position has caused.
        picks: Their indexes in that chunk.
        sources: Their encoded source positions.
    """

    def __init__(
        self,
        edge: str,
        position: int,
        first: int,
        picks: Sequence[int],
        columns: Columns,
        slots: Sequence[int] | None,
        sources: bytes = b'',
    ) -> None:
        self.edge = edge
        self.position = position
        self.first = first
        self.picks = picks
        self.columns = columns
        self.slots = slots
        self.sources = sources


def record_message(records: OutgoingRecords) -> bytes:
    """Raises whatever pickling the records raises."""
    times, causes, keys, events, values = records.columns
    size, flags, readable = len(records.picks), 0, b''
    if times is not None and events is times:
        flags, events = EVENTS_ARE_TIMES, None
    if times is not None:
        try:
            readable = pack(f'<{size}q', *times)
            flags, times = flags | HAS_TIMES, None
        except StructError:
            pass  # the time of the end of the input needs more bits, so these times stay in the payload
    if records.slots is not None:
        flags, readable = flags | HAS_SLOTS, readable + pack(f'<{size}H', *records.slots)
    columns = times, causes, keys, events, values
    payload = pickled_columns.encode(records.position, records.first, records.picks, columns)
    if sources := records.sources:
        flags |= HAS_SOURCES
        payload = b''.join((SOURCES_LENGTH.pack(len(sources)), sources, payload))
    return message(RECORDS, records.edge, size, payload, PICKLED_COLUMNS, flags, readable)


class Message:
    """The message at `offset` in `data`. It stands for records [start, stop) of the `size` in its payload."""

    def __init__(self, data: memoryview, offset: int) -> None:
        header = HEADER.unpack_from(data, offset)
        self.kind, self.codec, self.flags, self.size, self.start, self.stop, edge, payload = header
        self._data, self._times_at = data, offset + HEADER.size + edge
        self.edge = str(data[offset + HEADER.size : self._times_at], 'utf-8', 'surrogatepass')
        payload_at = self._times_at + self.size * (8 * bool(self.flags & HAS_TIMES) + 2 * bool(self.flags & HAS_SLOTS))
        self.end = payload_at + payload
        self._sources: memoryview | None = None
        if self.flags & HAS_SOURCES:
            sources_at = payload_at + SOURCES_LENGTH.size
            payload_at = sources_at + SOURCES_LENGTH.unpack_from(data, payload_at)[0]
            self._sources = data[sources_at:payload_at]
        self.payload = data[payload_at : self.end]

    def source_positions(self, start: int) -> Sequence[Position]:
        """The source positions of its records from `start` on."""
        if self._sources is None:
            return [None] * (self.stop - start)
        return decode_positions(self._sources)[start : self.stop]

    def value(self) -> int:
        return int.from_bytes(self.payload, 'little', signed=True)

    def decode(self) -> tuple[int, Sequence[int], list[Any]]:
        """The position, numbers and columns of all records in the payload."""
        position, numbers, columns = DECODERS[self.codec](self.payload, self.size)
        if self.flags & HAS_TIMES:
            columns[0] = unpack_from(f'<{self.size}q', self._data, self._times_at)
        if self.flags & EVENTS_ARE_TIMES:
            columns[3] = columns[0]
        return position, numbers, columns

    def values(self, start: int, stop: int) -> Sequence[Any]:
        values: Sequence[Any] = self.decode()[2][-1]
        return values[start:stop]


class MessagePiece(Piece):
    """The records and control messages of a batch, by their indexes."""

    def __init__(self, data: bytes, records: int) -> None:
        super().__init__(range(records), int)
        self._data = memoryview(data)
        self._message = Message(self._data, 0)
        self._decoded: tuple[int, Sequence[int], list[Any]] | None = None  # kept while a message is read in slices
        self._positions: list[Position] = []
        self._unlocated = deque([(self._message, self._message.start)])  # messages whose positions are not decoded

    def source_position(self, index: int) -> Position:
        """The source position of a record that has been read."""
        while index >= len(self._positions):
            found, start = self._unlocated.popleft()
            self._positions += found.source_positions(start)
        return None if index < 0 else self._positions[index]

    def read(self, limit: int) -> Iterator[tuple[str, Decoded | Signal | int]]:
        """The next `limit` of them, with their edges."""
        index = self.size - length_hint(self.cursor)
        deque(islice(self.cursor, limit), 0)
        last = self.size - length_hint(self.cursor)
        while index < last:
            if self._message.start == self._message.stop:
                self._message, self._decoded = Message(self._data, self._message.end), None
                self._unlocated.append((self._message, self._message.start))
            found = self._message
            start, stop = found.start, min(found.stop, found.start + last - index)
            found.start, index = stop, index + stop - start
            if found.kind in SIGNALS:
                yield found.edge, Signal(found.kind, bytes(found.payload))
                continue
            if found.kind != RECORDS:
                yield found.edge, found.value()
                continue
            position, numbers, columns = self._decoded = self._decoded or found.decode()
            if stop - start < found.size:
                numbers, columns = numbers[start:stop], [column and column[start:stop] for column in columns]
                if found.flags & EVENTS_ARE_TIMES:
                    columns[3] = columns[0]
            yield found.edge, Decoded(position, numbers, columns, index, partial(found.values, start, stop))


class MessageBatch(Batch):
    """A batch from another part. It is one piece."""

    def cut(self) -> Piece:
        return MessagePiece(self.data, self.records)
