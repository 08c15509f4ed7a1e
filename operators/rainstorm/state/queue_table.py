"""A table that is a priority queue on disk. Its memory does not grow with each entry, as that of other tables does.

1. The key of an entry is its order. An entry never changes, and only the first is ever deleted.
2. So no key is looked up on disk, and none is indexed. A restore deletes all keys up to the last one in the changelog.
3. A restore may add an entry that the snapshot has on disk. The two copies become one before their turn.
4. Reading merges the sorted runs on disk. If too many overlap, the later entries in memory form a new run, whose
   blocks span less time. That is a merge in several passes, and like any spill it is not logged.
"""

from __future__ import annotations

from bisect import bisect_left
from heapq import heappop, heappush
from itertools import chain

from .table import Table

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

# So many entries in memory make one sorted run on disk.
RUN_ENTRIES = 65_536


class QueueTable(Table):
    __slots__ = ('_run_entries', '_runs')

    def __init__(self, is_logged: bool, run_entries: int | None = None) -> None:
        """`run_entries` takes the place of RUN_ENTRIES for large entries."""
        super().__init__(is_logged)
        self._run_entries = run_entries or RUN_ENTRIES
        self._runs: list[list[Any]] = []  # a heap of sorted lists, which hold the keys in memory

    def rebuild(self) -> None:
        """Call this after a restore or a spill."""
        self._runs = []
        self._add_run(sorted(self.data))

    def _add_run(self, keys: list[Any]) -> None:
        if keys:
            heappush(self._runs, keys)

    @property
    def is_full(self) -> bool:
        return len(self.data) >= self._run_entries

    def push(self, entries: dict[Any, Any]) -> None:
        self.data.update(entries)
        if self.is_logged:
            self.fresh.update(entries)
        self._add_run(sorted(entries))

    def first_key(self) -> Any:
        """Its entry is then in memory. None if the table is empty."""
        cold = self.cold
        while cold and (block := cold.first_block()) and (not self._runs or block.low <= self._runs[0][0]):
            loaded = {key: value for _, key, value in cold.entries(block) if key not in self.data}  # (3)
            cold.remove(block)
            self.data.update(loaded)
            self._add_run(list(loaded))
            if self.is_full:  # (4)
                keys = sorted(chain.from_iterable(self._runs))
                kept = self._run_entries // 4
                cold.write([(key, key, self.data.pop(key)) for key in keys[kept:]])
                self._runs = [keys[:kept]]
        return self._runs[0][0] if self._runs else None

    def pop_first(self) -> Any:
        """Deletes the first entry, and returns its value."""
        key = self.first_key()
        self._add_run(heappop(self._runs)[1:])
        value = self.data[key]
        self.delete_all([key])
        return value

    def pop(self, before: Any, most: int) -> list[Any]:
        """Deletes up to `most` entries whose keys are below `before`, and returns their values in order."""
        values: list[Any] = []
        while len(values) < most and (keys := self._next_keys(before, most - len(values))):
            values += map(self.data.__getitem__, keys)
            self.delete_all(keys)
        return values

    def _next_keys(self, before: Any, most: int) -> list[Any]:
        """Removes the first keys from their runs, and stops where the next block on disk begins."""
        self.first_key()
        if (spilled := self.first_spilled()) is not None:
            before = min(before, spilled)
        keys: list[Any] = []
        while self._runs and self._runs[0][0] < before:
            run = heappop(self._runs)
            cut = bisect_left(run, before)
            keys += run[:cut]
            del run[:cut]
            self._add_run(run)
        keys.sort()
        self._add_run(keys[most:])
        return keys[:most]

    def fetch(self, keys: Iterable[Any]) -> None:
        """Only a restore calls this, before it sets the keys, which may stay on disk (3)."""

    def discard(self, keys: list[Any]) -> None:
        if not keys:
            return
        last = max(keys)  # (2)
        self.rebuild()
        while earlier := self._next_keys(last, self._run_entries):
            for key in earlier:
                del self.data[key]
        self.data.pop(last, None)
