"""Remembers the source records of the rows that a query may reject after their batch, and makes their dead letters.

The rows before a lookup are checked only in the next flush (`sql/run/deferred_rows.py`).

1. That flush usually comes before the next commit, so a batch is described only if a commit or a failure needs it.
2. A large flush runs again after a crash. So its rejected rows are stored, and reported with its first results.
3. A job that replaces a table flushes only after all its history. So stored batches spill, and return one at a time.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from ..chunk import ALONE
from ..context import Failure

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from ...graph.query import Query
    from ...sql.api import Admitted, DeferredBatch
    from ...state.store import StepState
    from ..chunk import Chunk
    from ..context import Context
    from .rows import Rows

    # Gives an `Original`, as a plain tuple, for each line of a batch.
    Describe = Callable[[], Sequence[tuple[Any, Any]]]

ORIGINALS = 'originals'  # the table that may spill (3)
_ADMITTED = 'admitted'


class RowError(ValueError):
    """A record does not fit the columns of its table, or fails an expression."""


class Original(NamedTuple):
    """`origin` is as in `Chunk.origins`. A retry sends `line` to the query, or else repeats the source record."""

    origin: Any
    line: str | None

    def failure(self, context: Context, node: Query, side: int, error: Exception, shown: str) -> Failure:
        failure = Failure(error, self.line or shown, {0: node.rejects_as})
        failure.origin = self.origin
        failure.is_whole = self.origin is not None and self.line is None
        # The row has no key, times or rank to restore.
        failure.retry = context.graph.names[node], side, (failure.record, None, None, None, None)
        return failure


def describing(chunk: Chunk, rows: Rows, detach: Callable[[int], Any]) -> Describe:
    """For the `rows` that were made of a chunk."""

    def describe() -> list[tuple[Any, Any]]:
        origins = chunk.origins
        described = []
        for index, line in zip(rows.picks, rows.data.split(b'\n')):
            origin = None if origins is None else origins[index]
            if isinstance(origin, int):
                origin = detach(origin)
            is_whole = origin is not None and chunk.siblings == ALONE
            described.append((origin, None if is_whole else line.decode(errors='surrogateescape')))
        return described

    return describe


class Originals:
    def __init__(self, state: StepState) -> None:
        self._state = state
        self._stored = state.table(ORIGINALS)
        self._unstored: dict[int, tuple[DeferredBatch, Describe]] = {}  # by the number of the batch

    @property
    def has_unstored(self) -> bool:
        return bool(self._unstored)

    def add(self, batch: DeferredBatch, describe: Describe) -> None:
        self._unstored[batch.number] = batch, describe

    def store(self) -> None:
        """Call this before each commit (1)."""
        for number in list(self._unstored):
            self._of_batch(number)

    def _of_batch(self, number: int) -> Sequence[tuple[Any, Any]]:
        if number in self._unstored:
            batch, describe = self._unstored.pop(number)
            described = describe()
            self._stored.put(number, [described[position] for position in batch.positions()])
        originals: Sequence[tuple[Any, Any]] = self._stored.get(number)
        return originals

    def note_flush(self, admitted: Admitted) -> None:
        """Replaces what an interrupted flush has noted (2)."""
        if admitted.batches:
            self._state.task.put(_ADMITTED, (admitted.batches, sorted(map(tuple, admitted.rejected))))

    def take_failures(self, context: Context, node: Query) -> Iterator[Failure]:
        """Yields the failures of the last flush, and then forgets its batches."""
        batches, rejected = self._state.task.data.get(_ADMITTED, ((), ()))
        if not batches:
            return
        names = [table.name for table in node.tables]
        by_batch: dict[int, list[tuple[int, int, str, str]]] = {}
        for name, number, row, problem, text in rejected:
            if name in names:  # otherwise an edit has just removed the table
                by_batch.setdefault(number, []).append((names.index(name), row, problem, text))
        for number in sorted(batches):
            for side, row, problem, text in by_batch.get(number, ()):
                original = Original(*self._of_batch(number)[row])
                yield original.failure(context, node, side, RowError(problem), text)
            if self._unstored.pop(number, None) is None:
                self._stored.fetch([number])
                self._stored.delete(number)
        self._state.task.delete(_ADMITTED)
