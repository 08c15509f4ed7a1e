"""Runs the parts of a graph as Spark RDDs, on the driver.

A *part* is a group of steps without a shuffle between them. For example, a filter and an aggregate become:

    lines of the files -> part 1 (parse, filter) -> shuffle by key -> part 2 (aggregate) -> results

The parts run one after another. Each keeps its tagged rows (`tasks.py`) on the executors' disks, from which the next
parts, the sinks and the summary pick theirs.
"""

from __future__ import annotations

from functools import partial
from operator import itemgetter

from ..graph.nodes import Sink
from ..runtime.chunk import NEVER
from . import SparkError
from .job import Job, Summary
from .planning import BY_KEY, MERGED, ONE_TASK, plan_for_spark, sources_of
from .tasks import DEAD, SUMMARY, Task, run_task

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.planner import Part
    from .query_plans import QueryPlans
    from .reading import File
    from .storage import Storage
    from .tasks import Row

    Rdd = Any


class _StoppedError(Exception):
    """A task has reported that the run cannot continue."""

    def __init__(self, summary: Summary) -> None:
        self.summary = summary


class Dataflow:
    """`level` is the storage level of the parts' rows. Raises RefusedError if a query is invalid."""

    def __init__(self, graph: Graph, job: Job, context: Any, storage: Storage, level: Any) -> None:
        self._graph = graph
        self._job = job
        self._context = context
        self._lines = storage.lines
        self._level = level
        self._kept: list[Rdd] = []
        for sink in graph.sinks:
            if sink.options.get('format') == 'csv' and 'spreadsheet' not in sink.options:
                job.formula_columns[graph.names[sink]] = sink.options.get('columns') or ()
        self._queries: QueryPlans | None = None
        if any(node.kind == 'sql' for node in graph.nodes):
            from . import query_plans

            self._queries = query_plans.QueryPlans(graph, job, storage)

    def run(self) -> None:
        """Computes all results. It starts over whenever a query needs wider types."""
        while True:
            try:
                self._run_parts()
                return
            except _StoppedError as stopped:
                summary = stopped.summary
            self.release()
            assert summary.stop is not None
            if self._queries is None:
                raise SparkError(summary.stop.message)
            self._queries.widen(summary)

    def _run_parts(self) -> None:
        self._broadcast_job = self._context.broadcast(self._job)
        self._parts = plan_for_spark(self._graph, self._job.is_short, self._job.sharing)
        self.rows: dict[Part, Rdd] = {}
        self.summary = Summary()
        self.summary.result_types.update(self._job.result_types)
        for place, part in enumerate(self._parts):
            rows = self._shuffle(place, part) if part.inputs else self._read(place, part)
            self.rows[part] = self._computed(rows)

    def _computed(self, rows: Rdd) -> Rdd:
        """Runs the tasks of `rows` now, and keeps their output."""
        self._kept.append(rows.persist(self._level))
        self.summary.add(_summary_of(rows))
        return rows

    def release(self) -> None:
        while self._kept:
            self._kept.pop().unpersist()

    def results(self, sink: Sink) -> Rdd:
        """The results for a sink, as blocks of JSON Lines."""
        return self._output(next(part for part in self._parts if sink in part.outputs), sink)

    def dead_letters(self) -> Rdd:
        return self._context.union([rows.mapPartitions(partial(_tagged, DEAD)) for rows in self.rows.values()])

    def _output(self, part: Part, output: Part | Sink) -> Rdd:
        return self.rows[part].mapPartitions(partial(_tagged, part.outputs.index(output)))

    def _read(self, place: int, part: Part) -> Rdd:
        """The watermark of a segment depends on the segments before it, so a first pass finds their newest times."""
        names = [self._graph.names[source] for source in sources_of(self._graph, part)]

        def read(newest: dict[Any, int], wanted: Callable[[File], bool]) -> list[Rdd]:
            task = partial(run_task, self._broadcast_job, Task.read, place, newest)
            rdds = []
            for name in names:
                if files := list(filter(wanted, self._job.files[name])):
                    rdds.append(self._lines(files).mapPartitionsWithIndex(partial(task, name)))
            return rdds

        has_clock = any(node.kind == 'timed' for node in part.nodes)
        first_pass = read({}, lambda file: has_clock and file.is_split)
        newest = _before_each(_summary_of(self._context.union(first_pass)).highest) if first_pass else {}
        return self._context.union(read(newest, lambda file: True))

    def _shuffle(self, place: int, part: Part) -> Rdd:
        """The rows of a part that reads other parts. The key of each block starts with its partition."""
        blocks = self._context.union([self._output(producer, part) for producer in part.inputs])

        def shuffled(rows: Rdd, work: Callable[..., Iterator[Row]], *arguments: Any, is_keyed: bool) -> Rdd:
            partitions = self._job.partitions if is_keyed else 1
            ordered = rows.repartitionAndSortWithinPartitions(partitions, itemgetter(0))
            return ordered.mapPartitionsWithIndex(partial(run_task, self._broadcast_job, work, place, *arguments))

        sharing = self._job.sharing.get(self._graph.names[part.nodes[0]], ONE_TASK)
        if sharing == MERGED:
            results_by_key = self._computed(shuffled(blocks, Task.flush_for_merge, is_keyed=True))
            blocks = results_by_key.mapPartitions(partial(_tagged, 0))
        if sharing != ONE_TASK:
            return shuffled(blocks, Task.flush, is_keyed=sharing == BY_KEY)
        # The part starts with a Python step, or with a query that needs the records themselves.
        sides = range(len(part.nodes[0].inputs))
        watermarks = [self.summary.highest.get(('watermark', part.name, side), NEVER) for side in sides]
        return shuffled(blocks, Task.shuffled, watermarks, is_keyed=part.mode == 'keyed')


def _tagged(tag: int, rows: Iterable[Row]) -> Iterator[Any]:
    return (value for row_tag, value in rows if row_tag == tag)


def _summary_of(rows: Rdd) -> Summary:
    total = Summary()
    for summary in rows.mapPartitions(partial(_tagged, SUMMARY)).collect():
        total.add(summary)
    if total.stop:
        raise _StoppedError(total)
    return total


def _before_each(highest: dict[tuple[Any, ...], int]) -> dict[tuple[Any, ...], int]:
    """From the newest time in each segment, the newest time before it in its file."""
    before: dict[tuple[Any, ...], int] = {}
    so_far: dict[tuple[Any, ...], int] = {}
    for key in sorted(key for key in highest if key[0] == 'newest'):
        file = key[:-1]  # without the start of the segment
        before[key] = so_far.get(file, NEVER)
        so_far[file] = max(before[key], highest[key])
    return before
