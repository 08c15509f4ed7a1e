"""Keeps rejecting the rows that would fail an earlier version of a query, while that finishes its windows.

The edited plan guards only its own expressions (`compile/guards.py`). So the handover also gets the guard of each store
that an earlier version still fills. It is kept as a `Writer`, which knows how to read a batch with other columns.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..._dataclass import replace
from .handover import Handover
from .store_graph import Writer


def with_old_guards(running: Handover, handover: Handover, origins: Mapping[str, str]) -> Handover:
    """`origins` has, for each store of `handover` that starts with rows, its name in `running`."""
    tables = [spec.name for spec in running.plan.inputs]
    if tables != [spec.name for spec in handover.plan.inputs[: len(tables)]]:
        return handover  # the guards name the tables by their numbers
    guards = list(running.guards)
    for table, spec in enumerate(running.plan.inputs):
        guards += [Writer(guard.store, guard.exact, (), table, list(spec.columns)) for guard in spec.guards]
    own = {origins[store.name]: store.name for store in handover.stores if store.name in origins}
    names = {**{origin: store for store, origin in origins.items()}, **own}
    kept = [guard.renamed(names) for guard in guards if guard.store in own and names.keys() >= set(guard.reads)]
    return replace(handover, guards=kept)
