"""Finds the sources whose first steps may need to share one process, and so one reader (`doubts.py`)."""

from __future__ import annotations

from .._callables import name_of
from .doubts import Doubts
from .graph import reachable
from .nodes import Node
from .time import Timed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from .graph import Graph


def doubts_by_source(graph: Graph) -> dict[str, tuple[str, str]]:
    """For each such source, the first step before a key that may change a variable, and that variable."""
    doubts = Doubts()

    def following(node: Node) -> list[Node]:
        consumers = [] if node.is_keyed else graph.consumers[node]
        return [consumer for consumer, _ in consumers if consumer.kind != 'sql']

    def doubts_after(source: Node) -> Iterator[tuple[str, str]]:
        for node in reachable([source], following):
            # Only the key of a keyed step is computed before it.
            for fn in Node.functions(node) if node.is_keyed else node.functions():
                if variable := doubts.of(fn, name_of(fn)):
                    yield node.step if isinstance(node, Timed) else graph.names[node], variable

    found = {graph.names[source]: next(doubts_after(source), None) for source in graph.sources}
    return {source: doubt for source, doubt in found.items() if doubt is not None}
