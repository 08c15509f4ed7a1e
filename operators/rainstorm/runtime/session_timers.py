"""Finds the sessions that are due, in the order in which they close.

1. Every session in memory has a timer, which is not later than its last record. Extending a session leaves its timer
   alone, and a timer may outlive its session.
2. A new timer is only its key, which takes 8 bytes, and stands for the first session of that key. Such timers wait in
   unsorted groups. All others name their session, and wait in sorted runs.
3. Timers hold the time of the last record without the gap, because an update may change a `ttl`.
"""

from __future__ import annotations

from bisect import bisect_left
from heapq import heappop, heappush
from itertools import count

from ..state.sessions import LAST, OPENED, SESSION_ITEMS, place_of
from .chunk import FOREVER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..state.table import Table

    Timer = tuple[int, Any, int, Any]  # the time, the session's `OPENED`, a unique number and the key

GROUP_SESSIONS = 1024


class SessionTimers:
    def __init__(self, sessions: Table) -> None:
        self._sessions = sessions
        self._numbers = count()
        self.rebuild()

    def rebuild(self) -> None:
        # Groups and runs, each with its first time, a unique number, a later time, and whether it is a run.
        self._heap: list[tuple[int, int, int, bool, list[Any]]] = []
        self._group: list[Any] = []
        self._group_low = self._group_high = FOREVER
        self._unsorted: list[Timer] = []
        for key, stored in self._sessions.data.items():
            self.add_all(key, stored)

    def add_all(self, key: Any, stored: tuple[Any, ...]) -> None:
        self.add_first(key, stored[LAST])
        for at in range(SESSION_ITEMS, len(stored), SESSION_ITEMS):
            self.add_further(key, stored[at : at + SESSION_ITEMS])

    def add_first(self, key: Any, last: int) -> None:
        self._group.append(key)
        self._group_high = last
        if last < self._group_low:
            self._group_low = last
        if len(self._group) >= GROUP_SESSIONS:
            self._push_group()

    def add_further(self, key: Any, session: tuple[Any, ...]) -> None:
        self._unsorted.append((session[LAST], session[OPENED:], next(self._numbers), key))

    def first(self, limit: int) -> int | None:
        """The time of the earliest timer, if it is `limit` or less."""
        if self._group and self._group_low <= limit:
            self._push_group()
        if self._unsorted:
            self._push_run(sorted(self._unsorted))
            self._unsorted = []
        return self._heap[0][0] if self._heap and self._heap[0][0] <= limit else None

    def take(self, limit: int) -> list[Timer]:
        """Remove the next timers up to `limit`, which `first` has found. Their times are exact, and sorted."""
        heap, get, numbers = self._heap, self._sessions.data.get, self._numbers
        limit = min(limit, heap[0][2])  # about one group at a time, to save memory
        timers: list[Timer] = []
        while heap and heap[0][0] <= limit:
            _, _, _, is_run, items = heappop(heap)
            if not is_run:
                found = zip(map(get, items), numbers, items)
                timers += [(one[LAST], one[OPENED:SESSION_ITEMS], number, key) for one, number, key in found if one]
                continue
            for _, opened, number, key in self._cut(items, limit):
                stored = get(key, ())
                if (at := place_of(stored, opened)) is not None:
                    timers.append((stored[at + LAST], opened, number, key))
        timers.sort()
        return self._cut(timers, limit)

    def _cut(self, run: list[Timer], limit: int) -> list[Timer]:
        """Return the timers up to `limit`, and keep the others."""
        cut = bisect_left(run, (limit + 1,))
        due = run[:cut]
        del run[:cut]
        if run:
            self._push_run(run)
        return due

    def _push_group(self) -> None:
        heappush(self._heap, (self._group_low, next(self._numbers), self._group_high, False, self._group))
        self._group, self._group_low = [], FOREVER

    def _push_run(self, run: list[Timer]) -> None:
        heappush(self._heap, (run[0][0], next(self._numbers), run[-1][0], True, run))
