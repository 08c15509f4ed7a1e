"""Under the engine: records come through a socket, results leave by it. native-proto/batch.md has the protocol.

1. Answers have the order of the frames.
2. Work is cut into slices that take a moment, by the time of those before. So a function that takes a second is
   answered record by record, and a fast one pays nothing.
3. Another thread tells how far a slice is that takes long. It only looks how much of a list is left.
"""
from __future__ import annotations

from _thread import start_new_thread
from _weakref import ref
from functools import partial
from json import loads
from time import monotonic, sleep

from ._batch import Batch, lines_in
from ._batches import CHEAP_CHECK_REFERENCES
from ._chain import Chain
from ._folds import Fold, Setting
from ._journal import Journal
from ._report import Place, cause_of, counters, shown, silent_steps
from ._rows import row_of
from ._state_guard import StateGuard
from ._steps import Transform
from ._warnings import take_warnings
from ._watch import Watch

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence
    from typing import Any

    from ._aggregate import Aggregate
    from ._chain import Failure
    from ._connection import Connection
    from ._pieces import Piece
    from ._stream import Stream
    from ._table import Dialect

PART_SECONDS = 0.2
ALIVE_SECONDS = 1.0
# What a slice should take; the very first one has a single record.
SLICE_SECONDS = 0.05
GROWTH = 8


class Worker:
    """Does the steps of a stream for the engine, or those from one aggregate to the next."""

    def __init__(self, stream: Stream, connection: Connection, does_more: Callable[[], bool] = lambda: False) -> None:
        self.stream = stream
        self.connection = connection
        self.does_more = does_more  # whether the file does anything behind `run()`
        self.has_ended = False
        self.has_rows = stream.form().dialect is not None
        self.lines: list[bytes] = []  # the results that are not answered yet
        self.results = 0  # how many these are
        self.failed: list[dict[str, Any]] = []
        self.late: dict[str, int] = {}
        self.slice_records = 1
        self.answered = 0  # records of the batch that the engine has heard of
        self.done: Callable[[], int] | None = None  # how many of its records are through
        self.is_timed = False  # records come from a clock (`_times.py`)
        self.first = 0  # steps that are in front of the first aggregate
        self.marks: Sequence[str] = ()  # a number for each task, where several share the keys of what follows
        self.blanks: Collection[int] = ()  # places of rows in the batch that have no text
        self.blanks_at_end = 0  # of the batch before
        self.deal = False  # records get their keys here, and go on in another process in this order
        self.parcel = b''
        self.overhead = 0.0  # seconds of the watch that the engine has heard of

    def serve(self) -> None:
        """Does what it is told until the socket ends."""
        start_new_thread(tell_life, (ref(self),))
        while frame := self.connection.read():
            head, data = frame
            act = getattr(self, f"on_{head['kind']}", None)
            if act is None:
                raise ValueError(f"the engine sent a frame of unknown kind {head['kind']!r}")
            act(head, data)

    # -- frames ----------------------------------------------------------------------------------------------------

    def on_open(self, head: dict[str, Any], data: bytes) -> None:
        stream, records, is_kept = self.stream, head['records'], head.get('state', False)
        times, is_ordered = head.get('times'), head.get('ordered', False)
        if head.get('anyOrder'):
            stream.take_any_order()
        self.take = text_reader(records, stream.form().dialect)
        steps, following, has_rows, self.hidden = stream.steps(), None, self.has_rows, stream.hidden
        self.is_timed = times == 'taken'
        if times or is_ordered:
            self.first = head['steps'][1] if is_ordered else stream.first_aggregate()
            front, following, behind = stream.parted(self.first)
            steps = behind if self.is_timed else front
        if self.is_timed:
            following, has_rows, self.hidden = None, False, 0
        elif has_rows and records['format'] != 'csv':
            steps, has_rows, self.hidden = [Transform(row_of_json), *steps], False, 1
        watch = self.watch = Watch(fn for step in steps for fn in step.functions())
        self.guard = StateGuard(stream.steps(), watch)
        self.chain = Chain(steps, has_rows, self.take_failure, Setting(self.take_late, True, is_kept), following,
                           is_ordered, watch)
        self.chain.decimals = stream.form().decimal_check()
        folds = [link for link in self.chain.links if isinstance(link, Fold)]
        self.keeping_failures = {fold.aggregate.name for fold in folds if fold.aggregate.keeps_failures()}
        self.journal = Journal(folds, self.is_timed) if is_kept else None
        self.deal = is_ordered

    def on_restore(self, _: dict[str, Any], data: bytes) -> None:
        self.kept().restore(data)

    def on_inspect(self, _: dict[str, Any], __: bytes) -> None:
        from ._memory import memory_of

        found = ((step, memory_of(step.fn, step.kind == 'aggregate')) for step in self.stream.steps())
        self.connection.write('inspected', changes=[[step.name, variable] for step, variable in found if variable])

    def on_snapshot(self, _: dict[str, Any], __: bytes) -> None:
        self.connection.write('snapshot', self.kept().snapshot())

    def on_release(self, head: dict[str, Any], _: bytes) -> None:
        share, states, changes = self.kept().release(head['shares'])
        self.connection.write('released', states + changes, share=share, state=len(changes))

    def on_batch(self, head: dict[str, Any], data: bytes) -> None:
        if self.deal:
            from ._dealt import parcel_of

            self.answered, self.done = 0, self.chain.done
            piece = self.take(str(data, 'utf-8', 'surrogateescape'))
            self.blanks = piece.blanks
            records = self.chain.take(piece)
            self.parcel = parcel_of(self.chain, records)
            return self.answer(head['records'])
        self.marks, skip = head.get('marks', ()), head.get('skip', 0)
        batch = Batch(data, head['records'], self.take)
        self.blanks = batch.piece.blanks  # a table is one piece
        batch.skip(skip)
        self.done = partial(batch.done, self.chain.done)
        self.work(head['records'], skip, batch.left, lambda size: self.take_part(batch.next_piece(), size))
        self.answer(head['records'] - self.answered)
        self.done = None
        self.blanks_at_end = self.blanks_before(head['records'])

    def on_dealt(self, head: dict[str, Any], data: bytes) -> None:
        from ._dealt import Dealt

        self.marks = head.get('marks', ())
        self.blanks, self.blanks_at_end = (), 0  # the helper has told them
        dealt = Dealt(data, head['records'])
        self.done = self.chain.done
        self.work(head['records'], 0, dealt.left, lambda size: self.keep(self.chain.take_dealt(dealt, size)))
        self.chain.count(self.chain.first_fold(), dealt.lost, 0)
        self.answer(head['records'] - self.answered)
        self.done = None

    def work(self, records: int, skip: int, left: Callable[[], int], take: Callable[[int], None]) -> None:
        """Does a batch. What takes long is answered in parts, all but the last one."""
        self.answered = skip
        part = begin = self.busy_time()
        before = left()
        while before:
            take(min(before, self.slice_records))
            now, after = self.busy_time(), left()
            self.adapt(before - after, now - begin)
            begin, before = now, after
            if now - part >= PART_SECONDS * self.stretch() and after:
                self.answer(records - after - self.answered)
                part = now

    def on_end(self, _: dict[str, Any], __: bytes) -> None:
        for results in self.chain.finish():
            self.keep(results)
            self.answer(0)
        silent = silent_steps(self.stream.steps())
        members: dict[str, Any] = {'silent': silent} if silent else {}
        if self.does_more():
            members['more'] = True
        self.connection.write('ended', **members)
        self.has_ended = True

    # -- answers ---------------------------------------------------------------------------------------------------

    def busy_time(self) -> float:
        """A clock that stands still while variables are checked, since smaller slices would not make that faster."""
        return monotonic() - self.watch.seconds

    def stretch(self) -> float:
        """How much longer slices and parts must be, so that checking variables does not take most of the time."""
        return max(1, self.watch.check_seconds / SLICE_SECONDS)

    def adapt(self, records: int, seconds: float) -> None:
        """As many records a slice as take a moment, growing step by step."""
        fitting = int(records * SLICE_SECONDS * self.stretch() / max(seconds, 1e-6))
        self.slice_records = max(1, min(fitting, GROWTH * max(records, self.slice_records)))

    def take_part(self, piece: Piece, size: int) -> None:
        if self.is_timed:
            return self.keep(self.chain.take_timed(piece, size))
        self.keep(self.chain.take(piece, size))

    def keep(self, results: list[Any]) -> None:
        """Results become text at once, so that their memory is used again."""
        if results:
            number, lines = self.chain.lines(results, self.has_rows)
            self.results += number
            self.lines.append(lines)

    def answer(self, records: int) -> None:
        if self.marks:
            self.keep(self.chain.links[-1].marks(self.marks))
        flow = [[0, 0] for _ in range(self.first)] + self.chain.flow if self.is_timed else self.chain.flow[self.hidden:]
        members: dict[str, Any] = {'records': records, 'results': self.results, 'counts': flow}
        data, self.lines, self.results = self.lines, [], 0
        blanks = sum(self.answered <= place < self.answered + records for place in self.blanks)
        if self.chain.marks or blanks:
            members['marks'], self.chain.marks = self.chain.marks + blanks, 0
        if self.deal:
            members['parcels'] = [[0, 0, len(self.parcel)]]
            data.append(self.parcel)
        if own_state := self.guard.state():
            members['ownState'] = own_state
        if self.watch.size > CHEAP_CHECK_REFERENCES:
            members['overheadMs'] = round(1000 * (self.watch.seconds - self.overhead))
            self.overhead = self.watch.seconds
        if self.journal is not None and own_state:
            self.journal.discard()
        elif self.journal is not None:
            data.append(self.journal.changes())
            members['state'] = len(data[-1])
        for name, told in (('failed', self.failed), ('late', self.late), ('counters', dict(counters)),
                           ('warnings', take_warnings())):
            if told:
                members[name] = told
        self.connection.write('results', b''.join(data), **members)
        self.answered += records
        self.failed, self.late = [], {}
        counters.clear()
        self.chain.flow = [[0, 0] for _ in self.chain.flow]

    def kept(self) -> Journal:
        if self.journal is None:
            raise ValueError('the engine requested state, but opened the stream without state tracking')
        return self.journal

    def take_failure(self, failure: Failure) -> None:
        place = Place(failure)
        record = None if failure.line is None else failure.line - self.answered
        failed: dict[str, Any] = {'record': record, 'step': place.role, 'reason': cause_of(failure),
                                  'trace': place.trace(), 'value': shown(failure.record)}
        if record is not None and not failure.is_whole:
            failed['partly'] = True
        elif record is not None and place.role in self.keeping_failures:
            failed['reachedState'] = True
        if failure.near is not None:
            failed['near'] = failure.near - self.answered
        if failure.line is not None and (blanks := self.blanks_before(failure.line)):
            failed['blanks'] = blanks
        self.failed.append(failed)

    def blanks_before(self, place: int) -> int:
        """How many rows without text stand right in front of a place in the batch."""
        first = place
        while first - 1 in self.blanks:
            first -= 1
        return place - first + (0 if first else self.blanks_at_end)

    def take_late(self, aggregate: Aggregate, record: Any) -> None:
        self.late[aggregate.name] = self.late.get(aggregate.name, 0) + 1
        if aggregate.on_late is not None:
            aggregate.on_late(record)


def tell_life(worker_ref: ref[Worker]) -> None:
    """Without a hold on the worker while it waits: files that the script has open are written when the process ends, unless a
    thread has them."""
    while True:
        sleep(ALIVE_SECONDS)
        worker = worker_ref()
        if worker is None:
            return
        done, connection = worker.done, worker.connection
        if done is not None and monotonic() - connection.wrote >= ALIVE_SECONDS:
            try:
                connection.write('alive', records=max(0, done()))
            except OSError:
                return  # the engine has gone
        del worker, done, connection


def text_reader(records: dict[str, Any], dialect: Dialect | None) -> Callable[[str], Piece]:
    """What makes records of a batch; each knows its place in it instead of a line."""
    if records['format'] != 'csv':
        return lines_in
    from ._table import Dialect, TableReader

    reader = TableReader(dialect or Dialect(), 'the source')
    reader.delimiter, reader.decimals = records['delimiter'], records.get('decimals', ())
    reader.name_columns(tuple(records['names']))
    reader.has_backslashes = False  # the engine has found out
    reader.header = records.get('repeated', [])

    def rows_in(text: str) -> Piece:
        piece = reader.take(text, True)
        assert piece is not None
        piece.line_of = int
        return piece
    return rows_in


def row_of_json(line: str) -> Any:
    """A row that another stage has written as an object."""
    record = loads(line)
    return row_of(tuple(record), record.values()) if isinstance(record, dict) else record
