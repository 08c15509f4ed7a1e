"""Feeds the inputs of one *part*, the piece of a job's graph that a task runs, to its operators.

For each batch, the host calls `notify` with the source's notice, then a method that takes the records, `notify` again,
and `settle`. `take` processes a `Piece` of parsed records, `take_text` and `take_copy` offer the raw bytes to an
operator that can read them faster, and `receive` takes records from another part. `index` is the number of the input.
"""

from __future__ import annotations

import sys
from functools import partial
from operator import length_hint

from .._bytecode import kept_bytecode
from .._errors import Unavailable, UnsupportedError
from .._pieces import Piece, SourceValueError
from .._waiting import waiting
from .chunk import ALONE, FOREVER, Chunk, SourceChunk
from .notices import Notices
from .operator import StatefulOperator
from .pending import PENDING, inject_pending

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..formats.decimal_check import DecimalCheck
    from ..graph.nodes import Source
    from ..state.store import Changes
    from .builder import Builder
    from .commits import CommitGroup
    from .context import Failure
    from .gate import Gate
    from .relay import Relay

# From this many records on, inlining functions and importing orjson cost less than a tenth of the work.
MANY_RECORDS = 20_000
# Takes the place of an input's number for dead letters that are tried again.
_RETRIED_INPUT = -1


class Runner:
    def __init__(self, builder: Builder) -> None:
        with kept_bytecode():
            builder.build()
        self.built = builder
        context = self.context = builder.context
        self._report = context.failed
        context.failed = self._failed
        context.check = self._check
        self._taken = 0
        self._followed: dict[str, set[Any]] = {}  # by step, the tables that other processes have changed
        self._piece: Piece | None = None
        self._taken_piece: Piece | None = None  # the one whose records may be at the gate
        self._parsed: tuple[Piece | None, Callable[[str], Any] | None] = None, None
        self._checks: dict[Source, DecimalCheck | None] = {}
        self._decimals: DecimalCheck | None = None
        self._relays: dict[Source, Relay] = {}
        self.ended: frozenset[int] = frozenset()
        is_stateful = bool(context.store.steps)
        self._state = context.store.step(' inputs', 'inputs').task if is_stateful else None
        self._pending = context.store.step(PENDING, 'pending').table('waiting') if is_stateful else None
        for query in builder.queries:
            before = context.graph.upstream(query.node)
            query.clock.earlier = [other for other in builder.queries if other is not query and other.node in before]
            query.clock.sorting = [step for step in builder.sorting if step.node in before]
            query.histories = [clock for clock in builder.histories if clock.node in before]
            query.clock.windows = [step for step in builder.windows if step.node in before]
            for clock in query.histories:
                clock.later_queries.append(query)
        self._groups: list[CommitGroup] = []
        if any('committedBy' in terms for terms in context.transactions.values()):
            from .commits import commit_groups

            self._groups = commit_groups(builder)
        self._notices = Notices(builder, self._groups)

    def refresh(self) -> None:
        """Bring the operators up to date after the store has been restored, has lost keys or has followed a replica."""
        store = self.context.store
        changed = self._followed
        if store.is_stale or changed:
            is_stale = store.is_stale
            store.is_stale = False
            self._followed = {}
            self.ended = self._state.data.get('ended', frozenset()) if self._state else frozenset()
            for operator in self.built.operators:
                if is_stale or not isinstance(operator, StatefulOperator):
                    operator.rebuild()
                elif operator.state.name in changed:
                    operator.rebuild_for(changed[operator.state.name])

    def follow(self, changes: Changes) -> None:
        """Apply what another process of this task has logged. Only the steps in it need to rebuild their indexes."""
        store = self.context.store
        was_stale = store.is_stale
        store.apply(changes)
        store.is_stale = was_stale
        for name, (_, tables) in changes.items():
            self._followed.setdefault(name, set()).update(tables)

    def _prepare(self, index: int, records: int = 0) -> None:
        """Resets the context for work on an input, after any catching up that a restore has left to do."""
        context = self.context
        context.input = index
        context.beats = 0
        context.parse_json = None
        self._piece = None
        context.is_retried = False
        context.taken = None
        self.refresh()
        if self._pending is not None and self._pending.data:
            inject_pending(self.built, self._pending.clear().values())
        context.is_retried = index < 0
        self._taken += records
        if self._taken >= MANY_RECORDS and context.inliner is None and not _is_traced():
            with kept_bytecode():
                from .._inlined import Inliner

            context.inliner = Inliner()

    def _watch_decimals(self, sources: Sequence[Source], piece: Piece) -> None:
        """Lets the check for decimal commas see the piece, if one of the sources is CSV."""
        source = next((source for source in sources if source.form.dialect is not None), None)
        if source is not None and source not in self._checks:
            self._checks[source] = source.form.decimal_check()
        self._piece = piece
        self._decimals = None if source is None else self._checks[source]
        if self._decimals:
            self._decimals.watch(piece)

    def take(self, index: int, piece: Piece, limit: int | None = None, is_retried: bool = False) -> None:
        """Process the next `limit` records of a piece from the source of input `index`."""
        source = self.context.inputs[index].source
        assert source is not None
        left = length_hint(piece.cursor)
        size = left if limit is None else min(left, limit)
        self._prepare(_RETRIED_INPUT if is_retried else index, size)
        self._watch_decimals([source], piece)
        self._taken_piece = self.context.taken = piece
        if source.form.kind == 'jsonl' and (piece.is_parsed or self.context.inliner is not None):
            self.context.parse_json = _parsed if piece.is_parsed else self._json_parser(piece, source)
        self.context.may_hold = True
        dialect = source.form.dialect
        checked = None if dialect is None or dialect.is_only_queried else dialect  # a query judges its rows itself
        rest = left - size
        while left > rest:
            size = min(left - rest, self.context.chunk_records or left)
            self.built.entries[source].emit(SourceChunk(piece, size, checked))
            left = length_hint(piece.cursor)
        self._park()

    def open_gate(self, index: int, gate: Gate) -> None:
        """Process the records of input `index` that have waited at its gate."""
        self._prepare(index)
        self._piece = self._taken_piece
        self.context.may_hold = True
        gate.open()
        self._park()

    def release_records(self) -> None:
        """Forget the last chunk, so that a record in a state does not look shared."""
        self.context.active = Chunk(())

    def _park(self) -> None:
        """After a piece, joins and clocks move the records that they have held in memory into their state."""
        self.context.may_hold = False
        while self.context.holders:
            self.context.holders.pop(next(iter(self.context.holders)))()
        for clock in self.built.clocks:
            clock.park()
        waiting.end()

    def _json_parser(self, piece: Piece, source: Source) -> Callable[[str], Any] | None:
        if source.keeps_digits:
            return None
        if piece is not self._parsed[0]:
            with kept_bytecode():
                from ..formats.fast_json import parser_for

            self._parsed = piece, parser_for(piece.origins)
        return self._parsed[1]

    def mark_empty_strings(self, index: int, piece: Piece, data: bytes, form: dict[str, Any]) -> None:
        """For a batch that `take_text` has declined. A query that loads CSV into a table needs to know its quotes."""
        source = self.context.inputs[index].source
        for query in self.built.queries:
            if source is not None and source in query.node.inputs:
                query.with_empty_strings(query.node.inputs.index(source), piece, data, form)

    def take_copy(self, index: int, data: bytes, count: int, layout: dict[str, Any]) -> bool:
        """Give a snapshot in the text of COPY to a query or a mirror. False if it must become JSON Lines."""
        source = self.context.inputs[index].source
        if source is None or (reader := self.context.graph.sole_consumer(source)) is None:
            return False
        self._prepare(index)
        for query in self.built.queries:
            if source in query.node.inputs:
                return query.take_copy(query.node.inputs.index(source), data, count, layout)
        return any(sink.node is reader and sink.take_copy(data, count, layout) for sink in self.built.transactions)

    def take_group(self, index: int, block: bytes, count: int) -> bool:
        """Give a plug-in's row group to a query. False if it must become JSON Lines."""
        source = self.context.inputs[index].source
        if source is None or self.context.graph.sole_consumer(source) is None:
            return False
        self._prepare(index)
        queries = (query for query in self.built.queries if source in query.node.inputs)
        return any(query.take_group(query.node.inputs.index(source), block, count) for query in queries)

    def take_text(self, index: int, data: bytes, count: int, form: dict[str, Any], read: Callable[[], Piece]) -> bool:
        """Give `count` records of source text to a query, a sink or a step that takes a frame. False if none can."""
        source = self.context.inputs[index].source
        if source is None:
            return False
        if consumer := self.context.graph.sole_consumer(source):
            for query in self.built.queries:
                if source in query.node.inputs:
                    self._prepare(index)
                    return query.take_text(query.node.inputs.index(source), data, count, form, read)
            for sink in self.built.transactions:
                if count and sink.node is consumer:
                    self._prepare(index)
                    return sink.take_text(source, data, count)
        if self.built.queries and self.built.clocks:
            from .query.splits import take_timed_text

            self._prepare(index)
            if take_timed_text(self.built, source, data, count, form, read):
                return True
        if self._relay(index, source, data, count, form):
            return True
        reader = self.built.frame_readers.get(source)
        frame = reader and reader.parse(data, count, form, read)
        if reader is None or frame is None:
            return False
        from .._json_lines import record
        from .frames import ParsedText

        def parse() -> list[Any]:
            records = read().records
            return list(records if source.form.kind == 'csv' else map(record, records))

        records = ParsedText(frame, parse)
        self._prepare(index, count)
        self._watch_decimals([source], Piece(records, int))
        self.context.detach = lambda at: None
        reader.push(0, Chunk(records, None, None, range(count), ALONE))
        return True

    def _relay(self, index: int, source: Source, data: bytes, count: int, form: dict[str, Any]) -> bool:
        """In a long job, lines that go straight to a sink may need no parsing."""
        has_json_lines = source.form.kind == 'jsonl' and form['format'] in ('lines', 'jsonl')
        if self.context.inliner is None or self.context.tap is not None or not has_json_lines:
            return False
        if source not in self._relays:
            with kept_bytecode():
                from .relay import Relay

            self._relays[source] = Relay(self.built.entries[source])
        self._prepare(index)
        return self._relays[source].take(data, count)

    def receive(self, index: int, piece: Piece, limit: int, is_retried: bool = False) -> int:
        """Process the next `limit` inputs from another part. Return how many of them were control messages."""
        if self.built.queries:
            self._prepare(index)
            return self.built.queries[0].receive(piece, limit)  # type: ignore[attr-defined, no-any-return]
        from .exchange import RETRIED
        from .messages import MessagePiece
        from .received import Records, Signal, in_runs

        if isinstance(piece, MessagePiece):
            self.context.detach = piece.source_position
        marks = 0
        self.context.may_hold = True
        for edge, found in in_runs(self.built.read_messages(piece, limit), self.context.chunk_records):
            if isinstance(found, Records):
                self._prepare(index, len(found.values))
                self._watch_decimals(self.context.graph.sources, Piece(found.values, int))
            else:
                self._prepare(index)
                marks += 1
            self._piece = piece
            self.context.is_retried = is_retried or edge.endswith(RETRIED)
            edge = edge.removesuffix(RETRIED)
            if isinstance(found, int) and edge in self.built.generations:
                self.built.generations[edge].begin_generation(index, found)
                continue
            if isinstance(found, Signal):
                assert self.built.relayed_clock is not None
                self.built.relayed_clock.receive(found)
                continue
            revision = ''  # the update in which the sender's key last changed
            if edge not in self.built.inlets:
                edge, _, revision = edge.rpartition('#')
            inlet = self.built.inlets[edge]
            has_outdated_keys = int(revision or 0) < inlet.dropped_in
            inlet.receive(index, found, has_outdated_keys)
        self._park()
        return marks

    def take_scanned(self, index: int, data: bytes, records: int) -> int:
        """As `receive`, for a whole batch from the tasks that scan a table."""
        self._prepare(index)
        (query,) = self.built.queries
        assert query.scanned is not None
        return query.scanned.receive(self.context.inputs[index], data, records, partial(self.notify, index))

    def retry(self, saved: Sequence[tuple[str, int, Any]], origin: Any) -> bool:
        """Resume failed records at the steps where they failed. False if one of those steps no longer exists."""
        self._prepare(_RETRIED_INPUT)
        by_name = {operator.name: operator for operator in self.built.operators}
        for operator in self.built.operators:
            if former := operator.node.was:
                by_name.setdefault(operator.name.replace(operator.node.label, former, 1), operator)
        edits = {query.name: query.edits for query in self.built.queries if query.edits}
        resumed = []
        for name, side, record in saved:
            present = edits[name].retried_side(side) if name in edits else side
            if name not in by_name or present is None:
                return False
            resumed.append((by_name[name], present, record))
        for operator, side, record in resumed:
            operator.retry(side, record, origin)
        return True

    def notify(self, index: int, notice: dict[str, Any], is_after: bool) -> None:
        """Apply a source's notice about its splits, once before its records and once after them."""
        self._prepare(index)
        self._notices.deliver(index, notice, is_after)

    def end_input(self, index: int) -> None:
        self._prepare(index)
        if index in self.ended:
            return
        self.ended |= {index}
        if self._state is not None:
            self._state.put('ended', self.ended)
        self._notices.deliver_end(index, self.ended)

    def apply_edits(self) -> None:
        """Let the queries that were edited from now on, or whose schema file was, switch to their new plans."""
        for query in self.built.queries:
            if query.edits and query.edits.is_pending:
                self._prepare(self.context.input)
                with self.context.unhurried:  # copying the state takes as long as DuckDB needs
                    query.edits.apply()
            if query.may_predate_schema:
                self._prepare(self.context.input)
                with self.context.unhurried:
                    query.apply_schema()

    def catch_up(self) -> None:
        """Let the queries stop waiting for the inputs that are other stages."""
        for origin in self.context.inputs:
            if origin.is_relayed:
                for query in self.built.queries:
                    query.notify(origin, 'end')

    @property
    def is_flush_overdue(self) -> bool:
        return any(query.is_overdue for query in self.built.queries) or any(group.is_overdue for group in self._groups)

    def settle(self, has_batch: Callable[[float], bool] | None = None) -> None:
        """Let the queries emit their results after a batch; see `QueryOperator.settle`. Histories go first."""
        for clock in self.built.histories:
            if self.context.commits_parts and any(query.has_parts for query in self.built.queries):
                break
            self._prepare(self.context.input)
            self.context.is_retried = False
            clock.release_history()
        is_flushing = self.context.commits_parts and any(query.has_parts for query in self.built.queries)
        if not is_flushing and (sorter := next((each for each in self.built.sorters if each.has_portion), None)):
            self._prepare(self.context.input)
            self.context.is_retried = False
            sorter.release()
        if self.built.row_steps and not is_flushing:
            self._prepare(self.context.input)
            self.built.row_steps.refresh()
        for query in self.built.queries:
            self._settle_tables()
            self._prepare(self.context.input)
            self.context.is_retried = False
            query.settle(None if any(group.hurries(query) for group in self._groups) else has_batch)
            if query.has_parts:  # a later query must not flush a part of these results
                return
        self._settle_tables()

    def _settle_tables(self) -> None:
        if self.built.row_steps:
            self._prepare(self.context.input)
            self.context.is_retried = False
            self.built.row_steps.settle()

    def mark_commits(self, is_last: bool = False) -> None:
        """Call this after a whole batch has been settled; see `CommitGroup.mark`."""
        for group in self._groups:
            group.mark(is_last)

    def absorb(self) -> None:
        """Let the queries absorb the batches that they have queued, without flushing."""
        for query in self.built.queries:
            self._prepare(self.context.input)
            query.absorb_queues()

    @property
    def has_parts(self) -> bool:
        """Whether a large flush, a history, sorted input or the outdated rows of a table need further commits."""
        has_portion = any(clock.has_portion for clock in self.built.histories)
        has_portion = has_portion or any(sorter.has_portion for sorter in self.built.sorters)
        has_portion = has_portion or bool(self.built.row_steps and self.built.row_steps.has_portion)
        return has_portion or any(query.has_parts for query in self.built.queries)

    def satisfied(self) -> list[int]:
        """The inputs of which no further record can change a result."""
        sources = [source for query in self.built.queries for source in query.satisfied_sources()]
        return [index for index, producer in enumerate(self.context.inputs) if producer.source in sources]

    def close_queries(self) -> None:
        """No input follows. End the inputs of the clocks and queries that may then need several commits."""
        for clock in [*self.built.histories, *(sorter.clock for sorter in self.built.sorters if sorter.is_finished)]:
            for index in sorted(clock.all_inputs()):
                self.end_input(index)
        if any(clock.has_history for clock in self.built.histories):  # it must not pause for another input
            for index in range(len(self.context.inputs)):
                self.end_input(index)
        for query in self.built.queries:
            sources = self.context.graph.upstream(query.node) if query.has_final_rows else ()
            for index, producer in enumerate(self.context.inputs):
                if producer.source in sources:
                    self.end_input(index)

    def finish(self) -> None:
        self.apply_edits()
        for index in range(len(self.context.inputs)):
            self.end_input(index)
        for entry in self.built.entries.values():
            if not entry.producers:
                entry.forward(FOREVER)
        self.settle()
        self.mark_commits(is_last=True)

    def paused(self, limit: int) -> set[int]:
        """The inputs to stop reading, because more than `limit` of their records wait for other inputs."""
        paused: set[int] = set()
        needed: set[int] = set()
        if len(self.context.inputs) <= 1:
            return paused
        ended = self.ended.difference(*(clock.replayed_inputs() for clock in self.built.histories))
        # An input that a later operator waits for is never paused, or the job would stall.
        for operator in reversed(self.built.operators):
            ahead = operator.ahead(limit)
            slowest = operator.slowest() - paused - ended if ahead else None
            if slowest:
                needed |= slowest
                paused |= ahead - needed
        return paused

    def done(self) -> int:
        """A measure of the progress within the current piece. Another thread may ask."""
        chunk = self.context.active
        index = chunk.index()
        origins = chunk.origins
        origin = origins[index] if origins is not None and 0 <= index < len(origins) else None
        position = origin if isinstance(origin, int) and origin >= 0 else max(index, 0)
        return position + self.context.beats

    def _check(self, failure: Failure) -> None:
        """Raises UnsupportedError if the failure must not become a dead letter."""
        if isinstance(failure.error, Unavailable):
            problem = f'a function raised Unavailable ({failure.error}), but only filter, transform and batch can wait'
            raise UnsupportedError(f'{problem}; move the call to such a step') from failure.error
        for sink in self.built.transactions:
            sink.check(failure, self.built.operators)
        if self.built.row_steps:
            self.built.row_steps.check(failure)

    def _failed(self, failure: Failure) -> None:
        self._check(failure)
        for query in self.built.queries:
            if query.edits and failure.retry and failure.retry[0] == query.name:
                name, side, saved = failure.retry
                failure.retry = name, query.edits.lasting_side(side), saved
        origin = failure.origin
        piece = self._piece
        if isinstance(failure.error, SourceValueError):
            failure.record = failure.error.record
        index = origin if isinstance(origin, int) and origin >= 0 and piece is not None else None
        if self._decimals:
            self._decimals.failed(failure.error, failure.record, piece, index if self.built.entries else None)
        if piece is not None and isinstance(origin, int):
            # A negative origin is the complement of a position that is only approximate.
            line = piece.line_of(max(origin, ~origin))
            failure.line, failure.near = (line, None) if origin >= 0 else (None, line)
        self._report(failure)


def _parsed(record: Any) -> Any:
    """Takes the place of the JSON parser. None leaves a line that is not an object to the usual one."""
    return record if type(record) is dict else None


def _is_traced() -> bool:
    """Whether a debugger or a profiler wants to see each call."""
    return bool(sys.gettrace() or sys.getprofile()) or any(map(sys.monitoring.get_tool, range(6)))
