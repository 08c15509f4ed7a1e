"""Runs `timed` with a *history*: a bounded input in any order, such as an archive. The other input is the *source*.

1. Records of the history are never late. They wait in a `HistoryBuffer`, and the watermark stands still until the last
   has arrived. The source is paused meanwhile, but results do not depend on that.
2. The source alone decides how far time may move, as it would without a history. That is the *goal*.
3. The history before the goal leaves in time order, one portion with each commit. The watermark follows it, so windows
   close on the way.
4. A record of the source replaces those of the history with its time and key. They are still waiting, because the
   record is not behind the goal. A late record replaces nothing.
5. Once the goal has passed the history, only records from wrong clocks are left. They then wait like any others, and
   this is an ordinary clock.
6. If its records only pile up in a later `union` or join, the history pauses like any input, and so stays on disk.
   One decision covers both kinds of pause, or a paused history could wait for a paused input.
7. It does not pause while the first flush of a rebuild waits for it, because that flush must not show a part of it.
8. A key promises an overlap, and the job fails without one: before any result if the source begins after the history.
"""

from __future__ import annotations

from functools import cached_property

from ..graph.query import TableClock
from ..state.history_buffer import HistoryBuffer
from .chunk import FOREVER, NEVER, SCATTERED, Chunk
from .clock import Clock
from .context import UnsupportedError
from .stamps import shown_time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..graph.routes import Route
    from ..graph.time import Timed
    from .context import Context
    from .query.step import QueryOperator

PORTION_ENTRIES = 16_384
# Among records with the same time, those of the history come before those of any split.
_HISTORY_ORDER = -1
_SOURCE = 0


class HistoryClock(Clock):
    def __init__(self, context: Context, node: Timed, routes: Sequence[Route]) -> None:
        super().__init__(context, node, routes)
        self._history_side = len(node.inputs) - 1
        self.paused_inputs: Callable[[], set[int]] = set  # those that the host pauses (6)
        self.later_queries: list[QueryOperator] = []

    @cached_property
    def history(self) -> HistoryBuffer:
        return HistoryBuffer(self.state, self._key_of)

    def rebuild(self) -> None:
        super().rebuild()
        self.history.rebuild()
        self.siblings = SCATTERED  # a failed record of the history is retried from its step, not from its file

    def _has_ended(self, side: int) -> bool:
        return side in self.state.task.data.get('ended sides', ())

    @property
    def _is_loading(self) -> bool:
        return not self._has_ended(self._history_side)

    @property
    def has_history(self) -> bool:
        """Whether any of the history has yet to leave."""
        return self._is_loading or not self.history.is_empty

    @property
    def has_waiting(self) -> bool:
        return self.has_history or super().has_waiting

    @property
    def _newest_in_history(self) -> int:
        """Without the times of wrong clocks."""
        return int(self.state.task.data.get('history until', NEVER))

    def push(self, side: int, chunk: Chunk) -> None:
        if side != self._history_side or self.context.is_retried:
            super().push(side, chunk)
            return
        times = chunk.events or ()
        self.count(self.node, len(times), 0)
        self.history.add(times, self._new_ranks(chunk), chunk.values)
        limit = self.outliers.wrong_clocks.limit
        task = self.state.task
        task.put('history until', max([self._newest_in_history, *(time for time in times if time <= limit)]))
        task.put('highest in history', max(task.data.get('highest in history', NEVER), *times))

    def _new_ranks(self, chunk: Chunk) -> Sequence[int]:
        return self.ranks_of(Chunk(chunk.values))

    def _key_of(self, record: Any) -> tuple[str, ...]:
        """Keys are compared as text, because an archive may have stored numbers as strings."""
        return tuple(_field_text(record, name) for name in self.node.history_key)

    def _stamp(self, chunk: Chunk, newest: int, is_punctual: bool) -> Chunk:
        accepted = super()._stamp(chunk, newest, is_punctual)
        self._claim(accepted, accepted.times or ())
        return accepted

    def _uncountable(self, chunk: Chunk, behind: list[int]) -> list[int]:
        """The history may have had a late record already (4)."""
        return behind

    def _take_aside(self, chunk: Chunk, split: list[Any], sorts: bool) -> None:
        self._claim(chunk, chunk.events or ())
        super()._take_aside(chunk, split, sorts)

    def _claim(self, chunk: Chunk, times: Sequence[int]) -> None:
        """Lets records of the source replace their copies in the history (4)."""
        if not (self.has_history and self.node.history_key and times):
            return
        first = self.state.task.data.get('first in source', FOREVER if self.watermark == NEVER else NEVER)
        self.state.task.put('first in source', min(first, *times))
        highest = FOREVER if self._is_loading else self.state.task.data.get('highest in history', NEVER)
        picks = [index for index, time in enumerate(times) if time <= highest]
        keys = [self._key_of(chunk.values[index]) for index in picks]
        self.history.claim([times[index] for index in picks], self._new_ranks(chunk), keys)

    def _stop_waiting(self) -> None:
        if not self.has_history:
            super()._stop_waiting()

    def _goal(self) -> int:
        """The time before which the source can have no further record (2)."""
        if self._has_ended(_SOURCE):
            return FOREVER
        goal, _ = self.mark_of_splits()
        is_every_split_skipped = self.node.skip_idle and self.splits.data and self._lowest() is None
        if is_every_split_skipped and not self._is_blocked():
            return max(goal, self._newest_in_history - self.late)
        return goal

    def _output_mark(self) -> tuple[int, int]:
        if self._is_loading:
            return self.watermark, _HISTORY_ORDER
        first = self.history.first_time()
        if first is None:
            return self.mark_of_splits()
        return max(self.watermark, min(first, self._goal())), _HISTORY_ORDER

    def _due_before(self) -> int:
        goal = self._goal()
        has_passed_history = NEVER < self._newest_in_history < goal <= self.outliers.wrong_clocks.limit
        return FOREVER if has_passed_history else goal  # (5)

    @property
    def _history_inputs(self) -> set[int]:
        return self.upstream[self._history_side].all_inputs()

    @property
    def _is_due(self) -> bool:
        """Whether the source lets more of the history leave."""
        first = None if self._is_loading else self.history.first_time()
        return first is not None and first < self._due_before()

    def replayed_inputs(self) -> set[int]:
        """The inputs that have ended, but for which a later step may still wait, because their records are due."""
        return self._history_inputs if self._is_due else set()

    @property
    def has_portion(self) -> bool:
        """Whether more of the history may leave now."""
        return self._is_due and not (self.context.commits_parts and self._is_paused)

    @property
    def _is_paused(self) -> bool:
        if any(query.is_first_flush_due for query in self.later_queries):  # (7)
            return False
        inputs = self._history_inputs
        return bool(inputs) and inputs <= self.paused_inputs()  # (6)

    @property
    def is_behind(self) -> bool:
        """Whether the output lacks history for which the source need not be awaited."""
        return self._is_loading or self.has_portion

    def release_history(self) -> None:
        """Emits the next portion, or all that is due if the host cannot spread it over several commits (3)."""
        while self.has_portion:
            self._release_portion(self._due_before())
            if self.context.commits_parts:
                break
        if self._has_ended(_SOURCE) and not self.has_history and self.watermark < FOREVER:
            super().advance(_SOURCE, FOREVER)

    def _release_portion(self, before: int) -> None:
        records, doubtful = self.history.take(before, PORTION_ENTRIES)
        self._check_overlap()
        for time, _, record in doubtful:
            self._fail_doubtful(time, record)
        self.park()
        self.context.beats += 1
        self._merge_in([(time, _HISTORY_ORDER, rank, None, record, None, None) for time, rank, record in records])

    def _merge_in(self, entries: list[tuple[Any, ...]]) -> None:
        self.flush(entries, *self._output_mark())

    def _fail_doubtful(self, time: int, record: Any) -> None:
        field = self.node.history_key[self._key_of(record).index('')]
        problem = f'the history and the source both have a record of {shown_time(time)} without the key {field}'
        error = LookupError(f'{problem}, so they may be the same; choose a key that every record has')
        chunk = Chunk([record])
        chunk.events = [time]
        self.side = _SOURCE
        self.context.failed(self.failure(chunk, 0, error, record, {0: self.node.label}))

    def _check_overlap(self) -> None:
        """Raises once it is certain that the history has no record of the source (8)."""
        end = self._newest_in_history
        first = self.state.task.data.get('first in source')
        if not self.node.history_key or self.history.has_duplicates or end == NEVER or first is None:
            return
        begins_later = end < min(first, self._goal())
        if begins_later or self.history.is_empty:
            option = 'key := []' if isinstance(self.node, TableClock) else 'key=[]'
            raise UnsupportedError(
                f'{self.node.step} found no record of its source in the history, which ends at {shown_time(end)}, so '
                'records may be missing, or counted twice. Check that the two overlap, with equal times and '
                f'{", ".join(self.node.history_key)}; if they have no record in common, write {option}. '
                'Then run the job with --restart'
            )

    def advance(self, side: int, watermark: int) -> None:
        if watermark < FOREVER or self._has_ended(side):
            return
        self.state.task.put('ended sides', (*self.state.task.data.get('ended sides', ()), side))
        self.release_history()
        self._release()

    def release_until(self, watermark: int) -> None:
        while (first := self.history.first_time()) is not None and first < watermark:
            self._release_portion(watermark)
        super().release_until(watermark)

    def slowest(self) -> set[int]:
        if self._is_loading:
            return self.upstream[self._history_side].slowest()
        return self.replayed_inputs() or super().slowest()

    def ahead(self, limit: int) -> set[int]:
        if self._is_loading:  # (1)
            return self.all_inputs() - self._history_inputs
        return super().ahead(limit)


def _field_text(record: Any, name: str) -> str:
    """An absent field equals a null or empty one, because a table cannot tell them apart."""
    value = record.get(name) if hasattr(record, 'get') else getattr(record, name, None)
    return '' if value is None else str(value)
