"""The spilled records of a join, which are looked up by group rather than by their ids.

1. Reading a group leaves it on disk, so a large group or a table that never changes is not written again.
2. A record returns to memory only to be changed or deleted. Until the next spill it stays in this index, and not in
   the join's own, which relies on the order of arrival.
3. The cache may hold outdated copies. Readers check for expiry, and change only the record that `resident` gives them.
"""

from __future__ import annotations

from heapq import heappop, heappush

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from typing import Any

    from .table import Table

    Stored = list[Any]  # its first three items are its id

# The share of the memory limit for cached groups, by their size on disk. They take several times as much in memory.
CACHE_SHARE = 1 / 32


class SpilledRecords:
    """Make a new one after each spill and restore."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._returned: dict[Any, dict[Any, Stored]] = {}  # by group and id
        self._heap: list[tuple[Any, Any]] = []  # their order and id
        self._cache: dict[Any, list[Stored]] = {}
        self._cached_bytes = 0

    @property
    def has_records(self) -> bool:
        return self._table.cold is not None and bool(self._table.cold.count or self._heap)

    def with_group(self, group: Any, others: Sequence[Stored]) -> Sequence[Stored]:
        """The records of `group` together with `others`, in order."""
        found = self._cache.get(group)
        if found is None:
            cold = self._table.cold
            assert cold is not None
            found, size = cold.read_group(group)
            if group in self._returned:
                found += self._returned[group].values()
            if not found:
                return others
            found.sort()
            self._cached_bytes += size
            if self._cached_bytes > CACHE_SHARE * (cold.step.store.memory or 0):
                self._cache, self._cached_bytes = {}, size
            self._cache[group] = found
        return sorted([*found, *others]) if others else found

    def resident(self, record: Stored) -> Stored:
        """The table's own version of `record`, in memory (3)."""
        table, key = self._table, tuple(record[:3])
        own: Stored | None = table.fresh.get(key) or table.data.get(key)
        if own is None:
            own = table.get(key)
            self._note_returned(key)
        return own

    def _note_returned(self, key: Any) -> None:
        cold, record = self._table.cold, self._table.data[key]
        assert cold is not None and cold.group_of is not None
        self._returned.setdefault(cold.group_of(record), {})[key] = record
        heappush(self._heap, (cold.order(record), key))

    def first(self) -> Any:
        """A lower bound for the order of the records; None if there are none."""
        spilled = self._table.first_spilled()
        return self._heap[0][0] if self._heap and (spilled is None or self._heap[0][0] < spilled) else spilled

    def take_below(self, bound: Any) -> Iterator[Stored]:
        """Delete and yield the records whose order is below `bound`, in order, with few of them in memory at a time."""
        table, heap = self._table, self._heap
        while (cold := table.cold) is not None and (first := self.first()) is not None and first < bound:
            if not heap or heap[0][0] is not first:
                for key in cold.load_first():
                    self._note_returned(key)
                continue
            assert cold.group_of is not None
            key = heappop(heap)[1]
            group = cold.group_of(table.data[key])
            record = self._returned[group].pop(key)
            if not self._returned[group]:
                del self._returned[group]
            table.delete(key)
            yield record
