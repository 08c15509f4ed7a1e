"""Decides an edit of a query that another version of DuckDB may have compiled.

With --keep-state, users vouch for the expressions that they have edited. But this library may compile the others
differently too, as 2.0.1 does with `fmod()`. A group could then split, or a change retract a row that was never sent.

1. If this library compiles the earlier text to the running plan, the edit is decided as usual.
2. Otherwise --keep-state does not count while the running plan still works here. The edit must be exact without it.
3. If that plan does not work here, --keep-state is the way out of a refusal. It must not change what retracts a row.
4. Nothing may run a plan that does not work here, neither to retract its results nor to finish its windows.
5. State that may depend on changed rules of a time zone needs --keep-state.
"""

from __future__ import annotations

from ..._dataclass import replace
from ...sql.api import (
    IF_POSSIBLE,
    Obstacle,
    SqlError,
    Transition,
    as_repair,
    library_version,
    repair_or_switch,
    retracts_alike,
    statement_problem,
    with_new_statements,
)
from .other_library import before_edit, compiles_alike, is_later, zone_problem
from .planning import compile_final

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ...graph.query import Query
    from ...sql.api import Edit
    from .binding import Binding
    from .state import ViewState

_RESTART = 'run it with --restart to read the input again'


class LibraryEdit:
    """`edited` is the binding that the job has stored."""

    def __init__(self, node: Query, state: ViewState, edited: Binding, edit: Edit) -> None:
        self._node = node
        self._state = state
        self._running = state.binding
        self._edited = edited
        self._edit = edit
        self._version = edit.running.plan.version

    def transition(self, is_correction: bool) -> Transition:
        """The compiler has checked a correction of a partitioned query (`corrections.py`)."""
        edit = self._edit
        declared = self._edited.repair
        is_declared_here = declared and self._edited.plan and self._edited.plan.version == library_version()
        if not is_declared_here and (problem := zone_problem(self._node, self._running)):  # (5)
            return self._refusal(problem, f'pass --keep-state if that affects none of its rows, or {_RESTART}')
        if is_correction:
            return as_repair(edit)
        if self._version == library_version():
            return repair_or_switch(edit, declared)

        assert self._running.plan is not None
        is_alike = self._keeps_outputs and compiles_alike(self._node, self._running)
        if statement_problem(self._running.plan, self._node.python_functions):
            return self._without_old_plan(self._with_substitute())
        if is_alike:  # (1)
            return repair_or_switch(edit, declared)
        return self._without_old_plan(None) if is_later(self._version) else self._exact()

    @property
    def _keeps_outputs(self) -> bool:
        """Otherwise the earlier text does not fit the sinks, and so cannot be compiled."""
        return list(self._edit.previous) == list(range(len(self._edit.running.plan.each_output())))

    def _exact(self) -> Transition:
        """Rule 2."""
        transition = repair_or_switch(self._edit, '')
        would_repair = not transition.is_repair and repair_or_switch(self._edit, IF_POSSIBLE).is_repair
        keeps_failure = self._edited.repair == IF_POSSIBLE and transition.handover.versions
        if would_repair and (transition.obstacles or keeps_failure):
            return replace(transition, obstacles=[self._other_compiler()])
        if transition.obstacles and self._keeps_outputs:
            return replace(transition, obstacles=[*transition.obstacles, self._other_compiler()])
        return transition

    def _other_compiler(self) -> Obstacle:
        compiles = 'compiles'
        remedy = 'first spell out their earlier meaning, as `rainstorm help upgrading` shows'
        if before_edit(self._node, self._running) is None:
            compiles = 'may compile'
            remedy = 'first run `rainstorm update JOB` with the unedited query'
        problem = f'DuckDB {library_version()} {compiles} the running query differently, so unedited parts could change'
        return Obstacle(problem, f'use DuckDB {self._version} until the edited job has read a record, or {remedy}')

    def _with_substitute(self) -> Edit | None:
        """The edit of the plan that has run in place of the stored one (`runnable_plan`), if there is one."""
        earlier = before_edit(self._node, self._running)
        if earlier is None or is_later(self._version) or not self._keeps_outputs:
            return None
        assert self._running.plan is not None
        running = self._edit.running
        try:
            compiled = compile_final(earlier, self._running.schemas, running.plan)
        except SqlError:  # the edit corrects that
            return None
        plan = with_new_statements(self._running.plan, running, compiled)
        if plan is None or statement_problem(plan, self._node.python_functions):
            return None
        return replace(self._edit, running=replace(running, plan=compiled))

    def _without_old_plan(self, substituted: Edit | None) -> Transition:
        """Rules 3 and 4. The view of the running plan cannot flush, even if a substitute gives its results."""
        edit = substituted or self._edit
        transition = repair_or_switch(edit, self._edited.repair)
        if transition.obstacles:
            return transition
        if transition.is_repair:
            is_exact = substituted is not None or retracts_alike(edit.running.plan, edit.plan)
        else:
            runs_old_plan = transition.retractions or transition.handover.versions
            must_flush = self._state.view.has_new_rows(transition.needs_flush)
            is_exact = not must_flush and (substituted is not None or not runs_old_plan)
        if is_exact:
            return transition
        problem = f'DuckDB {library_version()} cannot repeat the results of the running query, as this edit would need'
        return self._refusal(problem, f'resume it with DuckDB {self._version}, or {_RESTART}')

    def _refusal(self, problem: str, remedy: str) -> Transition:
        return Transition(self._edit.running, obstacles=[Obstacle(problem, remedy)])
