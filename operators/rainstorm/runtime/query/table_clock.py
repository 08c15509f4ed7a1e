"""Runs the clock of timed(...) over several files or partitions, or with an idle time.

A `Clock` keeps a watermark for each *split*, which is a file or partition, and sorts records by their event times.
Here only the query can compute those times. So a batch either *bypasses* the sorting and the query reports its times
back in a `Split`, or the clock asks the query for the times first, and sorts as usual.

1. The query reads the event times, exactly as it does for a single file. A record that does not fit the table, or
   that a view filters out, has no time. It moves no watermark, and does not keep its split from becoming idle.
2. Records go to the query at once, which drops the late ones and reports the newest time of their split. They wait to
   be sorted only if their order shows in the results (`keeps_order`).
3. No row of a changing table is late here. The query counts a change as long as its window is open.
4. Until the query has a plan, it holds the records with their splits, and the watermark stands still.
5. A topic may pause within Debezium's snapshot, whose times count once another change follows or the split is idle.
"""

from __future__ import annotations

from functools import cached_property

from ...graph.graph import reachable
from ...graph.nodes import Sink
from ...graph.query import ROWS, Query, QueryOutput, TableClock
from ...graph.time import Timed
from ...sql.api import ANY_ORDER, Split, TypeCheck, find_tables, outline_of, undeclared_times
from ..chunk import FOREVER, NEVER, Chunk
from ..clock import Clock
from ..context import UnsupportedError
from ..split_times import NEWEST, NEWEST_UNORDERED, newest_in
from .marked_records import marked_records
from .originals import RowError
from .rows import rows_of
from .step import QueryOperator
from .typed_tables import refusing

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ...graph.nodes import Node
    from ..split_tracker import SplitId

# A batch costs a few statements. In a bounded table, it is cheaper to collect smaller ones from several splits.
RECORDS_MIN = 1000


class _ClockCheck:
    """Finds the times of a split that come from a wrong clock.

    The `newest` time that the query passes may only reflect an idle watermark, so the clock's own record is used.
    """

    def __init__(self, clock: Clock, split_id: SplitId, seen: Split) -> None:
        self._clock = clock
        self._split_id = split_id
        self._seen = seen
        self.clocks = clock.outliers.wrong_clocks

    def needs_check(self, highest: int, newest: int | None) -> bool:
        return self._clock.outliers.may_exist(self._split_id, highest)

    def check(self, times: Sequence[int], newest: int | None) -> tuple[list[int], int | None]:
        return self._clock.outliers.find(self._split_id, times, newest if self._seen.has_times else None)


class QueryClock(Clock):
    node: TableClock

    @property
    def _query(self) -> QueryOperator | None:
        """None on Spark, where the query runs in another task."""
        consumer, _ = self.outputs[0]
        return consumer if isinstance(consumer, QueryOperator) else None

    @cached_property
    def _time_reader(self) -> QueryOperator:
        """The query, or on Spark a copy of it that absorbs nothing (1)."""
        return self._query or QueryOperator(self.context, self._reader[0])

    @cached_property
    def _reader(self) -> tuple[Query, int]:
        """The node of the query, and the number of this table among its inputs."""
        ((node, side),) = self.context.graph.consumers[self.node]
        assert isinstance(node, Query)
        return node, side

    @property
    def _side(self) -> int:
        """The number of its table among the inputs of the query."""
        return self._reader[1]

    @cached_property
    def _later_steps(self) -> list[Node]:
        consumers = self.context.graph.consumers
        query, _ = self._reader
        later = reachable([query], lambda node: [consumer for consumer, _ in consumers[node]])
        return [step for step in later if step is not query and not isinstance(step, (Sink, QueryOutput))]

    @cached_property
    def _has_later_clock(self) -> bool:
        for step in self._later_steps:
            if isinstance(step, Query) and any(table.time for table in find_tables(step.text)):
                return True
        return any(isinstance(step, Timed) for step in self._later_steps)

    @property
    def _keeps_key_order(self) -> bool:
        """Whether the last row of a key wins, as it does without a clock."""
        query = self._query
        return self.node.keeps_key_order or bool(query and query.state.binding.schemas[self._side].is_one_file)

    @property
    def keeps_order(self) -> bool:
        """Whether the records wait to be sorted by time (2). Those of a bounded table never wait for long."""
        query = self._query
        node, side = self._reader
        if self._keeps_key_order:
            return False
        if query is None:
            return True
        plan = query.state.binding.plan
        schema = query.state.binding.schemas[side]
        if plan is None and self.node.view is not None:  # only the plan can compute the times
            return False
        if node.tables[side].key or self._has_later_clock:  # among files, the newest row of a key wins
            return True
        if plan is not None and plan.is_orderless:
            return False
        has_step = bool(self._later_steps) and (plan is None or plan.passes_rows)
        return not schema.followed or has_step or outline_of(node.text).depends_on_order

    @property
    def keeps_late(self) -> bool:
        query = self._query
        node, side = self._reader
        if query and query.state.binding.plan:
            return query.keeps_late(side)
        return bool(node.tables[side].key)

    @property
    def may_pause_in_snapshot(self) -> bool:
        return self.node.keeps_key_order

    @property
    def _lateness(self) -> int:
        """How far a record that bypasses the sorting may lag an earlier one of its split."""
        return ANY_ORDER if self.sorter and self.sorter.is_collecting else self.late

    def _uncountable(self, chunk: Chunk, behind: list[int]) -> list[int]:
        """The query would judge by its own watermark, which depends on where chunks end."""
        query = self._query
        bounds = query.closing_bounds(self._side) if query else None
        if query is None or bounds is None:
            return behind if query is None or query.state.binding.plan else []
        rows = chunk.select(behind)
        return [behind[n] for n in sorted(query.state.view.closed_times(bounds, rows.events or (), rows.times or ()))]

    def _refuse_strays(self) -> None:
        if not self.keeps_late:  # only a flush shows whether a change is late (3)
            self.outliers.wrong_clocks.refuse_strays(is_sql=True)

    def _is_blocked(self) -> bool:
        return self._awaits_plan or super()._is_blocked()

    @property
    def _awaits_plan(self) -> bool:
        return self._query is not None and self._query.state.binding.plan is None and not self.keeps_order

    def push(self, side: int, chunk: Chunk) -> None:
        query = self._query
        count = len(chunk.values)
        if query is None and (self.node.view is not None or self.node.keeps_key_order):
            raise UnsupportedError('on Spark, timed() over a view or changes needs a single file, and no idle time')
        if query is not None and query.node.tables[self._side].is_direct:
            chunk.values = marked_records(chunk, query.state.binding.schemas[self._side], self.context)
        if query is None or not (self._awaits_plan or self.can_bypass(count)):
            self._sort_in(side, chunk)
        elif self.context.is_retried or (self.tracked and self._current_input() is None):  # it belongs to no split
            self.count(self.node, count, 0)
            self.give(chunk)
        elif self._awaits_plan:  # (4)
            split_id, split = self._current_split()
            self._note_activity(split)
            self.count(self.node, count, 0)
            with query.holding(split_id):
                self.give(chunk)
        else:
            self.bypass(count, lambda: self._emitted(chunk))

    def _give_late(self, chunk: Chunk) -> None:
        """The query reads these records with late()."""
        if self._query is None:
            raise UnsupportedError('on Spark, late() in a query needs a single file')
        with self._query.taking_late_rows():
            self.emit(chunk)

    def _emitted(self, chunk: Chunk) -> bool:
        self.emit(chunk)
        return True

    def can_bypass(self, count: int) -> bool:
        """The rows of a snapshot must not make each other late, so the clock holds them unless they are changes."""
        assert self._query is not None
        needs_no_waiting = not (self.context.is_unordered or self.waypoints or self._has_ordered_source)
        is_worthwhile = count >= RECORDS_MIN or self._query.state.binding.schemas[self._side].followed
        return self._keeps_key_order or (needs_no_waiting and is_worthwhile and not self.keeps_order)

    def bypass(self, count: int, give: Callable[[], bool]) -> bool:
        """`give` hands `count` records of the current split to the query, or returns False (2)."""
        split_id, split = self._current_split()
        seen = Split(self._lateness, max(newest_in(split), self.watermark + self.late))
        if self.keeps_late:
            marks = (watermark for watermark, _, _ in filter(None, map(self._mark, self._others(split_id))))
            others_may_wake = self._is_all_silent and len(self.splits.data) > 1
            seen.ceiling = self.watermark if self._is_blocked() or others_may_wake else min(marks, default=FOREVER)
        if not self._absorb(split_id, split, seen, give, is_activity=True):
            return False
        self.count(self.node, count, count)
        self._release()
        return True

    def absorb_held(self, split_id: SplitId, give: Callable[[], bool]) -> None:
        """As `bypass`, for records that the query has held. Call `settle` after the last of them (4)."""
        split = self.splits.data.get(split_id) or self._open(split_id)
        seen = Split(self._lateness, newest_in(split))
        if self.keeps_late:
            newest_times = []
            for other in self._others(split_id):
                if other in self.splits.data:  # even if it is idle by now, it may have further held records
                    newest_times.append(self.splits.data[other][NEWEST])
                elif self._mark(other):
                    newest_times.append(NEVER)
            seen.ceiling = min(newest_times, default=FOREVER) - self.late
        self._absorb(split_id, split, seen, give, is_activity=False)
        self.splits.put(split_id, split)

    def _others(self, split_id: SplitId) -> set[SplitId]:
        """The other splits, and one for each input, which stands for those that it has yet to announce."""
        return {*self.splits.data, *((index, None) for index in self.tracked)} - {split_id}

    def _absorb(
        self, split_id: SplitId, split: list[Any], seen: Split, give: Callable[[], bool], is_activity: bool
    ) -> bool:
        """Lets the query absorb records under `seen`, and copies the times that it has found there into `split`."""
        assert self._query is not None
        # `seen` may start from the watermark, which must not be stored as a time of this split.
        floor = seen.newest if newest_in(split) == split[NEWEST] else None
        with self._query.absorbing(seen, _ClockCheck(self, split_id, seen)):
            if not give():
                return False
        if is_activity and seen.has_times:
            self._note_activity(split)
        if seen.counted != floor and seen.counted is not None:
            split[NEWEST] = seen.counted
            self.changed[split_id] = seen.counted
        if seen.has_times and seen.newest != seen.counted:  # (5)
            split[NEWEST_UNORDERED:] = [seen.newest]
        self._refuse_strays()
        if seen.dropped:
            self.context.late[self.node] += seen.dropped
            self.count(self.node, 0, -seen.dropped)
        return True

    def _sort_in(self, side: int, chunk: Chunk) -> None:
        times = self._times(chunk)
        if len(times) < len(chunk.values):
            self._reject(chunk.select([index for index in range(len(chunk.values)) if index not in times]))
            chunk = chunk.select(list(times))
        if times:
            chunk.events = list(times.values())
            super().push(side, chunk)

    def _times(self, chunk: Chunk) -> dict[int, int]:
        """By ascending index, the time of each record that has one (1)."""
        query = self._time_reader
        node, side = self._reader
        table = node.tables[side]
        is_csv = query.state.binding.schemas[side].is_csv
        with refusing():
            if query.state.binding.plan is None:
                rows = rows_of(chunk.values, table, ROWS, is_csv, (self.node.time,))
                times = undeclared_times(rows.data, self.node.time)
            else:
                rows = rows_of(chunk.values, table, ROWS, is_csv, query.columns(side))

                def read_times(check: TypeCheck) -> list[tuple[int, int]]:
                    return query.state.view.event_times(table.name, query.spelled(side, rows.data, check.table), check)

                times = query.widening(side, read_times, rows.given)
        return {rows.picks[line]: time for line, time in times}

    def _reject(self, chunk: Chunk) -> None:
        """The query rejects a record without a time, unless its view filters it out."""
        self.count(self.node, len(chunk.values), 0)
        if self._query is not None:
            self.give(chunk)
            return
        error = RowError(f'the row does not fit its table, or has no finite event time in {self.node.time}')
        failures = []
        for index, record in enumerate(chunk.values):
            is_blank = isinstance(record, str) and not record.strip()
            if not is_blank:
                failures.append((index, error, record))
        self.report(chunk, failures, {0: self.node.label})
