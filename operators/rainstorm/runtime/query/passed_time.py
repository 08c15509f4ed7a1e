"""Moves the watermark of a table that is the result of an earlier query (`sql/compile/passed_time.py`).

Suppose that one query counts by minute, and the next sums those counts by hour. Once the first has passed 13:00, no
later result of it can start before 13:00, so the second can close that hour. Such a lower bound on a column of future
results is a *floor*.

All queries of a file run in one task, and settle in their order. The later one reads the earlier one's stored progress,
so nothing more is logged, and a recovery finds the same watermark.
"""

from __future__ import annotations

from typing import cast

from ..._warnings import WarningText, warning
from ...graph.graph import reachable
from ...graph.nodes import Map, keeps_records
from ...graph.query import ROWS, Query
from ...sql.api import outline_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from ...graph.nodes import Node
    from ...graph.query import TableInput
    from ...sql.api import Plan, Table
    from ..context import Context
    from .schema import Schema
    from .state import ViewState


def passed_floors(node: Query, table: TableInput, schema: Schema, columns: Mapping[str, str]) -> dict[str, list[str]]:
    """Those floors of the earlier query that hold for the table, whose declared `columns` may have other types."""
    earlier = table.node
    while isinstance(earlier, Map) and keeps_records(earlier):
        earlier = earlier.inputs[0]
    # A floor such as the start of a day means another time in another zone.
    if not isinstance(earlier, Query) or earlier.time_zone != node.time_zone or schema.form != ROWS or table.key:
        return {}
    types = schema.columns or {}
    return {name: bounds for name, bounds in (schema.floors or {}).items() if columns[name] == types[name]}


def lost_time_warnings(node: Query, tables: Mapping[str, Table], plan: Plan) -> list[WarningText]:
    """Warns of windows that never close, because the watermark of an earlier query does not reach them."""
    outline = outline_of(node.text)
    if plan.append_only or not outline.has_windows or any(spec.is_timed or spec.floors for spec in plan.inputs):
        return []
    warnings = []
    for table in node.tables:
        known = tables[table.name]
        earlier = [step for step in reachable([table.node], lambda step: step.inputs) if isinstance(step, Query)]
        is_timed = any(map(_has_timed_table, earlier))
        if is_timed and known.followed and not (known.changing or known.floors):
            warnings.append(warning('EVENT_TIME_NOT_PASSED', table=table.name))
    return warnings


def take_watermarks(context: Context, node: Query, state: ViewState) -> None:
    """Call this once the query has absorbed all that earlier queries have emitted."""
    plan = state.binding.plan
    if plan is None:
        return
    for spec in plan.inputs:
        if spec.floors:
            table = next(table for table in node.tables if table.name == spec.name)
            earlier = _state_of(context, table.origin)
            if earlier.has_view:
                state.view.follow_results(spec.name, earlier.view, spec.floors)


def relies_on_passed_time(context: Context, node: Query) -> bool:
    """Whether this query or a later one frees state by a watermark that it has taken over."""
    consumers = context.graph.consumers
    for step in reachable([node], lambda step: [consumer for consumer, _ in consumers[step]]):
        plan = _state_of(context, step).binding.plan if isinstance(step, Query) else None
        if plan is not None and plan.reads_passed_time:
            return True
    return False


def _state_of(context: Context, query: Node) -> ViewState:
    return cast('ViewState', context.store.steps[context.graph.state_names[query]])


def _has_timed_table(query: Query) -> bool:
    return any(reference.time for reference in outline_of(query.text).references)
