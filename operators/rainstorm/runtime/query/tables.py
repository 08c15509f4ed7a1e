"""Collects the records of an SQL query's tables into batches for `view_feeder.py`. `step.py` adds the flushes.

1. Until the columns of all tables are known, their records wait in the store.
2. The text of batches that are answered together is queued, and absorbed at once before anything that follows it.
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from typing import cast

from ..._rows import Row
from ..._warnings import warn
from ...formats.copy_text import json_lines
from ...graph.nodes import Source
from ...graph.query import ROWS, Query
from ...graph.refusals import locating
from ...sql.api import (
    GROUP_FILES,
    JSON_LINES,
    ColumnBlocks,
    CopyText,
    Format,
    MalformedError,
    RowGroups,
    Split,
)
from ..chunk import FOREVER, Chunk
from ..context import Failure
from .csv_checks import may_have_stray_quote, retried_row
from .empty_strings import mark_empty_strings
from .held_batches import joined
from .held_sample import sample_held
from .later_queries import LaterQueries
from .marked_records import marked_records
from .queue import Queue, QueuedBatch
from .rows import csv_format, is_plain_json, plain_csv, rows_of, values_of
from .schema import SAMPLE_BYTES
from .state import ViewState
from .type_choices import compile_sampled
from .typed_tables import refusing
from .view_feeder import RowError, ViewFeeder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from typing import Any

    from ..._pieces import Piece
    from ...formats.data_types import DataType
    from ...sql.api import Horizon
    from ..context import Context
    from ..split_tracker import SplitId
    from .table_clock import QueryClock

# Takes the place of the split of held records that their clock has found to be late.
_LATE_ROWS = ('late',)


def _undecoded(index: int) -> str:
    return 'a row of a Parquet file'


class QueryTables(ViewFeeder):
    def __init__(self, context: Context, node: Query) -> None:
        super().__init__(context, node)
        self._held = self.state.table('held')  # (1)
        self._queues: dict[int, Queue] = {}  # (2)
        self._held_split: SplitId | None = None  # see `holding`
        context.chunk_records = None
        context.least_records = 1 << 30 if not context.graph.user_steps() else context.least_records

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
            has_line_breaks = b'"' in plain and (b'\r' in plain or plain.count(b'\n') != count)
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

    def take_copy(self, side: int, data: bytes, count: int, layout: Mapping[str, Any]) -> bool:
        """The same for a snapshot in the text of COPY."""
        binding, copy_text = self.state.binding, CopyText(layout['columns'])
        schema = binding.schemas[side]
        reads_columns = layout['envelope'] == (schema.form != ROWS) and not self.node.tables[side].has_lines
        if binding.plan is None or not reads_columns or not copy_text.can_read(data, self._spec(side)):
            return False

        def open_records() -> Callable[[int], Any]:
            return json_lines(data, layout, is_queried=True).decode().split('\n').__getitem__

        self._queue(side, copy_text, QueuedBatch(data, count, self.context.unanswered, open_records))
        return True

    def with_empty_strings(self, side: int, piece: Piece, data: bytes, form: Mapping[str, Any]) -> Piece:
        """Call it for a batch of a source whose records are read one by one."""
        csv = form if form['format'] == 'csv' else form.get('csv')
        if csv and b'""' in data and (kept := self._empty_strings(side)):
            mark_empty_strings(piece, data, csv['delimiter'], csv_format(csv, self.columns(side), True, kept))
        return piece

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

    def _obstacle_to_retry(self, side: int) -> str | None:
        table = self.node.tables[side]
        if self.state.binding.schemas[side].form != ROWS or table.key:
            return 'a change cannot be retried, because its row may have changed again; write the row again'
        return f'{table.name} has been read to its end; run the job again' if side in self._task('ended') else None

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
        with refusing(), self.context.unhurried, locating(self.node):
            for side, held in samples.items():
                if not sample_held(self.node, side, binding.schemas[side], held, side in ended):
                    return
            binding.plan = compile_sampled(self.node, binding.schemas, LaterQueries.running(self.context, self.node))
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
