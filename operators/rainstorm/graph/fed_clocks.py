"""Decides which clocks, the `timed` steps and those of `aggregate(time=)`, are *fed* by a part with several readers.

A clock that has a watermark for each split needs its source's notices. Unless the readers relay them, it runs in one
process with all the steps before it (`planner.py`). The readers of a fed clock parse the records, compute their event
times and relay the notices (`runtime/clock_feed.py`):

    source ─▶ N readers ─▶ clock ─▶ N keyed tasks          the clock runs in one task
    source ─▶ N readers ─▶ N tasks of clock and aggregate  the clock is *shared*

Only the clock of a keyed aggregate is shared, because it rejects no record and no step lies between it and the key.
"""

from __future__ import annotations

from .nodes import Map

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from .graph import Graph
    from .nodes import Node, Source
    from .time import Timed


class FedClock:
    """`tracks_splits` is false if the source is one file, and `aggregate` is None unless the clock is shared."""

    def __init__(self, node: Timed, source: Source, tracks_splits: bool, aggregate: Node | None) -> None:
        self.node = node
        self.source = source
        self.tracks_splits = tracks_splits
        self.aggregate = aggregate


def fed_clocks(graph: Graph, relayed: Collection[str], split_sources: Collection[str]) -> dict[Node, FedClock]:
    """`relayed` names the sources that one source task reads, and `split_sources` those with several splits."""
    found: dict[Node, FedClock] = {}
    for source in graph.sources:
        if graph.names[source] not in relayed:
            continue
        tracks_splits = graph.names[source] in split_sources
        clocks = graph.clocks_of(source)
        fed = [
            FedClock(clock, source, tracks_splits, _sharing_aggregate(graph, clock, source))
            for clock in clocks
            if _has_stateless_route(graph, clock)
        ]
        if not tracks_splits:
            found.update((clock.node, clock) for clock in fed if clock.aggregate is not None)
        elif len(fed) == len(clocks) and all(_is_worth_a_cut(graph, clock) for clock in fed):
            found.update((clock.node, clock) for clock in fed)
    return found


def _has_stateless_route(graph: Graph, clock: Timed) -> bool:
    """Whether records reach the clock in one way, through steps that any reader can run."""
    routes = graph.routes(clock)
    if len(routes) != 1 or clock.history is not None:
        return False
    return all(isinstance(node, Map) and not (node.is_stateful or node.is_limited) for node in routes[0].nodes)


def _sharing_aggregate(graph: Graph, clock: Timed, source: Source) -> Node | None:
    """A clock of files that are read one after the other decides by the size of its buffer, so it is not shared."""
    consumer = graph.sole_consumer(clock)
    if not clock.is_hidden or consumer is None or not consumer.is_keyed or graph.is_read_in_order(source):
        return None
    return consumer


def _is_worth_a_cut(graph: Graph, clock: FedClock) -> bool:
    """Sending a record to a clock with one task costs as much as parsing it, so the user must have a step before."""
    (route,) = graph.routes(clock.node)
    return clock.aggregate is not None or any(not node.is_hidden for node in route.nodes)
