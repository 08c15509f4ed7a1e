"""What the engine needs in order to read the inputs evenly, and to show which one is behind."""

from __future__ import annotations

from ..runtime.chunk import FOREVER, NEVER
from ..runtime.context import RELAYED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from ..runtime.builder import Builder


def take_newest(built: Builder) -> dict[int, dict[str, int]]:
    """By input and split, the newest event times that have not been reported."""
    newest: dict[int, dict[str, int]] = {}
    for changed in [*(clock.changed for clock in built.clocks), *(feed.changed for feed in built.feeds)]:
        for (index, split, *_), time in changed.items():
            if split is not None and index != RELAYED:
                known = newest.setdefault(index, {})
                known[split] = min(time, known.get(split, time))
        changed.clear()
    return newest


def lowest_watermark(built: Builder) -> dict[str, Any] | None:
    """Its time, and the source, file or partition that holds it back. None once all timed inputs have ended."""
    marks = [*_of_clocks(built), *_of_queries(built), *_of_job_clocks(built)]
    if not marks:
        return None
    watermark, held_by = min(marks, key=lambda mark: mark[0])
    return {'at': None if watermark == NEVER else watermark, 'heldBy': held_by}


def _of_clocks(built: Builder) -> Iterator[tuple[int, str]]:
    running = [clock for clock in built.clocks if clock.watermark < FOREVER]
    if running:
        clock = min(running, key=lambda each: each.watermark)
        is_known = clock.held_by is not None and clock.held_by[0] in clock.tracked
        index, split, *_ = is_known and clock.held_by or (min(clock.slowest() or clock.all_inputs()), None)
        file = None if index == RELAYED else built.context.inputs[index].name
        yield clock.watermark, split or file or built.graph.origin(clock.node)


def _of_queries(built: Builder) -> Iterator[tuple[int, str]]:
    """A query keeps the watermark of a table that is a single file or partition. Only the part that reads names it."""
    for query in built.queries:
        if (plan := query.state.binding.plan) and query.state.has_view and query.role in (None, 'read'):
            own = {one.name for one in plan.inputs if one.late is not None}
            for name, watermark in query.state.view.watermarks().items():
                if name in own:
                    yield NEVER if watermark is None else watermark, _shown(name)


def _of_job_clocks(built: Builder) -> Iterator[tuple[int, str]]:
    """`now()` is the watermark of the time at which records reach their sources."""
    for query in built.queries:
        if slowest := query.clock.slowest():
            time, origin = slowest
            yield NEVER if time is None else time, f'{_shown(origin.name)}, which now() waits for'


def _shown(table: str) -> str:
    """Of a URL, which may hold a password, only the topic or table."""
    return table.partition('?')[0].rstrip('/').rpartition('/')[2].rpartition('@')[2] if '://' in table else table
