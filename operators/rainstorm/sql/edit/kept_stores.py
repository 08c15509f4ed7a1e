"""Decides which stores of an edited plan continue with the rows of the running one.

1. A store is *carried* if the running plan has one with its signature.
2. If a store of a looked-up file is new, all stores of such files start empty, because the engine sends them again.
3. A store that is dropped takes everything downstream with it. If it gets retractions, so does what sends those,
   because it must never see the retraction of a row that it has not had.
"""

from __future__ import annotations

from collections.abc import Iterable

from ..duckdb.syntax import Syntax
from ..plan import Plan
from .handover import Handover
from .signatures import Signatures
from .store_graph import StoreGraph, output_store


class KeptStores:
    def __init__(self, syntax: Syntax, running: Handover, plan: Plan) -> None:
        self._running = running
        self._plan = plan
        self.old = running.graph()
        self.new = StoreGraph.of(plan)
        self.old_signatures = Signatures(syntax, running.plan, self.old)
        self.new_signatures = Signatures(syntax, plan, self.new)
        unmatched: dict[str, list[str]] = {}  # the running plan's stores, by signature
        for layout in running.plan.stores[:-1]:
            unmatched.setdefault(self.old_signatures.of_store(layout.name), []).append(layout.name)
        # For each store of the edited plan that is carried, its name in the running one (1).
        self.origins: dict[str, str] = {}
        for store in self.new.stores:
            if equal := unmatched.get(self.new_signatures.of_store(store)):
                # Equal stores are paired in order. The last one stays, for any further new store with its signature.
                self.origins[store] = equal.pop(0) if len(equal) > 1 else equal[0]
        self.dropped: set[str] = set()

    def is_reloaded(self, graph: StoreGraph, store: str) -> bool:
        tables = graph.tables(store)
        return bool(tables) and all(self._plan.inputs[table].is_versioned for table in tables)

    @property
    def reloads(self) -> bool:
        """Whether the engine must send the looked-up files again (2)."""
        return any(self.is_reloaded(self.new, store) and store not in self.origins for store in self.new.stores)

    def state_of(self, graph: StoreGraph, store: str) -> set[str]:
        """The stores in which the rows on their way to a store are kept beyond a flush."""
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
        """Lets stores start empty, with those that must follow them (3)."""
        emptied = self._with_senders_of_retractions(stores)
        for store in emptied:
            if store in self.origins and not self.new.is_transient(store):
                self.dropped.add(store)
        downstream = {store for store in self.origins if not self.dropped.isdisjoint(self.new.upstream(store))}
        if downstream - self.dropped - emptied:
            self.dropped |= downstream
            self.drop(store for store in downstream if not self.new.is_transient(store))

    def _with_senders_of_retractions(self, stores: Iterable[str]) -> set[str]:
        """An `output_store` counts as one that gets retractions."""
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
        return {store: origin for store, origin in self.origins.items() if store not in self.dropped}
