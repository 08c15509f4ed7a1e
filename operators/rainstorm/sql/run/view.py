"""A running query, which keeps its result current as input arrives. Its caller repeats this cycle:

    view.absorb('orders', data, JSON_LINES)  # adds rows to the stores, the tables of the state
    view.flush()                             # runs the statements that the new rows affect
    lines = list(view.results('changes'))    # hands out what has changed in the result
    entry = view.checkpoint()                # gives the next entry of the changelog

A *large flush* adds too many rows for one commit. It is logged and then handed out in parts, over several cycles.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import nullcontext
from typing import TYPE_CHECKING

from ..._dataclass import replace
from ..duckdb.database import UTC, Database
from ..duckdb.optimizers import FOR_CHANGES, allow_optimizers
from ..duckdb.python_functions import Probes, PythonFunction, register_functions
from ..duckdb.text import bind
from ..plan import CLOCK, RESULT, START, Plan, Statement
from ..read.parquet_results import PARQUET
from ..read.results import Lines, ResultForm, check_form
from .deferred_rows import table_statements
from .failures import reported
from .first_rows import first_query
from .growth import GrowthLimit
from .large_flushes import added_rows, divided, is_small
from .progress import LargeFlush, Progress
from .recasting import copy_state, is_lossless
from .rehashing import Rehashing
from .result_reader import ResultReader
from .state import State, StoredForm
from .ticks import ClockBounds
from .view_input import ViewInput

if TYPE_CHECKING:
    from .inspection import Inspector

# A store is compacted when it has this many rows more than twice what the last compaction kept.
SLACK_ROWS = 20_000
# A flush that adds more than twice as much is logged and handed out in parts of about this size.
PART_BYTES = 16 << 20
# Fewer rows in each store are not worth measuring, which takes a statement for each.
MEASURED_ROWS_MIN = 64


class View(ViewInput):
    """Keeps the result of a plan current. After it has raised an error, restore a new one.

    Args:
        plan: The compiled query.
        threads: How many threads DuckDB may use.
        memory_limit: The bytes beyond which state moves to `spill_directory`.
        spill_directory: A directory for this view alone. It holds nothing that is needed after a restart.
        slack: Overrides how many superfluous rows a store may have.
        functions: The Python functions with which the query was compiled.
        form: That of the changelog, if `plan` is a part or a substitute of the one that is stored.
    """

    def __init__(
        self,
        plan: Plan,
        threads: int = 1,
        memory_limit: int | None = None,
        spill_directory: str | None = None,
        slack: int | None = None,
        functions: Sequence[PythonFunction] = (),
        form: StoredForm | None = None,
    ) -> None:
        self._outputs = plan.each_output()
        self.result_forms: Sequence[ResultForm] = ()  # what `results_in` will be asked directly after each flush
        self._encoded: list[Lines] = []  # the results of the last flush, if it has read them already
        self._has_unlogged_flush = False
        self._late_changes = 0
        with reported():
            database = Database(threads, memory_limit, spill_directory, plan.time_zone or UTC)
            called = [function for function in functions if function.name in plan.functions]
            self._calls = register_functions(database, called)
            form = form or StoredForm(plan.fingerprint, Rehashing(plan, functions))
            state = State(database, plan, SLACK_ROWS if slack is None else slack, form)
            allow_optimizers(database, FOR_CHANGES)
            # A statement that compiled within DuckDB's 1,000 levels gets deeper once it reads a batch.
            database.run('SET max_expression_depth = 2000')
        self._table_statements = table_statements(plan)
        self._growth = GrowthLimit(database, plan)
        self._bounds = ClockBounds(database, plan)
        self._reader = ResultReader(database, state, plan, self._outputs)
        super().__init__(database, state, plan)

    def limit_memory(self, limit: int, ceiling: int, shortage: str) -> None:
        """See `Database.limit_memory`."""
        with reported():
            self._database.limit_memory(limit, ceiling, shortage)

    def close(self) -> None:
        try:
            self._state.cancel_compactions()
        finally:
            self._database.close()

    @property
    def has_changed(self) -> bool:
        """Whether the last flush is out of date, or there has been none."""
        return bool(self._state.progress.causes)

    @property
    def needs_flush(self) -> bool:
        """Whether `flush` has work. It has none until the tables in `Plan.waits_for` have ended."""
        progress = self._state.progress
        lacks_clock = self._plan.has_clock and progress.clock is None
        if lacks_clock or not progress.causes:
            return False
        return all(progress.tables[self._indexes[name]].has_ended for name in self._plan.waits_for)

    @property
    def has_parts(self) -> bool:
        """Whether a large flush needs more calls of `checkpoint` and `results`. Input may come between them."""
        return self._state.large_flush is not None or self._state.progress.sent is not None

    def flush(self, in_parts: bool = False) -> None:
        """Brings the result up to date. Do not call it while the view `has_parts`.

        Args:
            in_parts: Whether a large flush may be spread over several entries of the changelog.

        Raises:
            SqlError: An expression failed, and no single input row is to blame.
        """
        if not self.needs_flush:
            return
        state = self._state
        progress = self._state.progress
        state.rehashing.check_current()
        values = progress.parameters()
        before = progress.copy()
        counts = {name: store.count for name, store in state.stores.items()}
        is_last = all(table.has_ended for table in progress.tables)
        with reported():
            state.discard_staged()
            if is_last:
                state.cancel_compactions()
            has_ticked = CLOCK in progress.causes and progress.flushed_clock is not None
            if has_ticked and not self._bounds.may_have_moved(values):
                progress.causes.remove(CLOCK)
            self._run_statements(values, stored_rows=sum(counts.values()))
            for name, query in self._plan.late_counts.items():
                if name in progress.causes:
                    self._late_changes += self._database.value(bind(query, values))
            progress.end_flush()
            if in_parts:
                self._divide_if_large(before, counts)
            self._threads = 1
            self._has_unlogged_flush = not is_last
            if not is_last:
                state.compact(follows_flush=True)
                state.indexes.end_flush()

    def _run_statements(self, values: dict[str, str], stored_rows: int) -> None:
        """Runs each statement that has a cause. The rows that one adds are a cause for later ones."""
        state = self._state
        # In the first flush no side of a join is known to be small, so DuckDB gets all of its optimizers.
        is_bulk = self._plan.is_whole or (START in state.progress.causes and bool(self._plan.statements))
        if is_bulk:
            state.await_compactions()
            allow_optimizers(self._database, None)
        first = self._table_statements
        others = [n for n in range(len(self._plan.statements)) if n not in first]
        self._run_due(first, values, stored_rows, is_bulk)
        self._admit_deferred()
        self._run_due(others, values, stored_rows, is_bulk)
        if is_bulk:
            allow_optimizers(self._database, FOR_CHANGES)

    def _run_due(self, positions: Sequence[int], values: dict[str, str], stored_rows: int, is_bulk: bool) -> None:
        state = self._state
        for n in positions:
            statement = self._plan.statements[n]
            if not any(cause in state.progress.causes for cause in statement.causes):
                continue
            if is_bulk:
                statement = replace(statement, query=first_query(self._database, self._plan, state.stores, n))
            timing = self.timings.charging(self.timings.statements, n)
            with reported(n), timing, nullcontext() if is_bulk else state.keeping_plans():
                self._run(statement, values, stored_rows)

    def follow_results(self, table: str, earlier: View, columns: Iterable[str]) -> None:
        """Advances a table that holds the results of `earlier`, as far as the inputs behind its time `columns`."""
        if earlier.has_parts or earlier._has_results:
            return
        numbers: set[int] = set()
        for name in columns:
            numbers.update(number for number, _ in earlier._plan.floors[name])
        sources = [earlier._state.progress.tables[number] for number in numbers]
        running = [source for source in sources if not source.had_ended]
        watermarks = [source.flushed_watermark for source in running if source.flushed_watermark is not None]
        if not running:
            self.end(table)
        elif len(watermarks) == len(running):
            self.advance(table, min(watermarks))

    def take_late_changes(self) -> int:
        """How many changes the flushes since the last call have ignored, because their windows had been emitted."""
        count = self._late_changes
        self._late_changes = 0
        return count

    def _run(self, statement: Statement, values: dict[str, str], stored_rows: int) -> None:
        # On one thread, DuckDB never ends an as-of right or full join that has no left rows. The rules generate none.
        may_hang = self._plan.is_whole and ' ASOF ' in statement.query
        with self._database.at_least(2 if may_hang else 1):
            store = self._state.stores[statement.store]
            step = self._state.progress.step
            query = bind(self._state.indexes.query_to_run(statement), values)
            self._added(statement.store, self._growth.insert(store, query, step, stored_rows))

    def _divide_if_large(self, before: Progress, counts: dict[str, int]) -> None:
        """Begins a large flush if this one has added too much. `counts` has the rows of each store before it."""
        state = self._state
        progress = self._state.progress
        if max([progress.unreleased, *added_rows(state, counts).values()]) < MEASURED_ROWS_MIN:
            return
        has_only_results = self._has_results and set(added_rows(state, counts)) <= {RESULT}
        if has_only_results and all(form.encoding == PARQUET for form in self.result_forms):
            # Row groups are compressed, so many more fit in one commit, and need not be logged as state first.
            self._encoded = self._reader.row_groups_for_one_commit(self.result_forms, PART_BYTES)
            if self._encoded:
                return
        label_bytes = self._label_bytes() if self._has_results else None
        added = sum(added_rows(state, counts).values())
        fits = before.flushed and is_small(self._database, state, before, added, label_bytes or 0, PART_BYTES)
        if not fits and (rows := divided(state, counts, label_bytes, PART_BYTES)):
            state.large_flush = LargeFlush(before, rows)
            progress.sent = 0
        else:
            self._reader.small_flush = progress.flushed

    def _label_bytes(self) -> int:
        """What the column names add to each result. Only JSON repeats them."""
        rows = [self._reader.encoded_row(output, form.encoding) for output, form in enumerate(self.result_forms)]
        return 0 if rows and all(rows) else sum(map(len, self._plan.columns))

    @property
    def _has_results(self) -> bool:
        progress = self._state.progress
        return not self._is_sorting and progress.unreleased > 0 and progress.released != progress.flushed

    @property
    def _is_sorting(self) -> bool:
        """Whether the results wait for the end of the input, because of an ORDER BY."""
        return bool(self._plan.order) and not all(table.had_ended for table in self._state.progress.tables)

    @property
    def has_begun_results(self) -> bool:
        """Whether only some of the results of the last flush have been handed out."""
        return bool(self._state.progress.sent or self._state.progress.previewed)

    @property
    def is_logging_flush(self) -> bool:
        return self._state.large_flush is not None

    def stop_logging_flush(self) -> None:
        """For a caller that will store no more of the changelog."""
        self._state.large_flush = None

    def null_keys(self, output: int) -> dict[str, int]:
        """For each key with a null, as JSON, how many rows the next results add. Ask before they have begun."""
        if not self._has_results:
            return {}
        with reported():
            return self._reader.null_keys(output)

    def null_paths(self, output: int, paths: Collection[str]) -> set[str]:
        """Those of these paths in the columns of an output at which the next results have no value."""
        if not self._has_results:
            return set(paths)
        with reported():
            return self._reader.null_paths(output, paths)

    def results(self, form: str, times: Sequence[str] = (), previews: bool = False) -> Iterator[Lines]:
        """Hands out what the flushes have produced since the last call. Read it to the end before any other call.

        After a large flush, each call gives one part. Do not call it while the view `is_logging_flush`.

        Args:
            form: 'rows' for an append-only plan, 'changes' for objects with `op`, `before` and `after`, or for a
                plan with a key 'upserts', which gives the keys of deleted rows and then the new rows.
            times: The columns by which to sort the rows of an append-only plan that has no ORDER BY.
            previews: Whether results that come in parts first come once with the kind 'preview'.
        """
        return self.results_in([ResultForm(form, times)] * len(self._outputs), previews)

    def results_in(self, forms: Sequence[ResultForm], previews: bool) -> Iterator[Lines]:
        """The same as `results`, with a form for each output. The outputs come one after the other."""
        progress = self._state.progress
        for plan, form in zip(self._outputs, forms):
            check_form(plan, form.kind)
        if not self._has_results:
            progress.sent = None
            return
        with reported():
            if self._encoded:
                while self._encoded:
                    yield self._encoded.pop(0)
            elif progress.sent is None:
                for output in self._reader.changed_outputs():
                    yield from self._reader.lines_of(output, forms[output], PART_BYTES)
            else:
                if self._is_ending and not self.has_begun_results:
                    self._prepare_last_results()
                is_complete = yield from self._reader.next_part(forms, previews, PART_BYTES)
                if not is_complete:
                    return
            progress.released = progress.flushed
            if RESULT not in progress.causes:
                progress.unreleased = 0
                self._state.compact()

    def _prepare_last_results(self) -> None:
        """No flush follows, so they get the memory of the other stores. Their order is the same on any threads."""
        state = self._state
        state.clear_spent()
        self._database.use_threads(max(self._database.threads, state.threads_to_copy(state.progress.unreleased)))

    def checkpoint(self) -> bytes:
        """The next entry of the changelog, which is empty if nothing has changed."""
        with reported():
            entry = self._state.checkpoint()
            if self._has_unlogged_flush:
                self._has_unlogged_flush = False
                self._state.compact(follows_flush=True)
            return entry

    @property
    def is_loading(self) -> bool:
        """Whether a snapshot would only repeat the changelog of a large load, and soon be outdated."""
        is_load = not self._state.progress.flushed or self._is_sorting or self.has_parts
        return (is_load and self._state.has_compact_log) or self._is_ending

    @property
    def _is_ending(self) -> bool:
        """Whether nothing is left to do but the parts of the last flush."""
        return self.has_parts and all(table.had_ended for table in self._state.progress.tables)

    def snapshot(self) -> Iterator[bytes]:
        """The state at the checkpoint that was just taken, in pieces. Other calls may come between the pieces."""
        return self._state.snapshot()

    def restore(self, data: bytes) -> None:
        """Applies pieces of a snapshot, and then entries of the changelog. An entry that is known is skipped."""
        with reported():
            self._state.restore(data)

    def can_compute_as(self, plan: Plan) -> bool:
        """Whether `can_become` may be asked about a plan with another arithmetic for `numeric`."""
        from .recomputing import computes_alike, needs_recomputing

        if needs_recomputing(self._plan, plan) or computes_alike(self._plan, plan):
            return True
        ours = [(store.name, len(store.types)) for store in self._plan.stores]
        theirs = [(store.name, len(store.types)) for store in plan.stores]
        has_rows = any(store.count for name, store in self._state.stores.items() if name != RESULT)
        return ours == theirs and not has_rows

    def can_become(self, plan: Plan) -> bool:
        """Whether the stored values can be cast for a plan of which `can_convert` approves."""
        from .recomputing import can_recompute, needs_recomputing

        with reported():
            if needs_recomputing(self._plan, plan):
                return not self.has_parts and can_recompute(self._database, self._state, self._plan, plan)
            return not self.has_parts and is_lossless(self._database, self._plan, plan)

    def take_over(self, other: View) -> None:
        """Continues from the checkpoint that was just taken of a view with narrower types. This one must be new."""
        from .recomputing import needs_recomputing, recompute

        with reported():
            if needs_recomputing(other._plan, self._plan):
                recompute(other._state, other._plan, self._state, self._plan, self._database)
            else:
                copy_state(other._state, other._plan, self._state, self._plan, self._database)

    def repeat_probes(self, stored: Probes) -> Probes:
        """Checks that the Python functions still give the results of some earlier calls. Returns what to store."""
        return self._calls.repeat(stored) if self._calls else {}

    def take_seconds(self) -> float:
        """The time that DuckDB has taken since the last call."""
        return self.timings.take_duckdb_seconds()

    def held_rows(self) -> dict[str, int]:
        """By store, how many rows it holds, including those that compaction will drop. This runs no statement."""
        state = self._state
        held = {}
        for name, store in state.stores.items():
            is_scratch = store.is_transient and state.progress.flushed  # it has mostly rows of past flushes
            if not (is_scratch or state.is_spent(name, state.progress)):
                held[name] = store.count
        return held

    def inspector(self) -> Inspector:
        from .inspection import Inspector

        return Inspector(self._database, self._plan, self._state.stores, self._state.progress.parameters())

    @property
    def state_rows(self) -> int:
        """The number of stored rows that are still needed, as a snapshot would have them."""
        values = self._state.progress.parameters()
        return sum(store.live_count(values) for store in self._state.stores.values())
