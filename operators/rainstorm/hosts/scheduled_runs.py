"""Ends a scheduled run whose state the next run continues. No input ends, so windows, timers and joins stay open."""

from __future__ import annotations

from ..runtime.chunk import FOREVER
from ..runtime.windowed import Windowed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..graph.aggregate import Aggregate
    from ..runtime.runner import Runner


def end_run(runner: Runner) -> None:
    """All sources have caught up. The watermarks advance to the newest records, since no file or partition has more."""
    for index in range(len(runner.context.inputs)):
        for is_after in (False, True):
            runner.notify(index, {'caughtUp': True}, is_after)
    for clock in runner.built.clocks:
        clock.close_splits()


def emit_totals(runner: Runner) -> None:
    """Emit the totals that wait for the end of their input. This is never logged as state, so the next run has them."""
    runner.refresh()
    for operator in runner.built.operators:
        if isinstance(operator, Windowed) and _is_total(operator.node):
            operator.advance(0, FOREVER)
    runner.settle()
    runner.mark_commits(is_last=True)


def _is_total(node: Aggregate) -> bool:
    return not (node.is_running or node.has_windows or node.size)
