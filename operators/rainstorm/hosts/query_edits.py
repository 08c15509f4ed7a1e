"""Numbers the edits of a stored query, for `rainstorm update --from-now` (`runtime/query/edits.py`)."""

from __future__ import annotations

from .._dataclass import replace
from ..runtime.query.binding import Binding, Origin

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


def as_next_revision(stored: Binding, edited: Binding, digest: str, dropped: Sequence[str]) -> Binding:
    """`digest` is that of the stored query, and `dropped` has the names after --drop-state."""
    revision = stored.revision + 1
    origin = stored.origin or Origin(stored.encode(), stored.signature(digest), {}, {})
    columns = {table: dict(read) for table, read in origin.columns.items()}
    plan = stored.latest().plan
    for spec in plan.inputs if plan else ():
        columns.setdefault(spec.name, {}).update(spec.columns)
    origin = replace(origin, dropped={**origin.dropped, **dict.fromkeys(dropped, revision)}, columns=columns)
    return replace(edited, revision=revision, origin=origin)


def is_same_edit(stored: Binding, compiled: Binding) -> bool:
    """Whether a query that has been edited from now on has only got another text for its plan."""
    if stored.plan is None or compiled.plan is None:
        return False
    return stored.revision > 0 and stored.plan.fingerprint == compiled.plan.fingerprint


def with_earlier_columns(binding: Binding) -> Binding:
    """For the sources, which must still send the columns with which an earlier version may finish its windows."""
    if binding.origin is None or binding.plan is None:
        return binding
    earlier = binding.origin.columns
    inputs = [replace(spec, columns={**earlier.get(spec.name, {}), **spec.columns}) for spec in binding.plan.inputs]
    return replace(binding, plan=replace(binding.plan, inputs=inputs))
