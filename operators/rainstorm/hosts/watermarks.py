"""What the engine needs in order to read the inputs evenly, and to show which one is behind."""

from __future__ import annotations

from ..runtime.chunk import FOREVER, NEVER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..runtime.builder import Builder


def take_newest(built: Builder) -> dict[int, dict[str, int]]:
    """By input and split, the newest event times that have not been reported."""
    newest: dict[int, dict[str, int]] = {}
    for clock in built.clocks:
        for (index, split, *_), time in clock.changed.items():
            if split is not None:
                known = newest.setdefault(index, {})
                known[split] = min(time, known.get(split, time))
        clock.changed.clear()
    return newest


def lowest_watermark(built: Builder) -> dict[str, Any] | None:
    """Its time, and the source or file that holds it back. None once all clocks have ended."""
    running = [clock for clock in built.clocks if clock.watermark < FOREVER]
    if not running:
        return None
    clock = min(running, key=lambda each: each.watermark)
    is_known = clock.held_by is not None and clock.held_by[0] in clock.tracked
    index, split, *_ = is_known and clock.held_by or (min(clock.slowest() or clock.all_inputs()), None)
    held_by = split or built.context.inputs[index].name or built.graph.origin(clock.node)
    return {'at': None if clock.watermark == NEVER else clock.watermark, 'heldBy': held_by}
