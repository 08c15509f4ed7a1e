"""What the clock computes from the times of its chunks."""

from __future__ import annotations

from .._time import EARLIEST, LATEST, iso

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


def peak_if_punctual(events: Sequence[int], newest: int, late: int) -> int | None:
    """The highest of `newest` and the times; None if a time is more than `late` behind an earlier one."""
    oldest = newest - late
    for time in events:
        if time > newest:
            newest, oldest = time, time - late
        elif time < oldest:
            return None
    return newest


def shown_time(time: int) -> str:
    """The times of a query may lie outside the years of `datetime`."""
    return 'before the year 1' if time < EARLIEST else 'after the year 9999' if time > LATEST else iso(time)
