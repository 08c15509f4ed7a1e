"""Stored state says how its aggregates grouped records, so that edited code cannot mix different groupings.

The description is one line of JSON after the pickled state, where the unpickler ignores it.
"""

from __future__ import annotations

import json

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from ._aggregate import Aggregate


class GroupingChangedError(Exception):
    """The stored state of `step` does not fit its present key or window."""

    def __init__(self, step: str, reason: str) -> None:
        super().__init__(f'{step}: {reason}')
        self.step = step
        self.reason = reason


class Groupings:
    """The keys and windows of a stream's aggregates, in order."""

    def __init__(self, aggregates: Sequence[Aggregate]) -> None:
        self._present = [(aggregate.name, _describe(aggregate)) for aggregate in aggregates]
        self.line = b'\n' + json.dumps(self._present).encode()

    def check(self, state: bytes, end: int) -> None:
        """Raise GroupingChangedError unless `state[:end]` fits. Aggregates may be renamed or appended."""
        if state.endswith(self.line, 0, end):
            return
        stored: list[list[str]] = json.loads(state[state.rindex(b'\n', 0, end) : end])
        for place, (name, grouping) in enumerate(stored):
            if place >= len(self._present):
                raise GroupingChangedError(name, 'the step has been removed')
            present = self._present[place][1]
            if grouping != present:
                raise GroupingChangedError(name, f'it was stored with {grouping}, and now has {present}')


def _describe(aggregate: Aggregate) -> str:
    key = aggregate.key
    grouping = 'no key' if key is None else 'a key function' if callable(key) else f'the key ({", ".join(key)})'
    if aggregate.gap:
        return f'{grouping} and sessions with a gap of {_seconds(aggregate.gap)}'
    if not aggregate.every:
        return grouping
    sliding = '' if aggregate.every == aggregate.last else f' every {_seconds(aggregate.every)}'
    aligned = ' from Monday' if aggregate.origin else ''
    return f'{grouping} and windows of {_seconds(aggregate.last)}{sliding}{aligned}'


def _seconds(microseconds: int) -> str:
    return f'{microseconds / 1_000_000:.15g} s'
