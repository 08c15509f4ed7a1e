"""Lookup joins and unions on a route to a clock (`graph/routes.py`).

Other steps answer a record at once, so the context still describes its file when the results reach the clock. These two
can make records wait. They store the context with each, in place of the event time that it does not have yet, and
restore it when the record leaves. Meanwhile the clocks after them stand still.
"""

from __future__ import annotations

from contextlib import contextmanager
from itertools import groupby
from operator import itemgetter

from ..graph.routes import UNMATCHED
from .chunk import FOREVER, chunks_of
from .context import NO_FILE
from .lookup_join import LookupJoin
from .merge import Merge, UntimedUnion
from .reloaded_join import ReloadedJoin

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator
    from typing import Any

    from .chunk import Chunk
    from .clock import Clock
    from .context import Place


class Waypoint(Merge):
    clocks: Collection[Clock] = ()
    fileless: Collection[int] = ()  # the inputs that lead to results without a file
    awaited_sides: Collection[int] = ()  # the clocks wait for the end of these, before which such results may come
    _is_busy = False

    @property
    def holds_records(self) -> bool:
        return self._is_busy or bool(self.buffer.size) or any(self.marks[at] < FOREVER for at in self.awaited_sides)

    def entries(self, chunk: Chunk, times: Any, order: int) -> list[tuple[Any, ...]]:
        chunk.events = [self.context.place] * len(chunk.values)  # type: ignore[list-item]
        return super().entries(chunk, times, order)

    def consume_entries(self, entries: list[tuple[Any, ...]]) -> None:
        with self._busy(bool(entries)):
            for place, group in groupby(entries, itemgetter(6)):
                with self._at(place or self.context.place):  # a savepoint of another plan has no places
                    for chunk, sides in chunks_of(list(group)):
                        chunk.events = None
                        self.consume(chunk, sides)

    def advance(self, side: int, watermark: int) -> None:
        with self._busy(watermark == FOREVER):
            super().advance(side, watermark)

    @contextmanager
    def _busy(self, is_busy: bool) -> Iterator[None]:
        was_busy, self._is_busy = self._is_busy, self._is_busy or is_busy
        yield
        self._is_busy = was_busy
        for clock in self.clocks if is_busy else ():
            clock.settle()

    @contextmanager
    def _at(self, place: Place) -> Iterator[None]:
        before, self.context.place = self.context.place, place
        yield
        self.context.place = before


class LookupWaypoint(Waypoint, LookupJoin):
    def passed(self, watermark: int) -> None:
        with self._at((NO_FILE, None, (UNMATCHED,), self.context.now, False, False)):
            super().passed(watermark)


class ReloadedWaypoint(LookupWaypoint, ReloadedJoin):
    """Records also wait for the first version of the table after an update."""


class UnionWaypoint(Waypoint, UntimedUnion):
    def push(self, side: int, chunk: Chunk) -> None:
        index, split, route, now, is_unordered, is_retried = self.context.place
        if side in self.fileless:
            index, split, route, is_unordered = NO_FILE, None, (), False
        with self._at((index, split, (*route, side), now, is_unordered, is_retried)):
            super().push(side, chunk)
