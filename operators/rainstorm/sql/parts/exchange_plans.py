"""Gives each part of a query with exchanges (`plan_exchanges.py`) its plan.

A part has its own stores, and runs the statements that read them. Rows for the store of a later part go to its
`Outbox` instead, which takes the place of its results. Only the merging part has the real ones.
"""

from __future__ import annotations

from ..._dataclass import replace
from ..compile.cuts import cut_layout, cut_statements
from ..compile.exchanges import depth_of
from ..duckdb.errors import SqlError
from ..duckdb.text import parameter
from ..plan import Plan, Statement
from ..plan_exchanges import MERGE
from .part_plans import Outbox, without_state


class ExchangePlans:
    def __init__(self, plan: Plan) -> None:
        if plan.exchanges is None:
            raise SqlError('cannot restore the query: the stored state belongs to other exchanges')
        self._plan = plan
        self.exchanges = plan.exchanges
        self.parts = {part.name: part for part in self.exchanges.parts}
        self.layouts = [*plan.stores[:-1], *map(cut_layout, self.exchanges.cuts), plan.stores[-1]]
        self.part_of = {store: part for part in self.exchanges.parts for store in part.stores}
        depths = {store: depth for depth, part in enumerate(self.exchanges.parts) for store in part.stores}
        # By part, its statements with their positions in the whole plan.
        self._statements: dict[str, list[tuple[int, Statement]]] = {name: [] for name in self.parts}
        for position, statement in cut_statements(plan.statements, self.exchanges.cuts):
            self._statements[self.exchanges.parts[depth_of(statement, depths)].name].append((position, statement))
        self._outboxes = {name: self._outbox(name) for name in self.parts}

    def _outbox(self, role: str) -> Outbox:
        filled = {statement.store for _, statement in self._statements[role]}
        for table in self._plan.inputs if role == self.exchanges.parts[0].name else ():
            filled.update(store for store, _ in table.inserts)
        filled.difference_update(self.parts[role].stores)
        return Outbox([layout for layout in self.layouts if layout.name in filled], self.exchanges.slots)

    def outbox(self, role: str) -> Outbox:
        if role not in self._outboxes:
            raise SqlError('cannot restore the query: the stored state belongs to other exchanges')
        return self._outboxes[role]

    def positions(self, role: str) -> list[int]:
        return [position for position, _ in self._statements[role]]

    def plan_of(self, role: str) -> Plan:
        plan = self._plan
        outbox = self.outbox(role)
        part = self.parts[role]
        statements = []
        for _, statement in self._statements[role]:
            store, query = outbox.redirected(statement.store, self._reduced(role, statement))
            statements.append(Statement(store, query, statement.causes))
        stores = [layout for layout in self.layouts if layout.name in part.stores]
        inputs = [replace(table, inserts=[], looks_up=[]) for table in plan.inputs]
        own = replace(plan, statements=statements, inputs=inputs)
        if role == MERGE:
            return replace(own, stores=stores)
        own = replace(own, stores=[*stores, replace(plan.stores[-1], types=outbox.types)], order='', outputs=[])
        if part.inputs:
            return own
        inputs = []
        for number, table in enumerate(plan.inputs):
            inserts = [outbox.redirected(store, query) for store, query in table.inserts]
            known = '' if number in self.exchanges.partitioned else table.known
            inputs.append(replace(without_state(plan, table), inserts=inserts, known=known))
        return replace(own, inputs=inputs, waits_for=[])

    def _reduced(self, role: str, statement: Statement) -> str:
        """Rows for a single task are first merged as its store would merge them, so a top-N gets N from each task."""
        merge = next(layout.merge for layout in self.layouts if layout.name == statement.store)
        is_gathered = self.parts[role].is_keyed and not self.part_of[statement.store].is_keyed
        if merge is None or not is_gathered:
            return statement.query
        return merge.replace(parameter('rows'), statement.query)
