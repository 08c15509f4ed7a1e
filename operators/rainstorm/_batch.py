"""A batch of the engine: records with a LF behind each, made into pieces."""
from __future__ import annotations

from operator import length_hint

from ._pieces import Piece

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

# What is split into lines at once. It should hold a whole batch, because waiting records are stored after each piece.
PIECE_BYTES = 4 * 1024 * 1024


def lines_in(text: str) -> Piece:
    lines = text.split('\n')
    lines.pop()
    return Piece(lines, int)


class Batch:
    """The `records` of `data`, each with a LF behind it. Lines are read piece by piece; a table as a whole.

    Each record of a piece knows its place in the batch instead of a line.
    """

    def __init__(self, data: bytes, records: int, read: Callable[[str], Piece]) -> None:
        self.data = data
        self.records = records
        self.read = read
        self.size = PIECE_BYTES if read is lines_in else len(data)
        self.at = 0  # where the next piece begins
        self.first = 0  # the place of the first record of this one
        self.ahead = 0  # records of the pieces behind it
        self.piece = self.cut()

    def cut(self) -> Piece:
        end = self.data.find(b'\n', self.at + self.size) + 1 or len(self.data)
        piece = self.read(str(self.data[self.at:end], 'utf-8', 'surrogateescape'))
        piece.line_of = self.first.__add__
        self.at = end
        self.ahead = 0 if end == len(self.data) else self.records - self.first - piece.size
        return piece

    def next_piece(self) -> Piece:
        """The one with the next record."""
        if self.ahead and not length_hint(self.piece.cursor):
            self.first += self.piece.size
            self.piece = self.cut()
        return self.piece

    def left(self) -> int:
        """How many records are not done."""
        return self.ahead + length_hint(self.piece.cursor)

    def done(self, done_of_piece: Callable[[], int]) -> int:
        """How many records are through; another thread asks."""
        return self.first + done_of_piece()


class WholeBatch(Batch):
    """A batch that has been read as one piece."""

    def __init__(self, piece: Piece) -> None:
        self.piece, self.first, self.ahead = piece, 0, 0
