"""Decides which timed tables of a query get a clock (`graph/query.py`). A stored query keeps its decision."""

from __future__ import annotations

from itertools import product

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import Query


def choose_clocks(graph: Graph, split: Collection[str], stored: Mapping[str, Any]) -> None:
    """`split` names the sources with several files or partitions, as they are named without any clock."""
    graph.use_clocks(lambda query, side: False)
    sources = {source for source in graph.sources if graph.names[source] in split}
    graph.use_clocks(lambda query, side: query.tables[side].origin in sources)
    keep_stored_clocks(graph, stored)


def use_listed_clocks(graph: Graph, clocks: Collection[list[Any]]) -> None:
    """`clocks` are those of a description."""
    graph.use_clocks(lambda query, side: [graph.names[query], side] in clocks)


def keep_stored_clocks(graph: Graph, stored: Mapping[str, Any]) -> None:
    """`stored` has the `digest` and the `binding` of queries, by step. Other tables stay as they are."""
    queries = {query for query, _ in graph.timed_tables() if graph.names[query] in stored}
    found = {query: _stored_clocks(query, stored[graph.names[query]]) for query in queries}
    graph.use_clocks(lambda query, side: found.get(query, {}).get(side, query.tables[side].has_own_clock))
    for query in queries:
        _keep_state_names(graph, query, stored[graph.names[query]])


def _keep_state_names(graph: Graph, query: Query, stored: Mapping[str, Any]) -> None:
    """After an edit has added or removed tables, the order of the clocks no longer gives their names."""
    from ..runtime.query.binding import Binding

    names = Binding.decode(stored['binding'], query.table_names).lineage.clocks
    pinned = {table.node: names[table.name] for table in query.tables if table.has_own_clock and table.name in names}
    if pinned:
        graph.pinned_names.update(pinned)
        graph.reconnect()


def _stored_clocks(query: Query, stored: Mapping[str, Any]) -> dict[int, bool]:
    """The digest shows the clocks of an unchanged query. In a plan, a table with a clock has no `late`."""
    from ..runtime.query.binding import Binding

    sides = [side for side, table in enumerate(query.tables) if table.clock]
    binding = Binding.decode(stored['binding'], query.table_names)
    for choice in product((False, True), repeat=len(sides)):
        clocks = dict(zip(sides, choice))
        if query.digest_with(clocks) == stored['digest'] or binding.is_of_moved(query, clocks):
            return clocks
    plan = binding.plan
    had_clock = {one.name: one.late is None for one in (plan.inputs if plan else ()) if one.is_timed}
    return {side: had_clock[name] for side in sides if (name := query.tables[side].name) in had_clock}
