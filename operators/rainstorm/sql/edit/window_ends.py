"""Finds the watermark at which the windows of one plan can take the place of those of another.

A window is emitted when the watermark reaches its end. The old plan emits those that end at or before a watermark T,
and the new plan the others. T is the earliest time such that

1. every window of the new plan that could hold an earlier row ends at or before T, so the later ones are whole;
2. a window of each plan ends at T, so no time is left out or covered twice.

If the newest row is from 10:02:30, T is 10:03 for windows of a minute, and 10:05 if either plan has five minutes.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from ..compile.event_time import WATERMARK
from ..duckdb.syntax import Syntax
from ..duckdb.text import commas
from ..plan import Closing

# About 140 years, in microseconds.
_SEARCHED_MAX = 1 << 52
# Windows of 7 minutes and of an hour need 14 rounds, and weeks and months up to 28.
_ROUNDS_MAX = 64


class WindowEnds:
    """Times are in microseconds, and bounds are expressions of `WATERMARK`."""

    def __init__(self, syntax: Syntax) -> None:
        self._syntax = syntax

    def peak(self, closing: Closing, newest: int) -> str:
        """An expression for the highest value that the rows up to `newest` have given the column."""
        return f'greatest({commas(_at(peak, newest) for peak in closing.peaks)})'

    def passing(self, closing: Closing, value: str, start: int) -> int | None:
        """The first watermark from `start` on at which the floor of the column is above `value`."""

        def has_passed(time: int) -> bool:
            tests = (f'{_at(bound, time)} > {value}' for bound in closing.bounds)
            return self._syntax.evaluate(' AND '.join(tests)) == 'true'

        return _first_time(has_passed, start)

    def common_end(self, stores: Sequence[Sequence[str]], start: int) -> int | None:
        """The first time from `start` on at which a window of each store ends. A store is given by its bounds."""
        time, distinct = start, dict.fromkeys(map(tuple, stores))
        for _ in range(_ROUNDS_MAX):
            latest = time
            for bounds in distinct:
                end = _first_time(partial(self._differs, bounds, self.values(bounds, latest - 1)), latest)
                if end is None:
                    return None
                latest = end
            if latest == time:
                return time
            time = latest
        return None

    def values(self, bounds: Sequence[str], time: int) -> list[str | None]:
        return [self._syntax.evaluate(_at(bound, time)) for bound in bounds]

    def _differs(self, bounds: Sequence[str], earlier: list[str | None], time: int) -> bool:
        return self.values(bounds, time) != earlier


def _at(bound: str, time: int) -> str:
    return f'({bound.replace(WATERMARK, f"({time})::BIGINT")})'


def _first_time(holds: Callable[[int], bool], start: int) -> int | None:
    """The first time from `start` on for which a condition holds that then stays true."""
    low, high = start - 1, start
    while not holds(high):
        if high - start > _SEARCHED_MAX:
            return None
        low, high = high, start + max(1 << 20, 4 * (high - start))
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (low, middle) if holds(middle) else (middle, high)
    return high
