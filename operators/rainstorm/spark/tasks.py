"""What runs on the executors: one part of the graph over one partition.

A *part* is a group of steps without a shuffle between them. Its input is either lines of files (`Task.read`), or the
blocks that earlier parts have produced (`Task.shuffled`, `Task.flush`). A *segment* is a range of one file's lines.

A task yields rows of a tag and a value. The tag is the index of one of the part's outputs, DEAD or SUMMARY:

    (0, results as JSON Lines), (DEAD, a dead letter), (SUMMARY, the task's counts)

Counts are rows too, because Spark's accumulators count a repeated task twice.
"""

from __future__ import annotations

import gc
import json
import os
from copy import deepcopy
from functools import partial
from itertools import groupby
from operator import itemgetter

from .._encoding import Unreadable
from .._inlined import Inliner
from .._report import Place, cause_of, counters
from .._results import text_of
from ..graph.query import Query
from ..hosts import YOUNG_OBJECTS
from ..runtime.chunk import FOREVER, NEVER
from ..runtime.context import Context, Failure, Input, RetryUnsafeError, UnsupportedError
from ..runtime.runner import MANY_RECORDS, Runner
from ..runtime.sinks import LineSink
from . import SparkError
from .job import Job, Summary
from .planning import STATE_ADVICE, plan_for_spark, sources_of
from .reading import segment_pieces
from .shuffle import SparkBuilder, by_lane, receive
from .writing import HAS_FORMULA, without_formulas

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from typing import Any

    from ..graph.nodes import Sink, Source
    from ..runtime.operator import Operator
    from .query_tasks import StoreBlock
    from .reading import File
    from .shuffle import Block

    Row = tuple[int, Any]
    Line = tuple[str, int, Any]  # the URI of a file, the start of a segment, and a line or a Parquet row of it

DEAD = -1
SUMMARY = -2
# Records wait for the shuffle until there are this many, or for this many pieces of input (8 MiB).
WAITING_RECORDS = 32_768
WAITING_PIECES = 128
# A segment's task number is the number of its file followed by this many bits of its start.
START_BITS = 48
# Every attempt would repeat these, so a task reports them instead of failing.
LASTING_ERRORS = (SparkError, Unreadable, UnsupportedError, RetryUnsafeError)


def run_task(job: Any, work: Callable[..., Iterator[Row]], place: int, *arguments: Any) -> Iterator[Row]:
    """Calls `work`, a method of Task, for the part at index `place` of the plan. `job` is a broadcast Job."""
    gc.set_threshold(YOUNG_OBJECTS, 20, 20)
    counters.clear()
    summary = Summary()
    cwd = os.getcwd()
    try:
        task = Task(job.value, place, summary)
        yield from work(task, *arguments)
        task.watch.check()
        if task.watch.changed:
            name = task.watch.changed[0].name
            raise SparkError(f'a step changes {name}, which Spark splits among tasks; {STATE_ADVICE}')
    except LASTING_ERRORS as error:
        summary.fail(0, error)
    finally:
        os.chdir(cwd)  # loading the job has changed it, and Spark uses relative paths
    summary.counts.update({('counted', name): number for name, number in counters.items()})
    yield SUMMARY, summary


class Task:
    def __init__(self, job: Job, place: int, summary: Summary) -> None:
        self.job = job
        self.summary = summary
        self.graph, self.watch = job.load()
        job.configure(self.graph)
        self.parts = plan_for_spark(self.graph, job.is_short, job.sharing)
        self.part = self.parts[place]
        self._queries = {
            name: {'binding': job.bindings[name], 'digest': node.digest}
            for node, name in self.graph.names.items()
            if isinstance(node, Query)
        }
        self._rows: list[Row] = []
        self._number = 0  # orders the tasks and segments of a part, as the input is ordered
        self._pieces = 0  # of input, so far
        self._file: str | None = None
        self._has_lines = False  # line numbers are known

    def read(self, newest: dict[Any, int], name: str, _: int, lines: Iterable[Line]) -> Iterator[Row]:
        """Run a part on segments of the source `name`. `newest` has the event times before each segment."""
        sources = {self.graph.names[source]: source for source in sources_of(self.graph, self.part)}
        source = sources[name]
        first = 0  # the files of all sources of the part are numbered consecutively
        for earlier in sources:
            if earlier == name:
                break
            first += len(self.job.files[earlier])
        files = {file.uri: (number, file) for number, file in enumerate(self.job.files[name], first)}
        form = source.form
        for (uri, start), segment in groupby(lines, itemgetter(0, 1)):
            number, file = files[normal_uri(uri)]
            task = (number << START_BITS) + start
            if self.summary.stop and self.summary.stop.task < task:
                continue  # the segments come in any order, and only an earlier one could change the outcome
            source.form = deepcopy(form)  # reading notes the names and the layout of a file there
            try:
                runner = self._open([Input(file.name, source)], task)
                yield from self._read_segment(runner, source, (number, start), file, segment, newest)
            except LASTING_ERRORS as error:
                self.summary.fail(task, error)

    def _read_segment(
        self,
        runner: Runner,
        source: Source,
        place: tuple[int, int],
        file: File,
        lines: Iterable[Line],
        newest: dict[Any, int],
    ) -> Iterator[Row]:
        number, start = place
        self._file = file.name
        self._has_lines = not start and not file.parquet
        self.built.lane = self.graph.names[source], number
        if source.form.dialect is not None:
            source.form.dialect.layout = {}
        clocks = {('newest', self.graph.names[clock.node], number, start): clock for clock in runner.built.clocks}
        for key in clocks.keys() & newest.keys():
            clocks[key].resume(0, newest[key])
        # A query that is the source's only reader can take the text without Python parsing it.
        query = next((share for share in self.built.shares if share.node is self.graph.sole_consumer(source)), None)
        for piece in segment_pieces(source, file, start, map(itemgetter(2), lines)):
            runner.context.detach = partial(_origin, piece.line_of)
            if query is None or not query.take_piece(source, file, piece):
                runner.take(0, piece)
            for share in self.built.shares:
                share.end_piece()
            self.summary.counts['read',] += piece.size - len(piece.blanks)
            yield from self._output()
        if file.is_split:
            for key, clock in clocks.items():
                self.summary.raise_to(key, max(clock.changed.values(), default=NEVER))
        runner.finish()
        yield from self._close()

    def flush(self, index: int, blocks: Iterable[StoreBlock]) -> Iterator[Row]:
        """Run a part that starts with a query, on what other tasks have absorbed for one partition."""
        self._open([], index).refresh()
        self.built.shares[0].take_blocks(blocks)
        for receiver in self.built.receivers:
            receiver.forward(FOREVER)
        yield from self._close()

    def flush_for_merge(self, index: int, blocks: Iterable[StoreBlock]) -> Iterator[Row]:
        """Like `flush`, but runs only the query. Its results go to the task that merges them."""
        self._open([], index).refresh()
        self.built.shares[0].take_blocks(blocks)
        for block in self.built.shares[0].result_blocks(index):
            yield 0, block

    def shuffled(self, watermarks: Sequence[int], index: int, blocks: Iterable[Block]) -> Iterator[Row]:
        """Run a part on the sorted blocks of one partition. `watermarks` has the last one of each input."""
        if self.part.mode == 'ordered':
            yield from self._time_lanes(blocks)
            return
        runner = self._open([], index)
        records = 0
        runner.refresh()
        for size in receive(self.built.receivers, blocks, watermarks):
            records += size
            if records >= MANY_RECORDS:
                runner.context.inliner = runner.context.inliner or Inliner()
            yield from self._output()
        yield from self._close()

    def _time_lanes(self, blocks: Iterable[Block]) -> Iterator[Row]:
        """Run a part that starts with a clock once for the records of each file, which has its own watermark."""
        for number, chunks in enumerate(by_lane(blocks)):
            self._open([], number).refresh()
            for chunk in chunks:
                self.built.receivers[0].take(chunk)
                yield from self._output()
            self.built.receivers[0].forward(FOREVER)
            yield from self._close()

    def _open(self, inputs: Sequence[Input], number: int) -> Runner:
        """Builds new operators for the part."""
        context = Context(self.graph, inputs, self._failed, is_short=self.job.is_short)
        context.watch = self.watch
        context.followed = ()
        context.started_at = self.job.started_at
        context.can_rebuild = True
        context.commits_parts = bool(self.part.inputs)  # so that the results of a flush need not fit in memory
        context.store.memory = self.job.memory
        context.queries = self._queries
        self.built = SparkBuilder(context, self.parts, self.part, partial(self._sink, context), number, self.job)
        self._runner = Runner(self.built)
        self._number = number
        return self._runner

    def _sink(self, context: Context, sink: Sink) -> Operator:
        def write(number: int, lines: bytes) -> None:
            name = self.graph.names[sink]
            if name in self.job.formula_columns:
                lines, rejected = without_formulas(lines, self.job.formula_columns[name])
                number -= len(rejected)
                for line in rejected:
                    self._failed(Failure(ValueError(HAS_FORMULA), json.loads(line), {0: f'sink {name}'}))
            self.summary.counts['results', name] += number
            self._rows.append((self.part.outputs.index(sink), lines))

        operator = LineSink(context, sink, write)
        # A string in place of a key is the reason why a deletion is refused.
        operator.key = 'Spark has no sink that deletes; use `rainstorm run`, or filter the deletions out'
        return operator

    def _output(self, is_last: bool = False) -> list[Row]:
        """Takes the rows that are ready. Records for the shuffle are collected first, so that blocks are large."""
        self._pieces += 1
        for part, sender in self.built.senders:
            if is_last or len(sender.entries) >= WAITING_RECORDS or self._pieces % WAITING_PIECES == 0:
                tag = self.part.outputs.index(part)
                self._rows += [(tag, block) for block in sender.blocks(self.job.partitions)]
        rows = self._rows
        self._rows = []
        return rows

    def _close_queries(self) -> Iterator[Row]:
        """Yields the remaining results of each query, or the rows that it has absorbed for other tasks."""
        from .query_tasks import result_types

        while self._runner.has_parts:
            for query in self.built.queries:
                if query.has_parts:
                    query.state.view.stop_logging_flush()
            self._runner.settle()
            yield from self._output()
        for query in self.built.queries:
            if plan := query.state.binding.plan:
                self.summary.result_types.update(result_types(self.graph, query.node, plan))
        for share in self.built.shares:
            self.summary.filled.update((self._number, column) for column in share.filled())
        for part, absorber in self.built.absorbers:
            for block in absorber.blocks(self.job.partitions, self._number):
                yield self.part.outputs.index(part), block

    def _close(self) -> Iterator[Row]:
        if self._queries:
            yield from self._close_queries()
        for part, sender in self.built.senders:
            self.summary.raise_to(('watermark', part.name, sender.side), sender.watermark)
        for node, late in self.built.context.late.items():
            self.summary.counts['late', self.graph.names[node]] += late
        yield from self._output(is_last=True)

    def _failed(self, failure: Failure) -> None:
        place = Place(failure)
        line = failure.origin[0] if isinstance(failure.origin, tuple) else failure.line
        try:
            value = text_of(failure.record)
        except Exception:
            value = repr(failure.record)
        letter = {'step': place.role, 'reason': cause_of(failure), 'value': value, 'file': self._file}
        text = json.dumps({**letter, 'line': line if self._has_lines else None, 'trace': place.trace()})
        self.summary.counts['failed', type(failure.error).__name__, str(place)] += 1
        self._rows.append((DEAD, f'{text}\n'.encode()))


def _origin(line_of: Callable[[int], int], index: int) -> tuple[int] | None:
    """The line of a piece's record, which `Task._failed` reports if the record fails later."""
    return None if index < 0 else (line_of(index),)


def normal_uri(uri: str) -> str:
    """Spark writes both file:/path and file:///path."""
    return uri.replace(':///', ':/', 1)
