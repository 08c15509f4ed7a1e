"""Gives a table a *scanning* part, whose tasks absorb its batches in place of the part that has the query's input.

    scan (several tasks) -> read, or the whole query (one task)

A scanning task runs the table's insertions, so it parses, filters and pre-aggregates. It keeps no row: all go to an
`Outbox`, and the next part adds them to the stores that they are for.
"""

from __future__ import annotations

import json

from ..._dataclass import replace
from ..._sha256 import sha256
from ..plan import Input, Plan, StoreLayout
from .part_plans import Outbox, without_state


def scanned_input(plan: Plan, table: str) -> Input:
    return next(spec for spec in plan.inputs if spec.name == table)


def scanned_stores(plan: Plan, table: str) -> list[StoreLayout]:
    filled = {store for store, _ in scanned_input(plan, table).inserts}
    return [layout for layout in plan.stores if layout.name in filled]


def scan_outbox(plan: Plan, table: str) -> Outbox:
    return Outbox(scanned_stores(plan, table), slots={})


def scan_layout(plan: Plan, table: str) -> str:
    """Equal for two plans if the blocks of one fit the stores of the other."""
    stores = [(layout.name, layout.types) for layout in scanned_stores(plan, table)]
    return sha256(json.dumps(stores).encode()).hexdigest()[:16]


def scans_alike(old: Plan, new: Plan, table: str) -> bool:
    """Whether two plans make the same rows of a batch."""
    inserts = [[tuple(insert) for insert in scanned_input(plan, table).inserts] for plan in (old, new)]
    return inserts[0] == inserts[1] and scan_layout(old, table) == scan_layout(new, table)


def scan_plan(plan: Plan, table: str) -> Plan:
    outbox = scan_outbox(plan, table)
    inputs = []
    for spec in plan.inputs:
        inserts = [outbox.redirected(store, query) for store, query in spec.inserts] if spec.name == table else []
        inputs.append(replace(without_state(plan, spec), inserts=inserts))
    return replace(
        plan,
        inputs=inputs,
        stores=[replace(plan.stores[-1], types=outbox.types, merge=None)],
        statements=[],
        waits_for=[],
        order='',
        outputs=[],
        late_counts={},
        has_clock=False,
    )
