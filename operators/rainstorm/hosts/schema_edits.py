"""Decides whether a query can continue with an edited schema file, by converting its state.

The job then keeps its stored plan, with which its log began, and the task converts the state before its next batch.
That must not fail, so anything doubtful is left to a rebuild. `Binding.converted` says what the state has become.
"""

from __future__ import annotations

from .._dataclass import replace
from ..graph.graph import reachable
from ..graph.query import Query
from ..runtime.query.binding import Binding
from ..sql.api import SqlError, can_convert

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..graph.graph import Graph
    from ..sql.api import Plan


def has_closed_tables(binding: Binding) -> bool:
    return binding.plan is not None and any(spec.is_closed for spec in binding.plan.inputs)


def converted_binding(
    graph: Graph, node: Query, stored: Binding, edited: Binding, head: Mapping[str, Any]
) -> Binding | None:
    """What to store if the task is to convert its state. With None, the engine compares the two plans.

    Raises:
        SqlError: The plans are equal, but the state has since been converted and cannot return.
    """
    present = Binding.decode(stored.converted).plan if stored.converted else stored.plan
    if present is None or stored.plan is None or edited.plan is None:
        return None
    is_stored_plan = edited.plan.fingerprint == stored.plan.fingerprint
    if is_stored_plan and not stored.converted:
        return None
    later = reachable([node], lambda step: [consumer for consumer, _ in graph.consumers[step]])
    is_alone = not head.get('mayPartition') and sum(isinstance(step, Query) for step in later) == 1
    if is_alone and stored.untyped == edited.untyped and _keeps_values(node, present, edited.plan):
        return replace(stored, converted=edited.encode())
    if is_stored_plan and 'edit' not in head:
        raise SqlError('its state has wider types than the schema file; restore them, or start over with --restart')
    return None


def _keeps_values(node: Query, old: Plan, new: Plan) -> bool:
    if old.used != new.used:  # the sources send only the columns of the stored plan
        return False
    if old.fingerprint == new.fingerprint:
        return True
    for before, after in zip(old.each_output(), new.each_output()):
        if any(before.columns[name] != after.columns.get(name) for name in before.key or ()):
            return False
    has_state = any(operator.state != 'none' for operator in old.operators)
    return can_convert(node.text, old, new, only_numbers=has_state)
