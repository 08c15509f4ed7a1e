"""Collects the records of an SQL query's tables into batches for `view_feeder.py`. `step.py` adds the flushes.

A table's *side* is its number in the query: in `FROM orders JOIN shops`, 0 and 1. Its rows arrive in one of two ways.
`take_text` and `take_copy` accept the bytes of a source if DuckDB can read them as they are. Otherwise `push` gets
Python records, and writes them as JSON Lines.

To *absorb* rows is to add them to the query's state in DuckDB. Before that, they may wait in two places:

1. They are *held* in the task's stored state until every table has a sample, and the query can be compiled.
2. They are *queued* in memory if several batches are committed together, so that one statement can read them all.
   The queues are absorbed before anything that follows them.
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from typing import cast

from ..._rows import Row
from ..._warnings import note, warn
from ...formats.copy_text import json_lines
from ...formats.empty_strings import mark_empty_strings
from ...formats.stray_quotes import may_have_stray_quote
from ...graph.nodes import Source
from ...graph.query import MESSAGES, ROWS, Query
from ...graph.refusals import locating
from ...sql.api import (
    GROUP_FILES,
    JSON_LINES,
    PARTITION,
    SAMPLE_BYTES,
    ColumnBlocks,
    CopyText,
    Format,
    MalformedError,
    RowGroups,
    Split,
)
from ..chunk import ALONE, FOREVER, Chunk
from ..context import Failure
from .binary_envelopes import may_have_binary
from .closed_tables import check_header
from .csv_checks import check_file_columns, retried_row
from .declarations import decided_types
from .held_batches import HeldBatch, held_sizes, joined
from .held_sample import sample_held
from .later_queries import LaterQueries
from .marked_records import marked_records
from .originals import Original, RowError, describing
from .plain_csv import csv_format, plain_csv
from .planning import compile_sampled
from .queue import Queue, QueuedBatch
from .quoted_nulls import check_quoted_nulls
from .retried_decimals import note_comma_columns, with_points
from .rows import Rows, as_columns, is_plain_json, named_lines_of, rows_of, values_of
from .spaced_fields import note_spaces
from .state import ViewState
from .topic_state import TopicState
from .typed_tables import refusing
from .view_feeder import ViewFeeder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from typing import Any

    from ..._pieces import Piece
    from ...sql.api import Horizon
    from ..context import Context
    from ..split_tracker import SplitId
    from .originals import Describe
    from .table_clock import QueryClock

# Takes the place of the split of held records that their clock has found to be late.
_LATE_ROWS = ('late',)
# More records than any batch has, so that the host does not slice it.
_WHOLE_BATCH = 1 << 30


def _csv_layout(form: Mapping[str, Any]) -> Mapping[str, Any] | None:
    return form if form['format'] == 'csv' else form.get('csv')


def _undecoded(index: int) -> None:
    """Stands for a row of a Parquet row group, which only the engine and DuckDB can read."""


class QueryTables(ViewFeeder):
    def __init__(self, context: Context, node: Query) -> None:
        super().__init__(context, node)
        self._held = self.state.table('held')  # (1)
        self._queues: dict[int, Queue] = {}  # (2)
        self._held_split: SplitId | None = None  # see `holding`
        for dialect in filter(None, (table.dialect for table in node.tables)):
            dialect.headers.clear()  # the files may have been corrected since an earlier run
        context.chunk_records = None
        if not context.graph.user_steps():
            context.least_records = _WHOLE_BATCH

    def take_text(self, side: int, data: bytes, count: int, form: Mapping[str, Any], read: Callable[[], Piece]) -> bool:
        """Queue a batch of a source without creating its records. False if they must be read one by one."""
        table = self.node.tables[side]
        if self.state.binding.plan is None or not isinstance(table.origin, Source) or table.has_lines:
            return False
        if self._is_satisfied(side):
            self.count(self.node, count, 0)
            return True
        if form['format'] == 'columns':
            self._take_columns(side, data, count, read)
            return True
        if _csv_layout(form):
            return self._take_csv(side, data, count, form, read)
        return self._take_json(side, data, count, read)

    def _take_csv(self, side: int, data: bytes, count: int, form: Mapping[str, Any], read: Callable[[], Piece]) -> bool:
        csv = _csv_layout(form)
        assert csv is not None
        if count:
            check_header(self.node.tables[side], csv['names'])
            note_comma_columns(self.state, self.node.tables[side])
            check_quoted_nulls(self.state, side, self.node.tables[side], data, csv['delimiter'])
        if self.state.binding.schemas[side].form != ROWS:
            return False
        plain = plain_csv(data, csv, form.get('initials'))
        if plain is None:
            return False
        has_line_breaks = b'"' in plain and (b'\r' in plain or plain.count(b'\n') != count)
        if has_line_breaks and may_have_stray_quote(plain, csv['delimiter'][0], len(csv['names'])):
            return False

        def open_records() -> Callable[[int], Any]:
            return read().origins.__getitem__

        def read_rows() -> list[Any]:
            return list(self.with_empty_strings(side, read(), plain, form).records)

        layout = csv_format(csv, self.columns(side), has_line_breaks, self._empty_strings(side))
        self._queue(side, layout, QueuedBatch(plain, count, self.context.unanswered, open_records, read_rows, read))
        return True

    def _take_json(self, side: int, data: bytes, count: int, read: Callable[[], Piece]) -> bool:
        schema = self.state.binding.schemas[side]
        if schema.is_csv or schema.has_values or not is_plain_json(data, schema.form):
            return False
        if may_have_binary(data, self.node.tables[side]):
            return False

        def open_records() -> Callable[[int], Any]:
            return data.decode().split('\n').__getitem__

        layout = JSON_LINES if schema.form == ROWS else self._changes(side)
        self._queue(side, layout, QueuedBatch(data, count, self.context.unanswered, open_records, read=read))
        return True

    def take_copy(self, side: int, data: bytes, count: int, layout: Mapping[str, Any]) -> bool:
        """Like `take_text`, for a snapshot in the text of COPY."""
        binding = self.state.binding
        copy_text = CopyText(layout['columns'])
        schema = binding.schemas[side]
        reads_columns = layout['envelope'] == (schema.form != ROWS) and not self.node.tables[side].has_lines
        if binding.plan is None or not reads_columns or not copy_text.can_read(data, self._spec(side)):
            return False

        def open_records() -> Callable[[int], Any]:
            return json_lines(data, layout, is_queried=True).decode().split('\n').__getitem__

        self._queue(side, copy_text, QueuedBatch(data, count, self.context.unanswered, open_records))
        return True

    def take_group(self, side: int, block: bytes, count: int) -> bool:
        """Like `take_text`, for a plug-in's row group. False if the query reads a column as another type."""
        stored = RowGroups.of(block)
        if stored is None or self.state.binding.plan is None or self.node.tables[side].has_lines:
            return False
        if not self._types(side).items() <= dict(stored.types).items():
            return False
        if self._is_satisfied(side):
            self.count(self.node, count, 0)
        else:
            self._queue_group(side, stored, block, count)
        return True

    def with_empty_strings(self, side: int, piece: Piece, data: bytes, form: Mapping[str, Any]) -> Piece:
        """Tell quoted empty fields from missing ones, in a batch of a source whose records are read one by one."""
        csv = _csv_layout(form)
        if csv and b'""' in data and (kept := self._empty_strings(side)):
            names = as_columns(tuple(csv['names']), self.columns(side))
            places = [place for place, name in enumerate(names) if name in kept]
            mark_empty_strings(piece.origins, str(data, 'utf-8', 'surrogateescape'), csv['delimiter'], places)
        return piece

    @contextmanager
    def absorbing(self, split: Split, horizon: Horizon | None) -> Iterator[None]:
        """The rows taken in this block belong to one file or partition, and are absorbed at its end.

        A malformed row raises MalformedError, and the counts of records are reset so that the caller can try again.
        """
        self.absorb_queues()
        counts = list(self.context.counts[self.node])
        self._split = split
        self._horizon = horizon
        try:
            yield
            self.absorb_queues()
        except MalformedError:
            self.context.counts[self.node][:] = counts
            raise
        finally:
            self._split = None
            self._horizon = None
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

    def _take_columns(self, side: int, block: bytes, count: int, read: Callable[[], Piece]) -> None:
        """Takes a block of Parquet, which is either a whole row group or columns that the engine has decoded."""
        if stored := RowGroups.of(block):
            self._queue_group(side, stored, block, count)
            return
        schema = self.state.binding.schemas[side]
        piece = read()
        layout = ColumnBlocks.of(block, self._types(side)) if schema.form == ROWS and not schema.is_csv else None
        if layout is None:
            self.context.detach = self.context.origins_in(piece)
            self.push(side, Chunk(list(map(piece.original, range(count))), None, None, range(count), ALONE), first=0)
        else:
            data = layout.framed(block, count)
            self._queue(side, layout, QueuedBatch(data, count, self.context.unanswered, lambda: piece.original))

    def _queue_group(self, side: int, stored: RowGroups, block: bytes, count: int) -> None:
        """The engine decodes the rows for their dead letters."""
        self._queue(side, stored, QueuedBatch(block, count, self.context.unanswered, lambda: _undecoded))
        if len(self._queues[side].batches) == GROUP_FILES:
            self.absorb_queues()

    def _queue(self, side: int, layout: Format, batch: QueuedBatch) -> None:
        batch.origins_in = self.context.origins_in
        queue = self._queues.get(side)
        is_ordered = self._is_ordered(side)
        if queue is not None and (queue.format, queue.is_ordered) != (layout, is_ordered):
            self.absorb_queues()
        self._queues.setdefault(side, Queue(layout, is_ordered)).batches.append(batch)
        self.count(self.node, batch.count, 0)

    def absorb_queues(self) -> None:
        queues = self._queues
        self._queues = {}
        for side, queue in queues.items():
            self._absorb_queue(side, queue)

    def _absorb_queue(self, side: int, queue: Queue) -> None:
        """A queue with a malformed row is absorbed batch by batch. The package's own reader then takes over for CSV."""
        blocks = [batch.data for batch in queue.batches]
        first = queue.batches[0]
        is_single = len(queue.batches) == 1
        repairs = is_single and not first.read_rows and not self._split
        try:
            rejected = self._absorb(side, blocks, queue.format, queue.is_ordered, queue.originals, repairs)
        except MalformedError:  # finding such rows is slow, so it is done only in the batches that have one
            if self._split is not None:
                raise
            if is_single and first.read_rows:
                self.count(self.node, -first.count, 0)
                chunk = Chunk(first.read_rows(), origins=first.origins, siblings=ALONE)
                self.push(side, chunk, first.start - self.context.unanswered)
                return
            for batch in queue.batches:
                self._absorb_queue(side, Queue(queue.format, queue.is_ordered, [batch]))
            return
        for place, error, record in queue.located(rejected):
            self._reject(place - self.context.unanswered, error, record)

    def _reject(self, line: int | None, error: Exception, record: Any) -> None:
        failure = Failure(error, record, {0: self.node.rejects_as})
        failure.line = line
        failure.is_whole = True
        self.context.failed(failure)

    def push(self, side: int, chunk: Chunk, first: int | None = None) -> None:
        """Absorb or hold records, and report those that fail.

        `first` is given if the chunk is a whole batch of a source. It is the index of the chunk's first record, counted
        from the start of the host's current batch.
        """
        if side >= len(self.node.tables):  # this input is no table
            return
        self.absorb_queues()
        self.count(self.node, len(chunk.values), 0)
        if self.state.binding.plan is None:
            self._take_upstream_plans()
        if not self._is_satisfied(side):
            self._check_files(side)
        records = self._records_of(side, chunk)
        rows = self._rows_of(side, records)
        if rows.data:
            describe = describing(chunk, rows, self.context.detach)
            if rows.versions:
                self._check_schemas(side, rows.versions)
            if self.state.binding.plan is None:
                self._hold(side, rows, describe)
            else:
                self._absorb_rows(side, rows, records, describe)
        if first is not None:
            for index, problem, record in rows.failed:
                self._reject(first + index, problem, record)
        elif rows.failed:
            self.side = side
            by_index = sorted(rows.failed, key=lambda failure: failure[0])
            self.report(chunk, by_index, {0: self.node.rejects_as})

    def _check_files(self, side: int) -> None:
        """Fails for what the package's own reader has found in the columns that the query reads."""
        binding = self.state.binding
        table = self.node.tables[side]
        read = binding.plan.used.get(table.name, ()) if binding.plan else ()
        check_file_columns(table, read)
        if binding.plan and len(table.unchecked_files) > 1 and isinstance(table.origin, Source):
            from .renamed_keys import check_renamed_keys

            files, table.unchecked_files = table.unchecked_files, ()
            check_renamed_keys(table.origin.form, files, self.node.text, self._types(side), table.optional)

    def _records_of(self, side: int, chunk: Chunk) -> Sequence[Any]:
        """The records as the table reads them. While its columns are unknown, they also decide whether it is CSV."""
        table = self.node.tables[side]
        schema = self.state.binding.schemas[side]
        records = chunk.values
        is_listed_step = table.listed_columns and not isinstance(table.origin, Source)
        if (schema.columns is None or is_listed_step) and records:
            source_format = getattr(table.origin, 'form', None)
            schema.take_dialect(is_csv=isinstance(records[0], Row) and not getattr(source_format, 'typed', False))
        if self.context.is_retried and schema.is_csv:
            partitions = [name for name, column in schema.types.columns.items() if column.rule == PARTITION]
            records = [retried_row(record, self.columns(side), partitions) for record in records]
        if schema.meanings and isinstance(table.node, Source):
            records = marked_records(chunk, schema, self.context)
        return records

    def _rows_of(self, side: int, records: Sequence[Any]) -> Rows:
        schema = self.state.binding.schemas[side]
        table = self.node.tables[side]
        later_commas = note_comma_columns(self.state, table)
        if schema.has_values:
            rows = values_of(records)
        elif table.has_lines and schema.filename == '':
            rows = named_lines_of(records)
        elif schema.form == MESSAGES and not self.context.is_retried:
            rows = self._changes_of_messages(side, records)
        else:
            convert = partial(with_points, columns=later_commas) if later_commas and self.context.is_retried else None
            types = decided_types(self.node, table, schema) if schema.is_csv else {}
            rows = rows_of(records, table, schema.form, schema.is_csv, self.columns(side), convert, types)
            note_spaces(rows.spaced, table, self.state.binding.plan)
        if self.context.is_retried and (reason := self._obstacle_to_retry(side)):
            rows.data = b''
            rows.failed = [(index, RowError(reason), record) for index, record in enumerate(records)]
        return rows

    def _changes_of_messages(self, side: int, messages: Sequence[Any]) -> Rows:
        from .topic_table import TopicTable

        table = self.node.tables[side]
        state = TopicState(self.state, side, table.key, partial(self._has_taken_changes, side))
        topic = TopicTable(table, state, self._types(side) if self.state.binding.plan else {})
        rows = rows_of(messages, table, MESSAGES, is_csv=False, topic=topic)
        state.save()
        return rows

    def _has_taken_changes(self, side: int) -> bool:
        plan = self.state.binding.plan
        if plan is None:
            return bool(held_sizes(self._held.data.values(), side))
        tables, _ = self.state.view.positions()
        return bool(tables[plan.inputs.index(self._spec(side))]['position'])

    def _absorb_rows(self, side: int, rows: Rows, records: Sequence[Any], describe: Describe) -> None:
        """Adds the records that the view rejects to `rows.failed`."""
        rejected = self._absorb_lines(side, rows.data, rows.given, describe)
        already_failed = {index for index, *_ in rows.failed}  # a rejected message leaves a delete, which may fail too
        for line, error in rejected:
            index = rows.picks[line]
            if index not in already_failed:
                rows.failed.append((index, error, records[index]))

    def _obstacle_to_retry(self, side: int) -> str | None:
        """The reason why a dead letter of this table cannot be retried, or None if it can."""
        table = self.node.tables[side]
        if self.state.binding.schemas[side].form != ROWS or table.key:
            return 'a change cannot be retried, because its row may have changed again; write the row again'
        return f'{table.name} has been read to its end; run the job again' if side in self._task('ended') else None

    # Tables whose columns were unknown at submission (1).

    def _hold(self, side: int, rows: Rows, describe: Describe) -> None:
        schema = self.state.binding.schemas[side]
        is_stream = schema.form == ROWS and not schema.is_versioned  # a table may be held whole
        originals = describe() if is_stream and self.context.can_retry else ()
        batch = HeldBatch(side, rows.data, schema.is_csv, rows.types, rows.given, self._held_split, originals)
        self._held.put(len(self._held.data), tuple(batch))
        if self._held_split != _LATE_ROWS:  # the other held records must not be absorbed as late ones
            self._bind()

    def _take_upstream_plans(self) -> None:
        """A table that is the result of another query takes its columns from that query's plan."""
        for table, schema in zip(self.node.tables, self.state.binding.schemas):
            name = self.context.graph.state_names.get(table.origin) if isinstance(table.origin, Query) else None
            upstream = self.context.store.steps.get(name or '')
            if isinstance(upstream, ViewState) and upstream.binding.plan is not None:
                schema.follow(upstream.binding.plan)

    def _bind(self, is_due: bool = False) -> None:
        """Compile the query once each table has a sample. With `is_due`, a followed one takes what has come."""
        binding = self.state.binding
        ended = self._task('ended')
        self._take_upstream_plans()
        unknown_sides = [side for side, schema in enumerate(binding.schemas) if schema.columns is None]
        if not all(side in ended or self._has_sample(side, is_due) for side in unknown_sides):
            return
        batches = [HeldBatch(*stored) for stored in self._held.data.values()]
        with refusing(), self.context.unhurried, locating(self.node):
            for side in unknown_sides:
                held = [batch for batch in batches if batch.side == side]
                if not sample_held(self.node, side, binding.schemas[side], held, side in ended):
                    return
            binding.plan = compile_sampled(self.node, binding.schemas, LaterQueries.running(self.context, self.node))
        for side in range(len(self.node.tables)):
            self._check_schemas(side, [])
            self._check_files(side)
        for number, message in enumerate(binding.plan.warnings):
            warn(f'{self.name} {number}', message)
        for number, text in enumerate(binding.plan.notes):
            note(f'{self.name} note {number}', text)
        self._absorb_all_held()
        for side in ended:
            self._advance_view(side, FOREVER)
        for clock in self._clocks.values():
            clock.settle()

    def _has_sample(self, side: int, is_due: bool) -> bool:
        sizes = held_sizes(self._held.data.values(), side)
        if sizes and is_due and self.state.binding.schemas[side].followed:
            return True
        return sum(sizes) >= SAMPLE_BYTES

    def awaits_other_sample(self, side: int) -> bool:
        """Whether it holds rows of this table, and cannot be compiled before the first row of another."""
        if self.state.binding.plan is not None:
            return False
        held = {HeldBatch(*stored).side for stored in self._held.data.values()}
        unknown = {other for other, schema in enumerate(self.state.binding.schemas) if schema.columns is None}
        return side in held and bool(unknown - held - self._task('ended'))

    def _absorb_all_held(self) -> None:
        """Absorbs the held batches in the order of their arrival, each under the split that it came from."""
        batches = (HeldBatch(*stored) for _, stored in sorted(self._held.clear().items()))
        for batch in joined(batches):
            if batch.split_id == _LATE_ROWS:
                with self.taking_late_rows():
                    self._absorb_held(batch)
            elif batch.split_id is None or batch.side not in self._clocks:
                self._absorb_held(batch)
            else:
                self._clocks[batch.side].absorb_held(batch.split_id, partial(self._absorb_held, batch))

    @property
    def _clocks(self) -> dict[int, QueryClock]:
        """The clocks of the tables, by side, if they run in this process."""
        clocks = {table.clock for table in self.node.tables}
        return {side: cast('QueryClock', step) for side, step in self.upstream.items() if step.node in clocks}

    def _absorb_held(self, batch: HeldBatch) -> bool:
        rejected = self._absorb_lines(batch.side, batch.lines, batch.given, lambda: batch.originals)
        lines = batch.lines.decode(errors='replace').split('\n') if rejected else []
        for index, error in rejected:
            original = Original(*batch.originals[index])
            self.context.failed(original.failure(self.context, self.node, batch.side, error, lines[index]))
        return True
