"""The input side of a running query: it takes rows, watermarks, truncations and the time of `now()`.

To *absorb* a batch is to parse it and add its rows to the first *stores*, the DuckDB tables that hold the query's
state. The results change only at the next *flush*, which `view.py` adds. Each method here records a *cause*, so that
the flush knows which statements to run.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._dataclass import dataclass, replace
from ..compile.sources import truncation
from ..duckdb.database import Database
from ..duckdb.libc import contains
from ..duckdb.text import bind, commas
from ..infer.check import FixedTypes, TypeCheck
from ..plan import CLOCK, RESULT, TIME, Plan, deferred_store
from ..read.input_formats import Blocks, Changes, CopyText, Format, threads_for
from ..read.marked_values import read_marks
from .absorbing import Insertion
from .batch import Batch
from .deferred_rows import Admitted, DeferredBatch, WaitingRows, rows_to_defer
from .event_times import event_times
from .failures import reported
from .few_rows import FewRows
from .history import rises_query, truncations_query
from .intake import Intake
from .late_rows import (
    ANY_ORDER,
    LATE_NUMBERS,
    Horizon,
    LateRule,
    Split,
    Times,
    find_late,
    is_closed,
    report_strays,
    without_outliers,
)
from .state import State
from .timings import Timings
from .unchanged import fill_unchanged


@dataclass(frozen=True)
class Absorbed:
    """What became of a batch.

    Attributes:
        late: The number of rows that were dropped for being below the watermark.
        rejected: The position in the batch and the problem of each row that was left out. Blank lines count.
        max_time: The highest event time, in microseconds since 1970.
        is_truncating: It has emptied the table.
        respelled: The columns with a value such as +7, whose text cannot be restored from the state.
        deferred: Set if the next flush may reject further rows; see `take_admitted`.
    """

    late: int
    rejected: list[tuple[int, str]]
    max_time: int | None
    is_truncating: bool = False
    respelled: Sequence[str] = ()
    deferred: DeferredBatch | None = None


class ViewInput:
    def __init__(self, database: Database, state: State, plan: Plan) -> None:
        self._database = database
        self._state = state
        self._plan = plan
        self._indexes = {spec.name: n for n, spec in enumerate(plan.inputs)}
        self.timings = Timings(database)
        # By the name of a timed table, the number of the input for its late rows.
        self._late_inputs = {spec.late_of: index for index, spec in enumerate(plan.inputs) if spec.late_of}
        self._admitted = Admitted([], [])
        self.late_rule = LateRule()  # for the next batch
        self._threads = 1  # for the largest batch since the last flush
        self._intakes = [Intake(database, state, spec, index) for index, spec in enumerate(plan.inputs)]
        self._few_rows = [FewRows(database, state, plan, index) for index in range(len(plan.inputs))]

    def absorb(
        self,
        table: str,
        data: bytes | Blocks,
        format: Format,
        split: Split | None = None,
        is_ordered: bool = True,
        repairs: bool = True,
        may_reorder: bool = False,
        check: TypeCheck | None = None,
        horizon: Horizon | None = None,
    ) -> Absorbed:
        """Takes a batch of rows or changes. They reach the result in the next flush.

        Args:
            table: The table's name in the query.
            data: Whole rows, or several blocks of them.
            format: A `Csv`, `JSON_LINES`, `CSV_OBJECTS`, `PARQUET`, `CHANGES` or `RELAYED_CHANGES`.
            split: The clock of the file or partition, for a table that has none of its own. The caller then advances
                the table's watermark, since only it knows which splits are to come.
            is_ordered: False for rows without an order, such as a table's snapshot. They do not make each other late.
            repairs: Whether to reject malformed rows. Otherwise they raise `MalformedError`, and nothing is absorbed.
            may_reorder: Whether groups and joined rows may come in another order in each run. A large batch, and the
                statements up to the next batch, then use several cores.
            check: Judges the values. If it stops, nothing is absorbed. By default, types are fixed.
            horizon: Finds the times that must not move the watermark of the split, or that of the table.
        """
        index = self._indexes[table]
        spec = self._plan.inputs[index]
        progress = self._state.progress.tables[index]
        if progress.has_ended:
            raise ValueError(f'{table} has ended')
        if isinstance(format, Changes) and not (spec.changing or spec.other_changes):
            raise ValueError(f'{table} is not a changing table')
        blocks = [data] if isinstance(data, bytes) else data
        if not any(blocks):
            return Absorbed(0, [], None)
        check = check or FixedTypes(spec)
        blocks = blocks if isinstance(format, CopyText) else read_marks(spec, blocks)
        with reported(), self.timings.charging(self.timings.tables, index):
            intake = self._intakes[index]
            may_reorder = may_reorder and not self._plan.needs_order
            # A small batch must not take the threads from the flush of the large ones before it.
            self._threads = max(threads_for(self._database, blocks, format), self._threads if may_reorder else 0)
            is_direct = intake.prepare(blocks, self._threads, may_reorder)
            if not self._defers(index) and self._insert_unstaged(index, blocks, format, check, is_direct):
                self._state.compact()
                return Absorbed(0, [], None)
            is_unusual = is_direct or intake.had_problems  # a strict read has just failed, or probably would
            batch = Batch(self._database, spec, blocks, format, repairs, check, is_unusual)
            if check.is_stopped:
                return Absorbed(0, [], None)
            if batch.is_truncating and not spec.history:
                self.truncate(table)
            if isinstance(format, Changes) and spec.key and _may_omit_columns(blocks):
                batch.store_changes()
                batch.reject(fill_unchanged(self._database, spec, bind(spec.known, self._state.progress.parameters())))
            if spec.is_timed and spec.late is not None and is_ordered:
                split = Split(ANY_ORDER if self.late_rule.holds_watermark else spec.late, progress.highest)
            late, highest, deferred = self._insert_batch(index, batch, split, horizon, is_ordered)
            self._state.compact()
        rejected = batch.rejected()
        intake.had_problems = bool(rejected)
        return Absorbed(late, rejected, highest, batch.is_truncating, batch.respelled, deferred)

    def _defers(self, index: int) -> bool:
        """Whether the rows of a table wait for the next flush. None may overtake those of an earlier plan."""
        has_waiting_rows = deferred_store(index) in self._state.progress.causes
        return has_waiting_rows or any(guard.has_lookup for guard in self._plan.inputs[index].guards)

    def _defer(self, index: int, batch: Batch) -> DeferredBatch | None:
        progress = self._state.progress
        number = sum(table.position for table in progress.tables)
        store = deferred_store(index)
        rows = rows_to_defer(self._plan.inputs[index], batch.rows, number)
        count = self._state.stores[store].insert(rows, progress.step)
        self._added(store, count)
        return DeferredBatch(number, batch.positions) if count else None

    def _admit_deferred(self) -> None:
        progress = self._state.progress
        self._admitted = Admitted([], [])
        for index, spec in enumerate(self._plan.inputs):
            if deferred_store(index) not in progress.causes:
                continue
            with self.timings.charging(self.timings.tables, index):
                rows = WaitingRows(self._database, spec, index, progress.flushed)
                for store, count in Insertion(self._database, self._state, spec, index, rows).run().items():
                    self._added(store, count)
            self._admitted.batches.extend(rows.admitted.batches)
            self._admitted.rejected.extend(rows.admitted.rejected)

    def take_admitted(self) -> Admitted:
        """What the last flush has done with the deferred batches."""
        admitted = self._admitted
        self._admitted = Admitted([], [])
        return admitted

    def _insert_unstaged(self, index: int, blocks: Blocks, format: Format, check: TypeCheck, is_direct: bool) -> bool:
        """Tries the two fast paths, which need no temporary table. False if the batch still has to be staged in one."""
        intake = self._intakes[index]
        if counts := self._few_rows[index].insert(intake, blocks, format, check):
            for store, count in counts:
                self._added(store, count)
            return True
        if check.is_stopped:
            return True
        if is_direct and not intake.had_problems and (added := intake.insert_directly(blocks, format, check)):
            self._added(*added)
            return True
        return check.is_stopped

    def _insert_batch(
        self, index: int, batch: Batch, split: Split | None, horizon: Horizon | None, is_ordered: bool
    ) -> tuple[int, int | None, DeferredBatch | None]:
        """Adds a staged batch to the stores. Returns the `late`, `max_time` and `deferred` of `Absorbed`."""
        spec = self._plan.inputs[index]
        progress = self._state.progress.tables[index]
        late = 0
        highest = None
        insertion = Insertion(self._database, self._state, spec, index, batch)
        if spec.is_timed:
            late, highest = self._judge_times(index, batch, insertion.times, split, horizon, is_ordered)
        deferred = None
        if self._defers(index):
            deferred = self._defer(index, batch)
        else:
            for store, count in insertion.run().items():
                self._added(store, count)
        if insertion.overflow and not batch.check.judge([insertion.overflow]):
            return 0, None, None
        if spec.history and batch.last_truncation is not None:
            self._truncate_within(index, batch.last_truncation)
        if spec.changing:
            progress.position += 2 * batch.count  # a change has an old and a new row
        elif spec.is_numbered or deferred:
            progress.position += batch.count
        if highest is not None:
            self._advance_own_clock(index, highest, split)
        return late, highest, deferred

    def _advance_own_clock(self, index: int, highest: int, split: Split | None) -> None:
        """Raises the watermark after a batch, unless the caller keeps the table's clock."""
        spec = self._plan.inputs[index]
        progress = self._state.progress.tables[index]
        if spec.late is None:
            return
        earlier = progress.highest if split is None else split.newest
        progress.highest = highest if earlier is None else max(highest, earlier)
        counted = None
        if split:
            counted = split.counted
        elif spec.other_changes:  # unordered rows are one transaction, which no flush interrupts
            counted = progress.highest
        if counted is not None and not self.late_rule.holds_watermark:
            self.advance(spec.name, counted - spec.late)

    def catch_up(self, table: str) -> None:
        """Moves the table's own watermark, which `LateRule.holds_watermark` has held, to its newest row."""
        index = self._indexes[table]
        highest = self._state.progress.tables[index].highest
        if highest is not None and self._plan.inputs[index].late is not None:
            self.advance(table, highest)

    def closed_times(self, bounds: Sequence[str], times: Sequence[int], watermarks: Sequence[int]) -> list[int]:
        """The indexes of the times that are late at their watermarks, as for `LateRule.bounds`."""
        columns = {'n': range(len(times)), 'time': times, 'watermark': watermarks}
        rows = commas(f'unnest({list(values)}::BIGINT[]) AS {name}' for name, values in columns.items())
        with reported():
            return [n for (n,) in self._database.rows(f'SELECT n FROM (SELECT {rows}) WHERE {is_closed(bounds)}')]

    def _judge_times(
        self, index: int, batch: Batch, query: str, split: Split | None, horizon: Horizon | None, is_ordered: bool
    ) -> tuple[int, int | None]:
        """Removes the late rows of a staged batch. Returns their number, and the highest time that `query` selects."""
        spec = self._plan.inputs[index]
        progress = self._state.progress.tables[index]
        times = Times.of(self._database, query)
        if horizon is not None and (split is not None or spec.late is not None):
            newest = progress.highest if split is None else split.newest
            times = without_outliers(self._database, times, horizon, split, newest)
            if split is not None:
                report_strays(self._database, times, horizon.clocks, split, batch.has_snapshot)
        if spec.rises:  # the plan has a store for the rows at which the watermark rises
            self._insert(spec.rises, rises_query(times.query, progress, split, batch.has_snapshot))
        # No row of a database's snapshot is late, even if the table takes only inserts.
        rule = replace(spec, keeps_late=True) if spec.other_changes and not is_ordered else spec
        late, highest = find_late(self._database, batch, rule, times, progress.watermark, split, self.late_rule.bounds)
        if late and spec.name in self._late_inputs:
            self._absorb_late(self._late_inputs[spec.name], batch.copy_of(LATE_NUMBERS))
        elif late and self.late_rule.problem:
            batch.reject({n: self.late_rule.problem for (n,) in self._database.rows(LATE_NUMBERS)})
            return 0, highest
        if late:
            batch.remove(LATE_NUMBERS)
        return late, highest

    def _absorb_late(self, index: int, rows: Batch) -> None:
        """Adds late rows to the input from which the query reads them with late()."""
        spec = self._plan.inputs[index]
        for store, count in Insertion(self._database, self._state, spec, index, rows).run().items():
            self._added(store, count)
        if spec.is_numbered:
            self._state.progress.tables[index].position += rows.count

    def _with_late_rows(self, table: str) -> list[int]:
        """The number of a table, and that of the input for its late rows if it has one."""
        return [numbers[table] for numbers in (self._indexes, self._late_inputs) if table in numbers]

    def is_satisfied(self, table: str) -> bool:
        """Whether no further row of a table can change the result, because each LIMIT that reads it is full."""
        filled = []
        for index in self._with_late_rows(table):
            filled += [self._state.stores[name] for name, _ in self._plan.inputs[index].inserts]
        return all(store.is_full for store in filled)

    def event_times(self, table: str, data: bytes, check: TypeCheck | None = None) -> list[tuple[int, int]]:
        """The number and event time of each of these JSON Lines that fits the table. Nothing is absorbed."""
        with reported():
            return event_times(self._database, self._plan.inputs[self._indexes[table]], data, check)

    def _insert(self, store: str, rows: str) -> None:
        self._added(store, self._state.stores[store].insert(rows, self._state.progress.step))

    def _added(self, store: str, count: int) -> None:
        self._state.added(store, count)
        if store == RESULT:
            self._state.progress.unreleased += count

    def truncate(self, table: str) -> None:
        """Deletes all rows of a changing table."""
        index = self._indexes[table]
        if not self._plan.inputs[index].changing:
            raise ValueError(f'{table} is not a changing table')
        progress = self._state.progress.tables[index]
        progress.cut = progress.position
        self._state.cause(truncation(index))

    def _truncate_within(self, index: int, last: int) -> None:
        """Records the truncations of the staged batch in the table's history. `last` is the row of the last one."""
        spec = self._plan.inputs[index]
        progress = self._state.progress.tables[index]
        self._insert(spec.history, truncations_query(spec, progress.position))
        progress.cut = progress.position + 2 * last
        self._state.cause(truncation(index))

    def begin_version(self, table: str) -> None:
        """The next rows of a versioned table belong to a new version. One that has not ended is dropped."""
        self._state.progress.tables[self._indexes[table]].position += 1

    def end_version(self, table: str) -> None:
        """The rows since `begin_version` replace those of the table in the next flush."""
        progress = self._state.progress.tables[self._indexes[table]]
        progress.cut = progress.position
        progress.position += 1
        self._state.cause(truncation(self._indexes[table]))

    def advance(self, table: str, watermark: int) -> None:
        """Raises the watermark of a timed table, in microseconds since 1970. Earlier rows are late from now on."""
        progress = self._state.progress.tables[self._indexes[table]]
        if progress.watermark is None or watermark > progress.watermark:
            progress.watermark = watermark
            self._state.cause(TIME)

    def watermarks(self) -> dict[str, int | None]:
        """The watermark of each timed table that has not ended."""
        tables = zip(self._plan.inputs, self._state.progress.tables)
        timed = [(spec.name, progress) for spec, progress in tables if spec.is_timed or spec.floors]
        return {name: progress.watermark for name, progress in timed if not progress.has_ended}

    def tick(self, time: int) -> None:
        """Moves `now()` forward, in microseconds since 1970. A plan that `has_clock` needs that before it can flush."""
        progress = self._state.progress
        if progress.clock is None or time > progress.clock:
            progress.clock = time
            self._state.cause(CLOCK)

    def end(self, table: str) -> None:
        """Declares that a table gets no more input, which closes its windows."""
        for index in self._with_late_rows(table):
            progress = self._state.progress.tables[index]
            if not progress.has_ended:
                progress.has_ended = True
                self._state.cause(TIME)


def _may_omit_columns(blocks: Blocks) -> bool:
    """Whether an update may list columns as `unchanged` instead of giving them. An escape could hide that word."""
    return any(b'\\' in block or contains(block, b'unchanged') for block in blocks)
