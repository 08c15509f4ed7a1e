"""Continues a query that another version of DuckDB has compiled. `sql/edit/other_library.py` has the rules."""

from __future__ import annotations

from ...sql.api import Handover, SqlError, UpgradeError, library_version
from .planning import compile_final

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ...graph.query import Query
    from ...sql.api import Plan
    from .binding import Binding

_EDIT = '`rainstorm update JOB --from-now --keep-state` keeps the state if its values still mean the same.'


def library_problem(node: Query, plan: Plan | None) -> str | None:
    """Why this library cannot run a stored plan as it is."""
    if plan is None or plan.version == library_version():
        return None
    from ...sql.api import statement_problem

    return statement_problem(plan, node.python_functions)


def runnable_plan(node: Query, binding: Binding) -> Plan:
    """The plan of a binding for the query's present text, or an equivalent one. Raises UpgradeError."""
    stored = binding.plan
    assert stored is not None
    problem = library_problem(node, stored)
    if problem is None:
        return stored
    from ...sql.api import with_new_statements

    running = binding.handover or Handover(stored)
    try:
        plan = with_new_statements(stored, running, compile_final(node, binding.schemas, running.plan))
    except SqlError as error:
        problem = f'it no longer compiles ({error.problem})'
        raise UpgradeError(stored.version, problem, f'After you have corrected the query, {_EDIT}') from None
    if plan is None or library_problem(node, plan):
        raise UpgradeError(stored.version, f'{problem}, and the new plan has other state', _EDIT)
    return plan
