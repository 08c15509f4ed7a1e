"""Decides whether a process holds state outside of its aggregates, which the engine then recovers by replay."""

from __future__ import annotations

from .._warnings import warn, warning

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from .._steps import Step
    from ..variables.watch import Watch

# Checking this many references adds about ten milliseconds to every batch.
LARGE_REFERENCES = 500_000


def _unseen_change(steps: Sequence[Step], watch: Watch) -> str | None:
    """A plain change of a library object, such as `next(reader)`, which the watch would miss."""
    from .._memory import NOTHING, changes_of

    changes = (change for step in steps for change in changes_of(step.fn, step.kind == 'aggregate'))
    return next((name for name, value in changes if value is not NOTHING and not watch.sees(value)), None)


class StateGuard:
    """Checks for state before each answer to the engine."""

    def __init__(self, steps: Sequence[Step], watch: Watch) -> None:
        self._watch = watch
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
            if self._state is not None:
                warn('undeclared-state', warning('UNDECLARED_STATE', state=self._state))
        return self._state
