"""Feeds the tables of an SQL query to its view. `step.py` adds the flushes, which produce the results.

1. Until the columns of all tables are known, their records wait in the store.
2. The text of batches that are answered together is queued, and absorbed at once before anything that follows it.
"""

from __future__ import annotations

from contextlib import contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from typing import cast

from ..._rows import Row
from ..._warnings import warn
from ...formats.data_types import parse_type
from ...graph.nodes import Source
from ...graph.query import MESSAGES, OPTIONS, ROWS, Query
from ...sql.api import (
    CHANGES,
    CSV_OBJECTS,
    GROUP_FILES,
    JSON_LINES,
    NOT_GIVEN,
    RELAYED_CHANGES,
    ColumnBlocks,
    FirstValues,
    Format,
    Guesses,
    MalformedError,
    NarrowTypes,
    RowGroups,
    Split,
    SqlError,
    as_column,
    rounds_given,
    with_nulls,
)
from ...state.store import IncompatibleJobError
from ..chunk import FOREVER, Chunk
from ..context import Failure, UnsupportedError
from ..operator import StatefulOperator
from ..wrong_clocks import SplitCheck, WrongClocks
from .binding import Binding
from .column_history import check_columns, extended
from .csv_checks import may_have_stray_quote, retried_row
from .declarations import columns_with_empty_strings, guessed_columns
from .empty_strings import mark_empty_strings
from .followed_views import view_failure
from .held_batches import joined
from .held_sample import sample_held
from .marked_records import marked_records
from .planning import compile_known
from .python_values import PLACES_MAX, spelled_lines
from .queue import Queue, QueuedBatch
from .result_form import ResultReaders
from .rows import csv_format, is_plain_json, plain_csv, rows_of, values_of
from .schema import SAMPLE_BYTES, Schema, detects_decimals
from .state import ViewState
from .type_choices import compile_sampled
from .usable_types import AcceptedTypes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping
    from typing import Any, TypeVar

    from ..._pieces import Piece
    from ...formats.connect import Version
    from ...formats.data_types import DataType
    from ...sql.api import Absorbed, Horizon, Input
    from ..clock import SplitId
    from ..context import Context
    from .empty_columns import EmptyColumns
    from .table_clock import QueryClock

    T = TypeVar('T')

# The microseconds that DuckDB's timestamps can hold.
TIME_RANGE = (-9_223_372_022_400_000_000, (1 << 63) - 2)


# Takes the place of the split of held records that their clock has found to be late.
_LATE_ROWS = ('late',)


class RowError(ValueError):
    """A record does not fit the columns of its table, or fails an expression."""


@contextmanager
def refusing() -> Iterator[None]:
    try:
        yield
    except SqlError as error:
        raise UnsupportedError(str(error)) from None


def _undecoded(index: int) -> str:
    return 'a row of a Parquet file'


class QueryTables(StatefulOperator):
    node: Query
    state: ViewState
    role: str | None = None  # its part of a partitioned query (`parts.py`)

    def __init__(self, context: Context, node: Query) -> None:
        super().__init__(context, node)
        stored = context.queries.get(self.name, {})
        with refusing():
            binding = Binding.decode(stored['binding']) if stored else Binding(self._open_schemas(), sinks={})
            node.result_readers = ResultReaders(context.graph, node, binding.sinks or {}, binding.keeps_rows)
            node.stored_edition = binding.stored_edition if stored else None
            is_edited = not stored or stored['digest'] != node.digest
            self._has_new_types = is_edited and binding.untyped == node.untyped_digest
            if is_edited and not self._has_new_types:
                self._recompile(binding, is_stored=bool(stored))
        for table, schema in zip(node.tables, binding.schemas):
            table.is_log = schema.is_log
        signature = binding.signature(stored.get('digest', node.digest))
        self._stored_binding = binding
        first = binding if binding.origin is None else Binding.decode(binding.origin.binding)
        self.state = ViewState(context.store, self.state.name, signature, first, stored.get('threads', 1))
        self.state.role, context.store.steps[self.state.name] = self.role, self.state
        self.state.functions, self.state.newest_revision = node.python_functions, binding.revision
        self.state.writes_lines = context.logs_rows_as_lines
        self._held = self.state.table('held')  # (1)
        self._accepted = AcceptedTypes(context, node, first)
        self._queues: dict[int, Queue] = {}  # (2)
        self._split: Split | None = None  # see `absorbing`
        self._horizon: Horizon | None = None  # of that split
        self._held_split: SplitId | None = None  # see `holding`
        self._absorbed_bytes = 0  # since a flush was last considered
        context.chunk_records = None
        context.least_records = 1 << 30 if not context.graph.user_steps() else context.least_records

    def _open_schemas(self) -> list[Schema]:
        graph, followed = self.context.graph, self.context.followed
        return [
            Schema(one.form, not set(followed).isdisjoint(graph.upstream(one.node)), has_values=one.has_values)
            for one in self.node.tables
        ]

    def _recompile(self, binding: Binding, is_stored: bool) -> None:
        before = binding.plan
        is_alike = len(binding.schemas) == len(self.node.tables)
        # Without the engine, only the first rows show whether a declared number has decimal commas.
        needs_sample = not is_stored and any(map(detects_decimals, self.node.tables))
        binding.plan = compile_known(self.node, binding.schemas) if is_alike and not needs_sample else None
        if is_stored and not (before and binding.plan and before.fingerprint == binding.plan.fingerprint):
            raise IncompatibleJobError(self.name, 'the query has changed')

    def _task(self, name: str) -> frozenset[Any]:
        return frozenset(self.state.task.data.get(name, ()))

    def take_text(self, side: int, data: bytes, count: int, form: Mapping[str, Any], read: Callable[[], Piece]) -> bool:
        """Queue a batch of a source without creating its records. False if they must be read one by one."""
        table = self.node.tables[side]
        if self.state.binding.plan is None or not isinstance(table.origin, Source) or table.has_lines:
            return False
        if self._is_satisfied(side):
            self.count(self.node, count, 0)
            return True
        schema = self.state.binding.schemas[side]
        layout: Format
        if form['format'] == 'columns':
            self._take_columns(side, data, count, read)
            return True
        if csv := form if form['format'] == 'csv' else form.get('csv'):
            if schema.form != ROWS or (plain := plain_csv(data, csv)) is None:
                return False
            has_line_breaks = b'"' in plain and plain.count(b'\n') != count
            if has_line_breaks and may_have_stray_quote(plain, csv['delimiter'][0], len(csv['names'])):
                return False
            data, layout = plain, csv_format(csv, self.columns(side), has_line_breaks, self._empty_strings(side))
        elif schema.is_csv or schema.has_values or not is_plain_json(data, schema.form):
            return False
        else:
            layout = JSON_LINES if schema.form == ROWS else self._changes(side)

        def open_records() -> Callable[[int], Any]:
            return (read().origins if csv else data.decode().split('\n')).__getitem__

        def read_rows() -> list[Any]:
            return list(self.with_empty_strings(side, read(), data, form).records)

        batch = QueuedBatch(data, count, self.context.unanswered, open_records, read_rows if csv else None)
        self._queue(side, layout, batch)
        return True

    def with_empty_strings(self, side: int, piece: Piece, data: bytes, form: Mapping[str, Any]) -> Piece:
        """Call it for a batch of a source whose records are read one by one."""
        csv = form if form['format'] == 'csv' else form.get('csv')
        if csv and b'""' in data and (kept := self._empty_strings(side)):
            mark_empty_strings(piece, data, csv['delimiter'], csv_format(csv, self.columns(side), True, kept))
        return piece

    def _empty_strings(self, side: int) -> frozenset[str]:
        table, schema = self.node.tables[side], self.state.binding.schemas[side]
        types = self._types(side) if schema.loaded and self.state.binding.plan else {}
        return columns_with_empty_strings(self.node, table, schema, types)

    @contextmanager
    def absorbing(self, split: Split, horizon: Horizon | None) -> Iterator[None]:
        """What is taken meanwhile belongs to this split, and is absorbed at the end unless it is malformed."""
        self.absorb_queues()
        counts = list(self.context.counts[self.node])
        self._split, self._horizon = split, horizon
        try:
            yield
            self.absorb_queues()
        except MalformedError:
            self.context.counts[self.node][:] = counts
            raise
        finally:
            self._split = self._horizon = None
        self.count(self.node, -split.dropped, 0)

    @contextmanager
    def holding(self, split_id: SplitId) -> Iterator[None]:
        """What is held meanwhile belongs to this split of its table's clock (1)."""
        self._held_split = split_id
        try:
            yield
        finally:
            self._held_split = None

    @contextmanager
    def taking_late_rows(self) -> Iterator[None]:
        """What is taken meanwhile is late, whatever its time."""
        with self.holding(_LATE_ROWS), self.absorbing(Split.of_late_rows(), None):
            yield

    def columns(self, side: int) -> tuple[str, ...]:
        binding = self.state.binding
        used = binding.plan.used.get(self.node.tables[side].name, ()) if binding.plan else ()
        return (*(binding.schemas[side].columns or ()), *used)

    def _take_columns(self, side: int, block: bytes, count: int, read: Callable[[], Piece]) -> None:
        if stored := RowGroups.of(block):  # the engine decodes the rows for their dead letters
            self._queue(side, stored, QueuedBatch(block, count, self.context.unanswered, lambda: _undecoded))
            if len(self._queues[side].batches) == GROUP_FILES:
                self.absorb_queues()
            return
        schema, piece = self.state.binding.schemas[side], read()
        layout = ColumnBlocks.of(block, self._types(side)) if schema.form == ROWS and not schema.is_csv else None
        if layout is None:
            self.push(side, Chunk(list(map(piece.original, range(count)))), first=0)
        else:
            data = layout.framed(block, count)
            self._queue(side, layout, QueuedBatch(data, count, self.context.unanswered, lambda: piece.original))

    def _queue(self, side: int, layout: Format, batch: QueuedBatch) -> None:
        queue, is_ordered = self._queues.get(side), self._is_ordered(side)
        if queue is not None and (queue.format, queue.is_ordered) != (layout, is_ordered):
            self.absorb_queues()
        self._queues.setdefault(side, Queue(layout, is_ordered)).batches.append(batch)
        self.count(self.node, batch.count, 0)

    def absorb_queues(self) -> None:
        queues, self._queues = self._queues, {}
        for side, queue in queues.items():
            self._absorb_queue(side, queue)

    def _absorb_queue(self, side: int, queue: Queue) -> None:
        blocks, (first, *others) = [batch.data for batch in queue.batches], queue.batches
        repairs = not (others or first.read_rows or self._split)
        try:
            rejected = self._absorb(side, blocks, queue.format, queue.is_ordered, repairs)
        except MalformedError:  # finding such rows is slow, so it is done only in the batches that have one
            if self._split is not None:
                raise
            if first.read_rows and not others:
                self.count(self.node, -first.count, 0)
                self.push(side, Chunk(first.read_rows()), first.start - self.context.unanswered)
                return
            for batch in queue.batches:
                self._absorb_queue(side, Queue(queue.format, queue.is_ordered, [batch]))
            return
        for place, error, record in queue.located(rejected):
            self._reject(place - self.context.unanswered, error, record)

    def _reject(self, line: int | None, error: Exception, record: Any) -> None:
        failure = Failure(error, record, {0: self.node.rejects_as})
        failure.line, failure.is_whole = line, True
        self.context.failed(failure)

    def push(self, side: int, chunk: Chunk, first: int | None = None) -> None:
        """With `first`, the chunk has exactly the records of a batch, whose first has that index in the current one."""
        if side >= len(self.node.tables):
            return
        self.absorb_queues()
        records = chunk.values
        table, schema = self.node.tables[side], self.state.binding.schemas[side]
        self.count(self.node, len(records), 0)
        if self.state.binding.plan is None:
            self._take_upstream_plans()
        if schema.columns is None and records:
            schema.is_csv = isinstance(records[0], Row) and not getattr(getattr(table.origin, 'form', 0), 'typed', 0)
        if self.context.is_retried and schema.is_csv:
            records = [retried_row(one, self.columns(side)) for one in records]
        if schema.meanings and isinstance(table.node, Source):
            records = marked_records(chunk, schema, self.context)
        if schema.has_values:
            rows = values_of(records)
        else:
            rows = rows_of(records, table, schema.form, schema.is_csv, self.columns(side))
        if self.context.is_retried and (reason := self._obstacle_to_retry(side)):
            rows.data, rows.failed = b'', [(index, RowError(reason), one) for index, one in enumerate(records)]
        if rows.data and rows.versions:
            self._check_schemas(side, rows.versions)
        if rows.data and self.state.binding.plan is None:
            held = side, rows.data, schema.is_csv, rows.types, rows.given, self._held_split
            self._held.put(len(self._held.data), held)
            if self._held_split != _LATE_ROWS:  # the other held records must not be absorbed as late ones
                self._bind()
        elif rows.data:
            rejected = self._absorb_lines(side, rows.data, rows.given)
            known = {index for index, *_ in rows.failed}  # a rejected message leaves a delete, which may fail too
            picked = ((rows.picks[at], error) for at, error in rejected)
            rows.failed += [(index, error, records[index]) for index, error in picked if index not in known]
        if first is not None:
            for index, problem, record in rows.failed:
                self._reject(first + index, problem, record)
        elif rows.failed:
            self.side = side
            failed = sorted(rows.failed, key=lambda one: one[0])
            self.report(chunk, failed, {0: self.node.rejects_as})

    def _check_schemas(self, side: int, versions: list[Version]) -> None:
        binding, name = self.state.binding, self.node.tables[side].name
        known = self.state.task.data.get('column history', {})
        history = extended(known.get(side, {}), versions, binding.schemas[side].is_partitioned)
        if history != known.get(side, {}):
            self.state.task.put('column history', {**known, side: history})
        check_columns(history, name, binding.plan.used.get(name, ()) if binding.plan else ())

    def _obstacle_to_retry(self, side: int) -> str | None:
        table = self.node.tables[side]
        if self.state.binding.schemas[side].form != ROWS or table.key:
            return 'a change cannot be retried, because its row may have changed again; write the row again'
        return f'{table.name} has been read to its end; run the job again' if side in self._task('ended') else None

    def keeps_late(self, side: int) -> bool:
        return self._spec(side).keeps_late

    def _changes(self, side: int) -> Format:
        """The format of a table's changes, which depends on whether their snapshot is one transaction."""
        graph, table = self.context.graph, self.node.tables[side]
        if not self._spec(side).is_timed or self.state.binding.schemas[side].form == MESSAGES:
            return CHANGES
        announced = self._task('snapshot') | self._task('held snapshot')
        is_transaction = any(graph.names[one] in announced for one in graph.upstream(table.node))
        return CHANGES if is_transaction else RELAYED_CHANGES

    def _is_ordered(self, side: int) -> bool:
        """Whether the rows move the watermark. Changes may do so in a snapshot too, because no flush interrupts it."""
        if self.keeps_late(side):
            return self.state.binding.schemas[side].followed
        return self.context.graph.names[self.node.tables[side].origin] not in self._task('snapshot')

    def _absorb_lines(self, side: int, data: bytes, given: DataType) -> list[tuple[int, Exception]]:
        schema = self.state.binding.schemas[side]
        rows = replace(CSV_OBJECTS, empty_strings=self._empty_strings(side)) if schema.is_csv else JSON_LINES
        layout = self._changes(side) if schema.form != ROWS else rows
        blocks = [as_column(data) if schema.has_values else data]
        rejected = self._absorb(side, blocks, layout, self._is_ordered(side), given=given)
        if given != NOT_GIVEN:
            self._warn_of_doubles(side, given)
        return rejected

    def _spec(self, side: int) -> Input:
        plan = self.state.binding.plan
        assert plan is not None
        return next(one for one in plan.inputs if one.name == self.node.tables[side].name)

    def _types(self, side: int) -> dict[str, str]:
        """Those of the columns that the query reads."""
        return self._spec(side).columns

    def _warn_of_doubles(self, side: int, given: DataType) -> None:
        table, types = self.node.tables[side], self._types(side)
        for name in guessed_columns(self.node, table, self.state.binding.schemas[side]).intersection(types, given[1]):
            if rounds_given(parse_type(types[name]), given[1][name]):
                warn(
                    f'{self.name} {side} {name} rounded',
                    f'{table.name}: the Decimal values of the column {name} are rounded to DOUBLE, because it has had '
                    f'floats or more than {PLACES_MAX} decimal places, a later step needs floats, or the job began '
                    f'with that type; for exact results, round the values and declare a DECIMAL with '
                    f'{OPTIONS["types"]}',
                )

    def spelled(self, side: int, data: bytes, guesses: Guesses) -> bytes:
        """Lines from `rows_of`, with their Python values as the present types of the table spell them."""
        if guesses.given == NOT_GIVEN:
            return data
        types = ((name, kind) for name, kind in self._types(side).items() if name in guesses.given[1])
        row = 'struct', {name: with_nulls(parse_type(kind), name, guesses.empty) for name, kind in types}
        return spelled_lines(data, guesses.given, row, self.state.binding.schemas[side].form != ROWS)

    def _absorb(
        self,
        side: int,
        blocks: list[bytes],
        layout: Format,
        is_ordered: bool,
        repairs: bool = True,
        given: DataType = NOT_GIVEN,
    ) -> list[tuple[int, Exception]]:
        table = self.node.tables[side]
        if self._is_satisfied(side):
            return []
        self._absorbed_bytes += sum(map(len, blocks))
        may_reorder = not self.context.graph.user_steps()  # a function's own state is recovered by a replay
        options = self._split, is_ordered, repairs, may_reorder
        horizon = self._horizon
        if self._spec(side).late is not None:  # the view keeps this watermark
            horizon = SplitCheck(WrongClocks(self.context, self.state, self.node.label, table.ahead), table.name)

        def absorb(guesses: Guesses) -> Absorbed:
            spelled = [self.spelled(side, one, guesses) for one in blocks]
            return self.state.view.absorb(table.name, spelled, layout, *options, guesses, horizon)

        absorbed = self.widening(side, absorb, given)
        if absorbed.rejected and table.is_of_view:
            raise self._view_failure(f'{absorbed.rejected[0][1]} (in {table.name})')
        self.state.note_respelled(table.name, absorbed.respelled)
        if absorbed.is_truncating and self.state.binding.schemas[side].is_partitioned:
            raise UnsupportedError(
                f'{table.name} has a truncate event, which has no order among the changes in its other partitions; '
                'add start=TIME to the URL, with the time of the truncation, and run the job with --restart'
            )
        if self._split is not None:
            self._split.dropped += absorbed.late
        elif absorbed.late:
            self.context.late[self.node] += absorbed.late
        return [(index, RowError(message)) for index, message in absorbed.rejected]

    def _view_failure(self, cause: str) -> UnsupportedError:
        return view_failure(self.node, cause, 'has flushed' in self.state.task.data)

    def widening(self, side: int, read: Callable[[Guesses], T], given: DataType = NOT_GIVEN) -> T:
        """What `read` returns for a batch of a table, once the guessed types are wide enough for it."""
        # A function that hangs must still meet the deadline, so that its row becomes a dead letter.
        reading = nullcontext() if self.node.python_functions else self.context.unhurried
        with refusing():
            if self._has_new_types:
                with self.context.unhurried:
                    self._widening().apply_declared()
                self._has_new_types = False
            while True:
                guesses = self._guesses(side, given)
                try:
                    with reading:
                        return read(guesses)
                except FirstValues as found:
                    with self.context.unhurried:
                        self._widening().give_types(side, found)
                except NarrowTypes as found:
                    with self.context.unhurried:
                        self._widening().widen(side, found)

    def _guesses(self, side: int, given: DataType) -> Guesses:
        binding = self.state.binding
        table, schema = self.node.tables[side], binding.schemas[side]
        guessed = guessed_columns(self.node, table, schema).difference(self._fixed_columns(side))
        may_grow = bool(schema.guessed) and schema.schema_id is None
        is_followed = any(other.followed for other in binding.schemas)
        if self._accepted.binding is not binding:
            self._accepted = AcceptedTypes(self.context, self.node, binding)
        return Guesses(
            columns=guessed,
            is_open=may_grow and self.context.can_rebuild and not is_followed,
            is_csv=schema.is_csv,
            empty=self.state.empty_paths(side, guessed),
            tried=schema.tried,
            are_commas_usual=schema.are_commas_usual,
            named=schema.named,
            is_sampled=schema.is_inferred,
            as_written=self.state.as_written(side, table.name),
            given=given,
            accepts=partial(self._accepted.accepts, side),
            rejects_unusable=is_followed and schema.is_inferred,
        )

    def _widening(self) -> EmptyColumns:
        """What gives the query wider types, as far as the readers of its results allow."""
        raise NotImplementedError

    def _fixed_columns(self, side: int) -> Collection[str]:
        """Those that must keep their types for now, although these were guessed."""
        raise NotImplementedError

    def _is_satisfied(self, side: int) -> bool:
        """Whether the rest of a bounded table can be skipped."""
        if self.role is not None or not self.state.has_view or self.state.binding.schemas[side].followed:
            return False
        return self.state.view.is_satisfied(self.node.tables[side].name)

    def satisfied_sources(self) -> list[Source]:
        """The sources that only this query reads, and of which it needs no more."""
        nodes = [table.node for side, table in enumerate(self.node.tables) if self._is_satisfied(side)]
        return [one for one in nodes if isinstance(one, Source) and self.context.graph.sole_consumer(one) is self.node]

    def _advance_view(self, side: int, watermark: int) -> None:
        if side >= len(self.node.tables):
            return
        spec, is_followed = self._spec(side), self.state.binding.schemas[side].followed
        if watermark == FOREVER:
            self.state.view.end(spec.name)
        elif spec.is_timed and spec.late is None and (is_followed or not spec.keeps_late):
            self.state.view.advance(spec.name, min(max(watermark, TIME_RANGE[0]), TIME_RANGE[1]))

    # Tables whose columns were unknown at submission (1).

    def _take_upstream_plans(self) -> None:
        for table, schema in zip(self.node.tables, self.state.binding.schemas):
            name = self.context.graph.state_names.get(table.origin) if isinstance(table.origin, Query) else None
            upstream = self.context.store.steps.get(name or '')
            if isinstance(upstream, ViewState) and upstream.binding.plan is not None:
                schema.follow(upstream.binding.plan)

    def _bind(self, is_due: bool = False) -> None:
        """Compile the query once each table has a sample. With `is_due`, a followed one takes what has come."""
        binding, ended = self.state.binding, self._task('ended')
        self._take_upstream_plans()
        samples: dict[int, list[tuple[Any, ...]]] = {}
        for side, schema in enumerate(binding.schemas):
            if schema.columns is None:
                samples[side] = held = [one for one in self._held.data.values() if one[0] == side]
                is_enough = sum(len(one[1]) for one in held) >= SAMPLE_BYTES or (is_due and schema.followed and held)
                if not (is_enough or side in ended):
                    return
        with refusing(), self.context.unhurried:
            for side, held in samples.items():
                if not sample_held(self.node, side, binding.schemas[side], held, side in ended):
                    return
            binding.plan = compile_sampled(self.node, binding.schemas)
        for side in range(len(self.node.tables)):
            self._check_schemas(side, [])
        for number, message in enumerate(binding.plan.warnings):
            warn(f'{self.name} {number}', message)
        for side, split_id, data, given in joined(one for _, one in sorted(self._held.clear().items())):
            if split_id == _LATE_ROWS:
                with self.taking_late_rows():
                    self._absorb_held(side, data, given)
            elif split_id is None or side not in self._clocks:
                self._absorb_held(side, data, given)
            else:
                self._clocks[side].absorb_held(split_id, partial(self._absorb_held, side, data, given))
        for side in ended:
            self._advance_view(side, FOREVER)
        for clock in self._clocks.values():
            clock.settle()

    @property
    def _clocks(self) -> dict[int, QueryClock]:
        """By side, those that run in this process."""
        clocks = {one.clock for one in self.node.tables}
        return {side: cast('QueryClock', one) for side, one in self.upstream.items() if one.node in clocks}

    def _absorb_held(self, side: int, data: bytes, given: DataType) -> bool:
        for index, error in self._absorb_lines(side, data, given):
            self._reject_held(side, error, data.split(b'\n', index + 1)[index].decode())
        return True

    def _reject_held(self, side: int, error: Exception, line: str) -> None:
        failure = Failure(error, line, {0: self.node.rejects_as})
        failure.retry = self.name, side, (line, None, None, None, None)
        self.context.failed(failure)
