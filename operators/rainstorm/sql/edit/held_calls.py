"""Finds out whether a query's state depends on what its Python functions have returned.

`SELECT f(x) FROM t` forgets each result once it is written, so `f` may be edited between two rows. `SELECT sum(f(x))`
*holds* the calls in a store (a table of state), and would mix the results of both versions. A call that reads a store
counts too, because it must give the same result again to retract a row. A *writer* is a statement that fills a store.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from .handover import Handover
from .store_graph import output_store


def calls(query: str, function: str) -> bool:
    """Whether the text of a query has a call of the function, whose name may be quoted."""
    return re.search(rf'\b{re.escape(function)}"?\(', query, re.IGNORECASE) is not None


def holds_calls(running: Handover) -> bool:
    names = [*running.plan.functions, *running.functions]
    return bool(names) and holds_results(running, lambda query: any(calls(query, name) for name in names))


def holds_results(running: Handover, may_call: Callable[[str], bool]) -> bool:
    """False only if each call is on a path without state, from a new row to an output that never retracts."""
    plan = running.plan
    if plan.is_whole or any(spec.computed_time and may_call(spec.computed_time.query) for spec in plan.inputs):
        return True
    graph = running.graph()
    holders = {store for store in graph.stores if not graph.is_transient(store)}
    for number, output in enumerate(plan.each_output()):
        if not output.append_only:
            holders.add(output_store(number))
    feeds_state = holders.union(*map(graph.upstream, holders))
    for writer in graph.writers:
        if not may_call(writer.query):
            continue
        follows_state = not holders.isdisjoint(graph.upstream(writer.store, only_followed=True))
        if follows_state or writer.store in feeds_state:
            return True
    return False
