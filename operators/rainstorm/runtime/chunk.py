"""Consecutive records of one stream, with a list for each of their attributes."""

from __future__ import annotations

from itertools import islice, repeat
from operator import itemgetter, length_hint

from .._pieces import SourceValueError
from .._rows import Row, short_row_problem
from ..formats.stray_quotes import joined_lines, stray_quote_problem

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from .._pieces import Piece
    from .._table import Dialect

    Origins = Sequence[Any] | Callable[[], Sequence[Any] | None] | None

# Watermarks before the first record and after the last, and the time of results at the end of the input.
NEVER = -(1 << 80)
FOREVER = 1 << 80
END = 1 << 70
# Records per chunk where an operator can emit any number at once.
CHUNK_RECORDS = 4096
# Records that pass through all steps together. They stay in the processor's cache, which saves a tenth of the time.
CACHED_RECORDS = 768

# Where the other values made from the same source record are: there are none, in this chunk, or anywhere.
ALONE, TOGETHER, SCATTERED = 2, 1, 0
# Takes the place of the source's text in the origin of a record from another part (`source_positions.py`).
TEXT_NOT_SENT = False


class Chunk:
    """
    times    Ascending event times; None if no later step needs them. Between parts, untimed streams have positions.
    ranks    The order among equal times, where it must survive being spread over several tasks.
    keys     The keys for the step that receives the chunk.
    events   The records' own event times, where they may differ from `times` because the records are out of order.
    origins  Where each record comes from: its index in the current batch, the complement of a nearby index, a tuple
             for a record of an earlier batch, or None. Computed only when needed.

    `originals` gives the records as they were before a step could change them; see `Operator.protect`.
    """

    def __init__(
        self,
        values: Sequence[Any],
        times: list[int] | None = None,
        ranks: Sequence[Any] | None = None,
        origins: Origins = None,
        siblings: int = SCATTERED,
    ) -> None:
        self.values = values
        self.times = times
        self.ranks = ranks
        self.keys: Sequence[Any] | None = None
        self.events: Sequence[int] | None = None
        self.originals: Callable[[], Sequence[Any]] | None = None
        self.siblings = siblings
        self._origins = origins
        self.cursor: Iterator[Any] = iter(())

    def read(self) -> Iterator[Any]:
        """The records. Nothing is counted while they are read: `index` looks at how many are left."""
        self.cursor = iter(self.values)
        return self.cursor

    def left(self) -> int:
        return length_hint(self.cursor)

    def index(self) -> int:
        """The index of the record that was read last."""
        return len(self.values) - length_hint(self.cursor) - 1

    @property
    def origins(self) -> Sequence[Any] | None:
        origins = self._origins
        if callable(origins):
            origins = self._origins = origins()
        return origins

    def trace(self, origins: Origins) -> None:
        self._origins = origins

    def tracer(self) -> Callable[[], Sequence[Any] | None]:
        """Computes the origins, without keeping the records alive."""
        origins = self._origins
        return origins if callable(origins) else lambda: origins

    def derive(self, values: Sequence[Any], picks: Callable[[], Sequence[int]], siblings: int = ALONE) -> Chunk:
        """A chunk of `values`, each of which inherits the attributes of the record at its index in `picks()`."""

        def origins() -> Sequence[Any] | None:
            return gather(self.origins, picks())

        chunk = Chunk(values, None, None, origins, min(siblings, self.siblings))
        if self.times is not None:
            picked = picks()
            chunk.times, chunk.ranks = gather(self.times, picked), gather(self.ranks, picked)
            chunk.events = gather(self.events, picked)
        return chunk

    def select(self, picks: Sequence[int]) -> Chunk:
        chunk = self.derive(gather(self.values, picks) or (), lambda: picks)
        chunk.keys, chunk.events = gather(self.keys, picks), chunk.events or gather(self.events, picks)
        if (originals := self.originals) is not None:
            chunk.originals = lambda: gather(originals(), picks) or ()
        return chunk

    def replace(self, values: Sequence[Any]) -> Chunk:
        """The same records for one of several consumers."""
        chunk = Chunk(values, self.times, self.ranks, lambda: self.origins)
        chunk.events = self.events
        return chunk


class SourceChunk(Chunk):
    """The next `size` records of a piece of the input. Rows are created as they are read.

    With a `dialect`, rows whose values may not be in their columns fail.
    """

    def __init__(self, piece: Piece, size: int, dialect: Dialect | None = None) -> None:
        super().__init__(piece.origins, None, None, range(piece.size), ALONE)
        self.cursor, self._piece, self._size = piece.cursor, piece, size
        self._records = piece.records
        if piece.has_invalid_text:
            self._records = map(self._valid_text, self._records)
        if dialect is not None and not piece.names:
            trusts_quotes = dialect.quote is not None or piece.is_parsed
            self._records = map(_whole_row, self._records, repeat(trusts_quotes))

    def read(self) -> Iterator[Any]:
        return self._records if self._size == self.left() else islice(self._records, self._size)

    def _valid_text(self, record: Any) -> Any:
        """Looks at the source's line or fields, because a parsed record may have a surrogate from an escape."""
        written = self._piece.origins[self._piece.size - self.left() - 1]
        try:
            ''.join(map(str, written)).encode()
        except UnicodeEncodeError:
            problem = "the row has text that is not valid UTF-8; fix it, or set the file's encoding"
            raise SourceValueError(problem, record) from None
        return record


def _whole_row(row: Any, trusts_quotes: bool) -> Any:
    if not isinstance(row, Row):
        return row
    if row._surplus < 0:
        raise SourceValueError(short_row_problem(row, 'null_padding=True'), row)
    if not trusts_quotes and (lines := joined_lines(row)):
        raise SourceValueError(stray_quote_problem(lines, 'quote='), row)
    return row


def gather(column: Sequence[Any] | None, picks: Sequence[int]) -> list[Any] | None:
    if column is None:
        return None
    if type(column) is range and column == range(len(column)):  # the origins of a source's records
        return list(picks)
    if type(picks) is range and picks.step == 1:
        return list(column[picks.start : picks.stop])
    return list(itemgetter(*picks)(column)) if len(picks) > 1 else [column[index] for index in picks]


def picker(picks: Sequence[Any]) -> Callable[[Any], Sequence[Any]]:
    """Like `gather`, for several columns."""
    if type(picks) is range and picks.step == 1:
        return itemgetter(slice(picks.start, picks.stop))
    return itemgetter(*picks) if len(picks) > 1 else lambda column: [column[index] for index in picks]


def chunks_of(entries: Sequence[tuple[Any, ...]], siblings: int = SCATTERED) -> Iterator[tuple[Chunk, Sequence[int]]]:
    """The entries of a sort buffer as chunks, each with the input of every record."""
    for start in range(0, len(entries), CHUNK_RECORDS):
        times, inputs, ranks, keys, values, origins, events = zip(*entries[start : start + CHUNK_RECORDS])
        chunk = Chunk(values, list(times), ranks, origins, siblings)
        chunk.keys = keys
        chunk.events = own_times(events, times)
        yield chunk, inputs


def own_times(events: Sequence[int | None], times: Sequence[int]) -> Sequence[Any] | None:
    """The `events` of a chunk, from a column that has None where a record's own time is the one in `times`."""
    if events.count(None) == len(events):
        return None
    return [time if event is None else event for event, time in zip(events, times)] if None in events else events
