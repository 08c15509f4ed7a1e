"""Describes a graph as JSON for the engine, which creates a job from it (native-proto/batch.md has the members).

A step looks like `{"kind": "filter", "name": "is_paid", "inputs": ["orders"], "line": 7}`. Hidden nodes, which the user
has not written, are not listed as steps. A *part* is a group of steps that runs as one stage (`planner.py`).
"""

from __future__ import annotations

from .lookups import describe_lookup
from .nodes import Map, Node, Sink, Source
from .planner import Part, plan
from .query import output_before

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from .graph import Graph


def describe(graph: Graph) -> dict[str, Any]:
    timed = graph.timed_tables()
    clocks = [[graph.names[query], side] for query, side in timed if query.tables[side].has_own_clock]
    entries = [{**entry, 'origin': graph.names[origin]} for origin, entry in graph.schema_entries.items()]
    return {
        'source': graph.sources[0].form.described(),
        'sources': [_source(graph, source) for source in graph.sources],
        'steps': [_step(graph, node) for node in graph.steps],
        'sinks': [_sink(graph, sink) for sink in graph.sinks],
        'plan': describe_parts(graph, plan(graph)),
        **({'schemaEntries': entries} if entries else {}),
        **({'clocks': clocks} if timed else {}),
        **({'maxDeadLetters': min(graph.max_dead_letters, 2**53 - 1)} if graph.max_dead_letters else {}),
        **({'fused': graph.fusions.names} if graph.fusions else {}),
    }


def describe_parts(graph: Graph, parts: Sequence[Part]) -> list[dict[str, Any]]:
    return [
        {
            'name': part.name,
            'mode': part.mode,
            'stateful': _is_stateful(part),
            'reason': part.reason,
            'steps': [graph.names[node] for node in part.nodes if not node.is_hidden],
            'sources': [
                graph.names[node] for node in part.nodes if isinstance(node, Source) and node not in part.scanned
            ],
            'outputs': describe_outputs(graph, part),
        }
        for part in parts
    ]


def _is_stateful(part: Part) -> bool:
    """An `ordered` part may have a query, but then only scans a table for it."""
    return part.mode != 'ordered' and (any(node.is_stateful for node in part.nodes) or bool(part.inputs))


def describe_outputs(graph: Graph, part: Part) -> list[dict[str, str]]:
    return [
        {'kind': 'sink', 'name': graph.names[output]}
        if isinstance(output, Sink)
        else {'kind': 'part', 'name': output.name}
        for output in part.outputs
    ]


def _source(graph: Graph, source: Source) -> dict[str, Any]:
    lookup = describe_lookup(graph, source)
    optional = {
        'isFollowOptional': source.is_follow_optional,
        'mayBeView': source.may_be_view,
        'isServerView': source.is_server_view,
        'isHistory': source in graph.history_sources(),
        'queriedAs': source.queried_as,
        'queriedColumns': source.queried_columns,
        'takesValues': source.form.takes_values,
    }
    return {
        'name': graph.names[source],
        'path': source.path,
        'follow': source.follow,
        **_position(source),
        **{name: value for name, value in optional.items() if value},
        'options': {**source.form.described(), **({'envelope': True} if source.envelope else {})},
        'columns': list(graph.columns_needed(source)) if source.form.dialect else [],
        **_reading(graph, source),
        **({'lookup': lookup} if lookup else {}),
    }


def _reading(graph: Graph, source: Source) -> dict[str, Any]:
    """How the source is read for event time. `direct` has the same for jobs without `perFile`, if that differs."""

    def reading_if(is_per_file: bool) -> dict[str, Any]:
        before = graph.is_per_file
        graph.is_per_file = is_per_file
        found = {
            'splits': graph.splits_mode(source),
            'ticks': any(clock.needs_ticks for clock in graph.clocks_of(source)),
            **({'inOrder': True} if graph.is_read_in_order(source) else {}),
        }
        graph.is_per_file = before
        return found

    present = reading_if(is_per_file=True)
    direct = reading_if(is_per_file=False)
    return present if present == direct else {**present, 'direct': direct}


def _feeds_mirror(graph: Graph, node: Node) -> bool:
    """Whether `node` is a mirror of a table, or reaches one through filter, transform and batch steps."""
    if isinstance(node, Sink):
        return bool(node.options.get('apply')) and not node.options.get('ofQuery')
    return isinstance(node, Map) and any(_feeds_mirror(graph, consumer) for consumer, _ in graph.consumers[node])


def _step(graph: Graph, node: Node) -> dict[str, Any]:
    # A join lists its own stream first, as the user wrote it.
    inputs = node.inputs[::-1] if node.kind == 'join' else node.inputs
    described = {
        **node.described(),
        'name': graph.names[node],
        'inputs': [graph.names[visible(upstream)] for upstream in inputs],
        'line': node.line,
    }
    if node.handles_late or any(consumer.kind == 'late' for consumer, _ in graph.consumers[node]):
        described['handlesLate'] = True
    if node.is_table:
        described['overTable'] = True
    if isinstance(node, Map) and _feeds_mirror(graph, node):
        from ..variables.code_digest import code_digest

        described['digest'] = ''.join(map(code_digest, node.functions()))
    return described


def _sink(graph: Graph, sink: Sink) -> dict[str, Any]:
    """`steps` lead to the sink from its source, or from the nearest step that has several inputs."""
    steps: list[int] = []
    node = visible(sink.inputs[0])
    while not isinstance(node, Source):
        steps.insert(0, graph.steps.index(node))
        if len(node.inputs) > 1:
            break
        node = visible(node.inputs[0])
    source = graph.names[node] if isinstance(node, Source) else None
    described = {'name': graph.names[sink], 'path': sink.path, 'options': sink.options, 'steps': steps}
    output = {} if (number := output_before(sink)) is None else {'output': number}
    return {**described, 'source': source, **output, **_position(sink)}


def _position(node: Node) -> dict[str, str]:
    return {'position': node.mention.position()} if node.mention else {}


def visible(node: Node) -> Node:
    """The node, or the nearest one before it that the user has written."""
    while node.is_hidden and node.inputs:
        node = node.inputs[0]
    return node
