"""Which sources are the tables of lookup joins, and which of those the engine can reload."""

from __future__ import annotations

from .keyed import MAIN, OTHER, Join
from .nodes import Map, Sink, Source

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from .graph import Graph
    from .nodes import Node

# How often the engine checks whether a file in lookup() has been saved again.
FILE_CHECK_MS = 500


def joins_of(graph: Graph, source: Source) -> list[Join]:
    """The lookup joins whose table depends on `source`."""
    lookups = (node for node in graph.nodes if isinstance(node, Join) and not node.uses_time)
    return [join for join in lookups if source in graph.upstream(join.inputs[OTHER])]


def _is_table_side(node: Node, side: int) -> bool:
    return isinstance(node, Join) and not node.uses_time and side == OTHER


def _feeds_only_tables(graph: Graph, node: Node) -> bool:
    return not isinstance(node, Sink) and all(
        _is_table_side(consumer, side) or _feeds_only_tables(graph, consumer)
        for consumer, side in graph.consumers[node]
    )


def reload_obstacle(graph: Graph, node: Node) -> str | None:
    """Why the rows that `node` emits cannot be replaced by a new version, with the remedy; None if they can."""
    if isinstance(node, Source) and node.is_looked_up:
        return None if node.is_watched else 'lookup() reads it once, unless it is a followed file'
    for consumer, side in graph.consumers[node]:
        if isinstance(consumer, Join) and _is_table_side(consumer, side):
            if consumer.is_outer:
                return f'{consumer.label} is an outer join; remove the default of its first parameter'
        elif not _feeds_only_tables(graph, consumer):
            return 'its source also feeds something other than a lookup table; open the source once more for that'
        elif not isinstance(consumer, Map) or consumer.is_stateful:
            return f'{consumer.label} keeps state; use only stateless steps between the source and the join'
        elif consumer.is_limited:
            return f'{consumer.label} has a rate limit; remove it'
        elif obstacle := reload_obstacle(graph, consumer):
            return obstacle
    return None


def check_reloads(graph: Graph) -> None:
    """Raise GraphError for a join with `reload=` whose table cannot be reloaded."""
    for source in graph.sources:
        joins = joins_of(graph, source)
        join = next((one for one in joins if one.reload), None)
        if join is None:
            continue
        obstacle = 'its source is followed; remove follow=' if source.follow else reload_obstacle(graph, source)
        if obstacle is None and (other := next((one for one in joins if one.reload != join.reload), None)):
            obstacle = f'{other.label} uses the same table; give both the same reload=, or open the source twice'
        if obstacle is not None:
            raise join.error(f'{join.label} cannot reload its table: {obstacle}')


def describe_lookup(graph: Graph, source: Source) -> dict[str, Any] | None:
    """None unless `source` is the table for the records of another source."""
    if source.is_looked_up:
        interval = FILE_CHECK_MS if source.is_watched else None
        return {'shared': False, 'obstacle': reload_obstacle(graph, source), 'reloadMs': interval, 'isOfQuery': True}
    joins = [join for join in joins_of(graph, source) if source not in graph.upstream(join.inputs[MAIN])]
    if not joins:
        return None
    return {
        'shared': not _feeds_only_tables(graph, source),
        'obstacle': reload_obstacle(graph, source),
        'reloadMs': -(-joins[0].reload // 1000) or None,
    }
