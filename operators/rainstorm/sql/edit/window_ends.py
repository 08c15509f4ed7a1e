"""Finds the watermark at which the windows of one plan can take the place of those of another.

A window is emitted when the watermark reaches its end. The old plan emits those that end at or before a watermark T,
and the new plan the others. T is the earliest time such that

1. every window of the new plan that could hold an earlier row ends at or before T, so the later ones are whole;
2. a window of each plan ends at T, so no time is left out or covered twice.

If the newest row is from 10:02:30, T is 10:03 for windows of a minute, and 10:05 if either plan has five minutes.

Sliding windows that become longer are divided by their starts instead, because a common end would repeat some starts.
The old plan emits those that begin by the newest row, and the new plan skips them (`partial_windows.py`).

A plan does not record the length of its windows. It only has *bounds*: SQL expressions of the watermark that give the
first window which is still open. A window ends wherever a bound changes, so the ends are found by evaluating the bounds
at candidate times. A *peak* is a similar expression for the last window that a row can belong to.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache

from ..compile.event_time import WATERMARK
from ..duckdb.syntax import Syntax
from ..duckdb.text import commas, literal
from ..plan import Closing

# About 140 years, in microseconds.
_SEARCHED_MAX = 1 << 52
# Windows of 7 minutes and of an hour need 14 rounds, and weeks and months up to 28.
_ROUNDS_MAX = 64
# In a time zone, a bound takes far longer to plan than to compute, so each query tries many candidates.
_CANDIDATES_MAX = 256
_CANDIDATE = '__candidate'
_SECOND = 1_000_000


class WindowEnds:
    """Times are in microseconds, and bounds are expressions of `WATERMARK`."""

    def __init__(self, syntax: Syntax) -> None:
        self._evaluate = cache(syntax.evaluate)

    def peak(self, closing: Closing, newest: int) -> str:
        """An expression for the highest value that the rows up to `newest` have given the column."""
        return f'greatest({commas(_at(peak, newest) for peak in closing.peaks)})'

    def passing(self, closing: Closing, value: str, start: int) -> int | None:
        """The first watermark from `start` on at which the floor of the column is above `value`."""
        tests = (f'{_at(bound, _CANDIDATE)} > {value}' for bound in closing.bounds)
        return self._first_time(' AND '.join(tests), start)

    def last_partial_end(self, closings: Sequence[Closing], newest: int) -> int | None:
        """The watermark that closes the last window of a store that may hold a row up to `newest`, if that is known."""
        known = [closing for closing in closings if closing.peaks]
        ends = [self.passing(closing, self.peak(closing, newest), newest) for closing in known]
        return min((end for end in ends if end is not None), default=None)

    def common_end(self, stores: Sequence[Sequence[str]], start: int) -> int | None:
        """The first time from `start` on at which a window of each store ends. A store is given by its bounds."""
        time = start
        distinct = dict.fromkeys(map(tuple, stores))
        for _ in range(_ROUNDS_MAX):
            latest = time
            for bounds in distinct:
                end = self._next_end(bounds, latest)
                if end is None:
                    return None
                latest = end
            if latest == time:
                return time
            time = latest
        return None

    def end_before_longer(self, old: str, new: Closing, newest: int) -> int | None:
        """The watermark that closes the last old window that begins by `newest`. `old` is the floor of their starts.

        None unless the new windows have the same starts, and end no earlier.
        """
        if len(new.bounds) != 1 or not new.peaks:
            return None
        bounds = (old, new.bounds[0])
        last_start = self.peak(new, newest)
        types = {self._evaluate(f'typeof({_at(bound, newest)})') for bound in bounds}
        if len(types) > 1:
            return None
        old_end, new_end = (self.passing(Closing([bound], []), last_start, newest) for bound in bounds)
        if old_end is None or new_end is None or old_end > new_end:
            return None
        has_same_starts = self._two_starts(old, old_end) == self._two_starts(new.bounds[0], new_end)
        return old_end if has_same_starts else None

    def _two_starts(self, bound: str, time: int) -> list[str | None]:
        """The starts of the first two windows that are open at a time."""
        later = self._next_end([bound], time + 1)
        starts = self.values([bound], time)
        if later is not None:
            starts += self.values([bound], later)
        return starts

    def values(self, bounds: Sequence[str], time: int) -> list[str | None]:
        return [self._evaluate(_at(bound, time)) for bound in bounds]

    def microseconds(self, time: str) -> int:
        return int(self._evaluate(f'epoch_us({time})') or 0)

    def _next_end(self, bounds: Sequence[str], start: int) -> int | None:
        """The first time from `start` on at which one of the bounds changes."""
        tests = []
        for bound, earlier in zip(bounds, self.values(bounds, start - 1)):
            value = 'NULL' if earlier is None else literal(earlier)
            tests.append(f'{_at(bound, _CANDIDATE)}::VARCHAR IS DISTINCT FROM {value}')
        return self._first_time(' OR '.join(tests), start)

    def _first_time(self, condition: str, start: int) -> int | None:
        """The first time from `start` on that meets a condition on `_CANDIDATE`. All later times must meet it too."""
        low = start - 1
        step = _SECOND
        limit = start + _SEARCHED_MAX
        candidates = [start, *_multiples(step, start, start + step * _CANDIDATES_MAX)]
        # Take ever longer steps until the condition holds.
        while (high := self._first_of(condition, candidates)) is None:
            if candidates[-1] == limit:
                return None
            low = candidates[-1]
            step = step * _CANDIDATES_MAX
            end = min(low + step * _CANDIDATES_MAX, limit)
            candidates = [*_multiples(step, low, end), end]
        # It is false at `low` and true at `high`. Close the gap with ever shorter steps.
        while True:
            low = max([low, *(time for time in candidates if time < high)])
            if high - low == 1:
                return high
            step = max(1, step // _CANDIDATES_MAX)
            # Most windows end on a whole second, which `high - 1` proves at once.
            candidates = [*_multiples(step, low, high), high - 1]
            earlier = self._first_of(condition, candidates)
            if earlier is not None:
                high = earlier

    def _first_of(self, condition: str, times: Sequence[int]) -> int | None:
        candidates = f'unnest({list(times)}::BIGINT[]) AS candidates({_CANDIDATE})'
        found = self._evaluate(f'SELECT min(CASE WHEN {condition} THEN {_CANDIDATE} END) FROM {candidates}')
        return None if found is None else int(found)


def _at(bound: str, time: int | str) -> str:
    return f'({bound.replace(WATERMARK, f"({time})::BIGINT")})'


def _multiples(step: int, after: int, before: int) -> range:
    return range((after // step + 1) * step, before, step)
