"""What the clock computes from the times of its chunks."""

from __future__ import annotations

from .._time import EARLIEST, LATEST, iso
from .._warnings import warn

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from ..graph.time import Timed


def peak_if_punctual(events: Sequence[int], newest: int, late: int) -> int | None:
    """The highest of `newest` and the times; None if a time is more than `late` behind an earlier one."""
    oldest = newest - late
    for time in events:
        if time > newest:
            newest, oldest = time, time - late
        elif time < oldest:
            return None
    return newest


def warn_of_late(step: str, time: int, newest: int, clock: Timed | None) -> None:
    """The time that made the first record late may be a mistake far in the future, so the warning names it.

    With `idle`, `newest` may come from the wall clock instead of a record.
    """
    cause = f'an earlier record had the time {shown_time(newest)}'
    remedy = 'if that time is wrong, filter such records out, and otherwise raise late='
    if clock is not None and clock.idle:
        cause = f'its watermark had reached {shown_time(newest - clock.late)}'
        remedy = 'that follows the newest record, or the wall clock while the input is silent, so raise late= or idle='
    elif clock is not None and clock.skip_idle:
        cause = f'its watermark had reached {shown_time(newest - clock.late)}'
        remedy = 'that does not wait for a silent file or partition, so raise late= or skip_idle='
    if clock is not None and not clock.is_hidden and clock.history is None:
        remedy += '. For an archive in any order, pass history=True to timed(), or history := true in SQL'
    dropped = f'{step} dropped a record with the event time {shown_time(time)}'
    warn(f'late records in {step}', f'{dropped}, because {cause}; {remedy}')


def shown_time(time: int) -> str:
    """The times of a query may lie outside the years of `datetime`."""
    return 'before the year 1' if time < EARLIEST else 'after the year 9999' if time > LATEST else iso(time)
