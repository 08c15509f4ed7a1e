"""Runs one part of a graph under the engine. native-proto/batch.md has the protocol.

This file takes the part's batches. Its base classes plan, open the part, move state and write the answers.

1. Answers have the order of the frames.
2. A batch is processed in slices that each take a moment, judging by the previous ones. A function that takes a second
   is therefore answered record by record, and a fast one pays nothing.
3. Another thread reports the progress of a slow slice.
4. Checking variables and running a query's statements cost about as much for one record as for many. That overhead
   never shrinks slices or batches: they grow until the steps outweigh it, however slow or busy the machine is.
5. Each answer costs a commit and stores the changed state. The more those cost, the longer a part of a batch takes.
   A short rest of a batch gets no answer of its own.
"""

from __future__ import annotations

from _thread import start_new_thread
from _weakref import ref
from time import monotonic

from .._batch import Batch, WholeBatch
from .._bytecode import kept_bytecode
from .._report import silent_steps
from ..graph.description import describe
from ..runtime.context import Failure
from .combining import SCAN_BACKLOG_SECONDS
from .end_progress import EndProgress
from .flushing import settle
from .heartbeats import send_heartbeats
from .letters import read_retry_line
from .part_setup import PartSetup
from .plugin_groups import offer_group
from .recycling import Recycler
from .scheduled_runs import emit_totals, end_run
from .source_readers import numbering_in, origins_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from ..graph.graph import Graph
    from ..runtime.gate import Gate
    from .local_ranges import LocalRanges
    from .protocols import Connection, Head, Progress
    from .stored import StoredState


# A batch that takes longer than this is answered in parts.
PART_SECONDS = 0.2
# The share of a part's duration for which it waits to include the rest of its batch (5).
REST_SHARE = 0.5
# What a slice should take; the very first one has a single record.
SLICE_SECONDS = 0.05
# A slice has at most so many times the records of the previous one.
GROWTH = 8
# The steps of a slice take at least so many times as long as its queries (4).
QUERY_FACTOR = 10
# The engine's position stands still at the end of a producer. Each end gets a position of its own in between.
ENDS_PER_POSITION = 1 << 16
LAST_POSITION = 1 << 68


class Worker(PartSetup):
    def __init__(self, graph: Graph, connection: Connection, does_more: Callable[[], bool] = lambda: False) -> None:
        super().__init__(graph, connection)
        self.does_more = does_more  # whether the file has code after `run()`
        self.done: Callable[[], int] | None = None  # how many records of the batch are through
        self._await_turn: Callable[[], None] | None = None  # set while a batch runs ahead (`replicas.py`)
        self._stored: StoredState | None = None
        self._ranges: LocalRanges | None = None
        self._slice_records = 1
        self._recycler = Recycler()

    def serve(self) -> Head | None:
        """Handle frames until the socket closes or `continue` arrives, or return the `open` frame of a replica."""
        progress: ref[Progress] = ref(self)
        start_new_thread(send_heartbeats, (progress,))
        while not self.may_continue and (frame := self.connection.read()):
            head, data = frame
            self.handle(head, data)
            if 'replicas' in head:
                return head
        return None

    def handle(self, head: Head, data: bytes, await_turn: Callable[[], None] | None = None) -> None:
        """With `await_turn`, a batch passes the steps before the gate, and the others once that call returns."""
        handle = getattr(self, f'on_{head["kind"]}', None)
        if handle is None:
            raise ValueError(f'the engine sent a frame of unknown kind {head["kind"]!r}')
        if self._is_restoring and head['kind'] not in ('restore', 'check', 'confirm', 'memory'):
            self.finish_restore()
        self._await_turn = await_turn
        if head['kind'] in ('batch', 'end'):
            self.pause.set(not self._has_user_code)
        handle(head, self._read_range(head) if 'range' in head else data)
        if head['kind'] == 'open' and (self.graph.timed_tables() or self.graph.fusions):  # the steps have counts
            self.connection.write('described', **describe(self.graph))

    def _read_range(self, head: Head) -> bytes:
        if self._ranges is None:
            with kept_bytecode():
                from .local_ranges import LocalRanges

            self._ranges = LocalRanges()
        return self._ranges.read(head['range'], head['records'])

    def on_stored(self, head: Head, data: bytes) -> None:
        from .stored import StoredState

        self._stored = self._stored or StoredState(self.graph, self.connection, self._opened)
        self._stored.handle(head, data)

    def _opened(self, head: Head) -> Worker:
        worker = Worker(self.graph, self.connection)
        worker.on_open(head, b'')
        return worker

    def on_batch(self, head: Head, data: bytes) -> None:
        combination = self._combination
        is_combinable = self._combination.accepts(head)
        is_absorbed = self._is_absorbed_with_next(head, len(data))
        if combination.records and not (is_combinable or is_absorbed):
            self._settle(is_whole=True, flushes=combination.is_allowed)
            self._answer(combination.records)
        self._begin_batch(head)
        self._run_batch(head, data)

        records = head['records']
        has_room = combination.add(len(data), is_range='range' in head)
        is_unanswered = self._answered <= 0  # no part of this batch has been answered on the way
        can_share = has_room and is_combinable and is_unanswered and not self._blanks
        if (can_share and self._awaits_next_batch(head)) or (is_absorbed and is_unanswered):
            combination.records += records
        else:
            self._settle(is_whole=True, is_closing=head.get('closing', False))
            self._answer(records - self._answered)
        self.done = None
        self._blanks_at_end = self._blanks_before(records)

    def _begin_batch(self, head: Head) -> None:
        self._answered = -self._combination.records  # earlier batches may still wait for their answer
        self._blanks = ()
        self._is_opaque = False
        self.context.numbering = None
        self.context.unanswered = self._combination.records
        self.built.route(head)
        if self._sampler or 'sample' in head:
            self._sample(head.get('sample'))
        self.done = self.runner.done
        self._locate(head)
        self.context.is_out_of_order = head.get('position', 0) < 0
        self.context.generation = head.get('generation', 0)
        if 'receivedAt' in head:
            self.context.received_at = head['receivedAt'] * 1000
        if self.built.queries:
            self.runner.apply_edits()

    def _run_batch(self, head: Head, data: bytes) -> None:
        """Pass the records to the steps, and tell them of the batch's notice before and afterwards."""
        is_retry = head.get('retry') or head.get('retried')
        index = -1 if is_retry else head.get('input', 0)  # a retried record belongs to no input
        notice = head.get('notice')
        if head.get('input') in self._unread and not head.get('retry'):
            return  # an edit has removed this table from a channel that it shared with others
        gate = self._await_turn and self._run_ahead(index, head, data, self._await_turn)
        sorts = self.built.histories or self.built.sorters
        if not (head.get('restored') and sorts):  # a clock would take it for the start of input 0
            self.runner.notify(index, notice or {}, False)
        if gate:
            self.runner.open_gate(index, gate)
        elif head.get('retry'):
            self._retry(head, data)
        elif head.get('marker'):
            if not (head.get('ended') or head.get('restored')):  # these are not counted as inputs
                self._marks += 1
        else:
            self._take(index, head, data)
        if notice is not None:
            self.runner.notify(index, notice, True)
        if head.get('caughtUp'):
            self.runner.catch_up()
        if self._is_scheduled:
            if head.get('closing'):
                end_run(self.runner)
        elif head.get('ended') or (notice and 'complete' in notice):
            self.runner.end_input(index)

    def _awaits_next_batch(self, head: Head) -> bool:
        """Wait briefly for a batch that can share this one's answer. False if none comes, or the answer is urgent."""
        if self.runner.is_flush_overdue or head.get('closing'):
            return False
        if self.built.scanner:  # another task may have the bundle between this one and the next
            return 'continues' in head and self.connection.has_batch(SCAN_BACKLOG_SECONDS, True)
        is_in_transaction = any(query.has_open_transaction for query in self.built.queries)
        scanned = sum(query.scanned.source_bytes for query in self.built.queries if query.scanned)
        return self.connection.has_batch(self._combination.patience(is_in_transaction, scanned), True)

    def _is_absorbed_with_next(self, head: Head, size: int) -> bool:
        if not self._combination.absorbs(head, size) or self.runner.has_parts or self._guard.state():
            return False
        return self.connection.has_batch(0, True)

    def _run_ahead(self, index: int, head: Head, data: bytes, await_turn: Callable[[], None]) -> Gate:
        gate = self.built.gates[self.context.inputs[index].source]
        gate.close()
        self._take(index, head, data)
        done, self.done = self.done, None  # while it waits, the heartbeats are those of another process
        await_turn()
        self.done = done
        self._keys = None
        return gate

    def _settle(self, is_whole: bool, is_closing: bool = False, flushes: bool = True) -> None:
        is_sorting = any(sorter.has_portion or (is_closing and sorter.sorts) for sorter in self.built.sorters)
        if self.built.queries or self.built.histories or is_sorting or self.built.row_steps:
            with self.pause:  # a flush takes as long as DuckDB needs
                if is_closing and self._is_scheduled:
                    settle(self.runner, self._guard, lambda _: False, is_closing=False)
                elif flushes:
                    settle(self.runner, self._guard, self.connection.has_batch if is_whole else None, is_closing)
                else:
                    self.runner.absorb()
        if is_whole:
            self.runner.mark_commits()

    def on_end(self, head: Head, _: bytes) -> None:
        self.built.route(head)
        self._is_ending = True
        self._answered = 0
        self._blanks = ()
        self.context.commits_parts = False
        self.context.position = LAST_POSITION
        self.context.is_out_of_order = False
        self.context.store.has_ended = True
        self.done = EndProgress(self.runner.done)
        self._unsent.on_full = self._send_results
        if self._is_scheduled:
            emit_totals(self.runner)
        else:
            self.runner.finish()
        self._answer(0)
        self.done = None
        silent = silent_steps(self.graph.user_steps())
        members: Head = {'silent': silent} if silent else {}
        if self.does_more():
            members['more'] = True
        self.connection.write('ended', **members)

    def on_continue(self, _: Head, __: bytes) -> None:
        self.may_continue = True

    def _sample(self, round_number: int | None) -> None:
        if self._sampler is None:
            with kept_bytecode():
                from .samples import Sampler

            self._sampler = Sampler(self.context)
        self._sampler.prepare(round_number)

    def _locate(self, head: Head, done: int = 0) -> None:
        """Set the position of what follows the first `done` records of the batch."""
        self.runner.refresh()
        offset = len(self.runner.ended) if head.get('ended') else ENDS_PER_POSITION - 1
        self.context.position = (head.get('position', 0) + done) * ENDS_PER_POSITION + offset

    def _take(self, index: int, head: Head, data: bytes) -> None:
        producer = head.get('input', 0)
        records = head['records']
        if index >= 0 and self.context.inputs[index].is_scanned:
            self._marks += self.runner.take_scanned(index, data, records)
            return
        self.context.origins_in = lambda piece: origins_in(head, piece)
        if copy := head.get('layout', {}).get('copy'):
            if self.runner.take_copy(index, data, records, copy):
                return
            from ..formats.copy_text import json_lines

            head = {**head, 'layout': {}}
            data = json_lines(data, copy, bool(self.built.queries))
        elif head.get('columnar'):
            if (left := offer_group(self.runner, index, head, data)) is None:
                return
            head, data = left
        form, read = self._readers.of_batch(head, data)
        if 'initials' in head.get('range', ()):
            form = {**form, 'initials': bytes(head['range']['initials'])}
        usual = self._readers.usual[producer]
        if index >= 0 and self.runner.take_text(index, data, records, form, read or (lambda: usual(data.decode()))):
            return
        open_batch = Batch if self.context.inputs[producer].source is not None else self.built.open_batch
        batch = WholeBatch(read()) if read else open_batch(data, records, usual)
        if index >= 0:
            self.runner.mark_empty_strings(index, batch.piece, data, form)
        self._work(head, batch)

    def _work(self, head: Head, batch: Batch) -> None:
        """Process a batch. If that takes long, all but the last part of it are answered on the way."""
        records = head['records']
        index = head.get('input', 0)
        self._is_opaque = self.context.inputs[index].source is None
        self._blanks = batch.piece.blanks  # a CSV batch is one piece
        self._recycler.keep(batch.piece.origins)
        self.done = lambda: batch.done(self.runner.done)
        part_start = slice_start = self._busy_time()
        left = part_left = batch.left()
        queried = self._query_seconds()
        while left:
            self._locate(head, records - left)
            piece = batch.next_piece()
            self.context.detach = origins_in(head, piece)
            self.context.numbering = None if self._is_opaque else numbering_in(head, batch.first)
            size = min(left, max(self._state_cost.limit_slice(self._slice_records), self.context.least_records))
            if self._is_opaque:
                self._marks += self.runner.receive(index, piece, size, head.get('retried', False))
            else:
                self.runner.take(index, piece, size, head.get('retried', False))
            now = self._busy_time()
            taken = left - batch.left()
            left -= taken
            stretch = self._stretch(self._query_seconds() - queried)
            self._resize_slices(taken, now - slice_start, stretch)
            slice_start = now
            can_answer_part = left and self._answered >= 0 and not self._await_turn
            if can_answer_part and self._is_part_due(head, now - part_start, left / max(part_left - left, 1), stretch):
                self._settle(is_whole=False)
                self._answer(records - left - self._answered)
                part_start = slice_start = self._busy_time()  # logging a large state must not make the slices shrink
                part_left = left
            queried = self._query_seconds()

    def _is_part_due(self, head: Head, seconds: float, rest_ratio: float, stretch: float) -> bool:
        """Whether to answer the work of the last `seconds`, when `rest_ratio` times as many records are left (5)."""
        if self._state_cost.is_full(self.context.store):
            return True
        planned: float = head.get('batchMs', 0) / 1000
        wanted = max(PART_SECONDS * stretch, planned, self._state_cost.delay())
        return seconds >= wanted and seconds * rest_ratio >= REST_SHARE * wanted

    def _resize_slices(self, records: int, seconds: float, stretch: float) -> None:
        """Choose the size of the next slice from the records and the duration of the last one (2)."""
        fitting = int(records * SLICE_SECONDS * stretch / max(seconds, 1e-6))
        largest = GROWTH * max(records, self._slice_records)
        self._slice_records = max(1, min(fitting, largest))

    def _retry(self, head: Head, data: bytes) -> None:
        self._is_opaque = True
        for index, (saved, origin) in enumerate(map(read_retry_line, data.splitlines())):
            self._locate(head, index)
            if not self.runner.retry(saved, origin):
                error = LookupError(f'cannot retry the record: the step {saved[0][0]} has been changed or removed')
                for retry in saved:
                    failure = Failure(error, retry[2][0], {})
                    failure.origin = origin
                    failure.line = None if origin else index
                    failure.retry = retry
                    self._failed(failure)

    def _busy_time(self) -> float:
        """A clock that stands still during overhead (4)."""
        return monotonic() - self.watch.seconds - self._query_seconds()

    def _stretch(self, query_seconds: float) -> float:
        """How much longer slices and parts must be to outweigh the overhead of the last slice (4)."""
        return max(1, (self.watch.check_seconds + QUERY_FACTOR * query_seconds) / SLICE_SECONDS)
