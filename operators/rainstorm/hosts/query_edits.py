"""Numbers the edits of a stored query, for `rainstorm update --from-now` (`runtime/query/edits.py`)."""

from __future__ import annotations

from .._dataclass import replace
from ..runtime.query.binding import OLD_WINDOWS, Binding, Origin
from ..runtime.query.other_library import compiles_alike

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from ..graph.query import Query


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


def correctable_revisions(node: Query, stored: Binding, edited: Binding, dropped: Sequence[str]) -> int:
    """The value of `Binding.correctable` for the revision after `stored`."""
    from ..sql.api import is_correction

    if stored.plan is None or edited.plan is None:
        return 0
    keeps_state = all(name.startswith(OLD_WINDOWS) for name in dropped)
    corrects = keeps_state and is_correction(stored.plan, edited.plan, edited.repair) and compiles_alike(node, stored)
    return stored.correctable + 1 if edited.has_plan_of(stored) or corrects else 0


def is_same_edit(stored: Binding, compiled: Binding) -> bool:
    """Whether a query that has been edited from now on has only got another text for its plan."""
    return stored.revision > 0 and compiled.has_plan_of(stored)


def with_earlier_columns(binding: Binding) -> Binding:
    """For the sources, which must still send the columns with which an earlier version may finish its windows."""
    if binding.origin is None or binding.plan is None:
        return binding
    earlier = binding.origin.columns
    inputs = [replace(spec, columns={**earlier.get(spec.name, {}), **spec.columns}) for spec in binding.plan.inputs]
    return replace(binding, plan=replace(binding.plan, inputs=inputs))
