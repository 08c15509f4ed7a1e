"""A piece of the input: records, and where each of them stands."""
from __future__ import annotations

from operator import length_hint

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Sequence
    from typing import Any


class SourceValueError(ValueError):
    """A record cannot be created. `record` is what the source has for it."""

    def __init__(self, message: str, record: Any) -> None:
        super().__init__(message)
        self.record = record


class Piece:
    """Some records in a row.

    Nobody counts while they are read: how many are left in `cursor`, from which `records` are made, tells
    which one is being worked on.
    """

    is_parsed = False  # the records of a JSON source are dictionaries instead of lines
    has_invalid_text = False  # some records are not UTF-8, and must fail
    layout: dict[str, Any] = {}  # that of its batch, if it has one

    def __init__(self, origins: Sequence[Any], line_of: Callable[[int], int],
                 made: Callable[[Iterator[Any]], Iterator[Any]] = iter,
                 names: tuple[str, ...] | None = None, blanks: Collection[int] = ()) -> None:
        self.origins = origins
        self.size = len(origins)
        self.cursor = iter(origins)
        self.made = made
        self.records = made(self.cursor)
        self.names = names  # those of the columns, when all records are rows that have just these
        self.line_of: Callable[[int], int] = line_of
        self.blanks = blanks  # places of rows without any text, which are no records

    def original(self, at: int) -> Any:
        """Record `at` as the source has it."""
        return self.origins[at]

    def line(self) -> int:
        """The line, from 1, at which the newest record begins."""
        return self.line_of(max(0, self.size - length_hint(self.cursor) - 1))


class LineReader:
    """Records that are lines. One CR in front of the LF belongs to the line's end."""

    def __init__(self, line: int = 1) -> None:
        self.first = line

    def take(self, text: str, final: bool) -> Piece:
        """The records of `text`, which ends with a line."""
        if '\r\n' in text:
            text = text.replace('\r\n', '\n')
        lines = text.split('\n')
        if not lines[-1]:
            lines.pop()
        first = self.first
        self.first += len(lines)
        return Piece(lines, first.__add__)
