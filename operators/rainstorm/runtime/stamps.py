"""What the clock computes from the times of its chunks."""

from __future__ import annotations

from .._time import iso
from .._warnings import warn
from .chunk import Chunk, gather

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any


def peak_if_punctual(events: Sequence[int], newest: int, late: int) -> int | None:
    """The highest of `newest` and the times; None if a time is more than `late` behind an earlier one."""
    oldest = newest - late
    for time in events:
        if time > newest:
            newest, oldest = time, time - late
        elif time < oldest:
            return None
    return newest


def joined(first: Chunk, second: Chunk) -> Chunk:
    """Two stamped chunks of one clock as one, without origins."""
    chunk = Chunk([*first.values, *second.values], [*(first.times or ()), *(second.times or ())])
    if first.events is first.times and second.events is second.times:
        chunk.events = chunk.times
    elif first.events is not None:
        chunk.events = [*first.events, *(second.events or ())]
    return chunk


def traced(parts: Sequence[Chunk], picks: Sequence[int]) -> Callable[[], list[Any] | None]:
    """The origins of some records of consecutive chunks. It does not refer to a chunk that has none of them."""
    skipped = len(parts[0].values) if len(parts) > 1 and min(picks) >= len(parts[0].values) else 0
    tracers = [(part.tracer(), len(part.values)) for part in parts[bool(skipped) :]]

    def origins() -> list[Any] | None:
        found = [None] * skipped
        for trace, size in tracers:
            found += trace() or [None] * size
        return gather(found, picks)

    return origins


def warn_of_late(step: str, time: int, newest: int) -> None:
    """The time that made the first record late may be a mistake far in the future, so the warning names it."""
    warn(
        f'late records in {step}',
        f'{step} dropped a record with the event time {iso(time)}, because an earlier record had the time '
        f'{iso(newest)}; if that time is wrong, filter such records out, and otherwise raise late=',
    )
