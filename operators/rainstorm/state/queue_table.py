"""A table that is a priority queue on disk. Its memory does not grow with each entry, as that of other tables does.

1. The key of an entry is its order. An entry never changes, and only the first is ever deleted.
2. So no key is looked up on disk, and none is indexed. A restore deletes all keys up to the last one in the changelog.
3. A restore may add an entry that the snapshot has on disk. The two copies become one before their turn.
4. Reading merges the sorted runs on disk. If too many overlap, the later entries in memory form a new run, whose
   blocks span less time. That is a merge in several passes, and like any spill it is not logged.
"""

from __future__ import annotations

from heapq import heappop, heappush

from .table import Table

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

# So many entries in memory make one sorted run on disk.
RUN_ENTRIES = 65_536


class QueueTable(Table):
    __slots__ = ('_heap',)

    def __init__(self, is_logged: bool) -> None:
        super().__init__(is_logged)
        self._heap: list[Any] = []  # the keys in memory

    def rebuild(self) -> None:
        """Call this after a restore or a spill."""
        self._heap = sorted(self.data)

    @property
    def is_full(self) -> bool:
        return len(self.data) >= RUN_ENTRIES

    def push(self, key: Any, value: Any) -> None:
        self.put(key, value)
        heappush(self._heap, key)

    def first_key(self) -> Any:
        """Its entry is then in memory. None if the table is empty."""
        heap = self._heap
        cold = self.cold
        while cold and (block := cold.first_block()) and (not heap or block.low <= heap[0]):
            for _, key, value in cold.entries(block):
                if key not in self.data:  # (3)
                    self.data[key] = value
                    heappush(heap, key)
            cold.remove(block)
            if len(heap) >= RUN_ENTRIES:  # (4)
                heap.sort()
                kept = RUN_ENTRIES // 4
                cold.write([(key, key, self.data.pop(key)) for key in heap[kept:]])
                del heap[kept:]
        return heap[0] if heap else None

    def pop(self, before: Any, most: int) -> list[Any]:
        """Deletes up to `most` entries whose keys are below `before`, and returns their values in order."""
        keys: list[Any] = []
        while len(keys) < most and (key := self.first_key()) is not None and key < before:
            keys.append(heappop(self._heap))
        values = [self.data[key] for key in keys]
        self.delete_all(keys)
        return values

    def fetch(self, keys: Iterable[Any]) -> None:
        """Only a restore calls this, before it sets the keys, which may stay on disk (3)."""

    def discard(self, keys: list[Any]) -> None:
        if not keys:
            return
        last = max(keys)  # (2)
        self.rebuild()
        while (key := self.first_key()) is not None and key <= last:
            del self.data[heappop(self._heap)]
