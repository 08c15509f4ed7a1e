"""A clock in a later part than its source, whose readers relay the notices (`clock_feed.py`).

Its splits belong to the input `RELAYED`. A commit may fall between a notice and its records, so the clock stores what
the last notice has said.
"""

from __future__ import annotations

import json
from contextlib import contextmanager

from .clock import Clock
from .context import RELAYED
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..graph.nodes import Source
    from .chunk import Chunk
    from .received import Signal

# The split of the next records, the logged wall clock, and whether they are rows of a snapshot.
PLACE = 'place'


class RelayedClock(Clock):
    def _inputs_of(self, source: Source) -> list[int]:
        return [RELAYED]

    def receive(self, signal: Signal) -> None:
        notice, is_after = json.loads(signal.payload)
        now = notice['now'] * 1000 if 'now' in notice else None
        self.state.task.put(PLACE, (notice.get('split'), now, notice.get('unordered', False)))
        if self.tracked:
            with self._at_source():
                notify = self.after_records if is_after else self.before_records
                notify(RELAYED, notice)

    def push(self, side: int, chunk: Chunk) -> None:
        with self._at_source():
            super().push(side, chunk)

    @contextmanager
    def _at_source(self) -> Iterator[None]:
        """Makes the context describe the records as it did in their reader."""
        context = self.context
        before = context.place
        split, now, is_unordered = self.state.task.data.get(PLACE, (None, None, False))
        context.place = RELAYED, split, (), now, is_unordered, context.is_retried
        yield
        context.place = before

    def discard_waiting(self) -> None:
        """Remove the restored records that were routed by another key. Only a shared clock has any."""

    def slowest(self) -> set[int]:
        return Operator.slowest(self)
