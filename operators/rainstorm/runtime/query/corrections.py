"""Gives a part of a partitioned query a corrected plan at once.

An edit reaches the keyed tasks after the earlier rows (`parts.py`), so it cannot help them past a row that fails.
A *correction* therefore overtakes those rows: each part takes it from the job's binding before its next flush.

1. The compiler has decided which revisions the job's plan corrects (`hosts/query_edits.py`), so all parts agree.
2. Their stores, slots and results have the same layout. Rows from a part with either plan thus fit one with the other.
3. A corrected binding keeps its generation and revision. The usual switch follows, and brings the new ones.
4. Giving up the windows of an earlier version changes no layout either, so it counts as a correction.
"""

from __future__ import annotations

from ..._dataclass import replace
from ...sql.api import Handover, repaired, with_kept_slots

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .binding import Binding
    from .state import ViewState


def corrected(running: Binding, edited: Binding) -> Binding:
    assert running.plan is not None and edited.plan is not None
    handover, origins = repaired(running.handover or Handover(running.plan), edited.plan)
    if edited.gives_up_windows_of(running):
        handover = handover.giving_up([0])
    plan = with_kept_slots(handover, running.plan, origins)
    return replace(running.with_handover(handover), plan=plan, schemas=edited.schemas, corrected_by=edited.revision)


def correct(state: ViewState, edited: Binding) -> None:
    """Do not call this during a large flush."""
    binding = corrected(state.binding, edited)
    assert binding.plan is not None
    stores = [store.name for store in binding.plan.running_stores()]
    stores += [cut.store for cut in binding.plan.exchanges.cuts] if binding.plan.exchanges and state.role else []
    state.replace_plan(binding, dict(zip(stores, stores)))
