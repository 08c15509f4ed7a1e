"""The times that a clock (`clock.py`) stores for its splits, and how it compares new times with them."""

from __future__ import annotations

from ..graph.time import ARRIVAL
from .chunk import END, NEVER
from .wrong_clocks import WrongClocks

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from .clock import Clock
    from .split_tracker import SplitId, SplitTracker

# A split is stored as a list of these. Only a table has the last.
NEWEST, ORDER, IS_DRAINED, ACTIVE_AT, NEWEST_UNORDERED = range(5)


def newest_in(split: list[Any]) -> int:
    newest: int = max([split[NEWEST], *split[NEWEST_UNORDERED:]])
    return newest


def newest_of_all(clock: SplitTracker) -> int:
    """The highest time of all splits, including those that have ended."""
    newest: int = max([clock.state.task.data.get('closed', NEVER), *map(newest_in, clock.splits.data.values())])
    return newest


class SplitOutliers:
    """Applies the rules of `wrong_clocks.py` to the splits of a clock."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self.wrong_clocks = WrongClocks(clock.context, clock.state, clock.node.step, clock.node.ahead, self._name_of)

    def _name_of(self, split_id: SplitId) -> str:
        """An edit may renumber the inputs and the clocks, so a split is known by its file and its time field."""
        index, split, *route = split_id
        clock = self._clock
        file = split or (clock.context.inputs[index].name if index >= 0 else clock.name)
        time = clock.node.time if isinstance(clock.node.time, str) else clock.name
        return ' '.join(map(str, (file, time, *route)))

    def may_exist(self, split_id: SplitId, highest: int) -> bool:
        clock = self._clock
        if clock.late == END or clock.node.time is ARRIVAL:  # no record decides the watermark
            return False
        if clock.sorter and clock.sorter.is_finished:
            return False
        return self.wrong_clocks.needs_check(split_id, highest, newest_in(clock.splits.data[split_id]))

    def find(self, split_id: SplitId, times: Sequence[int], newest: int | None = None) -> tuple[list[int], int | None]:
        """As `WrongClocks.check`, for the next times of a split. `newest` is for times that the clock has not seen."""
        newest = self._compared_time(split_id, times) if newest is None else newest
        outliers, confirmed = self.wrong_clocks.check(split_id, times, newest)
        if confirmed is None and len(self.wrong_clocks.unconfirmed) > 1 and newest_of_all(self._clock) == NEVER:
            # Two splits have begun in the future, and none in the present, so they confirm each other.
            if (confirmed := self.wrong_clocks.unconfirmed.get(split_id)) is not None:
                outliers = []
                self.wrong_clocks.note_future_start(confirmed)
        if confirmed is not None:
            # The job lies in the future, so a split that has had a single record need not wait for a second.
            firsts: dict[Any, int] = {**self.wrong_clocks.unconfirmed, split_id: confirmed}
            for other_id, first in firsts.items():
                self.forget(other_id)
                other = self._clock.splits.data.get(other_id)
                if other is not None:  # a savepoint may have been restored for other inputs
                    other[NEWEST] = max(other[NEWEST], first)
                    self._clock.splits.put(other_id, other)
        return outliers, confirmed

    def forget(self, split_id: SplitId) -> None:
        self.wrong_clocks.set_unconfirmed(split_id, None)

    def _compared_time(self, split_id: SplitId, times: Sequence[int]) -> int | None:
        """The split's newest time. A new one has that of the others, once they have shown where the job's time is."""
        own = newest_in(self._clock.splits.data[split_id])
        if own > NEVER:
            return own
        if times and times[0] <= self.wrong_clocks.limit:
            return None  # it begins in the present, even if another split lies in the future
        newest = newest_of_all(self._clock)
        is_known = newest > NEVER and (self._clock.watermark > NEVER or newest > self.wrong_clocks.limit)
        return newest if is_known else None
