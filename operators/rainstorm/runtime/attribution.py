"""Decides which record each result of a batch function belongs to. Position is only ever a hint for error messages.

Where a later step needs event time:

1. A call on records of one time needs no evidence: all its results have that time. The first calls are of this kind.
2. A call may span several times if the first calls have shown that `record_times.py` can read the results' times.
3. If it cannot read those of such a call after all, the call is discarded, and all further calls follow rule 1.

Results then leave in the order of their times.
"""

from __future__ import annotations

from bisect import bisect_right

from .._warnings import warn, warning
from .chunk import SCATTERED, TOGETHER
from .context import UnsupportedError
from .record_times import TimeEvidence, by_identity

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from .chunk import Chunk
    from .operator import Operator

# The first record alone could mislead: its time may already be as round as the function makes it.
FIRST_CALLS = 8
# A few small calls cost too little for a warning.
SMALL_CALLS_UNREPORTED = 100


class UnknownTimesError(Exception):
    """The results of a call on records of several times do not show their times."""


class Call:
    """A successful call on the records from `start` to `end`. `given` are the objects that the function received."""

    def __init__(self, start: int, end: int, given: Sequence[Any], results: list[Any]) -> None:
        self.start, self.end, self.given, self.results = start, end, given, results
        self.places: Sequence[int] | None = None  # for each result, a record of the call that has its time

    def trace(self) -> tuple[Sequence[int], bool]:
        """The index of each result's record in the chunk, and whether these are certain."""
        size = self.end - self.start
        found = by_identity(self.given, self.results) if size > 1 else [0] * len(self.results)
        is_certain = None not in found
        places: Sequence[Any] = found if is_certain else self.places or _spread(size, len(self.results))
        return [self.start + place for place in places], is_certain

    def origins(self, origins: Sequence[Any]) -> list[Any]:
        own = origins[self.start : self.end]
        if own[0] == own[-1] and own.count(own[0]) == len(own):
            return [own[0]] * len(self.results)
        picks, is_certain = self.trace()
        return [origins[pick] if is_certain else _nearby(origins[pick]) for pick in picks]


class Attribution:
    """For one batch step, whose calls may overlap."""

    def __init__(self, operator: Operator) -> None:
        self._operator = operator
        self._evidence = TimeEvidence(operator.context.graph.upstream(operator.node))
        self._first_calls = FIRST_CALLS
        self._may_span = False
        self._small_calls = 0

    def _times_of(self, chunk: Chunk) -> list[int] | None:
        """None unless a later step needs event times. The times of an untimed stream are only positions."""
        return chunk.times if self._operator.keeps_times and self._operator.node.is_timed else None

    def end_of_call(self, chunk: Chunk, start: int, end: int) -> int:
        """Where the next call ends, if it begins at `start` and can take the records up to `end`."""
        times = self._times_of(chunk)
        if times is None:
            return end
        events = chunk.events
        if self._may_span and (events is None or list(events[start:end]) == times[start:end]):
            return end
        cut = bisect_right(times, times[start], start, end)
        if events is not None:
            cut = next((index for index in range(start, cut) if events[index] != events[start]), cut)
        if cut < end and not self._first_calls:
            self._small_calls += 1
            if self._small_calls == SMALL_CALLS_UNREPORTED:
                name = self._operator.name
                warn(f'times of {name}', warning('CALL_FOR_EACH_TIME', step=name, keep=self._advice_on_field()))
        return cut

    def unrepeatable(self, state: str) -> UnsupportedError:
        return UnsupportedError(
            f'{self._operator.name} returned values whose event times are unknown, and it cannot be called again on '
            f'fewer records, because changes to {state} cannot be undone; use size=1, '
            f'return the records themselves{self._advice_on_field()}, or call timed() after this step'
        )

    def _advice_on_field(self) -> str:
        field = self._evidence.field
        return f', keep {field} in each result (and every other field if you also drop records)' if field else ''

    def assign(self, chunk: Chunk, call: Call, records: Callable[[], Sequence[Any]]) -> None:
        """Set `call.places`, or raise UnknownTimesError. `records` gives the records as the function has seen them."""
        times = self._times_of(chunk)
        if times is None:
            return
        own, evidence = times[call.start : call.end], self._evidence
        if own[0] != own[-1]:
            call.places = evidence.match(own, call.given, call.results, records)
            if call.places is None:
                self._may_span = False
                raise UnknownTimesError
            return
        if self._first_calls:
            self._first_calls -= 1
            evidence.observe(own[0], call.given, call.results, records)
            self._may_span = not self._first_calls and evidence.is_sufficient()
        if len(own) > 1 and evidence.has_times:  # ties keep the order of their records, as in a larger call
            call.places = evidence.match(own, call.given, call.results, records)

    def output(self, chunk: Chunk, calls: Sequence[Call], siblings: int = TOGETHER) -> Chunk:
        """The results of `calls`, which are in the order of their records."""
        results = [result for call in calls for result in call.results]

        def origins() -> list[Any] | None:
            known = chunk.origins
            return None if known is None else [origin for call in calls for origin in call.origins(known)]

        if chunk.times is None:
            output = chunk.derive(results, list, siblings)
            output.trace(origins)
            return output
        picks = [pick for call in calls for pick in call.trace()[0]]
        output = chunk.derive(results, lambda: picks, SCATTERED)
        output.trace(origins)
        is_sorted = picks == sorted(picks)
        return output if is_sorted else output.select(sorted(range(len(picks)), key=picks.__getitem__))


def _spread(records: int, results: int) -> list[int]:
    """Ascending places for results whose records are unknown."""
    return [index * records // results for index in range(results)]


def _nearby(origin: Any) -> int | None:
    return min(origin, ~origin) if isinstance(origin, int) else None
