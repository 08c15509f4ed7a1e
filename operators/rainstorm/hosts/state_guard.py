"""Decides whether a process holds state outside of its aggregates, which the engine then recovers by replay."""

from __future__ import annotations

from .._errors import UnsupportedError
from .._warnings import note, warn, warning

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from .._steps import Step
    from ..graph.graph import Graph
    from ..variables.watch import Watch

# Checking this many references adds about ten milliseconds to every batch.
LARGE_REFERENCES = 500_000


def _unseen_change(steps: Sequence[Step], watch: Watch) -> str | None:
    """A plain change of a library object, such as `next(reader)`, which the watch would miss."""
    from .._memory import NOTHING, changes_of

    changes = (change for step in steps for change in changes_of(step.fn, step.kind == 'aggregate'))
    return next((name for name, value in changes if value is not NOTHING and not watch.sees(value)), None)


class StateGuard:
    """Checks for state before each answer to the engine.

    A job with a table cannot recover by replay, since it must withdraw the very results that it has sent. The steps
    over that table may be random, and so may lose their variables. With any other step, such state ends the run.
    """

    def __init__(self, graph: Graph, watch: Watch) -> None:
        steps = graph.user_steps()
        self._watch = watch
        self._has_table = graph.has_table
        self._may_lose_state = all(node.is_table or not node.steps() for node in graph.steps)
        self.is_needed = True  # False if the process will not be recovered
        self._state = next((f'the state of {step.name}' for step in steps if step.is_stateful), None)
        self._unseen = _unseen_change(steps, watch) if steps else None
        largest = watch.largest()
        if self._state is None and largest is not None and largest.initial.size > LARGE_REFERENCES:
            warn('large-variable', warning('LARGE_VARIABLE', variable=largest.name))

    def state(self) -> str | None:
        """The name of the process's own state, or None while it has none."""
        if not self.is_needed:
            return None
        if self._state is None:
            self._watch.check()
            self._state = self._watch.changed[0].name if self._watch.changed else self._unseen
            if self._state is not None and not self._has_table:
                warn('undeclared-state', warning('UNDECLARED_STATE', state=self._state))
        if self._state is None or not self._has_table:
            return self._state
        remedy = 'load a model with setup=, or wrap a cache in rainstorm.unwatched()'
        if not self._may_lose_state:
            raise UnsupportedError(f'a job with a table cannot recover {self._state}; use process(), or {remedy}')
        note('table-state', f'a step changes {self._state}, which starts afresh after a restart; {remedy}')
        self.is_needed = False
        return None
