"""Reading the fields of an event in order."""

from __future__ import annotations


class Fields:
    def __init__(self, data: bytes, at: int = 0) -> None:
        self.data = data
        self.at = at

    @property
    def has_more(self) -> bool:
        return self.at < len(self.data)

    def take(self, size: int) -> bytes:
        self.at += size
        return self.data[self.at - size : self.at]

    def rest(self) -> bytes:
        return self.data[self.at :]

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), 'little')

    def packed(self) -> int:
        """A length-encoded integer of the client protocol."""
        first = self.number(1)
        return first if first < 251 else self.number({252: 2, 253: 3, 254: 8}[first])

    def counted(self) -> bytes:
        return self.take(self.packed())

    def varint(self) -> int:
        """An integer of MySQL's serialization format, whose trailing one bits count its further bytes."""
        first = self.data[self.at]
        size = (~first & (first + 1)).bit_length()
        return self.number(size) >> min(size, 8)
