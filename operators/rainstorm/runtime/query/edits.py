"""Switches a running query to its edited text, for `rainstorm update --from-now`.

Suppose that an hourly sum is edited at 10:20. The input is not read again, so the old plan must finish that hour:

    10:20   `apply` switches to a plan that runs both *versions*. Only the old one emits results.
    11:00   `next_limit` returns this watermark. The query flushes up to it, so the old version emits its last window.
            `retire` then removes that version, and the new one emits from here on.

A *binding* is a plan with the schemas of its tables, and its *handover* lists the old versions. A *transition* says
which *stores* (tables of state) carry over; `pending_edit.py` obtains it. A *flush* brings the results up to date.

1. The job stores the edited query, and the binding with which its log began. The task restores its state with the
   bindings in its log, and switches before it takes the next batch. The switch is part of that batch's commit.
2. The engine's check and the task make the same decision, each on the state that it has restored.
3. Rows that only the running plan can process are flushed first. If that must wait, so does the switch.
4. While an earlier version runs, the columns that it reads keep their types, because it cannot be compiled again.
5. The reading part of a partitioned query decides for all parts, and switches between two rounds (`parts.py`).
"""

from __future__ import annotations

from ..._dataclass import replace
from ...sql.api import ADDED, DROPPED, Handover, Obstacle, with_kept_slots
from ..context import UnsupportedError
from .edit_report import report_edit
from .moved_sides import move_sides
from .pending_edit import WAITING_FOR_TABLE, WAITING_ROWS, PendingEdit, input_sides
from .plan_switch import PlanSwitch
from .typed_tables import refusing

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from typing import Any

    from ...sql.api import PartView, Plan, Transition
    from .binding import Binding
    from .step import QueryOperator


class Edits:
    """`edited` is the binding that the job has stored."""

    def __init__(self, query: QueryOperator, edited: Binding) -> None:
        self._query = query
        self._state = query.state
        self._revision = edited.revision
        self._all_tables = list(edited.lineage.tables)
        self.removed_clocks = edited.lineage.removed_clocks
        self._edit = PendingEdit(query, edited)
        self._is_postponed = False  # the switch waits for a flush (3)

    @property
    def is_pending(self) -> bool:
        return self._state.binding.revision < self._revision

    def lasting_side(self, side: int) -> int:
        """The number by which a dead letter names a table. Unlike its side, no edit changes it."""
        tables = self._query.node.tables
        return self._all_tables.index(tables[side].name) if self._all_tables and side < len(tables) else side

    def retried_side(self, number: int) -> int | None:
        """The inverse of `lasting_side`. None if the table has been removed."""
        if not self._all_tables:
            return number
        sides = {self.lasting_side(side): side for side in range(len(self._query.node.tables))}
        return sides.get(number)

    def running_number(self, output: int) -> int | None:
        """The number that an output has in the running plan. None if it is new, and the switch is still to come."""
        return self._edit.previous_outputs[output] if self.is_pending else output

    def fixed_columns(self, side: int) -> Collection[str]:
        """The columns of input number `side` whose types cannot widen now, because an earlier plan reads them (4)."""
        if self.is_pending:
            return self._query.columns(side)
        handover = self._state.binding.handover
        if handover is None or not handover.reads:
            return ()
        table = input_sides(self._query.node, handover.plan).index(side)
        return [column.name for column in handover.reads[table]]

    def report(self) -> dict[str, Any]:
        """What `apply` would do now, for the engine's check (2)."""
        return report_edit(self._query, self._edit)

    def apply(self) -> None:
        """Switches to the edited query if that is possible now. Call this before each batch, and after each flush."""
        state = self._state
        if not self.is_pending:
            return
        if self._is_postponed and (state.view.has_changed or self._query.has_parts):
            return  # the flush that the switch waits for is still to come, or its results are still leaving
        with refusing():
            if state.has_view:
                self._switch_or_postpone()
            elif state.binding.plan:  # the plan has not run yet, so there is no state to carry over
                state.begin_with(self._edit.compiled_binding())
            else:  # the query will be compiled once its columns are known
                state.begin_with(self._edit.revised_binding())

    def _switch_or_postpone(self) -> None:
        query = self._query
        edit = self._edit
        query.drain_parts()
        binding = edit.compiled_binding()
        views = edit.views(binding) if edit.dropped_names else []
        transition = edit.decide(binding, views)
        # The engine has checked the edit, but rows may have arrived since then.
        if transition.obstacles:
            raise self._refusal(transition.obstacles[0])
        if self._needs_flush(transition):
            self._postpone(transition)
            return
        if obstacle := edit.lost_future_rows(binding, transition):
            raise self._refusal(obstacle)
        self._switch(binding, transition)

    def _needs_flush(self, transition: Transition) -> bool:
        view = self._state.view
        if self._query.role is not None:  # (5)
            return view.has_changed
        return not transition.is_repair and view.has_new_rows(transition.needs_flush)

    def _postpone(self, transition: Transition) -> None:
        """Lets the running plan flush first (3), at once if it can. That flush calls `apply` again."""
        self._is_postponed = True
        if self._query.can_flush_early(within_transaction=transition.reloads or self._edit.changes_tables):
            self._query.flush(in_parts=False)
        elif transition.reloads:  # the files in lookup() would reach the old plan, which lacks their new columns
            raise self._refusal(WAITING_FOR_TABLE)
        elif self._edit.changes_tables:  # the old plan cannot take the next batch
            raise self._refusal(WAITING_ROWS)

    def _refusal(self, obstacle: Obstacle) -> UnsupportedError:
        return UnsupportedError(
            f'{self._query.name} cannot switch to its edited query, because {obstacle.problem}; {obstacle.remedy}, '
            'and run `rainstorm update --from-now` again'
        )

    def _switch(self, binding: Binding, transition: Transition) -> None:
        """Replaces the plan, and resets the task's records that were true only of the old one."""
        state = self._state
        old_plan = state.binding.plan
        assert old_plan is not None
        self._renumber()
        self._replace_plan(binding, transition)
        self._is_postponed = False

        # Probes are recorded calls of Python functions. An edited function need not repeat their results.
        if 'probes' in state.task.data and old_plan.functions != transition.handover.plan.functions:
            state.task.delete('probes')
        if transition.reloads:  # the files in lookup() are read again, so none counts as loaded
            state.task.put('complete versions', {})
        # A column without values usually takes the type of its first ones. A fixed column must keep its type (4).
        for side in range(len(binding.schemas)):
            empty = state.empty_paths(side, self.fixed_columns(side))
            state.keep_types(side, empty)

    def _replace_plan(self, binding: Binding, transition: Transition) -> None:
        """Moves the state to the edited plan, and adds the rows that follow from it (`sql/edit/replays.py`)."""
        handover = transition.handover
        retractions = [(*handover.insertion(writer), query) for query, writer in transition.retractions]
        emptied = [number for number, change in enumerate(transition.outputs) if change.action in (ADDED, DROPPED)]
        combined = self._with_handover(binding, handover, transition.origins)
        switch = PlanSwitch(combined, transition.origins, transition.reshaped, retractions, transition.seeds, emptied)
        self._query.switch_plan(switch)

    def _with_handover(self, binding: Binding, handover: Handover, origins: Mapping[str, str]) -> Binding:
        running = self._state.binding.plan
        assert running is not None
        combined = binding.with_handover(handover)
        if self._query.role is None:
            return combined
        return replace(combined, plan=with_kept_slots(handover, running, origins))

    def _renumber(self) -> None:
        """Moves what the task has stored by the number of a table or an output."""
        state = self._state
        if self._edit.changes_tables:
            graph = self._query.context.graph
            move_sides(state, self._edit.previous_sides, [graph.names[source] for source in graph.sources])
        if counts := state.task.data.get('null keys'):
            kept = {old: new for new, old in enumerate(self._edit.previous_outputs)}
            moved = {(kept[old], key): count for (old, key), count in counts.items() if old in kept}
            state.task.put('null keys', moved)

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
        """Removes the versions that have finished. Call this once the results of a flush have left."""
        binding = self._state.binding
        view = self._state.view
        if binding.handover is None:
            return
        assert binding.plan is not None
        remaining = _without_finished(binding.handover, binding.plan, view)
        if remaining is None:
            return
        # Each store keeps its rows, except for the plan's last. That one holds only results, which have left.
        origins = {store.name: store.name for store in (*remaining.plan.stores[:-1], *remaining.stores)}
        smaller = self._with_handover(replace(binding, generation=binding.generation + 1), remaining, origins)
        self._query.switch_plan(PlanSwitch(smaller, origins))


def _without_finished(handover: Handover, plan: Plan, view: PartView) -> Handover | None:
    """The handover without its finished parts, or None if it should stay as it is. `view` runs `plan`.

    Besides versions, it has two kinds of filter, so that no window is emitted twice or incomplete. A *span* has the
    start times of the sessions that a version may emit, and a *skip* has the windows that it must leave out.
    """

    def has_flushed(tables: Sequence[int], watermark: int) -> bool:
        return view.has_reached(tables, watermark, is_flushed=True)

    finished_spans = []
    for span in handover.spans:
        # No further session can begin in it, and none is still open.
        if has_flushed(span.tables, span.due) and not view.has_rows(span.awaited_query(plan)):
            finished_spans.append(span)

    finished_sessions = {span.emitted for span in finished_spans}
    finished_versions = []
    for version in handover.versions:
        has_open_sessions = version.session and version.session not in finished_sessions
        if has_flushed(version.tables, version.until) and not has_open_sessions:
            finished_versions.append(version)

    finished_skips = [skip for skip in handover.skips if has_flushed(skip.tables, skip.until)]
    # Each change of plan copies the stores, so finished skips wait to be removed together with a version.
    if finished_versions or finished_spans or (finished_skips and not handover.versions):
        return handover.without(finished_versions, finished_spans, finished_skips)
    return None
