"""Distributes the state of a savepoint among the parts and tasks of a new job. `runtime/portable.py` has the rules."""

from __future__ import annotations

from itertools import compress, count

from ..graph.planner import plan
from ..graph.time import Timed
from ..runtime.aggregation import OPENED, Aggregation
from ..runtime.chunk import NEVER
from ..runtime.clock import Clock
from ..runtime.context import NO_FILE
from ..runtime.exchange import have_keys, inlet_name
from ..runtime.latest_join import LatestJoin
from ..runtime.operator import StatefulOperator
from ..runtime.portable import Portable
from ..runtime.runner import PENDING
from ..runtime.split_tracker import WHOLE_STREAM
from ..state.store import IncompatibleStateError
from ..state.table import TASK
from .conversion_target import Target

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..state.store import Store
    from .protocols import Answers, Head, OpenTask


class Conversion:
    def __init__(self, graph: Graph, head: Head, open_worker: Callable[[Head], OpenTask]) -> None:
        self._graph, self._generation = graph, head['generation']
        self._renamed = dict(head['renamed'])
        self._origins: list[int] = head['origins']
        self._exhausted, self._dropped = head['exhausted'], head['dropped']
        targets = [Target(part, open_worker(part['opening'])) for part in head['parts']]
        self._targets = targets
        self._target_of = {node: target for target in targets for node in target.built.part.nodes}
        self._operators = {
            one.state.name: one
            for target in targets
            for one in target.built.operators
            if isinstance(one, StatefulOperator) and one.state.name == graph.state_names.get(one.node)
        }
        self._shared: dict[str, dict[str, Any]] = {}  # by step, the values that every task gets
        self._numbers = count()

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
                    yield from self._pending(self._named(entry[5]), entry[1], [entry])
            elif step in edges and table == 'waiting':
                yield from self._pending(self._first_node(origin), edges[step], values.values())

    def _convert_partitioned(self, store: Store) -> Answers:
        """Takes a query out of the store, if either job runs it in several parts."""
        for step, operator in self._operators.items():
            state: Any = store.steps[step] if operator.node.kind == 'sql' else None
            if state is not None and (state.role is not None or len(self._targets) > 1):
                from .query_conversion import convert_query

                del store.steps[step]
                if state.has_view:  # otherwise the task has stored nothing, or the saved job had no query
                    self._shared[step] = {}
                    yield from convert_query(state, self._targets)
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
        step, portable = operator.state.name, self._portable(operator.node)
        shared = self._shared.setdefault(step, {})
        if table == TASK:
            for name in {'started', 'ended'}.intersection(values) if isinstance(operator, Clock) else ():
                values[name] = frozenset(map(self._input, values[name]))
            portable.merge(shared, values)
            return
        if isinstance(operator, Clock) and table == 'splits':
            values = self._splits(operator, values)
        if isinstance(operator, LatestJoin) and table == 'newest':
            yield from self._target_of[operator.node].route(step, 'latest', operator.take_regrouped(values).items())
        if table == 'waiting':
            values = {key: self._moved(entry) for key, entry in values.items()}
        entries = (portable.entry(table, key, value) for key, value in values.items())
        yield from self._target_of[operator.node].route(step, table, entries)

    def _splits(self, clock: Clock, splits: dict[Any, Any]) -> dict[Any, Any]:
        """A sole split has another id if only one plan reads its source in the clock's part. The watermark suffices."""
        return {
            (self._input(index), self._renamed.get(name, name), *route): split
            for (index, name, *route), split in splits.items()
            if (self._input(index) in (*clock.tracked, NO_FILE) if clock.tracked else (index, name) == WHOLE_STREAM)
        }

    def _moved(self, entry: tuple[Any, ...]) -> tuple[Any, ...]:
        """A record that waits at a waypoint names its input and split."""
        if not isinstance(entry[6], tuple):
            return entry
        index, name, *rest = entry[6]
        return *entry[:6], (self._input(index), self._renamed.get(name, name), *rest)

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
        if node is None:
            return
        name, stamp = self._graph.state_names.get(node, self._graph.names[node]), self._portable(node).stamp
        if node.is_keyed and (name in self._dropped or node.was in self._dropped):  # its key may have changed
            entries = list(entries)
            keys, records = (one[3] for one in entries), (one[4] for one in entries)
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
        """None if the state of the step is dropped."""
        graph = self._graph
        for node in graph.nodes:
            if node.inputs and name in (graph.state_names.get(node, graph.names[node]), node.was):
                return node
        if name in self._dropped:
            return None
        raise IncompatibleStateError(name, 'records are waiting for this step, which has been removed or renamed')

    def _check_new(self, step: str, node: Node) -> None:
        graph = self._graph
        sources = [{graph.names[one] for one in graph.sources if one in graph.upstream(side)} for side in node.inputs]
        has_ended = [names.issubset(self._exhausted) for names in sources]
        if any(has_ended) and not all(has_ended):
            raise IncompatibleStateError(step, 'it would start empty, and one of its inputs has been read to its end')


def _tables(store: Store) -> Iterator[tuple[str, Any, dict[Any, Any]]]:
    for changes in store.snapshot():
        for step, (_, tables) in changes.items():
            for table, (values, _) in tables.items():
                yield step, table, values
