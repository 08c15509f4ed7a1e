"""Gives the state of a query another plan, as `edits.py` has decided.

The decision is plain data, because the reading part of a partitioned query sends it to the other parts (`parts.py`).
"""

from __future__ import annotations

from ..._dataclass import dataclass, field
from ...sql.api import MERGE, Handover, Seed
from .binding import Binding
from .consumers import output_operators
from .sink_keys import TABLE_PREFIX

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from .step import QueryOperator


@dataclass(frozen=True)
class PlanSwitch:
    """`origins` and `reshaped` are those of a `Transition`.

    Attributes:
        retractions: Each has a store, a query for the rows that it gets, and a query over the old state, whose result
            the first one reads (`sql/edit/replays.py`).
        seeds: The members of each `Seed`.
        emptied: The outputs that start empty.
    """

    binding: Binding
    origins: Mapping[str, str] = field(default_factory=dict)
    reshaped: Mapping[str, Sequence[int | None]] = field(default_factory=dict)
    retractions: Sequence[Sequence[str]] = ()
    seeds: Sequence[Sequence[Any]] = ()
    emptied: Sequence[int] = ()

    def to_json(self) -> dict[str, Any]:
        return {**vars(self), 'binding': self.binding.encode()}

    @staticmethod
    def from_json(data: Mapping[str, Any], tables: Sequence[str]) -> PlanSwitch:
        return PlanSwitch(**{**data, 'binding': Binding.decode(data['binding'], tables)})

    def apply(self, query: QueryOperator) -> None:
        state = query.state
        retractions = [retraction for retraction in self.retractions if state.view.computes(retraction[2])]
        old_results = [state.view.export(old) for _, _, old in retractions]
        state.replace_plan(self.binding, self.origins, self.reshaped)
        state.view.fill_constants(self.origins)
        for (store, rows, _), exported in zip(retractions, old_results):
            state.view.seed(*state.view.insertion(store, rows), exported)
        assert self.binding.plan is not None
        handover = self.binding.handover or Handover(self.binding.plan)
        for members in self.seeds:
            store, rows = handover.insertion(Seed(*members).writer(handover.plan))
            if state.view.computes(rows):
                state.view.seed(*state.view.insertion(store, rows))
        query.forget_results()
        if query.role in (None, MERGE):
            for output in self.emptied:
                _forget_keys(query, output)


def _forget_keys(query: QueryOperator, output: int) -> None:
    """Clears the keys that an output has written. It starts empty, so writing one again is no duplicate."""
    state = query.state
    names = query.context.graph.names
    consumers = output_operators(query)[output].outputs
    prefixes = tuple(f'{TABLE_PREFIX}{names[sink.node]} by ' for sink, _ in consumers)
    for name, table in list(state.tables.items()):
        if str(name).startswith(prefixes):
            table.clear()
    if counts := state.task.data.get('null keys'):
        state.task.put('null keys', {key: count for key, count in counts.items() if key[0] != output})
