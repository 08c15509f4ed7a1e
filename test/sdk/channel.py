"""What the engine does with the messages between parts, written from native-proto/batch.md alone."""

import struct
from itertools import groupby
from typing import NamedTuple

HEADER = struct.Struct('<BBBxHHHHI')
SIGNALS = {7: 'relayed notice', 8: 'times for a shared clock'}


class Item(NamedTuple):
    """What takes one sequence number: a control message, or record `place` of a record message."""

    message: bytes
    place: int

    @property
    def is_control(self):
        return self.message[0] != 0


def sections_in(data):
    """The output, task, count and bytes of each section."""
    while data:
        header, data = data.split(b'\n', 1)
        output, task, count, size = map(int, header.split())
        yield output, task, count, data[:size]
        data = data[size:]


def items_in(data, data_format=4):
    """The items of a section for another part. In data format 3 they are lines."""
    items = []
    while data:
        _, _, flags, size, start, stop, edge, payload = HEADER.unpack_from(data)
        end = HEADER.size + edge + 8 * size * (flags & 1) + size * (flags & 2) + payload
        message, data = data[:end], data[end:]
        if data_format == 3:
            items += [b''] * (size - 1) + [message[end - payload :]]
        else:
            items += [Item(message, place) for place in range(start, stop)]
    return items


def signals_in(items):
    """The names of those items that feed a clock."""
    return [SIGNALS[item.message[0]] for item in items if isinstance(item, Item) and item.message[0] in SIGNALS]


def data_of(items):
    """The data of a batch of lines, or of consecutive items."""
    if not items or isinstance(items[0], bytes):
        return b''.join(line + b'\n' for line in items)
    data = []
    for _, run in groupby(items, lambda item: id(item.message)):
        first, *rest = run
        data += first.message[:6], struct.pack('<HH', first.place, first.place + 1 + len(rest)), first.message[10:]
    return b''.join(data)


def described(message):
    """What can be read of a message without decoding its records."""
    kind, codec, flags, size, _, _, edge, payload = HEADER.unpack_from(message)
    at = HEADER.size + edge
    about = {'kind': ('records', 'watermark', 'generation')[kind], 'edge': message[HEADER.size : at].decode()}
    if kind:
        return {**about, 'value': int.from_bytes(message[-payload:], 'little', signed=True)}
    times = struct.unpack_from(f'<{size * (flags & 1)}q', message, at)
    slots = struct.unpack_from(f'<{size * bool(flags & 2)}H', message, at + 8 * len(times))
    return {**about, 'codec': codec, 'size': size, 'times': list(times), 'slots': list(slots)}
