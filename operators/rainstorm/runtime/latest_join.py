"""Runs `join(latest=True)`, which keeps the newest record of the other stream for each key."""

from __future__ import annotations

from collections import deque
from operator import itemgetter

from ..graph.join_keys import agree, are_interchangeable
from ..graph.keyed import MAIN, OTHER
from .joins import JoinOperator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from ..graph.keyed import Join
    from ..state.table import Table
    from .chunk import Chunk
    from .context import Context

    # The time, record and key of a group's newest record, and then the entry of older ones with other keys, or None.
    Entry = tuple[int, Any, Any, Any]


class LatestJoin(JoinOperator):
    """The table 'newest' has an entry for each group. Earlier releases stored a time and a record by key, in 'latest'.

    Those move over when their group is next used, because the table may be larger than the memory.
    """

    def __init__(self, context: Context, node: Join) -> None:
        super().__init__(context, node)
        self.newest, self._old = self.state.table('newest'), self.state.table('latest')
        self._old_keys: dict[Any, list[Any]] = {}  # by group, those that differ from it
        self._ages: deque[tuple[int, Any, Table]] = deque()
        self.orders.update(newest=itemgetter(0), latest=itemgetter(0))

    def on_spill(self) -> None:
        self._ages.clear()
        if 'waiting' in self.orders:
            self.buffer.rebuild()

    def index(self, records: list[list[Any]]) -> None:
        self._old_keys = {}
        for key, _ in self._old.items():
            if (group := self.grouping.group(key)) is not None and group != key:
                self._old_keys.setdefault(group, []).append(key)
        if self.node.has_age_limit:
            ages = ((one[0], key, table) for table in (self.newest, self._old) for key, one in table.data.items())
            self._ages = deque(sorted(ages, key=itemgetter(0)))

    def consume(self, chunk: Chunk, sides: Sequence[int]) -> None:
        has_age_limit, newest = self.node.has_age_limit, self.newest
        groups = self.grouping.groups(chunk.keys or ())
        newest.fetch(groups)
        if not self._old.is_empty():
            self._move_old(groups)
        for (value, key, time, side, rank, origin), group in zip(self.rows(chunk, sides), groups):
            entry = newest.data.get(group)
            if side == OTHER:
                if group is not None:
                    is_simple = group is key or entry is not None and type(key) is int is type(entry[2])
                    is_replaced = entry is None or is_simple and entry[3] is None and entry[2] == key
                    newest.put(group, (time, value, key, None if is_replaced else _without(entry, key)))
                    if has_age_limit:
                        self._ages.append((time, group, newest))
                continue
            while entry is not None and entry[2] != key and not agree(entry[2], key):
                entry = entry[3]
            if entry is None or has_age_limit and entry[0] < time - self.node.before:
                self.call_unmatched(MAIN, value, time, rank, origin)
            else:
                self.call(value, entry[1], time, rank, origin)
        self.results.flush()

    def _move_old(self, groups: Sequence[Any]) -> None:
        for group in dict.fromkeys(groups):
            found = []
            for key in () if group is None else (group, *self._old_keys.pop(group, ())):
                if (stored := self._old.get(key)) is not None:
                    found.append((*stored, key))
                    self._old.delete(key)
            if not found:
                continue
            entry: Any = None
            for time, value, key in sorted([*found, *records_in(self.newest.data.get(group))[::-1]], key=itemgetter(0)):
                entry = time, value, key, _without(entry, key)
            self.newest.put(group, entry)
            if self.node.has_age_limit:
                self._ages.append((entry[0], group, self.newest))

    def take_regrouped(self, entries: dict[Any, Entry]) -> dict[Any, tuple[int, Any]]:
        """Remove the entries of a savepoint that a narrow grouping has made, and return their records by key."""
        groups = [group for group in entries if self.grouping.group(group) != group]
        return {key: (time, value) for group in groups for time, value, key in records_in(entries.pop(group))}

    def passed(self, watermark: int) -> None:
        ages, oldest = self._ages, watermark - self.node.before
        while ages and ages[0][0] < oldest:
            time, key, table = ages.popleft()
            if table.data.get(key, (None,))[0] == time:
                table.delete(key)
        if self.node.has_age_limit:
            self.newest.expire(oldest - 1)
            self._old.expire(oldest - 1)


def records_in(entry: Entry | None) -> list[tuple[int, Any, Any]]:
    """The time, record and key of each, newest first."""
    return [] if entry is None else [entry[:3], *records_in(entry[3])]


def _without(entry: Entry | None, key: Any) -> Entry | None:
    """`entry` without the record that a newer one with `key` replaces."""
    if entry is None:
        return None
    older: Entry | None = entry[3]
    return older if are_interchangeable(entry[2], key) else (*entry[:3], _without(older, key))
