"""Runs a batch step. When the function raises, it is called on smaller lists until the bad record is alone.

That is only correct if the failed call left no trace. The records, and the variables that the function is seen to
change, are therefore saved before each call and restored after a failure. If they cannot be restored, the run fails.
"""

from __future__ import annotations

from .._report import counters
from ..variables.watch import CHEAP_CHECK_REFERENCES
from .chunk import SCATTERED, TOGETHER
from .context import RetryUnsafeError, UnsupportedError
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from .._steps import Batch
    from ..graph.nodes import Map
    from ..variables.snapshot import Snapshot
    from ..variables.watch import Variable, Watch
    from .chunk import Chunk
    from .context import Context
    from .operator import Failed

# Saving more references than this before every call would take longer than most calls.
SAVED_REFERENCES_MAX = 100_000
# Two equal values of these types may be one object, so their identity says nothing about their origin.
_SHARED = frozenset((str, bytes, int, float, bool, type(None), tuple, frozenset))


class Batches(Operator):
    def __init__(self, context: Context, node: Map, step: Batch, watch: Watch) -> None:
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
        self._calls: list[tuple[int, int, list[Any]]] = []  # the range and results of each successful call

    def push(self, side: int, chunk: Chunk) -> None:
        failed: list[Failed] = []
        results = self._run(chunk, failed)
        records, calls = self._records, self._calls
        if chunk.times is not None:
            results, picks = self._stamped(results)
            output = chunk.derive(results, lambda: picks, SCATTERED)
        else:
            output = chunk.derive(results, list, TOGETHER)
            output.trace(lambda: None if chunk.origins is None else _trace(records, calls, chunk.origins))
        if failed:
            kept = self.report(chunk, failed, {0: self.step.name}, None if chunk.times is not None else output)
            output = output if kept is None else output.select(kept)
        self.count(self.node, len(records), len(output.values))
        self.emit(output)

    def records_of(self, chunk: Chunk) -> Sequence[Any]:
        return chunk.values

    def inputs_of(self, start: int, end: int) -> list[Any]:
        """What the function could change before it raises."""
        return list(self._records[start:end])

    def call(self, start: int, end: int) -> list[Any]:
        return list(self.step.fn(list(self._records[start:end])) or ())

    def _stamped(self, results: list[Any]) -> tuple[list[Any], list[int]]:
        """The results in the order of the records whose times they inherit, and the indexes of those records."""
        picks = _trace(self._records, self._calls, range(len(self._records)))
        first = 0
        for start, end, made in self._calls:
            if made and picks[first] < 0 and len(made) != end - start and self.node.is_timed:
                raise UnsupportedError(
                    f'{self.step.name} returned {len(made)} new values for {end - start} records, so their event times '
                    'are unknown; return one result per record and filter afterwards, or call timed() after this step'
                )
            first += len(made)
        order = sorted(range(len(results)), key=lambda index: max(picks[index], ~picks[index]))
        return [results[index] for index in order], [max(picks[index], ~picks[index]) for index in order]

    def _run(self, chunk: Chunk, failed: list[Failed]) -> list[Any]:
        self._records, self._calls = self.records_of(chunk), []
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
            inputs = watch.snapshot_of(self.inputs_of(start, end)) if end - start > 1 else None
            try:
                self._calls.append((start, end, self.call(start, end)))
                self._has_unchecked_calls = True
                if ranges and (is_cheap or self._is_first_call):
                    self._check()
                self._is_first_call = False
                self.context.beats += 1
            except Exception as error:
                unrestored = self._roll_back(saved)
                if inputs is None:
                    failed.append((start, error, self._records[start]))
                    continue
                if inputs.has_changed() and not inputs.restore():
                    unrestored = 'its records'
                if unrestored:
                    raise RetryUnsafeError(self._explain(error, unrestored)) from error
                counters.clear()
                counters.update(counted)
                middle = _middle(chunk, start, end)
                ranges += [(middle, end), (start, middle)]
        self._check()
        return [result for _, _, results in self._calls for result in results]

    def untraced(self, origins: Sequence[int], output: Chunk) -> set[int]:
        traced, found, first = output.origins or (), set[int](), 0
        for start, end, results in self._calls:
            if results and traced[first] < 0:
                found.update(origins[start:end])
            first += len(results)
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

    def _explain(self, error: Exception, state: str) -> str:
        return (
            f'{self.step.name} raised {type(error).__name__}: {error}, and it cannot be called again to find the bad '
            f'record, because changes to {state} cannot be undone; catch the exception in the function, use size=1, '
            'or wrap a cache in rainstorm.unwatched()'
        )


def _trace(records: Sequence[Any], calls: list[tuple[int, int, list[Any]]], origins: Sequence[Any]) -> list[Any]:
    """The origin of each result, given those of the records. A function may return anything for its list."""
    traced: list[Any] = []
    for start, end, results in calls:
        own = origins[start:end]
        by_identity = {id(record): origin for record, origin in zip(records[start:end], own)}
        if own[0] == own[-1] and own.count(own[0]) == len(own):
            traced += [own[0]] * len(results)
        elif all(id(result) in by_identity and type(result) not in _SHARED for result in results):
            traced += [by_identity[id(result)] for result in results]
        else:
            traced += map(_inexact, own if len(results) == len(own) else [own[-1]] * len(results))
    return traced


def _inexact(origin: Any) -> int | None:
    return min(origin, ~origin) if isinstance(origin, int) else None


def _middle(chunk: Chunk, start: int, end: int) -> int:
    """Where to split a list: between two source records if possible, so that each keeps its results together."""
    origins, middle = chunk.origins, (start + end) // 2
    if origins is None:
        return middle
    cuts = (*range(middle, start, -1), *range(middle + 1, end))
    return next((cut for cut in cuts if origins[cut - 1] != origins[cut]), middle)
