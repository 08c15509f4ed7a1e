"""Decides whether a partitioned query can take an edit without moving a row to another task.

Each row of a *store*, a table of state, hashes to a *slot*, which one task owns (`compile/partitioning.py`).
A store that keeps its rows must therefore keep their slots. One that begins empty may have any.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence

from ..._dataclass import replace
from ..._patterns import lazy_pattern
from ..plan import Plan
from .handover import Handover
from .held_calls import calls
from .store_graph import StoreGraph
from .transition import Obstacle, Transition

IN_ONE_TASK = (
    'first move it to one task with `rainstorm savepoint` and `rainstorm run --from` without --tasks or `tasksMax`'
)
# Quoted text comes first, so that a user's string is never taken for a column.
_COLUMN = lazy_pattern(r"""'[^']*'|"[^"]*"|\bc(\d+)\b""")


def obstacles_in_slots(
    running: Plan, transition: Transition, in_layout: Callable[[Plan, Transition], str | None] | None = None
) -> list[Obstacle]:
    """`running` has the stores of all versions that run. `in_layout` judges a plan with exchanges."""
    problem = (in_layout or _problem_in_slots)(running, transition) or _problem(running, transition)
    return [Obstacle(f'its query is partitioned among several tasks, and {problem}', IN_ONE_TASK)] if problem else []


def _problem_in_slots(running: Plan, transition: Transition) -> str | None:
    edited = transition.handover.plan
    if edited.exchanges is not None:
        return 'would need further stages'
    if edited.partitioning is None:
        return f'would need a single one, because {edited.obstacle}'
    graph = StoreGraph.of(edited)
    for store in graph.stores.keys() & transition.origins.keys():
        if _slot(edited, store, transition.reshaped.get(store)) != _slot(running, transition.origins[store]):
            return 'the state that it keeps would be partitioned by another key'
    return None


def _problem(running: Plan, transition: Transition) -> str | None:
    edited = transition.handover.plan
    graph = StoreGraph.of(edited)
    # The reading part ends a handover, but only the keyed tasks know when the last old session has closed.
    if any(session.extents not in transition.origins for session in graph.sessions(graph.stores)):
        return 'the edit changes its sessions'
    for function, code in running.functions.items():
        is_called_later = any(calls(statement.query, function) for statement in running.statements)
        if is_called_later and edited.functions.get(function) != code:
            return f'the rows on their way to those need the function {function} as it was'
    return None


def _slot(plan: Plan, store: str, old_positions: Sequence[int | None] | None = None) -> str | None:
    assert plan.partitioning is not None
    if store not in plan.partitioning.stores:
        return None
    types = next(layout.types for layout in plan.stores if layout.name == store)
    return described_slot(plan.partitioning.slots.get(store, ''), types, old_positions)


def described_slot(slot: str, types: Sequence[str], old_positions: Sequence[int | None] | None) -> str:
    """The expression for the slot of a store's rows, with the former position and the type of each column."""

    def described(found: re.Match[str]) -> str:
        if found[1] is None:
            return found[0]
        position = int(found[1])
        return f'c{old_positions[position] if old_positions else position}::{types[position]}'

    return _COLUMN.sub(described, slot)


def with_kept_slots(handover: Handover, running: Plan, origins: Mapping[str, str]) -> Plan:
    """The combined plan, in which the stores of earlier versions are partitioned as they are in `running`."""
    if running.exchanges is not None:  # it never has earlier versions
        return handover.combined()
    own = handover.plan.partitioning
    before = running.partitioning
    assert own is not None and before is not None
    earlier = [store.name for store in handover.stores if origins[store.name] in before.stores]
    slots = {store: before.slots[origins[store]] for store in earlier if origins[store] in before.slots}
    partitioning = replace(own, slots={**own.slots, **slots}, stores=[*earlier, *own.stores])
    return replace(handover.combined(), partitioning=partitioning, obstacle='')
