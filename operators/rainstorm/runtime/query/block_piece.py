"""Reads the messages that the parts of a query send each other."""

from __future__ import annotations

from collections import deque
from itertools import islice
from operator import length_hint

from ..._pieces import Piece
from ..messages import Message

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator


class BlockPiece(Piece):
    """The messages of a batch. The engine may cut a message at any row; it is then read with its last row."""

    def __init__(self, data: bytes, records: int) -> None:
        super().__init__(range(records), int)
        self._data = memoryview(data)
        self._offset = 0
        self._rows_read = 0

    def read(self, limit: int) -> Iterator[tuple[int, bytes]]:
        """Yields the kind and payload of each message that ends within the next `limit` rows."""
        deque(islice(self.cursor, limit), maxlen=0)  # advances the cursor
        rows_taken = self.size - length_hint(self.cursor)
        while self._offset < len(self._data):
            found = Message(self._data, self._offset)
            rows = found.stop - found.start
            if self._rows_read + rows > rows_taken:
                return
            self._offset = found.end
            self._rows_read += rows
            if found.stop == found.size:
                yield found.kind, bytes(found.payload)
