"""Lets the queries of a worker flush before it answers."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from ..runtime.runner import Runner
    from .state_guard import StateGuard


def settle(runner: Runner, guard: StateGuard, has_batch: Callable[[float], bool] | None, is_closing: bool) -> None:
    """Flush the queries that are due. Input that will be replayed must leave none pending, then or now.

    `has_batch` is None in the middle of a batch. With `is_closing`, no input follows.
    """
    if not guard.state():
        if is_closing:
            runner.close_queries()
        if has_batch is not None:
            runner.settle(has_batch)
        if not (runner.has_parts and guard.state()):
            return
    runner.context.commits_parts = False
    if is_closing:
        runner.close_queries()
    runner.settle()
