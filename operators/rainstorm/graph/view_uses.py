"""Finds what a job does with each PostgreSQL view that it follows, which decides whether the server can compute it.

The rows of such a view never reach the job. So every output that reads it must copy it unchanged into sinks:

    COPY (FROM 'postgres://db/shop/sales') TO 'postgres://db/shop/live_sales' (refresh 'server')
"""

from __future__ import annotations

from ..sql.declaring import outline_of
from .nodes import Sink
from .query import Query, QueryOutput

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from .graph import Graph
    from .nodes import Node


def view_uses(graph: Graph) -> list[dict[str, Any]]:
    """An entry for each output that reads an expanded view (native-proto/batch.md)."""
    uses = []
    for node in graph.nodes:
        if isinstance(node, Query):
            uses += _uses_in(graph, node)
    return uses


def movable_views(graph: Graph, query: Query) -> list[str]:
    """The names of the query's views that the engine computes, although their uses would let the server do so."""
    if query.expansion is None:
        return []
    fixed = {use['path'] for use in view_uses(graph) if use['refresh'] == 'engine' or use['sinks'] is None}
    views = query.expansion.views
    return [name for name, view in views.items() if 'server' not in view and view['path'] not in fixed]


def _uses_in(graph: Graph, query: Query) -> list[dict[str, Any]]:
    if query.expansion is None:
        return []
    outline = outline_of(query.text)
    uses = []
    for position, destination in enumerate(outline.destinations):
        sinks = _sinks_of(graph, query, position) if outline.copied_views[position] else None
        for name in outline.read_views[position]:
            path = query.expansion.views[name]['path']
            uses.append({'path': path, 'refresh': destination.refresh or query.refresh, 'sinks': sinks})
    return uses


def _sinks_of(graph: Graph, query: Query, position: int) -> list[int] | None:
    """The numbers of the sinks of one output, or None if a step reads it."""
    output: Node = query
    for reader, _ in graph.consumers[query]:
        if isinstance(reader, QueryOutput) and reader.position == position:
            output = reader
    readers = [reader for reader, _ in graph.consumers[output]]
    sinks = [graph.sinks.index(reader) for reader in readers if isinstance(reader, Sink)]
    return sinks if len(sinks) == len(readers) else None
