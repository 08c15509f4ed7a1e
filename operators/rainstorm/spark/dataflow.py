"""Connects the parts of a graph as RDDs. They run one after another, and keep their rows on the executors' disks."""

from __future__ import annotations

from functools import partial
from operator import itemgetter

from ..graph.nodes import Sink
from ..runtime.chunk import NEVER
from . import SparkError
from .planning import BY_KEY, MERGED, ONE_TASK, plan_for_spark, sources_of
from .tasks import DEAD, SUMMARY, Summary, Task, run_task

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.planner import Part
    from .query_plans import QueryPlans
    from .reading import File
    from .storage import Storage
    from .tasks import Job, Row

    Rdd = Any


class _StoppedError(Exception):
    def __init__(self, summary: Summary) -> None:
        self.summary = summary


class Dataflow:
    """`level` is the storage level of the parts' rows. Raises RefusedError if a query is invalid."""

    def __init__(self, graph: Graph, job: Job, context: Any, storage: Storage, level: Any) -> None:
        self._graph, self._job, self._context, self._lines, self._level = graph, job, context, storage.lines, level
        self._kept: list[Rdd] = []
        self._queries: QueryPlans | None = None
        if any(node.kind == 'sql' for node in graph.nodes):
            from . import query_plans

            self._queries = query_plans.QueryPlans(graph, job, storage)

    def run(self) -> None:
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
        self._shared = self._context.broadcast(self._job)
        self._parts = plan_for_spark(self._graph, self._job.is_short, self._job.sharing)
        self.rows: dict[Part, Rdd] = {}
        self.summary = Summary()
        self.summary.result_types.update(self._job.result_types)
        for place, part in enumerate(self._parts):
            self.rows[part] = self._computed(self._shuffle(place, part) if part.inputs else self._read(place, part))

    def _computed(self, rows: Rdd) -> Rdd:
        self._kept.append(rows.persist(self._level))
        self.summary.add(_summary_of(rows))
        return rows

    def release(self) -> None:
        while self._kept:
            self._kept.pop().unpersist()

    def results(self, sink: Sink) -> Rdd:
        """Blocks of lines."""
        return self._output(next(part for part in self._parts if sink in part.outputs), sink)

    def dead_letters(self) -> Rdd:
        return self._context.union([rows.mapPartitions(partial(_tagged, DEAD)) for rows in self.rows.values()])

    def _output(self, part: Part, output: Part | Sink) -> Rdd:
        return self.rows[part].mapPartitions(partial(_tagged, part.outputs.index(output)))

    def _read(self, place: int, part: Part) -> Rdd:
        """The watermark of a segment depends on the segments before it, so a first pass finds their newest times."""
        names = [self._graph.names[source] for source in sources_of(self._graph, part)]

        def read(newest: dict[Any, int], wanted: Callable[[File], bool]) -> list[Rdd]:
            task = partial(run_task, self._shared, Task.read, place, newest)
            return [
                self._lines(files).mapPartitionsWithIndex(partial(task, name))
                for name in names
                if (files := list(filter(wanted, self._job.files[name])))
            ]

        has_clock = any(node.kind == 'timed' for node in part.nodes)
        first_pass = read({}, lambda file: has_clock and file.is_split)
        newest = _before_each(_summary_of(self._context.union(first_pass)).highest) if first_pass else {}
        return self._context.union(read(newest, lambda file: True))

    def _shuffle(self, place: int, part: Part) -> Rdd:
        blocks = self._context.union([self._output(producer, part) for producer in part.inputs])

        def shuffled(rows: Rdd, is_keyed: bool, work: Callable[..., Iterator[Row]], *arguments: Any) -> Rdd:
            ordered = rows.repartitionAndSortWithinPartitions(self._job.partitions if is_keyed else 1, itemgetter(0))
            return ordered.mapPartitionsWithIndex(partial(run_task, self._shared, work, place, *arguments))

        sharing = self._job.sharing.get(self._graph.names[part.nodes[0]], ONE_TASK)
        if sharing == MERGED:
            blocks = self._computed(shuffled(blocks, True, Task.flush_for_merge)).mapPartitions(partial(_tagged, 0))
        if sharing != ONE_TASK:
            return shuffled(blocks, sharing == BY_KEY, Task.flush)
        sides = range(len(part.nodes[0].inputs))
        watermarks = [self.summary.highest.get(('watermark', part.name, side), NEVER) for side in sides]
        return shuffled(blocks, part.mode == 'keyed', Task.shuffled, watermarks)


def _tagged(tag: int, rows: Iterable[Row]) -> Iterator[Any]:
    return (value for own, value in rows if own == tag)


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
        before[key] = so_far.get(key[:-1], NEVER)
        so_far[key[:-1]] = max(before[key], highest[key])
    return before
