"""Applies `rainstorm update --from-now` to a running query. `sql/README.md` describes the method.

A *binding* is a query's plan with the schemas of its tables. `report` tells the user what an edit would do, and
`apply` switches to the edited binding, following a *transition* that says which state carries over. Windows that are
open at the switch may be finished by an earlier *version* of the plan. The *handover* lists such remains of earlier
plans, until `retire` removes them. So that two versions never emit the same window, it also has *skips*, the windows
that a version must leave out, and *spans*, the range of start times of the sessions that it may emit.

A `side` is the number of an input of the query, and a `table` is a position in `Plan.inputs`. They can differ, because
`late(t)` is a table of its own on the side of `t`.

1. The job stores the edited query, and the binding with which its log began. The task restores its state with the
   bindings in its log, and switches before it takes the next batch. The switch is part of that batch's commit.
2. The engine's check and the task make the same decision, each on the state that it has restored.
3. Rows that only the running plan can process are flushed first. If that must wait, so does the switch.
4. While an earlier version runs, the columns that it reads keep their types, because it cannot be compiled again.
"""

from __future__ import annotations

from dataclasses import asdict, replace

from ..._warnings import warn
from ...graph.fusion import FusedQuery
from ...graph.graph import reachable
from ...graph.query import Query
from ...graph.refusals import locating
from ...sql.api import (
    AT_POSITION,
    DROPPED,
    KEEP_STATE,
    UNDO,
    Edit,
    Handover,
    Obstacle,
    describe_views,
    plan_transition,
)
from ..chunk import END, NEVER
from ..clock import Clock
from ..context import UnsupportedError
from ..split_times import newest_of_all
from ..stamps import shown_time
from ..wrong_clocks import highest_outlier
from .planning import compile_final, tables_of
from .results import output_names, output_operators
from .sink_keys import TABLE_PREFIX
from .typed_tables import refusing

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from typing import Any

    from ...sql.api import Plan, ShownView, Transition
    from ..operator import Operator
    from .binding import Binding
    from .step import QueryOperator

# After --drop-state, it gives up the windows that rows from wrong clocks have opened.
FUTURE_ROWS = 'future-rows'


class Edits:
    """`edited` is the binding that the job has stored."""

    def __init__(self, query: QueryOperator, edited: Binding) -> None:
        self._query = query
        self._state = query.state
        self._edited = edited
        self._is_postponed = False  # the switch waits for a flush (3)

    @property
    def is_pending(self) -> bool:
        return self._state.binding.revision < self._edited.revision

    def fixed_columns(self, side: int) -> Collection[str]:
        """The columns of a table whose types cannot widen now, because an earlier plan reads them (4)."""
        binding = self._state.binding
        if self.is_pending:
            return self._query.columns(side)
        if binding.handover is None or not binding.handover.reads:
            return ()
        table = self._sides(binding.handover.plan).index(side)
        return [column.name for column in binding.handover.reads[table]]

    def _sides(self, plan: Plan) -> list[int]:
        """For each table of a plan, its number among the inputs of the query."""
        names = [table.name for table in self._query.node.tables]
        return [names.index(spec.late_of or spec.name) for spec in plan.inputs]

    def report(self) -> dict[str, Any]:
        """What `apply` would do now, for the `checked` frame."""
        query = self._query
        names = output_names(query)
        if self._state.binding.plan is None:
            unchanged: dict[str, list[str]] = {'added': [], 'removed': [], 'retyped': [], 'nulled': []}
            started = {'action': AT_POSITION, 'detail': 'the query has not begun', **unchanged}
            outputs = [{'name': name, **started} for name in names]
            return {'step': query.name, 'views': [], 'obstacles': [], 'outputs': outputs}
        with refusing():
            binding = self._compiled()
            views = self._views(binding)
            transition = self._decide(binding, views)
        written = [view for view in views if view.kind == 'view' and not isinstance(query.node, FusedQuery)]
        obstacles = [*transition.obstacles, *self._obstacles_around(transition)]
        if loss := self._lost_future_rows(binding, transition):
            remedy = f'pass --drop-state {FUTURE_ROWS} to give up only those rows'
            obstacles.append(Obstacle(f'the edited windows would lack {loss}', remedy))
        return {
            'step': query.name,
            'views': [_view_change(view, views, transition) for view in written],
            'obstacles': [asdict(obstacle) for obstacle in obstacles],
            'outputs': [asdict(output) for output in transition.outputs],
            'holdsCalls': self._state.holds_calls,
        }

    def apply(self) -> None:
        """Call this before each batch, and after each flush."""
        state = self._state
        query = self._query
        if not self.is_pending:
            return
        if self._is_postponed and (state.view.has_changed or query.has_parts):
            return  # the flush that the switch waits for is still to come, or its results are still leaving
        with refusing():
            if not state.has_view:
                state.begin_with(self._compiled() if state.binding.plan else self._revised())
                return
            query.drain_parts()
            binding = self._compiled()
            transition = self._decide(binding, self._views(binding) if self._dropped else [])
            _refuse(query.name, transition.obstacles)
            if state.view.has_new_rows(transition.needs_flush):  # (3)
                self._is_postponed = True
                if query.can_flush_early(within_transaction=transition.reloads):
                    query.flush(in_parts=False)  # which calls this method again
                elif transition.reloads:
                    _refuse(query.name, [_WAITING_FOR_TABLE])
                return
            if loss := self._lost_future_rows(binding, transition):  # they have arrived since the report
                warn(f'future rows of {query.name}', f'the edited windows of {query.name} lack {loss}')
            self._switch(binding, transition)

    def _revised(self) -> Binding:
        """The running binding, which may know wider types than the job does, under the number of the edit."""
        running = self._state.binding
        schemas = [own.extended_by(edited) for own, edited in zip(running.schemas, self._edited.schemas)]
        return replace(
            running,
            schemas=schemas,
            untyped=self._edited.untyped,
            revision=self._edited.revision,
            lateness=self._edited.lateness,
            generation=running.generation + 1,
            handover=None,
        )

    def _compiled(self) -> Binding:
        """The edited binding. It is compiled by the same rules as the job's plan, for which the sinks were prepared."""
        revised = self._revised()
        like = self._edited.plan or revised.plan
        with locating(self._query.node):
            return replace(revised, plan=compile_final(self._query.node, revised.schemas, like))

    @property
    def _dropped(self) -> list[str]:
        """The names after --drop-state in the edits that have not been applied."""
        assert self._edited.origin is not None
        applied = self._state.binding.revision
        return [name for name, revision in self._edited.origin.dropped.items() if revision > applied]

    def _views(self, binding: Binding) -> list[ShownView]:
        node = self._query.node
        names = output_names(self._query)
        assert binding.plan is not None
        return describe_views(node.text, tables_of(node, binding.schemas), node.python_functions, binding.plan, names)

    def _decide(self, binding: Binding, views: Sequence[ShownView]) -> Transition:
        """Gathers the facts about the edit and the input so far, from which `plan_transition` decides."""
        running = self._state.binding
        names = output_names(self._query)
        dropped = self._dropped
        assert running.plan is not None and binding.plan is not None
        named_views = [view for view in views if view.kind == 'view' and view.name in dropped]
        named_stores = []
        for view in named_views:
            named_stores += _stores_of(view)
        outputs = [view for view in views if view.kind == 'output']
        sides = self._sides(binding.plan)
        edit = Edit(
            running.handover or Handover(running.plan),
            binding.plan,
            names,
            followed=[binding.schemas[side].followed for side in sides],
            newest=[self._newest(table, side) for table, side in enumerate(sides)],
            lateness=list(zip(_lateness(running), _lateness(binding))),
            named=[number for number, name in enumerate(names) if name in dropped],
            covered=[number for number, view in enumerate(outputs) if _reads_any(view, named_views, views)],
            named_stores=named_stores,
        )
        return plan_transition(edit)

    def _newest(self, table: int, side: int) -> int | None:
        """The highest event time that has reached a table, or a clock before it."""
        own = self._state.view.newest_time(table)
        times = [NEVER if own is None else own]
        times += map(newest_of_all, self._clocks_before(side))
        newest = max(times)
        is_real_time = newest > -END // 2  # and not NEVER, plus or minus some lateness
        return newest if is_real_time else None

    def _clocks_before(self, side: int) -> list[Clock]:
        operators = _operators_before(self._query.upstream.get(side))
        return [operator for operator in operators if isinstance(operator, Clock)]

    def _lost_future_rows(self, binding: Binding, transition: Transition) -> str | None:
        """Describes the rows beyond the switch that only the old windows hold. Waiting for them could take years."""
        assert binding.plan is not None
        if FUTURE_ROWS in self._dropped:
            return None
        for table, side in enumerate(self._sides(binding.plan)):
            spec = binding.plan.inputs[table]
            if table not in transition.rewindowed or not spec.is_timed:
                continue
            times = [highest_outlier(self._state)]
            times += [highest_outlier(clock.state) for clock in self._clocks_before(side)]
            if max(times) > (self._newest(table, side) or NEVER):
                return f'the rows from wrong clocks that the job has read so far, up to {shown_time(max(times))}'
        return None

    def _obstacles_around(self, transition: Transition) -> list[Obstacle]:
        """The obstacles outside the plan: a later query that reads a changed output, or rows that await a lookup."""
        query = self._query
        graph = query.context.graph
        operators = output_operators(query)
        obstacles = []
        for number, change in enumerate(transition.outputs):
            later = reachable([operators[number].node], lambda node: [step for step, _ in graph.consumers[node]])
            readers = [node for node in later if isinstance(node, Query) and node is not query.node]
            if readers and change.action != KEEP_STATE:
                reader = graph.names[readers[0]]
                problem = f'the query {reader} reads the results of {change.name}, which the edit changes'
                obstacles.append(Obstacle(problem, f'make the change in {reader}, or {UNDO}'))
        if transition.reloads and not query.can_flush_early(within_transaction=True):
            obstacles.append(_WAITING_FOR_TABLE)
        return obstacles

    def _switch(self, binding: Binding, transition: Transition) -> None:
        state = self._state
        task = state.task
        running = state.binding.plan
        assert running is not None
        state.replace_plan(binding.with_handover(transition.handover), transition.origins)
        state.view.fill_constants(transition.origins)
        self._query.forget_results()
        self._is_postponed = False
        # Probes are recorded calls, which show whether a Python function still gives the same results.
        if 'probes' in task.data and running.functions != transition.handover.plan.functions:
            task.delete('probes')
        if transition.reloads:  # the files in lookup() are read again, so none counts as loaded
            task.put('complete versions', {})
        for side in range(len(binding.schemas)):  # their first values will be stored as text (4)
            state.note_absorbed(side, state.empty_paths(side, self.fixed_columns(side)), has_values=True)
        for number, change in enumerate(transition.outputs):
            if change.action == DROPPED:
                self._forget_keys(number)

    def _forget_keys(self, output: int) -> None:
        """The results of a dropped output replace those that its sinks hold."""
        state = self._state
        names = self._query.context.graph.names
        sinks = [names[sink.node] for sink, _ in output_operators(self._query)[output].outputs]
        for name, table in list(state.tables.items()):
            if any(str(name).startswith(f'{TABLE_PREFIX}{sink} by ') for sink in sinks):
                table.clear()
        if counts := state.task.data.get('null keys'):
            state.task.put('null keys', {key: count for key, count in counts.items() if key[0] != output})

    def next_limit(self) -> int | None:
        """The lowest watermark that has been reached, and at which an earlier version has finished its windows."""
        handover = self._state.binding.handover
        view = self._state.view
        if handover is None:
            return None
        reached = []
        for version in handover.versions:
            if not version.session and view.has_reached(version.tables, version.until):
                reached.append(version.until)
        return min(reached, default=None)

    def retire(self) -> None:
        """Call this once the results of a flush have left. It removes the versions that have finished."""
        binding = self._state.binding
        view = self._state.view
        if (handover := binding.handover) is None:
            return
        assert binding.plan is not None
        # `spans`, `versions` and `skips` collect only those that have finished.
        due = [span for span in handover.spans if view.has_reached(span.tables, span.due, is_flushed=True)]
        spans = [span for span in due if not view.has_rows(span.awaited_query(binding.plan))]
        finished_sessions = {span.emitted for span in spans}
        versions = []
        for version in handover.versions:
            has_open_sessions = version.session and version.session not in finished_sessions
            if view.has_reached(version.tables, version.until, is_flushed=True) and not has_open_sessions:
                versions.append(version)
        skips = [skip for skip in handover.skips if view.has_reached(skip.tables, skip.until, is_flushed=True)]
        # Each new plan copies the stores, so a skip that is over waits for a version to finish.
        if versions or spans or (skips and not handover.versions):
            rest = handover.without(versions, spans, skips)
            shorter = replace(binding, generation=binding.generation + 1).with_handover(rest)
            self._state.replace_plan(shorter, _same_stores(shorter.plan))
            self._query.forget_results()


_WAITING_FOR_TABLE = Obstacle(
    'a file in lookup() would be read again with other columns, while rows may be waiting for a lookup table',
    'keep the columns of that file, or wait for the first results if the job has just started',
)


def _refuse(name: str, obstacles: Sequence[Obstacle]) -> None:
    """The state may have changed since the engine checked the edit."""
    if obstacles:
        first = obstacles[0]
        raise UnsupportedError(
            f'{name} cannot switch to its edited query, because {first.problem}; {first.remedy}, '
            'and run `rainstorm update --from-now` again'
        )


def _lateness(binding: Binding) -> list[int | None]:
    assert binding.plan is not None
    return [binding.lateness.get(spec.name) if spec.late is None else spec.late for spec in binding.plan.inputs]


def _same_stores(plan: Plan | None) -> dict[str, str]:
    """Maps each store to itself. The last one holds only the results of a flush, which have left."""
    assert plan is not None
    return {store.name: store.name for store in plan.stores[:-1]}


def _operators_before(last: Operator | None) -> list[Operator]:
    """`last` and the operators that feed it, back to a clock or a query, whose output has times of its own."""
    found = [last] if last else []
    for operator in found:  # which grows meanwhile
        if not isinstance(operator, Clock) and not isinstance(operator.node, Query):
            found += [earlier for earlier in operator.upstream.values() if earlier not in found]
    return found


def _stores_of(view: ShownView) -> list[str]:
    """The names of the stores that hold a view's own state, without those of the tables that it reads."""
    stores = []
    for operator in view.operators:
        if not operator.name.startswith(('table ', 'lookup ')):
            stores += [store.name for store in operator.stores]
    return stores


def _reads_any(reader: ShownView, wanted: Sequence[ShownView], views: Sequence[ShownView]) -> bool:
    """Whether it reads one of the `wanted` views, directly or through others."""
    for view in views:
        is_read = view.kind == 'view' and view.name in reader.reads and view is not reader
        if is_read and (view in wanted or _reads_any(view, wanted, views)):
            return True
    return False


def _view_change(view: ShownView, views: Sequence[ShownView], transition: Transition) -> dict[str, str]:
    """A view whose state is not carried shares the fate of the outputs that read it."""
    stores = _stores_of(view)
    outputs = [shown for shown in views if shown.kind == 'output']
    changed = []
    for output, change in zip(outputs, transition.outputs):
        if change.action != KEEP_STATE and _reads_any(output, [view], views):
            changed.append(change)
    if not stores:
        return {'name': view.name, 'action': AT_POSITION if changed else KEEP_STATE, 'detail': 'it has no state'}
    # The view may still have changed: sum() and avg() keep the same state.
    if not changed or all(store in transition.origins for store in stores):
        return {'name': view.name, 'action': KEEP_STATE, 'detail': 'it keeps its state'}
    return {'name': view.name, 'action': changed[0].action, 'detail': changed[0].detail}
