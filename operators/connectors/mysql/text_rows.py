"""Cuts the packets of a result into chunks of rows, without decoding any value.

A packet has three bytes for its size and one for its number. In a row, each value is its length and then its text.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable, Iterator
from typing import NamedTuple

PACKET_MAX = 0xFFFFFF
CHUNK_BYTES = 1 << 20
_HEAD_BYTES = 4
_END, _ERROR = 0xFE, 0xFF


class TextRows(NamedTuple):
    """`starts` has the offset of each row in `data`."""

    data: bytes
    starts: array[int]


def text_rows(read: Callable[[], bytes], fail: Callable[[bytes], None], rows_max: int) -> Iterator[TextRows]:
    """Where a chunk ends depends only on the rows. `read` waits for more bytes, and `fail` raises an error packet."""
    data, at, starts = bytearray(), 0, array('q')

    def await_bytes(size: int) -> None:
        while len(data) < size:
            data.extend(read())

    while True:
        await_bytes(at + _HEAD_BYTES + 1)
        size = int.from_bytes(data[at : at + 3], 'little')
        end = at + _HEAD_BYTES + size
        await_bytes(end)
        first = data[at + _HEAD_BYTES]
        if first == _ERROR:
            fail(bytes(data[at + _HEAD_BYTES : end]))
        if first == _END and size < PACKET_MAX:
            break
        while size == PACKET_MAX:  # the row continues in the next packet
            await_bytes(end + _HEAD_BYTES)
            size = int.from_bytes(data[end : end + 3], 'little')
            del data[end : end + _HEAD_BYTES]
            end += size
            await_bytes(end)
        starts.append(at + _HEAD_BYTES)
        at = _skip_short_rows(data, end, starts, rows_max)
        if at >= CHUNK_BYTES or len(starts) == rows_max:
            yield TextRows(bytes(data[:at]), starts)
            del data[:at]
            at, starts = 0, array('q')
    if starts:
        yield TextRows(bytes(data[:at]), starts)


def _skip_short_rows(data: bytearray, at: int, starts: array[int], rows_max: int) -> int:
    """The inner loop, over the rows of less than 64 KiB that have arrived and belong to the chunk."""
    size, add = len(data), starts.append
    limit = min(size - _HEAD_BYTES, CHUNK_BYTES)
    for _ in range(rows_max - len(starts)):
        if at >= limit:
            break
        start = at + _HEAD_BYTES
        end = start + data[at] + 256 * data[at + 1]
        if end > size or data[at + 2] or data[start] >= _END:
            break
        add(start)
        at = end
    return at
