"""Recognizes an edit that changes only the columns in a schema file.

The job then keeps its stored plan, with which its log began, and `Binding.converted` says what the state is to become.
Whether it can is decided on the state itself (`runtime/query/schema_change.py`).
"""

from __future__ import annotations

from .._dataclass import replace
from ..sql.api import SqlError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..graph.query import Query
    from ..runtime.query.binding import Binding


def depends_on_schema(node: Query, stored: Binding, earlier: Mapping[Query, Binding]) -> bool:
    """Whether a schema file gives the query its columns, directly or through one of the `earlier` queries."""
    converted = [query for query, binding in earlier.items() if binding.converted]
    has_listed_table = any(table.listed_columns or table.origin in converted for table in node.tables)
    return stored.plan is not None and (has_listed_table or bool(stored.converted))


def converted_binding(node: Query, stored: Binding, edited: Binding, head: Mapping[str, Any]) -> Binding | None:
    """What to store if the task is to convert its state. With None, the engine compares the two plans.

    Raises:
        SqlError: The plans are equal, but the state has since been converted and cannot return.
    """
    from ..runtime.query.schema_obstacles import column_changes, obstacle_in_plans

    present = stored.latest().plan
    if present is None or stored.plan is None or edited.plan is None:
        return None
    is_stored_plan = edited.plan.fingerprint == stored.plan.fingerprint
    if is_stored_plan and not (stored.converted or column_changes(present, edited.plan)):
        return None
    has_same_spelling = present.spellings == edited.plan.spellings
    is_first_schema = stored.untyped == node.untyped_digest_without_schema and has_same_spelling
    is_reworded = bool(stored.converted) and 'edit' not in head and _runs_alike(stored.latest(), edited)
    if stored.untyped != edited.untyped and not (is_first_schema or is_reworded):
        if is_stored_plan and stored.converted and 'edit' not in head:
            raise SqlError('its state has wider types than the schema file; restore them, or start over with --restart')
        return None
    # An edit from now on has other ways to continue, and a restore from a savepoint asks for no report.
    is_judged_later = head.get('checksState') and 'edit' not in head
    if not is_judged_later:
        if head.get('mayPartition') or obstacle_in_plans(node, edited.schemas, present, edited.plan):
            return None
    return replace(stored, untyped=edited.untyped, converted=edited.encode())


def _runs_alike(present: Binding, edited: Binding) -> bool:
    """Whether the text of the query has changed without any effect, as with a new comment."""
    assert present.plan is not None and edited.plan is not None
    has_same_inputs = present.plan.to_json()['inputs'] == edited.plan.to_json()['inputs']
    has_same_lateness = present.lateness == edited.lateness
    return has_same_inputs and has_same_lateness and present.plan.fingerprint == edited.plan.fingerprint
