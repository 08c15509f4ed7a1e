"""A sort buffer in the store: records wait in it until a watermark has passed them."""

from __future__ import annotations

from bisect import bisect_left
from heapq import heappop, heappush
from operator import itemgetter

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from .store import StepState

    # Time, input, rank, key, record, origin and event time. The first three are unique and give the order.
    Entry = tuple[Any, ...]

id_of = itemgetter(0, 1, 2)


class SortBuffer:
    """Keeps a heap of sorted runs, so most comparisons happen inside `sort` and `bisect`.

    An owner that lets the table spill, in the order `id_of`, uses `drain` and calls `rebuild` after each spill.
    """

    def __init__(self, state: StepState) -> None:
        self._table = state.table('waiting')
        self._runs: list[list[Entry]] = []
        self.size = 0
        self.latest = 0  # if there are entries, none has a later time

    def rebuild(self) -> None:
        entries = sorted(self._table.data.values())
        self._runs = [entries] if entries else []
        self.size = self._table.size()
        self.latest = entries[-1][0] if entries else 0

    def time_at(self, place: int) -> int:
        """The time of the entry that `place` others precede."""
        time: int = sorted(entry[0] for run in self._runs for entry in run)[place]
        return time

    def drain(
        self, entries: list[Entry], bound: tuple[Any, ...], detach: Callable[[int], Any]
    ) -> Iterator[list[Entry]]:
        """Like `exchange`, in portions, so that spilled entries need not be in memory together."""
        table = self._table
        while table.cold is not None and (first := table.first_spilled()) is not None and first < bound:
            yield self.exchange(entries, first, detach)
            entries = []
            heappush(self._runs, list(map(table.data.__getitem__, table.cold.load_first())))
        yield self.exchange(entries, bound, detach)

    def exchange(self, entries: list[Entry], bound: tuple[Any, ...], detach: Callable[[int], Any]) -> list[Entry]:
        """Add `entries`, then remove and return, in order, all entries below `bound`.

        `detach` turns the index of a record in the current batch into an origin that outlives the batch.
        """
        entries.sort()
        cut = bisect_left(entries, bound)
        ready, run = entries[:cut], entries[cut:]
        while self._runs and self._runs[0][0] < bound:
            oldest = heappop(self._runs)
            cut = bisect_left(oldest, bound)
            if self._table.is_logged:
                self._table.delete_all(list(map(id_of, oldest[:cut])))
            ready += oldest[:cut]
            self.size -= cut
            if cut < len(oldest):
                del oldest[:cut]
                heappush(self._runs, oldest)
        if run:
            run = [(t, i, q, k, r, detach(o) if type(o) is int else o, e) for t, i, q, k, r, o, e in run]
            self._table.log(zip(map(id_of, run), run))
            self.latest = max(self.latest, run[-1][0]) if self.size else run[-1][0]
            self.size += len(run)
            heappush(self._runs, run)
        ready.sort()
        return ready
