"""Runs an SQL query: decides when its view is flushed, and emits the results. `tables.py` feeds the view.

The *view* is the running plan in DuckDB. *Absorbing* a batch stores its rows there. A *flush* computes how the rows
since the previous flush change the results, and *draining* emits those changes. An *answer* is this process's reply to
the engine, which becomes one commit.

1. A batch is only absorbed. Results come from a flush, which never happens inside a source's transaction,
   nor before each input that begins with a snapshot has ended it. In a rebuild, every followed input does,
   or is another stage that the engine reports to have caught up.
2. A flush is postponed only while another batch is waiting, so that none is left over when the input pauses.
3. The flushes of all queries take at most half of the time. Until the next one is due, the host waits for more input,
   except after a short flush of a small change: such a wait would double the latency of a steady stream.
   While large batches wait, flushes whose results change take a tenth, because the next one would retract many of them.
4. A large flush is logged, and then emitted, one part with each answer. Input is only absorbed meanwhile.
5. A query that reads `now()` does not flush before its clock runs (`job_clock.py`), not even when it is stopped.
6. After each start or outage, a lookup waits for the backlog of its table (`table_backlogs.py`).
"""

from __future__ import annotations

from time import monotonic

from ..._errors import UnsupportedError
from ..._warnings import warn, warning
from ...graph.query import Query
from ...sql.api import MERGE, READ, default_alias, read_marks
from ..chunk import FOREVER
from ..context import Failure, TooLateError
from ..sinks import LineSink
from .consumers import keeps_arrays, output_operators
from .job_clock import JobClock
from .old_failures import blaming_old_versions
from .passed_time import relies_on_passed_time, take_watermarks
from .results import Results
from .table_backlogs import TableBacklogs
from .tables import QueryTables
from .typed_tables import refusing
from .versions import Versions

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence
    from typing import Any

    from ...sql.api import RunningTable
    from ..context import Context, Input
    from ..history_clock import HistoryClock
    from .applied import AppliedResults
    from .binding import Binding
    from .edits import Edits
    from .plan_switch import PlanSwitch
    from .scanned_rows import ScannedRows
    from .schema_change import SchemaChange
    from .type_changes import TypeChanges

# How long results may be postponed while batches keep coming.
FLUSH_SECONDS = 0.05
# Without a backlog, the host does not wait for this much of the time until the next flush is due (3).
SKIPPED_REST_SECONDS = 0.2
# Results that change are postponed for so many times the last flush, within this limit (3).
BACKLOG_REST_FACTOR = 9
BACKLOG_REST_SECONDS_MAX = 3.0
# So much input for one answer shows a backlog. A steady stream also has a batch waiting, but a small one.
BACKLOG_BYTES = 256 << 10


class QueryOperator(QueryTables):
    def __init__(self, context: Context, node: Query) -> None:
        super().__init__(context, node)
        self._results: Results | None = None
        self.applied: list[AppliedResults] = []
        self._sources = set(context.graph.upstream(node))
        own = [origin for origin in context.inputs if origin.source in self._sources]
        self._snapshots = frozenset(self._name_of(origin) for origin in own if origin.has_snapshot or origin.is_relayed)
        self._versions = Versions(context, node, self.state)
        names = {origin: self._name_of(origin) for origin in own if origin.source not in context.reloaded}
        self.clock = JobClock(self.state, names, node.reads_clock, context)
        self.backlogs = TableBacklogs(self.state, names)
        self.histories: Sequence[HistoryClock] = ()  # the clocks before it that have one
        self._pending_since: float | None = None
        self.flushes = 0  # of this process
        self._due_at = 0.0  # when the next flush is due
        self._due_with_backlog_at = 0.0
        self._is_behind = False  # at the last call of `settle`
        self.scanned: ScannedRows | None = None  # if other tasks scan some of its tables
        if any(origin.is_scanned for origin in own):
            from . import scanned_rows

            self.scanned = scanned_rows.ScannedRows(self)
            self.state.has_scanned_tables = True
        self.edits: Edits | None = None  # if the job has been edited from now on
        if self._stored_binding.revision and self.role in (None, READ):
            from . import edits

            self.edits = edits.Edits(self, self._stored_binding)

    def absorb_queues(self) -> None:
        super().absorb_queues()
        if self.scanned:
            self._absorbed_bytes += self.scanned.absorb()

    def _fixed_columns(self, side: int) -> Collection[str]:
        return self.edits.fixed_columns(side) if self.edits else ()

    @property
    def may_predate_schema(self) -> bool:
        """Whether the state may have other columns than the schema file, because either has changed."""
        if not self._has_unchecked_schema:
            return False
        binding = self.state.binding
        has_changed = binding.generation > 0 or self._has_new_schema
        is_running = binding.plan is not None and self.watermark < FOREVER
        return has_changed and is_running and binding.revision == self.state.newest_revision

    def _schema_change(self) -> SchemaChange:
        from .schema_change import SchemaChange

        return SchemaChange(self, self._stored_binding)

    def apply_schema(self) -> None:
        with refusing():
            self._schema_change().apply()
        self._has_unchecked_schema = False

    def report_change(self, reports_edits: bool) -> dict[str, Any] | None:
        """How the restored state would continue under an edited query or schema file (`edit_report.py`)."""
        report = self._report_change(reports_edits)
        if not (reports_edits and self._has_rows_left):
            return report
        return {'step': self.name, 'views': [], 'outputs': [], 'obstacles': [], **(report or {}), 'hasRowsLeft': True}

    @property
    def _has_rows_left(self) -> bool:
        """Whether it has committed work for its present plan, while other tasks may send rows for the next."""
        return self.scanned is not None and self.state.has_view and (self.state.view.has_changed or self.has_parts)

    def _report_change(self, reports_edits: bool) -> dict[str, Any] | None:
        if self.edits and self.edits.is_pending:
            return self.edits.report() if reports_edits or self._stored_binding.converted else None
        with refusing():
            return self._schema_change().report() if self.may_predate_schema else None

    def switch_plan(self, switch: PlanSwitch) -> None:
        switch.apply(self)

    def running_number(self, output: int) -> int | None:
        """The number of an output in the running plan, which differs until an edit has been applied."""
        return self.edits.running_number(output) if self.edits else output

    def _obstacle_to_retry(self, side: int) -> str | None:
        if self.state.binding.plan and self._spec(side).floors and relies_on_passed_time(self.context, self.node):
            return 'a result of a timed query cannot be retried, because the watermark may have passed it'
        return super()._obstacle_to_retry(side)

    def forget_results(self) -> None:
        """Call this when the columns of the results change, or their types."""
        self._results = None

    def _type_changes(self) -> TypeChanges:
        from .type_changes import TypeChanges

        self.forget_results()
        return TypeChanges(self.context, self.node, self.state, self._has_upserts() or bool(self.applied), self._widen)

    def _widen(self, wider: Binding, if_lossy: UnsupportedError) -> None:
        assert self.state.decides_types, 'other tasks would cast the wider values back'
        self.state.convert(wider)

    def _has_upserts(self) -> bool:
        for output in output_operators(self).values():
            for consumer, _ in output.outputs:
                if isinstance(consumer, LineSink) and not isinstance(consumer.key, str):
                    return True
        return False

    def spelled(self, side: int, data: bytes, table: RunningTable) -> bytes:
        """It also checks the arrays that the query only copies, because the view does not know where those go."""
        spec = self._spec(side)
        if any(meaning.is_copied for meaning in spec.meanings.values()) and keeps_arrays(self):
            with refusing():
                read_marks(spec, [data], keeps_arrays=True)
        return super().spelled(side, data, table)

    def advance(self, side: int, watermark: int) -> None:
        self.absorb_queues()
        if watermark == FOREVER:
            self.state.task.put('ended', self._task('ended') | {side})
        if self.state.binding.plan is None:
            self._bind()
        else:
            self._advance_view(side, watermark)
        if self._has_ended:
            self._finish()

    @property
    def _has_ended(self) -> bool:
        return len(self._task('ended')) == len(self.node.inputs)

    def _finish(self) -> None:
        if self.role in (None, READ):
            self._versions.check_complete()
        self.clock.tick()
        if self.clock.is_starting:  # (5)
            warn(f'{self.name} clock', warning('STOPPED_BEFORE_CLOCK_STARTED', step=self.name))
        elif self._continue_flush():
            self.flush()
        if not self.has_parts:
            self.forward(FOREVER)
            if not self.state.is_logged:
                self.state.close_view()

    def notify(self, origin: Input, transaction: str) -> None:
        """Call this before the records of a batch whose `transaction` is 'open', 'snapshot' or 'end'."""
        if origin.source is None or origin.source not in self._sources:
            return
        name = self.context.graph.names[origin.source]
        # The task stores which sources are in a transaction, and which of those are in their snapshot.
        phases = ('open',) if transaction == 'open' else ('open', 'snapshot')
        for phase in phases:
            before = self._task(phase)
            now = before - {name} if transaction == 'end' else before | {name}
            if now != before:
                self.state.task.put(phase, now)
        if transaction == 'snapshot' and self.state.binding.plan is None:
            self.state.task.put('held snapshot', self._task('held snapshot') | {name})
        if transaction == 'end' and self._name_of(origin) in self._loading:
            self.state.task.put('loaded', self._task('loaded') | {self._name_of(origin)})

    def notify_version(self, origin: Input, version: Mapping[str, Any], is_after: bool) -> None:
        """Call this before and after the records of a batch whose notice has `table`."""
        if (side := self._versions.side_of(origin)) is None:
            return
        if not self._versions.is_arriving(side, version):
            self.absorb_queues()
            self._versions.begin(side, version)
        if is_after and version.get('complete'):
            self.absorb_queues()
            self._versions.complete(side, version)

    def _name_of(self, origin: Input) -> str:
        """A source may have several inputs, and several sources may read the same file."""
        assert origin.source is not None
        return f'{self.context.graph.names[origin.source]} {origin.name}'

    @property
    def _loading(self) -> frozenset[str]:
        """The inputs whose snapshots the first flush waits for."""
        if 'has flushed' in self.state.task.data:
            return frozenset()
        if any(clock.is_behind for clock in self.histories):  # a rebuild must not show a part of the history
            return self._snapshots
        return self._snapshots - self._task('loaded')

    @property
    def is_first_flush_due(self) -> bool:
        """Whether it has waited for snapshots, and has them all."""
        if not self._snapshots or 'has flushed' in self.state.task.data:
            return False
        return self._snapshots.issubset(self._task('loaded'))

    @property
    def has_open_transaction(self) -> bool:
        """A transaction over several tables ends with one marker for each."""
        return bool(self._task('open'))

    @property
    def _is_flush_blocked(self) -> bool:
        is_loading = self._loading or self._versions.is_waiting or self.backlogs.behind
        return bool(self._task('open') or is_loading or self.clock.is_starting)

    def settle(self, has_batch: Callable[[float], bool] | None = None) -> None:
        """Call this after a batch. `has_batch` waits up to some seconds for the next; without it, flush now."""
        self.absorb_queues()
        self._is_behind = self._absorbed_bytes >= BACKLOG_BYTES
        self._absorbed_bytes = 0
        if self.watermark == FOREVER:
            return
        if self._has_ended:
            self._finish()
            return
        if not self._continue_flush():
            return
        if self.state.binding.plan is None and self._held.data and not self._task('open'):
            self._bind(is_due=has_batch is None or not has_batch(0))
        self._catch_up()
        take_watermarks(self.context, self.node, self.state)
        self.clock.tick()
        if self.state.binding.plan is not None and self.state.view.needs_flush:
            self._flush_or_postpone(has_batch)

    def _flush_or_postpone(self, has_batch: Callable[[float], bool] | None) -> None:
        now = self._input_time()
        self._pending_since = self._pending_since or now
        if self._is_flush_blocked:  # (1)
            return
        is_free = not self.state.view.has_statements  # its results are ready, and would be logged as state
        is_free |= self._is_behind and self.state.originals.has_unstored  # logging those costs more than a flush
        rest = self._due_at - now - (0 if self._is_behind else SKIPPED_REST_SECONDS)
        if has_batch is None or is_free or self.is_overdue or not has_batch(max(0, rest)):
            self.flush()  # (2), (3)

    @property
    def is_overdue(self) -> bool:
        """Whether a flush is possible, and has been postponed for long enough."""
        if self._pending_since is None or self._is_flush_blocked or self.has_parts:
            return False
        due = self._due_with_backlog_at if self._is_behind else self._due_at
        return self._input_time() >= max(self._pending_since + FLUSH_SECONDS, due)

    def _input_time(self) -> float:
        """A clock that stands still during flushes, so that one query cannot use up the pause of another (3)."""
        return monotonic() - self.context.flush_seconds

    @property
    def has_parts(self) -> bool:
        """Whether a large flush needs further answers (4)."""
        return self.watermark < FOREVER and self.state.binding.plan is not None and self.state.view.has_parts

    @property
    def has_final_rows(self) -> bool:
        """Whether the end of its input may release any number of results."""
        plan = self.state.binding.plan
        return plan is not None and bool(plan.statements or plan.order) and not self._has_followed_table

    @property
    def _has_followed_table(self) -> bool:
        return any(schema.followed for schema in self.state.binding.schemas)

    @property
    def is_current(self) -> bool:
        """Whether it has emitted the results of all input so far, which ends between two transactions."""
        if self.watermark == FOREVER:
            return True
        if self.state.binding.plan is None:
            return not self._held.data
        return not (self.has_parts or self._is_flush_blocked or self.state.view.has_changed)

    @property
    def has_unflushed(self) -> bool:
        """Whether it has taken input whose results are still to come."""
        if self.watermark == FOREVER:
            return False
        if self.state.binding.plan is None:
            return bool(self._held.data)
        return self.has_parts or self.state.view.has_changed

    @property
    def is_matched(self) -> bool:
        """Whether each row so far has had either one result, or none for good."""
        plan = self.state.binding.plan
        return (plan is None or plan.only_selects) and not self.has_unflushed

    def can_flush_early(self, within_transaction: bool) -> bool:
        """Whether the rows of an earlier process can be flushed before this one has caught up (1), (6)."""
        has_flushed = ('round' if self.role == READ else 'has flushed') in self.state.task.data
        has_begun = has_flushed or not (self._loading or len(self.node.tables) > 1)
        is_waiting = self.backlogs.behind or (self._task('open') and not within_transaction)
        if is_waiting or not has_begun:
            return False
        return not self.state.view.has_changed or self.state.view.needs_flush

    def flush(self, in_parts: bool = True) -> None:
        began = self._input_time()
        self.flushes += 1
        self._versions.apply_held()
        with refusing():
            # Earlier versions of an edited query emit their last windows first.
            while self.edits and (limit := self.edits.next_limit()) is not None:
                with blaming_old_versions(self):
                    self.state.view.flush_until(limit)
                self.state.originals.note_flush(self.state.view.take_admitted())
                self._drain()
                self.edits.retire()
            if self.role in (None, MERGE):
                self.state.view.result_forms = self._current_results().forms
            self._flush_view(in_parts)
        if not self.has_parts:
            self._drain()
            if self.edits and not self._has_ended:
                self.edits.retire()
                self.edits.apply()
        self._schedule_next_flush(began)

    def _schedule_next_flush(self, began: float) -> None:
        """Sets a pause in proportion to the flush that `began` then, whose duration the input time leaves out (3)."""
        seconds = self._input_time() - began
        plan = self.state.binding.plan
        self.context.flush_seconds += seconds
        queries = sum(isinstance(node, Query) for node in self.context.graph.nodes)
        rest = seconds * queries
        backlog_rest = rest
        if plan and not plan.append_only:
            backlog_rest = max(rest, min(BACKLOG_REST_FACTOR * rest, BACKLOG_REST_SECONDS_MAX))
        self._pending_since = None
        self._due_at = began + rest
        self._due_with_backlog_at = began + backlog_rest

    def _flush_view(self, in_parts: bool = True) -> None:
        with self._blaming_views(), blaming_old_versions(self):
            self.state.flush(in_parts and self.context.commits_parts)
        if late := self.state.view.take_late_changes():
            if refusal := self._stray_refusal():
                raise UnsupportedError(refusal)
            self._report_late_changes(late)

    def _report_late_changes(self, count: int) -> None:
        """A flush only counts the changes that closed windows have missed, so one dead letter stands for them all."""
        tables = [table for side, table in enumerate(self.node.tables) if self.keeps_late(side)]
        if all(table.has_late for table in tables):
            self.context.late[self.node] += count
            return
        changes = 'a change' if count == 1 else f'{count:,} changes'
        remedy = 'set late in timed() to wait longer, or to leave such changes out'
        error = TooLateError(f'{changes} came after the window had closed; {remedy}')
        names = ', '.join(default_alias(table.name) for table in tables)
        self.context.failed(Failure(error, f'{changes} of {names}', {0: self.node.rejects_as}))

    def _stray_refusal(self) -> str | None:
        """Why a late change must fail the job, if a table of changes began with times from a wrong clock."""
        clocks = self._clocks
        for side in range(len(self.node.tables)):
            if self.keeps_late(side):
                wrong_clocks = clocks[side].outliers.wrong_clocks if side in clocks else self._wrong_clocks(side)
                if refusal := wrong_clocks.stray_refusal(is_sql=True):
                    return refusal
        return None

    def _continue_flush(self) -> bool:
        """Emit the next part of a large flush, or the rest if no later commit can take it. True once it is over."""
        if self.has_parts and not self.context.commits_parts:
            self.state.view.stop_logging_flush()
            self.drain_parts()
        elif self.has_parts and not self.state.view.is_logging_flush:
            self._drain()
        return not self.has_parts

    def drain_parts(self) -> None:
        """Emit the rest of a large flush that has been logged."""
        while self.has_parts:
            self._drain()

    def _current_results(self) -> Results:
        binding = self.state.binding
        assert binding.plan is not None
        self._results = self._results or Results(self, binding.plan, self._has_followed_table)
        return self._results

    def _drain(self) -> None:
        binding = self.state.binding
        results = self._current_results()
        assert binding.plan is not None
        is_first = 'has flushed' not in self.state.task.data
        for failure in self.state.originals.take_failures(self.context, self.node):
            self.context.failed(failure)
        applied = {sink: number for sink in self.applied if (number := self.running_number(sink.output)) is not None}
        for sink, number in applied.items():
            sink.begin(binding.plan.each_output()[number], is_first)
        with refusing(), self._blaming_views():
            self.count(self.node, 0, results.drain(self.state.view, is_first))
        if self.has_parts:
            return
        for sink in applied:
            sink.end()
        if is_first:
            self.state.task.put('has flushed', True)
