"""Runs a batch step. When the function raises, it is called on smaller lists until the bad record is alone.

That is only correct if the failed call left no trace. The records, and the variables that the function is seen to
change, are therefore saved before each call and restored after a failure. If they cannot be restored, the run fails.
"""

from __future__ import annotations

from ._origins import inexact
from ._report import counters

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from ._snapshot import Snapshot
    from ._steps import Batch
    from ._watch import Variable, Watch

# Saving more references than this before every call would take longer than most calls.
SAVED_REFERENCES_MAX = 100_000
# Up to this size, checking after every call costs little, and state is known before the next call can fail.
CHEAP_CHECK_REFERENCES = 10_000
# Two equal values of these types may be one object, so their identity says nothing about their origin.
_SHARED = frozenset((str, bytes, int, float, bool, type(None), tuple, frozenset))


class RetryUnsafeError(BaseException):
    """A batch function raised and cannot be called again. It ends the run, whatever the user's code catches."""


class Batches:
    """The link of a chain for one batch step. `input_origins` gives the origins of the records that it is running."""

    counts = ()

    def __init__(self, step: Batch, watch: Watch, input_origins: Callable[[], Sequence[int] | None]) -> None:
        self.step = step
        self.roles = {0: step.name}
        self.cursor: Iterator[Any] = iter(())
        self._watch = watch
        self._input_origins = input_origins
        self._state: list[Variable] = []  # the variables that the function changes
        self._others: dict[Variable, Snapshot] = {}  # those that only other steps have changed, before this run
        self._too_large = ''  # the name of a variable of `_state` that cannot be saved
        self._is_first_call = True
        self._has_unchecked_calls = False
        self._records: list[Any] = []
        self._calls: list[tuple[int, int, list[Any]]] = []  # the range and results of each successful call

    def run(self, records: Iterator[Any], failed: Callable[[Exception, Any], None]) -> list[Any]:
        self._records, self._calls = list(records), []
        total = len(self._records)
        size = self.step.size or total or 1
        ranges = [(start, min(start + size, total)) for start in range(0, total, size)][::-1]
        watch = self._watch
        watch.check()  # changes up to here are those of other steps
        self._others = watch.snapshots((one for one in watch.changed if one not in self._state), SAVED_REFERENCES_MAX)
        is_cheap = watch.size + sum(other.size for other in self._others.values()) <= CHEAP_CHECK_REFERENCES
        while ranges:
            start, end = ranges.pop()
            saved, counted = self._save(), dict(counters)
            inputs = watch.snapshot_of(self._records[start:end]) if end - start > 1 else None
            try:
                self._calls.append((start, end, list(self.step.fn(self._records[start:end]) or ())))
                self._has_unchecked_calls = True
                if ranges and (is_cheap or self._is_first_call):
                    self._check()
                self._is_first_call = False
            except Exception as error:
                unrestored = self._roll_back(saved)
                if inputs is None:
                    self.cursor = iter(range(end, total))
                    failed(error, self._records[start])
                    continue
                if inputs.has_changed() and not inputs.restore():
                    unrestored = 'its records'
                if unrestored:
                    raise RetryUnsafeError(self._explain(error, unrestored)) from error
                counters.clear()
                counters.update(counted)
                middle = self._middle(start, end)
                ranges += [(middle, end), (start, middle)]
        self._check()
        return [result for _, _, results in self._calls for result in results]

    def finish(self) -> Iterator[list[Any]]:
        return iter(())

    def trace(self, origins: Sequence[int]) -> list[int]:
        """The origin of each result, given those of the inputs."""
        traced: list[int] = []
        for start, end, results in self._calls:
            own = origins[start:end]
            by_identity = {id(record): origin for record, origin in zip(self._records[start:end], own)}
            if own[0] == own[-1] and own.count(own[0]) == len(own):
                traced += [own[0]] * len(results)
            elif all(id(result) in by_identity and type(result) not in _SHARED for result in results):
                traced += [by_identity[id(result)] for result in results]
            else:
                traced += map(inexact, own if len(results) == len(own) else [own[-1]] * len(results))
        return traced

    def untraced(self, origins: Sequence[int]) -> set[int]:
        """The origins of the inputs that went into results whose own origin is unknown."""
        traced, found, first = self.trace(origins), set[int](), 0
        for start, end, results in self._calls:
            if results and traced[first] < 0:
                found.update(origins[start:end])
            first += len(results)
        return found

    def _middle(self, start: int, end: int) -> int:
        """Where to split a list: between two source records if possible, so that each keeps its results together."""
        origins, middle = self._input_origins(), (start + end) // 2
        if origins is None:
            return middle
        cuts = (*range(middle, start, -1), *range(middle + 1, end))
        return next((cut for cut in cuts if origins[cut - 1] != origins[cut]), middle)

    def _check(self) -> dict[Variable, Snapshot]:
        """The variables that the function has changed for the first time, with their contents at the last check."""
        found = {variable: variable.initial for variable in self._watch.check()}
        for variable in [variable for variable, snapshot in self._others.items() if snapshot.has_changed()]:
            found[variable] = self._others.pop(variable)
        self._state += found
        self._has_unchecked_calls = False
        return found

    def _save(self) -> dict[Variable, Snapshot]:
        if not self._state or self._too_large:
            return {}
        saved = {variable: variable.snapshot(SAVED_REFERENCES_MAX) for variable in self._state}
        self._too_large = next((variable.name for variable in saved if saved[variable].is_truncated), '')
        return saved

    def _roll_back(self, saved: dict[Variable, Snapshot]) -> str:
        """Undo the failed call's changes. Return the name of what could not be restored, or ''."""
        is_only_call = not self._has_unchecked_calls
        new = self._check()
        if self.step.is_stateful and not self._state:
            return 'its state'
        if self._too_large:
            return self._too_large
        if new and not is_only_call:
            return next(iter(new)).name
        for variable, snapshot in {**saved, **new}.items():
            if snapshot.has_changed() and not snapshot.restore():
                return variable.name
        return ''

    def _explain(self, error: Exception, state: str) -> str:
        return (
            f'{self.step.name} raised {type(error).__name__}: {error}, and it cannot be called again to find the bad '
            f'record, because changes to {state} cannot be undone; catch the exception in the function, use size=1, '
            'or wrap a cache in rainstorm.unwatched()'
        )
