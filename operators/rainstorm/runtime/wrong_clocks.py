"""Finds the records whose times come from a wrong clock. They are processed, but move no watermark.

1. A time is an *outlier* if it is more than `ahead` beyond both the wall clock and the newest time of its split.
2. The wall clock is the time at which the task received the batch. The engine logs that, so a replay decides alike.
3. A split whose newest time is itself that far beyond the wall clock lies in the future, and has no outliers. With a
   short `ahead`, two fast clocks could take it there, so this distance is at least the default.
4. The first time of a split has nothing to be compared with. If it is that far ahead, the second time decides: either
   it confirms the first, which then counts, or it shows that the first was wrong.
"""

from __future__ import annotations

from time import time_ns

from .._warnings import warn
from ..graph.time import AHEAD_MICROSECONDS
from .stamps import shown_time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Hashable, Mapping, Sequence

    from ..state.store import StepState
    from .context import Context

_UNCONFIRMED = 'unconfirmed times'


class WrongClocks:
    """`step` names the reader in warnings, and `ahead` is in microseconds. `state` keeps the first times (4)."""

    def __init__(self, context: Context, state: StepState, step: str, ahead: int) -> None:
        self._context = context
        self._state = state
        self._step = step
        self._ahead = ahead

    @property
    def limit(self) -> int:
        """No time up to this one is an outlier (2)."""
        return (self._context.received_at or time_ns() // 1000) + self._ahead

    @property
    def _future(self) -> int:
        """A split whose newest time is beyond this one has no outliers (3)."""
        return self.limit + max(0, AHEAD_MICROSECONDS - self._ahead)

    @property
    def unconfirmed(self) -> Mapping[Hashable, int]:
        """By split, the first times that wait for a second one (4)."""
        times: Mapping[Hashable, int] = self._state.task.data.get(_UNCONFIRMED, {})
        return times

    def needs_check(self, split: Hashable, highest: int, newest: int | None) -> bool:
        """Whether `check` has anything to decide in a batch with this `highest` time."""
        is_in_future = newest is not None and newest > self._future
        return (highest > self.limit and not is_in_future) or split in self.unconfirmed

    def check(self, split: Hashable, times: Sequence[int], newest: int | None) -> tuple[list[int], int | None]:
        """The indexes of the times that must not move the watermark, and the split's first time if it is confirmed."""
        limit = self.limit
        future = self._future
        first = self.unconfirmed.get(split)
        confirmed = None
        outliers: list[int] = []
        for index, time in enumerate(times):
            if first is not None and time > min(limit, first - self._ahead):
                confirmed = newest = first
                outliers.clear()  # only the first time can be among them
            elif first is not None:
                self._report(first)
            first = None
            if time > limit and newest is None:
                first = time
                outliers.append(index)
            elif newest is not None and newest <= future and time > max(limit, newest + self._ahead):
                self._report(time)
                outliers.append(index)
            elif newest is None or time > newest:
                newest = time
        self.set_unconfirmed(split, first)
        return outliers, confirmed

    def set_unconfirmed(self, split: Hashable, time: int | None) -> None:
        if time != self.unconfirmed.get(split):
            times = {other: first for other, first in self.unconfirmed.items() if other != split}
            self._state.task.put(_UNCONFIRMED, times if time is None else {**times, split: time})

    def _report(self, time: int) -> None:
        found = f'{self._step} has a record with the event time {shown_time(time)}'
        cause = 'which is far ahead of both the clock and the earlier records'
        effect = 'such records are kept, but do not move the watermark; if the time is right, raise ahead='
        warn(f'wrong clock in {self._step}', f'{found}, {cause}; {effect}')


class SplitCheck:
    """The `Horizon` of one split, for a query that reads the times itself."""

    def __init__(self, clocks: WrongClocks, split: Hashable) -> None:
        self._clocks = clocks
        self._split = split

    def needs_check(self, highest: int, newest: int | None) -> bool:
        return self._clocks.needs_check(self._split, highest, newest)

    def check(self, times: Sequence[int], newest: int | None) -> tuple[list[int], int | None]:
        return self._clocks.check(self._split, times, newest)
