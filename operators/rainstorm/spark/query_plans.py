"""Compiles the queries of a graph on the driver, and decides how Spark's tasks share each of them.

All tasks must use the same types. So one that needs wider types only reports them, and the job starts over, as the
engine rebuilds a query. Only the earliest request in the input counts, because a later one may depend on it.
For example, if one segment of an integer column has 2.5 and a later one has 'x', the second run uses DOUBLE and the
third VARCHAR, whichever task ends first.

`planning.py` lists the ways to share a query, and defines *absorb* and *flush*.
"""

from __future__ import annotations

from .._report import say
from .._warnings import note, warn
from ..graph.graph import reachable
from ..graph.nodes import Map, Source
from ..graph.query import OPTIONS, Query
from ..hosts.compiling import compile_queries
from ..runtime.query.binding import Binding
from ..runtime.query.csv_checks import missing_column
from ..sql.api import FILENAME, RESULT
from . import RefusedError, SparkError
from .parquet_files import headers_of
from .planning import BY_KEY, BY_ROW, GATHERED, MERGED, ONE_TASK
from .query_tasks import result_types
from .samples import Samples

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..sql.api import Plan
    from .job import Job, Summary
    from .storage import Storage


class QueryPlans:
    """Sets the `bindings`, `sharing`, `filled` and `result_types` of `job`."""

    def __init__(self, graph: Graph, job: Job, storage: Storage) -> None:
        self._graph = graph
        self._job = job
        self._queries = [node for node in graph.nodes if isinstance(node, Query)]
        self._samples = Samples(storage)
        self._requests: list[Any] = []
        self._notices: set[str] = set()
        origins = [table.origin for query in self._queries for table in query.tables]
        for source in graph.sources:
            if source in origins:
                self._samples.add(source, job.files[graph.names[source]])
        self._decide()

    def widen(self, summary: Summary) -> None:
        """Prepares the next run after a task has stopped this one. Raises SparkError if none could get further."""
        stop = summary.stop
        assert stop is not None
        # A column that is empty in the sample gets its type from its first values. The stopped task may have taken
        # its own values for those, so it runs again if earlier tasks have seen some.
        filled_earlier = {column for task, column in summary.filled if task < stop.task}
        if not filled_earlier <= self._job.filled:
            self._job.filled |= filled_earlier
            return
        asks_for_new_types = stop.request and stop.request['columns'] and stop.request not in self._requests
        if not asks_for_new_types:
            raise SparkError(stop.message)
        say(f'{stop.request["problem"]}; starting over with wider types, which {OPTIONS["types"]} would avoid')
        self._requests.append(stop.request)
        self._decide()

    def _decide(self) -> None:
        """Compiles each query, and chooses how to share it."""
        graph = self._graph
        job = self._job
        job.sharing = {}
        job.configure(graph)
        for query, plan in self._compile().items():
            name = graph.names[query]
            job.sharing[name], notice = self._sharing(query, plan)
            if notice and notice + name not in self._notices:
                self._notices.add(notice + name)
                say(f'note: {name} {notice}')
        # A query that runs in one task may now get a clock for its files, which changes its plan.
        job.configure(graph)
        if any(query.tables[side].has_own_clock for query, side in graph.timed_tables()):
            self._compile()

    def _compile(self) -> dict[Query, Plan | None]:
        graph = self._graph
        sources = {graph.names[source]: facts for source, facts in self._samples.sources.items()}
        head = {'sources': sources, 'stored': {}, 'wider': self._requests}
        answer = compile_queries(graph, head, self._samples.data)
        if 'error' in answer:
            raise RefusedError(answer['error'] + _advice_on(answer.get('unknown', '')))
        self._job.bindings = {query['step']: query['binding'] for query in answer['queries']}
        plans = {query: Binding.decode(self._job.bindings[graph.names[query]]).plan for query in self._queries}
        for query, plan in plans.items():
            self._prepare_files(query, plan)
            if plan is not None:
                self._job.result_types.update(result_types(graph, query, plan))
                for message in plan.warnings:
                    warn(message, message)
        for summary in filter(None, (query['plan'] for query in answer['queries'])):
            for text in summary.get('notes', ()):
                note(text, text)
        return plans

    def _prepare_files(self, query: Query, plan: Plan | None) -> None:
        """Notes on the files of a query whether they may be split, and which Parquet columns are needed.

        Raises RefusedError if a Parquet file lacks one of those.
        """
        for table in query.tables:
            source = table.origin
            if not isinstance(source, Source):
                continue
            files = self._job.files[self._graph.names[source]]
            headers = headers_of(file.parquet for file in files if file.parquet)
            if plan and (problem := missing_column(headers, plan.used[table.name], table.optional)):
                raise RefusedError(problem)
            for file in files:
                if table.clock:  # whether a row is late depends on all earlier rows of its file
                    file.is_split = False
                if file.parquet:
                    file.parquet.is_queried = True
                if file.parquet and plan is not None and self._graph.sole_consumer(source) is query:
                    file.parquet.projection = set(map(str.lower, plan.used[table.name]))

    def _sharing(self, query: Query, plan: Plan | None) -> tuple[str, str]:
        """How the tasks share a query, and what the user should know about that."""
        if plan is None:
            return ONE_TASK, 'runs in one task, because the columns of its tables are unknown until rows arrive'
        graph = self._graph
        later = reachable([query], lambda node: [consumer for consumer, _ in graph.consumers[node]])
        has_ordered_step = any(_needs_order(node) for node in later if node is not query)
        if obstacle := self._obstacle(query, plan, has_ordered_step):
            return ONE_TASK, f'runs in one task, because {obstacle}'
        reason = ''
        if any(output.order and not output.is_sorted_by_parts for output in plan.each_output()):
            reason = 'it has an ORDER BY'
        elif has_ordered_step:
            reason = 'a later step needs its results in order'
        if plan.partitioning is not None:
            if reason:
                return MERGED, f'merges its results in one task, because {reason}'
            return BY_KEY, ''

        combines_rows = plan.statements or any(store.name != RESULT for store in plan.stores)
        steps_before = graph.upstream(query)[:-1]
        if combines_rows:
            reason = plan.obstacle
        elif len(query.tables) > 1 and not all(map(graph.sole_consumer, steps_before)):
            reason = 'other steps read its tables too'
        if reason:
            return GATHERED, f'reads in parallel, but ends in one task, because {reason}'
        return BY_ROW, ''

    def _obstacle(self, query: Query, plan: Plan, has_ordered_step: bool) -> str:
        """Why the tasks that read the files cannot each absorb their own rows, if they cannot."""
        inputs = {spec.name: spec for spec in plan.inputs}
        limits = {store.name for store in plan.stores if store.capacity is not None}
        for table in query.tables:
            spec = inputs[table.name]
            before = self._graph.upstream(table.node)
            if not all(isinstance(node, (Source, Map)) and not _needs_order(node) for node in before):
                return f'{table.name} comes from a step with state'
            if spec.changing or spec.other_changes:
                return f'the rows of {table.name} replace each other'
            if spec.inserts and all(store in limits for store, _ in spec.inserts):
                return f'its LIMIT takes the first rows of {table.name}'  # and later ones must not widen their types
            if spec.is_numbered or (spec.is_timed and table.clock is None):
                return f'it depends on the order of all rows of {table.name}'
            has_several_clocks = spec.is_timed and len(self._job.files[self._graph.names[table.origin]]) > 1
            if has_several_clocks and (plan.needs_order or (plan.passes_rows and has_ordered_step)):
                return f'it needs the files of {table.name} merged by time'
        return ''


def _needs_order(node: Node) -> bool:
    return node.is_stateful or node.is_limited


def _advice_on(unknown_column: str) -> str:
    if unknown_column.lower() == FILENAME:
        return '\nOn Spark, a table has no column with the name of its file.'
    if unknown_column:
        return f'\nIf only later rows have it, declare it as TABLE.{unknown_column} with {OPTIONS["types"]}.'
    return ''
