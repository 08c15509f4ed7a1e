"""Decides which stores of an edited plan continue with the rows of the running one.

A *store* is a table of a query's state, such as one side of a join or the groups of an aggregate. Its *signature*
identifies how its rows are computed (`signatures.py`). A *transient* store keeps no rows from one flush to the next.
A *retraction* takes back a row that was sent earlier.

1. A store is *carried*, and keeps its rows, if the running plan has one with its signature.
2. If a store of a looked-up file is new, all stores of such files start empty, because the engine sends them again.
3. A store that is *dropped* starts empty although it could be carried. Every store downstream of it is dropped too.
   So are the stores that send it retractions, because it must never see the retraction of a row that it has not had.

For example, take three stores that the edit has not changed:

    orders per customer --> customers per number of orders
                        +-> top ten customers

Each order retracts its customer's previous count. So dropping the top ten also drops the orders per customer, which
send those retractions, and then the customers per number of orders, which are downstream of that store.
"""

from __future__ import annotations

from collections.abc import Iterable

from ..duckdb.syntax import Syntax
from ..plan import Plan
from .handover import Handover
from .signatures import Signatures
from .store_graph import StoreGraph, output_store


class KeptStores:
    """`old` is the graph of the running plan, and `new` that of the edited one."""

    def __init__(self, syntax: Syntax, running: Handover, plan: Plan) -> None:
        self._running = running
        self._plan = plan
        self.old = running.graph()
        self.new = StoreGraph.of(plan)
        self.old_signatures = Signatures(syntax, running.plan, self.old)
        self.new_signatures = Signatures(syntax, plan, self.new)
        self.origins = self._match_signatures()
        self.dropped: set[str] = set()

    def _match_signatures(self) -> dict[str, str]:
        """For each store of the edited plan that can be carried, its name in the running plan (1)."""
        old_by_signature: dict[str, list[str]] = {}
        for layout in self._running.plan.stores[:-1]:  # the last store is the result
            signature = self.old_signatures.of_store(layout.name)
            old_by_signature.setdefault(signature, []).append(layout.name)
        origins = {}
        for store in self.new.stores:
            candidates = old_by_signature.get(self.new_signatures.of_store(store))
            if not candidates:
                continue
            origins[store] = candidates[0]
            # Equal stores are paired in order. The last one stays, for any further new store with its signature.
            if len(candidates) > 1:
                del candidates[0]
        return origins

    def is_reloaded(self, graph: StoreGraph, store: str) -> bool:
        """Whether all rows of a store come from looked-up files, which the engine can send again."""
        tables = graph.tables(store)
        return bool(tables) and all(self._plan.inputs[table].is_versioned for table in tables)

    @property
    def reloads(self) -> bool:
        """Whether the engine must send the looked-up files again (2)."""
        return any(self.is_reloaded(self.new, store) and store not in self.origins for store in self.new.stores)

    def state_of(self, graph: StoreGraph, store: str) -> set[str]:
        """The upstream stores whose changes reach `store`, apart from the transient ones."""
        return {name for name in graph.upstream(store, only_followed=True) if not graph.is_transient(name)}

    def looked_up(self, output: int) -> set[str]:
        """The stores of the edited plan in which an output only looks up rows."""
        store = output_store(output)
        return self.new.upstream(store) - self.new.upstream(store, only_followed=True)

    def differences(self, output: int) -> tuple[set[str], set[str]]:
        """The state that an output has only in the running plan, and only in the edited one."""
        before = self.state_of(self.old, output_store(output))
        after = self.state_of(self.new, output_store(output))
        lost = before.difference(self.origins.get(store) for store in after)
        gained = {store for store in after if self.origins.get(store) not in before}
        return lost, gained

    def drop(self, stores: Iterable[str]) -> None:
        """Drops `stores`, then alternates between looking upstream and downstream until no other must follow (3)."""
        while True:
            emptied = self._with_senders_of_retractions(stores)
            self.dropped.update(self._having_old_rows(emptied))
            downstream = self._downstream_of_dropped()
            handled = self.dropped | emptied
            if downstream.issubset(handled):
                return
            self.dropped.update(downstream)
            # These lose their rows too, so the next round drops the stores that could retract those rows.
            stores = self._having_old_rows(downstream)

    def _having_old_rows(self, stores: set[str]) -> list[str]:
        """Those of `stores` that have rows to lose. A new or transient store starts empty anyway."""
        return [store for store in stores if store in self.origins and not self.new.is_transient(store)]

    def _downstream_of_dropped(self) -> set[str]:
        """The stores in `origins` whose rows depend on a dropped store."""
        return {store for store in self.origins if self.dropped.intersection(self.new.upstream(store))}

    def _with_senders_of_retractions(self, stores: Iterable[str]) -> set[str]:
        """`stores`, and all stores whose retractions can reach them. An `output_store` is assumed to get some."""
        found = set()
        waiting = list(stores)
        while waiting:
            store = waiting.pop()
            if store in found:
                continue
            found.add(store)
            if store not in self._plan.insert_only:
                for writer in self.new.writers_to(store):
                    waiting += writer.follows
        return found

    @property
    def carried(self) -> dict[str, str]:
        """For each store that keeps its rows, its name in the running plan."""
        return {store: origin for store, origin in self.origins.items() if store not in self.dropped}
