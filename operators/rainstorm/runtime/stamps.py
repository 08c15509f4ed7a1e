"""What the clock computes from the times of its chunks."""

from __future__ import annotations

from .._time import iso
from .._warnings import warn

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


def warn_of_late(step: str, time: int, newest: int) -> None:
    """The time that made the first record late may be a mistake far in the future, so the warning names it."""
    warn(
        f'late records in {step}',
        f'{step} dropped a record with the event time {iso(time)}, because an earlier record had the time '
        f'{iso(newest)}; if that time is wrong, filter such records out, and otherwise raise late=',
    )
