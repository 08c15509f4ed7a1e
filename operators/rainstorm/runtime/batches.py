"""Runs a batch step. When the function raises, it is called on smaller lists until the bad record is alone.

That is only correct if the failed call left no trace. The records, and the variables that the function is seen to
change, are therefore saved before each call and restored after a failure. If they cannot be restored, the run fails.
The same goes for a call that `attribution.py` discards.
"""

from __future__ import annotations

from functools import partial

from .._errors import Unavailable
from .._report import counters
from .._waiting import waiting
from ..variables.watch import CHEAP_CHECK_REFERENCES
from .attribution import Attribution, Call, UnknownTimesError
from .context import RetryUnsafeError
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from .._steps import Batch
    from ..graph.nodes import Node
    from ..variables.snapshot import Snapshot
    from ..variables.watch import Variable, Watch
    from .chunk import Chunk
    from .context import Context
    from .operator import Failed

# Saving more references than this before every call would take longer than most calls.
SAVED_REFERENCES_MAX = 100_000


class Batches(Operator):
    def __init__(self, context: Context, node: Node, step: Batch, watch: Watch) -> None:
        super().__init__(context, node)
        self.step = step
        context.chunk_records = None
        self._watch = watch
        self._state: list[Variable] = []  # the variables that the function changes
        self._others: dict[Variable, Snapshot] = {}  # those that only other steps have changed, before this run
        self._too_large = ''  # the name of a variable of `_state` that cannot be saved
        self._is_first_call = True
        self._has_unchecked_calls = False
        self._records: Sequence[Any] = []
        self._calls: list[Call] = []
        self._attribution = Attribution(self)

    def push(self, side: int, chunk: Chunk) -> None:
        self.protect(chunk)
        calls, failed = self.run(chunk)
        records, output = self._records, self._attribution.output(chunk, calls)
        failed.sort(key=lambda one: one[0])
        if failed:
            kept = self.report(chunk, failed, {0: self.step.name}, None if chunk.times is not None else output)
            output = output if kept is None else output.select(kept)
        self.count(self.node, len(records), len(output.values))
        self.emit(output)

    def ranges_of(self, chunk: Chunk, failed: list[Failed]) -> list[tuple[int, int]]:
        """The runs of records that may share a call. Records that the function cannot take are added to `failed`."""
        return [(0, len(chunk.values))] if chunk.values else []

    def inputs_of(self, start: int, end: int) -> list[Any]:
        """The objects that the function receives, and so could change or return."""
        return list(self._records[start:end])

    def as_seen(self, start: int, end: int) -> Sequence[Any]:
        """The records with the values that the function sees."""
        return self._records[start:end]

    def call(self, start: int, end: int) -> list[Any]:
        records, rule = list(self._records[start:end]), self.step.deletion_rule
        return self._results_of(records) if rule is None else rule.results(records, self._results_of)

    def _results_of(self, records: list[Any]) -> list[Any]:
        return list(self.step.fn(records) or ())

    def run(self, chunk: Chunk) -> tuple[list[Call], list[Failed]]:
        """The calls that have succeeded, in the order of their records, and the records that have failed alone."""
        failed: list[Failed] = []
        self._records, self._calls = chunk.values, []
        ranges = self.ranges_of(chunk, failed)[::-1]
        watch = self._watch
        watch.check()  # changes up to here are those of other steps
        self._others = watch.snapshots((one for one in watch.changed if one not in self._state), SAVED_REFERENCES_MAX)
        is_cheap = watch.size + sum(other.size for other in self._others.values()) <= CHEAP_CHECK_REFERENCES
        while ranges:
            start, most = ranges.pop()
            end = self._attribution.end_of_call(chunk, start, min(most, start + (self.step.size or most)))
            if end < most:
                ranges.append((end, most))
            saved, counted, given = self._save(), dict(counters), self.inputs_of(start, end)
            inputs = watch.snapshot_of(given) if end - start > 1 else None
            try:
                call = Call(start, end, given, self.call(start, end))
                self._attribution.assign(chunk, call, partial(self.as_seen, start, end))
                self._calls.append(call)
                self._has_unchecked_calls = True
                if ranges and (is_cheap or self._is_first_call):
                    self._check()
                self._is_first_call = False
                self.context.beats += 1
            except Exception as error:
                unrestored = self._roll_back(saved)
                if inputs is None and not isinstance(error, Unavailable):
                    failed.append((start, error, self._records[start]))
                    self.stop_if_fatal(chunk, failed[-1], self.step.name)
                    continue
                if inputs is not None and inputs.has_changed() and not inputs.restore():
                    unrestored = 'its records'
                if unrestored:
                    raise self._unrepeatable(error, unrestored) from error
                counters.clear()
                counters.update(counted)
                if isinstance(error, Unavailable):
                    waiting.pause(self.step.name, error)
                    ranges.append((start, end))
                    continue
                middle = _middle(chunk, start, end)
                ranges += [(middle, end), (start, middle)]
        self._check()
        return self._calls, failed

    def untraced(self, origins: Sequence[int], output: Chunk) -> set[int]:
        traced, found, first = output.origins or (), set[int](), 0
        for call in self._calls:
            if call.results and traced[first] < 0:
                found.update(origins[call.start : call.end])
            first += len(call.results)
        return found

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

    def _unrepeatable(self, error: Exception, state: str) -> BaseException:
        if isinstance(error, UnknownTimesError):
            return self._attribution.unrepeatable(state)
        return RetryUnsafeError(
            f'{self.step.name} raised {type(error).__name__}: {error}, and it cannot be called again to find the bad '
            f'record, because changes to {state} cannot be undone; catch the exception in the function, use size=1, '
            'or wrap a cache in rainstorm.unwatched()'
        )


def _middle(chunk: Chunk, start: int, end: int) -> int:
    """Where to split a list: between two source records if possible, so that each keeps its results together."""
    origins, middle = chunk.origins, (start + end) // 2
    if origins is None:
        return middle
    cuts = (*range(middle, start, -1), *range(middle + 1, end))
    return next((cut for cut in cuts if origins[cut - 1] != origins[cut]), middle)
