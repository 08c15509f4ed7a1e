"""Sorts the records of an archive by time, on disk, and leaves out those that the source has delivered too.

The table holds the records, and a *claim* for each record of the source: its time and key. A claim sorts before the
records of its time, so one pass in order finds all duplicates, whichever of the two has arrived first.
"""

from __future__ import annotations

from itertools import repeat
from operator import itemgetter

from .queue_table import QueueTable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Any

    from .store import StepState

_TABLE = 'history'
_CLAIM, _RECORD = range(2)
# An entry has a time, one of these two kinds, a rank, and then the key of a claim or a record.
_id_of = itemgetter(0, 1, 2)


class HistoryBuffer:
    def __init__(self, state: StepState, key_of: Callable[[Any], Any]) -> None:
        self._state = state
        self._key_of = key_of
        self._table = QueueTable(state.is_logged)
        state.add_table(_TABLE, self._table)
        state.order_of = lambda name: _id_of if name == _TABLE else None
        state.on_spill = self.rebuild

    def rebuild(self) -> None:
        self._table.rebuild()

    @property
    def is_empty(self) -> bool:
        return self._table.is_empty()

    @property
    def has_duplicates(self) -> bool:
        """Whether a record has been left out."""
        return 'has duplicates' in self._state.task.data

    def add(self, times: Iterable[int], ranks: Iterable[int], records: Iterable[Any]) -> None:
        self._put(list(zip(times, repeat(_RECORD), ranks, records)))

    def claim(self, times: Iterable[int], ranks: Iterable[int], keys: Iterable[Any]) -> None:
        self._put(list(zip(times, repeat(_CLAIM), ranks, keys)))

    def _put(self, entries: list[tuple[int, int, int, Any]]) -> None:
        self._table.push(dict(zip(map(_id_of, entries), entries)))

    def relieve(self) -> None:
        """Call this once the changes are logged. Entries are read only once, so memory would not speed them up."""
        store = self._state.store
        if self._table.is_full and store.memory is not None:
            store.spiller().spill([self._state])

    def first_time(self) -> int | None:
        first = self._table.first_key()
        return None if first is None else int(first[0])

    def take(self, before: int, most: int) -> tuple[list[tuple[int, int, Any]], list[tuple[int, int, Any]]]:
        """Removes up to `most` entries before a time. Returns the time, rank and record of those without a claim.

        A claim whose key lacks a value identifies no record, so those that it matches are returned apart.
        """
        task = self._state.task
        claimed_at, claimed = task.data.get('claimed', (None, set()))
        records = []
        doubtful = []
        for time, kind, rank, content in self._table.pop((before,), most):
            if kind == _CLAIM:
                if time != claimed_at:
                    claimed_at, claimed = time, set()
                claimed.add(content)
            elif time != claimed_at or (key := self._key_of(content)) not in claimed:
                records.append((time, rank, content))
            elif '' in key:
                doubtful.append((time, rank, content))
            else:
                task.put('has duplicates', True)
        task.put('claimed', (claimed_at, claimed))
        return records, doubtful
