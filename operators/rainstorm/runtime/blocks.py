"""The codec for records that the task of a `timed` step forwards without decoding them (`forwarding.py`).

The records and their keys are in blocks, each in the codec of `pickled_columns.py`. In place of its records, a message
lists their places: a block that starts at s has the places from s on. It may have records that the message omits.
"""

from __future__ import annotations

from .._pickled import dumps
from . import pickled_columns
from .chunk import picker

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any, Optional

    Block = tuple[int, int, bytes]  # its start, its size and its bytes
    # On the way to `timed`: how the times and keys were read, each record's time (i64), and each place's slot (u16).
    Reading = Optional[tuple[str, bytes, bytes]]


def encode_block(start: int, keys: Sequence[Any], values: Sequence[Any]) -> Block:
    return start, len(values), pickled_columns.encode(0, 0, range(len(values)), (keys, values))


def decode_block(block: Block) -> list[Any]:
    """Its keys and its records."""
    return pickled_columns.decode(block[2], block[1])[2]


def encode(places: bytes, blocks: Sequence[Block], reading: Reading) -> bytes:
    """`places` is a payload of `pickled_columns.py` that has places for records. The blocks ascend."""
    return dumps((places, blocks, reading))


def decode_places(payload: bytes | memoryview, size: int) -> tuple[int, Sequence[int], list[Any], list[Block], Reading]:
    """The position, the numbers and the columns, with places for records, and then the blocks and the reading."""
    places, blocks, reading = pickled_columns.unpickled(payload)
    return *pickled_columns.decode(places, size), blocks, reading


def decode(payload: bytes | memoryview, size: int) -> tuple[int, Sequence[int], list[Any]]:
    """Like `pickled_columns.decode`. Records for `timed` come without times and keys, so that it reads them itself."""
    position, numbers, (times, causes, _, events, places), blocks, reading = decode_places(payload, size)
    keys: list[Any] = [None] * (blocks[-1][0] + blocks[-1][1])
    values = keys.copy()
    for block in blocks:
        own = slice(block[0], block[0] + block[1])
        keys[own], values[own] = decode_block(block)
    pick = picker(places)
    return position, numbers, [times, causes, None if reading else pick(keys), events, pick(values)]
