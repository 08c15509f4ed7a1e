"""Cuts a graph into parts, each of which runs as one stage. `plan` is a pure function.

For example, a source, a filter and a keyed aggregate become two parts: one reads and filters, and one aggregates.
A *split* is a file or partition of a source.

Without parallelism the whole graph is one part, and so is one with a table (`tables.py`).
A query is cut into three (`runtime/query/parts.py`). Otherwise:

1. Each source starts a part, in which several processes can run the stateless steps that follow it.
2. Each keyed step starts a part whose tasks share its keys.
3. A step that needs all records in order runs in a part with one task, together with its input if possible.
4. A stateless step stays in the part of its input.
5. A `timed` step that has a watermark for several splits runs in one process with everything before it, unless the
   readers of its source feed it (`fed_clocks.py`). A shared clock starts the part of its aggregate.
6. A sink in `ordered_sinks` gets the results of a keyed part through a part with one task, which merges them in order.

Passing a record to another process costs about as much as a cheap step. If `prefers_replicas`, the engine may therefore
ask for no cut at all: the graph is then one `replicated` part, whose processes take turns (`hosts/replicas.py`).
"""

from __future__ import annotations

from .._steps import Filter, Spread, Transform
from .graph import Graph, reachable
from .lookups import describe_lookup
from .nodes import Map, Node, Sink, Source
from .time import Timed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from typing import Any

    from .fed_clocks import FedClock


# The parts of a query whose operators share a key.
_THREE_PARTS = (
    {'name': 'read', 'mode': 'serial', 'inputs': []},
    {'name': 'keyed', 'mode': 'keyed', 'inputs': ['read']},
    {'name': 'merge', 'mode': 'serial', 'inputs': ['keyed']},
)


class Part:
    """`mode` is 'stateless', 'ordered', 'serial', 'replicated' or 'keyed'; see native-proto/batch.md."""

    def __init__(self, name: str, mode: str, reason: str = '') -> None:
        self.name = name
        self.mode = mode
        self.reason = reason  # why the graph is cut before this part
        self.nodes: list[Node] = []
        self.outputs: list[Part | Sink] = []
        self.inputs: list[Part] = []
        self.fed_clock: FedClock | None = None  # its first node, if that is one
        self.scanned: list[Node] = []  # its sources that reach it through scanning parts
        self.scans: list[str] = []  # the scanning parts that route rows to it


def plan(
    graph: Graph,
    parallel: bool = False,
    split_sources: Collection[str] = (),
    ordered_sinks: Collection[str] = (),
    replicated: bool = False,
    relayed_sources: Collection[str] = (),
) -> list[Part]:
    """The parts, with producers before their consumers. `split_sources` have several splits, or clock ticks.

    The readers of `relayed_sources` may feed their clocks.
    """
    is_stateful = any(node.is_stateful or node.is_limited for node in graph.nodes)
    if graph.has_table:
        return connect(graph, dict.fromkeys(graph.nodes, Part('main', 'serial')))
    if parallel and any(node.kind == 'sql' for node in graph.nodes):
        return cut_query(graph)
    if replicated:
        reason = 'the steps with state are cheap, so the processes take turns with them instead of exchanging records'
        placed = dict.fromkeys(graph.nodes, Part('main', 'replicated', reason))
    elif parallel and is_stateful:
        from .fed_clocks import fed_clocks

        fed = fed_clocks(graph, relayed_sources, split_sources)
        placed = _place_sources(graph, split_sources, fed)
        for clock in fed.values():
            if placed[clock.source].mode == 'ordered':
                placed.update(_place_fed_clock(graph, clock))
        placed = place_steps(graph, placed)
        for sink in graph.sinks:
            if graph.names[sink] in ordered_sinks and placed[sink].mode == 'keyed':
                reason = 'the sink has a key of its own, and needs the results of each key in order'
                placed[sink] = Part(f'order-{graph.names[sink]}', 'serial', reason)
    else:
        placed = dict.fromkeys(graph.nodes, Part('main', 'serial' if is_stateful else 'stateless'))
    return connect(graph, placed)


def prefers_replicas(graph: Graph) -> bool:
    """Whether the graph has state, and all steps but the filters and transforms after its sources are cheap."""
    from .cheap import is_cheap

    gated = last_before_gates(graph).values()
    if not gated or not any(node.is_stateful for node in graph.nodes):
        return False
    if any(node.traces_rows for node in graph.nodes):
        return False
    if any((describe_lookup(graph, source) or {}).get('reloadMs') for source in graph.sources):
        return False  # such a job does not just read its files to their end
    if any(isinstance(node, Timed) and (node.history or node.sorts_finished_input) for node in graph.nodes):
        return False  # each process would have a copy of all the records
    ahead = {node for last in gated for node in graph.upstream(last)}
    ahead.update(node for node in map(graph.sole_consumer, gated) if isinstance(node, Timed))
    later = [node for node in graph.nodes if node not in ahead]
    if any(isinstance(node, Map) and not _is_plain(node) for node in later):
        return False
    seen: set[int] = set()
    return all(is_cheap(fn, seen) for node in later for fn in node.functions())


def last_before_gates(graph: Graph) -> dict[Source, Node]:
    """For each source, the last of the filters and transforms that follow it, unless a batch step or a sink is next.

    The *gate* comes after that step. It is where a replica waits for its turn.
    """
    found: dict[Source, Node] = {}
    if any(node.kind == 'sql' for node in graph.nodes):
        return found
    for source in graph.sources:
        last: Node = source
        while (following := graph.sole_consumer(last)) is not None and _is_plain(following):
            last = following
        if not isinstance(following, (Map, Sink)):
            found[source] = last
    return found


def _is_plain(node: Node) -> bool:
    return isinstance(node, Map) and isinstance(node.step, (Filter, Transform, Spread))


def cut_query(graph: Graph, described: Sequence[Mapping[str, Any]] = _THREE_PARTS) -> list[Part]:
    """`described` is the `queryParts` of a request. The engine asks only if the query has no obstacle."""
    query = next(node for node in graph.nodes if node.kind == 'sql')
    parts: dict[str, Part] = {}
    for entry in described:
        reason = f'the tasks of {query.label} share its rows by key'
        if entry['mode'] != 'keyed':
            reason = f'one task combines the results of {query.label}' if entry['inputs'] else ''
        part = parts[entry['name']] = Part(entry['name'], entry['mode'], reason)
        part.nodes = [query]
        part.inputs = [parts[name] for name in entry['inputs']]
        for sender in part.inputs:
            sender.outputs.append(part)
    read, *_, merge = parts.values()
    read.nodes = graph.upstream(query)
    merge.nodes += [node for node in graph.nodes if node not in read.nodes]
    merge.outputs = [*graph.sinks]
    return list(parts.values())


def scanning_parts(parts: Sequence[Part], tables: Sequence[Mapping[str, Any]]) -> list[Part]:
    """A part for each of the `scannedTables` of a request. It sends to the first of `parts`, and to its receivers."""
    first = parts[0]
    scans = []
    for table in tables:
        side = table['side']
        query = next(node for node in first.nodes if node.kind == 'sql')
        if side >= len(query.inputs) or not isinstance(query.inputs[side], Source):
            continue  # the file has been edited, and the caller finds that it lacks this part
        scan = Part(f'scan{side + 1}' if side else 'scan', 'ordered')
        scan.nodes = [query.inputs[side], query]
        receivers = [part for part in parts if part.name in table['receivers']]
        scan.outputs = [first, *receivers]
        for receiver in receivers:
            receiver.scans.append(scan.name)
        first.scanned.append(query.inputs[side])
        scans.append(scan)
    return scans


def connect(graph: Graph, placed: dict[Node, Part]) -> list[Part]:
    """Fill in the nodes, inputs and outputs of the parts that the nodes are placed in."""
    for node in graph.nodes:
        part = placed[node]
        part.nodes.append(node)
        if isinstance(node, Sink):
            part.outputs.append(node)
        for producer in (placed[upstream] for upstream in node.inputs):
            if producer is not part and producer not in part.inputs:
                part.inputs.append(producer)
                producer.outputs.append(part)
    parts = list(dict.fromkeys(placed[node] for node in graph.nodes))
    for place, part in enumerate(parts):
        while any(other.name == part.name for other in parts[:place]):
            part.name += '-2'
    return parts


def place_steps(graph: Graph, placed: dict[Node, Part]) -> dict[Node, Part]:
    """Add the part of every other node to `placed`, which has at least the sources."""
    for node in graph.nodes:
        if node in placed:
            continue
        inputs = {placed[upstream] for upstream in node.inputs}
        first = placed[node.inputs[0]]
        name = graph.state_names.get(node, node.label)
        if node.is_keyed:
            placed[node] = _keyed_part(graph, node)
        elif len(inputs) > 1:
            placed[node] = Part(name, 'serial', f'{node.label} merges streams from different stages')
        elif node.is_stateful and first.mode != 'serial':
            if isinstance(node, Timed):
                placed[node] = _clock_part(graph, node)
            else:
                placed[node] = Part(name, 'serial', f'{node.label} needs all records in order')
        elif node.is_limited and first.mode != 'serial':
            placed[node] = Part(name, 'serial', f'one process enforces the rate limit of {node.label}')
        elif node.kind == 'batch' and first.mode == 'keyed' and _leads_to_state(graph, node):
            placed[node] = Part(name, 'serial', f'later steps depend on the order of the results of {node.label}')
        else:
            placed[node] = first
    return placed


def _keyed_part(graph: Graph, node: Node) -> Part:
    name = graph.state_names.get(node, node.label)
    return Part(name, 'keyed', f'the tasks of {node.label} share its records by key')


def _clock_part(graph: Graph, node: Timed) -> Part:
    name = f'{node.step}-time' if node.is_hidden else graph.state_names[node]
    return Part(name, 'serial', f'the watermark of {node.step} depends on all records')


def _place_fed_clock(graph: Graph, clock: FedClock) -> dict[Node, Part]:
    part = _clock_part(graph, clock.node) if clock.aggregate is None else _keyed_part(graph, clock.aggregate)
    part.fed_clock = clock
    return dict.fromkeys(filter(None, (clock.node, clock.aggregate)), part)


def _place_sources(graph: Graph, split_sources: Collection[str], fed: Mapping[Node, FedClock]) -> dict[Node, Part]:
    """A step that tracks the splits of some sources runs in their process, and so does everything before it."""
    groups = {source: [source] for source in graph.sources}  # the sources that must share a part
    clocks = [node for node in graph.nodes if isinstance(node, Timed) and node not in fed]
    tracking: dict[Node, Source] = {}  # each with a source in whose part it runs
    for clock in clocks:
        has_splits = any(graph.names[source] in split_sources for source in graph.split_sources(clock))
        if has_splits or len(graph.routes(clock)) > 1:
            sources = [node for node in graph.upstream(clock) if isinstance(node, Source)]
            tracking.update(dict.fromkeys(graph.upstream(clock), sources[0]))
            merged = {member for source in sources for member in groups[source]}
            group = [source for source in graph.sources if source in merged]
            groups.update(dict.fromkeys(group, group))
    placed: dict[Node, Part] = {}
    for source in graph.sources:
        first = groups[source][0]
        is_serial = source in tracking or _has_nothing_to_share(graph, source, fed)
        name = 'read' if first.path is None else f'read-{graph.names[first]}'
        placed[source] = placed.get(first) or Part(name, 'serial' if is_serial else 'ordered')
    return {**placed, **{node: placed[source] for node, source in tracking.items()}}


def _has_nothing_to_share(graph: Graph, node: Node, fed: Collection[Node]) -> bool:
    """Whether a step with one task follows before any step of the user's, so that a cut would only cost time."""
    consumers = [consumer for consumer, _ in graph.consumers[node] if consumer not in fed]
    if any(isinstance(consumer, Map) and consumer.is_hidden for consumer in consumers):
        return _has_nothing_to_share(graph, consumers[0], fed)
    for consumer in consumers:
        needs_one_task = (consumer.is_stateful or consumer.is_limited) and not consumer.is_keyed
        if needs_one_task and len(consumer.inputs) == 1:
            return True
    return False


def _leads_to_state(graph: Graph, node: Node) -> bool:
    return any(consumer.is_stateful or _leads_to_state(graph, consumer) for consumer, _ in graph.consumers[node])


def can_pause(graph: Graph, node: Node, side: int) -> bool:
    """Whether a stage may stop reading one input of `node` without a deadlock across stages.

    Backpressure then reaches the sources of that input, so no other step may be waiting for their records.
    """
    upstream = graph.upstream(node.inputs[side])

    def others(step: Node) -> list[Node]:
        return [consumer for consumer, at in graph.consumers[step] if (consumer, at) != (node, side)]

    return all(len(step.inputs) < 2 or step in upstream for step in reachable(upstream, others))
