"""Gives the step after it, which has `table=`, all rows of that table.

1. The step sees whole versions: changes are staged until their transaction has ended.
2. Records and watermarks wait until the first version is complete.
3. The rows are state of the same task as the results, so a recovery continues with the version that it had reached.
"""

from __future__ import annotations

from pickle import dumps, loads

from ..chunk import FOREVER, NEVER, Chunk
from ..operator import StatefulOperator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ...graph.tables import TableLookup
    from ..context import Context, Failure
    from .rows import Rows

STREAM, TABLE = 0, 1


class Lookup(StatefulOperator):
    node: TableLookup

    def __init__(self, context: Context, node: TableLookup, table: Rows) -> None:
        super().__init__(context, node)
        self._table = table
        self._groups = self.state.table('groups')  # by the key of a row, its pickled group
        self._next = self.state.table('next')  # the same, or None for a row that goes (1)
        self._held = self.state.table('held')  # pickled chunks, by number (2)
        self._show()

    @property
    def _is_loaded(self) -> bool:
        return 'is loaded' in self.state.task.data

    def rebuild(self) -> None:
        super().rebuild()
        self._show()

    def check(self, failure: Failure) -> None:
        """Any failure may become a dead letter."""

    def push(self, side: int, chunk: Chunk) -> None:
        if side == TABLE:
            for key, rows in chunk.values:
                self._next.put(key, dumps(rows) if rows else None)
        elif self._is_loaded:
            self._pass_on(chunk)
        else:
            self._held.put(len(self._held.data), dumps((list(chunk.values), chunk.times, chunk.events)))

    def advance(self, side: int, watermark: int) -> None:
        if side == TABLE:
            self.settle()
        elif self._is_loaded:
            self.forward(watermark)
        else:
            self.state.task.put('held watermark', watermark)

    def settle(self) -> None:
        """Call this after a batch, and after the flush of a query."""
        if not self._table.is_consistent:
            return
        if self._next.data:
            for key, group in self._next.clear().items():
                if group is None:
                    self._groups.delete(key)
                else:
                    self._groups.put(key, group)
            self._show()
        if not self._is_loaded:
            self.state.task.put('is loaded', True)
            self._release()

    def slowest(self) -> set[int]:
        return self.upstream[STREAM if self._is_loaded else TABLE].slowest()

    def ahead(self, limit: int) -> set[int]:
        return self.upstream[STREAM].all_inputs() if self._held.data else set()

    def _release(self) -> None:
        for _, held in sorted(self._held.clear().items()):
            values, times, events = loads(held)
            chunk = Chunk(values, times)
            chunk.events = events
            self._pass_on(chunk)
        watermark = self.state.task.data.get('held watermark', NEVER)
        if NEVER < watermark <= FOREVER:
            self.forward(watermark)

    def _pass_on(self, chunk: Chunk) -> None:
        self.count(self.node, len(chunk.values), len(chunk.values))
        self.emit(chunk)

    def _show(self) -> None:
        """In the order of their keys' text, which a recovery does not change."""
        groups = sorted(self._groups.data.items(), key=lambda item: repr(item[0]))
        self.node.function.show(tuple(row for _, group in groups for row in loads(group)))
