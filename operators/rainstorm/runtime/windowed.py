"""What all kinds of aggregate have in common: results, late records and early results.

With `emit='10s'`, the states that have changed are emitted at each multiple of ten seconds of event time, after the
windows that close then. A chunk is cut at those times, so early results do not depend on where chunks end either.
"""

from __future__ import annotations

from bisect import bisect_left

from .._steps import dictionary
from .._unfinished import finished
from ..formats.record import Record
from .chunk import FOREVER
from .operator import StatefulOperator
from .results import Results
from .undo import Undo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..graph.aggregate import Aggregate
    from .chunk import Chunk
    from .context import Context

# The first part of a result's rank.
FINAL, EARLY = 0, 1


def result_fields(node: Aggregate, bind: Callable[[Any], str], is_open: bool, start: str, end: str) -> dict[str, str]:
    """The expressions of a result's fields, from the key `k`, the state `s` and the bounds of its window."""
    names = node.key.names()
    fields = {name: f'k[{place}]' if len(names) > 1 else 'k' for place, name in enumerate(names)}
    if node.has_windows:
        fields.update(start=start, end=end)
    fields.update(node.reducer.fields(bind, is_open))
    return {**fields, 'final': repr(not is_open)} if node.period else fields


class Windowed(StatefulOperator):
    """`result` and `open_result` take a key, its state, and the bounds of its window."""

    node: Aggregate

    def __init__(self, context: Context, node: Aggregate) -> None:
        super().__init__(context, node)
        self.state.deltas = node.reducer.deltas
        self.result, self.open_result = self._result_maker(False), self._result_maker(True)
        self.results = Results(self)
        self.changed = self.state.table('changed')  # by key: the time and rank of each window's first change
        self._tick = FOREVER
        self.fold_state = node.reducer.fold
        if node.reducer.steps:  # built-in aggregations check a record before they change anything
            self.undo = Undo(context, node.reducer.steps, node.reducer.fold, node.is_repeatable)
            self.fold_state = self.undo.fold

    def state_before(self, state: Any) -> Any:
        """`state` as it was before the call of `fold_state` that has just failed."""
        return state if self.undo is None else self.undo.restored

    def _result_maker(self, is_open: bool) -> Callable[..., dict[str, Any]]:
        names: dict[str, Any] = {'Record': Record}

        def bind(value: Any) -> str:
            names[f'v{len(names)}'] = value
            return f'v{len(names) - 1}'

        fields = dictionary(result_fields(self.node, bind, is_open, 'a', 'b'))
        made: Callable[..., dict[str, Any]] = eval(
            f"lambda k, s, a='', b='': {f'Record({fields})' if self.has_readers else fields}", names
        )
        return made

    def fold(self, chunk: Chunk) -> None:
        raise NotImplementedError

    def close(self, watermark: int) -> None:
        """Emit and forget what is closed at `watermark`."""
        raise NotImplementedError

    def early_result(self, window: Any, key: Any) -> dict[str, Any] | None:
        """None if the window has closed."""
        raise NotImplementedError

    def rebuild(self) -> None:
        super().rebuild()
        if not self.node.period:  # an update has removed it; without `final`, early results would look like final ones
            self.changed.clear()
        times = [time for windows in self.changed.data.values() for time, _ in windows.values()]
        self._tick = self._tick_after(min(times)) if times else FOREVER

    def _tick_after(self, time: int) -> int:
        period = self.node.period
        return (time // period + 1) * period

    def push(self, side: int, chunk: Chunk) -> None:
        if self.watermark == FOREVER:
            self.refuse(chunk, range(len(chunk.values)), 'its input has ended')
            return
        self.catch_up(chunk)
        if self.undo is not None:
            self.undo.prepare()
        if not self.node.period:
            self.fold(chunk)
            return
        chunk.ranks = self.ranks_of(chunk)
        times, start = chunk.times or [], 0
        while start < len(times):
            self._emit_early(times[start])
            end = bisect_left(times, self._tick_after(times[start]), start)
            self.fold(chunk.select(range(start, end)))
            start = end

    def advance(self, side: int, watermark: int) -> None:
        if watermark < FOREVER:
            self._emit_early(watermark)
        self.close(watermark)
        self.forward(watermark)

    def note_change(self, window: Any, key: Any, time: int, rank: Any) -> None:
        windows = self.changed.data.get(key, {})
        if window not in windows:
            windows[window] = time, rank
            self.changed.put(key, windows)
            self._tick = self._tick_after(time)

    def _emit_early(self, now: int) -> None:
        if now < self._tick:
            return
        tick, self._tick = self._tick, FOREVER
        self.close(tick)
        changes = [
            (cause, window, key) for key, windows in self.changed.clear().items() for window, cause in windows.items()
        ]
        for cause, window, key in sorted(changes, key=lambda change: change[:2]):
            if (result := self.early_result(window, key)) is not None:
                self.results.add([result], tick - 1, (EARLY, cause))
        self.results.flush()

    def refuse_unless_allowed(self) -> None:
        """The record is behind a closed window. Only the aggregate's own `late` or `on_late` lets it be left out."""
        clock = self.node.clock
        if clock is None or self.context.is_retried or not (clock.has_late or self.node.on_late):
            could_be_sorted = clock is not None and self.context.is_finished(clock) and not self.context.is_retried
            cause = ', because timed() sorts a large input and time= does not' if could_be_sorted else ''
            raise self.too_late(f'its window has closed{cause}')

    def drop_late(self, record: Any) -> None:
        node = self.node
        self.refuse_unless_allowed()
        self.context.late[node] += 1
        if node.on_late is not None:
            finished(node.on_late(record), node.on_late)
