"""The routes by which records get from their files to a `timed` step, which has a watermark for each file and route.

A record keeps its file through every step that answers it at once, and through lookup joins and unions. Totals,
windows, the unmatched rows of a lookup table and streams that are already sorted by time belong to no file.
"""

from __future__ import annotations

from .nodes import Map, Node, Source, Union

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from .time import Timed

    Consumers = Mapping[Node, Sequence[tuple[Node, int]]]

# Stands for a side in the route of the unmatched rows of an outer lookup join.
UNMATCHED = -1

# The kinds of nodes other than `Map` whose results do not depend on the order. The last two have a cache.
_ORDER_FREE = ('join', 'late', 'transform', 'batch')


class Route:
    """`nodes` follow `source`, which is None for results without a file. `sides` are the inputs taken at unions."""

    def __init__(self, source: Source | None, nodes: tuple[Node, ...] = (), sides: tuple[int, ...] = ()) -> None:
        self.source, self.nodes, self.sides = source, nodes, sides

    def through(self, node: Node, *side: int) -> Route:
        return Route(self.source, (*self.nodes, node), (*self.sides, *side))


def routes_of(node: Node) -> list[Route]:
    """The routes of the node's output, in the order that breaks ties. Empty if none of them starts at a source."""
    if isinstance(node, Source):
        return [Route(node)]
    if node.is_timed or not _keeps_files(node):
        return []
    if node.kind == 'late':
        return [route.through(node) for route in routes_of(node.inputs[0].inputs[0])]
    if isinstance(node, Union):
        sides = [routes_of(side) or [Route(None)] for side in node.inputs]
        routes = [route.through(node, side) for side, found in enumerate(sides) for route in found]
    else:
        routes = [route.through(node) for route in routes_of(node.inputs[-1])]
        if getattr(node, 'is_outer', False):
            routes.append(Route(None).through(node, UNMATCHED))
    return routes if any(route.source for route in routes) else []


def _keeps_files(node: Node) -> bool:
    if node.is_table:
        return False
    return node.kind != 'aggregate' or getattr(node, 'is_running', False) and not getattr(node, 'size', 0)


def is_direct(timed: Timed, routes: Sequence[Route], consumers: Consumers) -> bool:
    """Whether the routes have only steps without managed state, and unions of distinct sources that feed only `timed`.

    Jobs that were stored without `perFile` track the files of no other routes.
    """

    def allows(route: Route, place: int) -> bool:
        node = route.nodes[place]
        if isinstance(node, Map):
            return not (timed.is_hidden and node.step.is_stateful)
        return isinstance(node, Union) and all(len(consumers[later]) == 1 for later in route.nodes[place:])

    sources = {route.source for route in routes} - {None}
    return len(sources) == len(routes) and all(allows(one, at) for one in routes for at in range(len(one.nodes)))


def depends_on_order(nodes: Sequence[Node], consumers: Consumers) -> bool:
    """Whether results would change if the files were merged by time before this part of a route."""
    for place, node in enumerate(nodes):
        if isinstance(node, Union):
            if any(len(consumers[later]) > 1 for later in nodes[place:]):
                return True
        elif node.step.is_stateful if isinstance(node, Map) else node.kind not in _ORDER_FREE:
            return True
    return False
