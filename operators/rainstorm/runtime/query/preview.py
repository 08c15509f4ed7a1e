"""The members of a compiled query that only `rainstorm plan` needs, and that are not stored with a job."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...graph.query import Query
from ...sql.api import describe_views
from .binding import Binding
from .declarations import guessed_types
from .planning import tables_of


def preview_members(node: Query, binding: Binding, output_names: Sequence[str]) -> dict[str, Any]:
    members: dict[str, Any] = dict(guessed_types(node, binding))
    plan = binding.plan
    # Finding the views takes further compilations, so it is left out unless the user has a cost to trace.
    if plan is None or not node.is_script or not any(operator.grows for operator in plan.operators):
        return members
    names = output_names or ['the result']
    views = describe_views(node.text, tables_of(node, binding.schemas), node.python_functions, plan, names)
    owners = {}
    for view in views:
        for operator in view.operators:
            owners[operator.position] = view.name
    members['operatorViews'] = [owners.get(position) for position in range(len(plan.operators))]
    return members
