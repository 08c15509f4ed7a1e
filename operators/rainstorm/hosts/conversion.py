"""Distributes the state of a savepoint among the parts and tasks of a new job. `runtime/portable.py` has the rules.

For example, a job that was saved with two tasks may continue with eight. `convert` is called for each saved task, and
sends the state of each key to the new task that owns it. Values that belong to a whole task, such as a watermark, are
merged, and `finish` gives them to every new task. A *target* is a part of the new job, and a *split* is a file or
partition of a source.
"""

from __future__ import annotations

from itertools import compress, count

from ..graph.planner import plan
from ..graph.time import Timed
from ..runtime.aggregation import OPENED, Aggregation
from ..runtime.chunk import NEVER
from ..runtime.clock import Clock
from ..runtime.exchange import have_keys, inlet_name
from ..runtime.latest_join import LatestJoin
from ..runtime.operator import StatefulOperator
from ..runtime.pending import PENDING
from ..runtime.portable import Portable
from ..runtime.shared_clock import SharedClock
from ..state.store import IncompatibleStateError
from ..state.table import SORTING, TASK
from .clock_conversion import ClockConversion
from .conversion_target import Target

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..runtime.query.state import ViewState
    from ..state.store import Store
    from .protocols import Answers, Head, OpenTask

# The fields of a stored record that waits for a step. Before a clock, EVENT may hold the record's input and split.
TIME, SIDE, RANK, KEY, RECORD, STEP, EVENT = range(7)
# The next scheduled run waits again for the splits of each input, and for a version of each lookup table.
_OF_ONE_RUN = 'started', 'arriving versions', 'complete versions'


class Conversion:
    def __init__(self, graph: Graph, head: Head, open_worker: Callable[[Head], OpenTask]) -> None:
        self._graph = graph
        self._head = head
        self._generation = head['generation']
        self._renamed = dict(head['renamed'])
        self._origins: list[int] = head['origins']  # for each input, its number in the saved job
        self._exhausted = head['exhausted']
        self._dropped = head['dropped']
        targets = [Target(part, open_worker(part['opening'])) for part in head['parts']]
        self._targets = targets
        self._target_of = {node: target for target in targets for node in target.built.part.nodes}
        self._operators: dict[str, StatefulOperator] = {}  # by the name of their state
        for target in targets:
            for operator in target.built.operators:
                name = graph.state_names.get(operator.node)
                if isinstance(operator, StatefulOperator) and operator.state.name == name:
                    self._operators[operator.state.name] = operator
        self._shared: dict[str, dict[str, Any]] = {}  # by step, the values that every task gets
        self._numbers = count()
        self._copied_stores: set[str] = set()
        self._sorting: set[Node] = set()  # the clocks that have yet to emit sorted input

    def convert(self, store: Store, origin: Head) -> Answers:
        """The keyed state of one task. `origin` describes its part."""
        edges = {inlet_name(f'{origin["part"]}/{side}'): side for side in range(origin['sides'])}
        yield from self._convert_partitioned(store)
        for step, table, values in _tables(store):
            yield from self._default_order(step, table, values)
        for step, table, values in _tables(store):
            if step in self._operators:
                yield from self._convert_table(self._operators[step], table, values)
            elif step == PENDING:
                for entry in values.values():
                    yield from self._pending(self._named(entry[STEP]), entry[SIDE], [entry])
            elif step in edges and table == 'waiting':
                yield from self._pending(self._first_node(origin), edges[step], values.values())

    def _convert_partitioned(self, store: Store) -> Answers:
        """Takes a query out of the store, if either job runs it in several parts."""
        for step, operator in self._operators.items():
            state: Any = store.steps[step] if operator.node.kind == 'sql' else None
            if state is not None and operator.state.is_shared and state.role is None:  # type: ignore[attr-defined]
                _check_types(state)
            if state is not None and (state.role is not None or len(self._targets) > 1):
                from .query_conversion import convert_query

                del store.steps[step]
                if state.has_view:  # otherwise the task has stored nothing, or the saved job had no query
                    self._shared[step] = {}
                    yield from convert_query(state, self._targets, self._copied_stores)
                    state.close_view()

    def finish(self) -> Answers:
        for step, operator in self._operators.items():
            target = self._target_of[operator.node]
            if step not in self._shared:
                self._check_new(step, operator.node)
            elif self._shared[step]:
                yield from (target.answer(task, step, TASK, self._shared[step]) for task in range(target.tasks))

    def _portable(self, node: Node) -> Portable:
        return Portable(self._graph, node, self._generation)

    def _convert_table(self, operator: StatefulOperator, table: Any, values: dict[Any, Any]) -> Answers:
        step = operator.state.name
        portable = self._portable(operator.node)
        shared = self._shared.setdefault(step, {})
        target = self._target_of[operator.node]
        clock = ClockConversion(operator, self._head, self._input) if isinstance(operator, Clock) else None
        if table == TASK:
            if self._head.get('isNextRun'):
                values = {name: value for name, value in values.items() if name not in _OF_ONE_RUN}
            portable.merge(shared, clock.task_values(values) if clock else values)
            return
        if clock and table == 'splits':
            splits = clock.splits(values)
            yield from (target.answer(task, step, table, splits) for task in range(target.tasks) if splits)
            return
        if table == SORTING:
            self._sorting.add(operator.node)
        if clock and table == 'waiting':
            values = clock.waiting(values, portable, shared)
        if isinstance(operator, LatestJoin) and table == 'newest':
            yield from target.route(step, 'latest', operator.take_regrouped(values).items())
        if table == 'waiting':
            values = {key: self._moved(entry) for key, entry in values.items()}
        entries = (portable.entry(table, key, value) for key, value in values.items())
        yield from target.route(step, table, entries)

    def _moved(self, entry: tuple[Any, ...]) -> tuple[Any, ...]:
        """A waiting record with the new names of its input and split, if it has any."""
        if not isinstance(entry[EVENT], tuple):
            return entry
        index, name, *rest = entry[EVENT]
        return *entry[:EVENT], (self._input(index), self._renamed.get(name, name), *rest)

    def _input(self, saved: int) -> int:
        """The new number of an input. Only sources are renumbered."""
        return self._origins.index(saved) if saved >= 0 and saved in self._origins else saved

    def _default_order(self, step: str, table: Any, values: dict[Any, Any]) -> Answers:
        """A ranked aggregate needs to know when each key entered its window. A stored time replaces this one."""
        operator = self._operators.get(step)
        is_window = table is None or isinstance(table, int)
        if isinstance(operator, Aggregation) and operator.is_ranked and not operator.node.is_running and is_window:
            order = self._portable(operator.node).order
            entries = ((key, order(2 * NEVER, next(self._numbers))) for key in values)
            yield from self._target_of[operator.node].route(step, (OPENED, table), entries)

    def _pending(self, node: Node | None, side: int, entries: Iterable[tuple[Any, ...]]) -> Answers:
        """Routes records that were waiting for `node`, which gets them before any new input."""
        if node is None:
            return
        name = self._graph.state_names.get(node, self._graph.names[node])
        if isinstance(self._operators.get(name), SharedClock):
            reason = 'records are waiting for its clock, which now runs in several tasks; restore with --tasks 1'
            raise IncompatibleStateError(self._graph.state_names[self._graph.consumers[node][0][0]], reason)
        stamp = self._portable(node).stamp
        if node.is_keyed and (name in self._dropped or node.was in self._dropped):  # its key may have changed
            entries = list(entries)
            keys = (entry[KEY] for entry in entries)
            records = (entry[RECORD] for entry in entries)
            entries = compress(entries, have_keys(node.keys[side], keys, records))
        pending = {}
        for time, _, rank, key, record, _, event in entries:
            saved_time, saved_rank = stamp(time, rank, side)
            pending[name, saved_time, side, saved_rank] = saved_time, side, saved_rank, key, record, name, event
        yield from self._target_of[node].route(PENDING, 'waiting', pending.items())

    def _first_node(self, origin: Head) -> Node | None:
        """The node that gets the input of the part that `origin` describes."""
        sinks = [self._graph.names[sink] for sink in self._graph.sinks]
        for part in plan(self._graph, True, ordered_sinks=sinks):
            if part.name == origin['part']:
                return part.nodes[0]
        node = self._named(origin.get('step') or origin['part'])
        clock = node and node.inputs[0]
        return clock if isinstance(clock, Timed) and clock.is_hidden and origin['part'].endswith('-time') else node

    def _named(self, name: str) -> Node | None:
        """The step that has or had this name. None if its state is dropped."""
        graph = self._graph
        for node in graph.nodes:
            if node.inputs and name in (graph.state_names.get(node, graph.names[node]), node.was):
                return node
        if name in self._dropped:
            return None
        raise IncompatibleStateError(name, 'records are waiting for this step, which has been removed or renamed')

    def _check_new(self, step: str, node: Node) -> None:
        """Refuses a new step, such as a join, that would get records from only some of its inputs."""
        graph = self._graph
        has_ended = []
        for side in node.inputs:
            upstream = graph.upstream(side)
            sources = {graph.names[source] for source in graph.sources if source in upstream}
            has_ended.append(sources.issubset(self._exhausted) and self._sorting.isdisjoint(upstream))
        if any(has_ended) and not all(has_ended):
            raise IncompatibleStateError(step, 'it would start empty, and one of its inputs has been read to its end')


def _check_types(state: ViewState) -> None:
    """Other tasks would run the job's plan, and not one that a single task has widened. An edit is in both."""
    binding = state.binding
    if binding.generation > binding.revision:
        raise IncompatibleStateError(state.name, 'its types were widened while it ran; restore it with one task')


def _tables(store: Store) -> Iterator[tuple[str, Any, dict[Any, Any]]]:
    for changes in store.snapshot():
        for step, (_, tables) in changes.items():
            for table, (values, _) in tables.items():
                yield step, table, values
