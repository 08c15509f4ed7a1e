"""Decides whether a graph can run on Spark, and cuts it into parts."""

from __future__ import annotations

import os

from .._memory import memory_of
from ..graph.planner import Part, connect, place_steps
from ..graph.routes import is_direct
from ..graph.time import ARRIVAL, Timed
from . import RefusedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..graph.graph import Graph
    from ..graph.nodes import Node, Sink, Source

# Any other scheme is left to Hadoop's file systems.
CONNECTORS = ('http', 'https', 'hydfs', 'kafka', 'postgres', 'postgresql', 'python', 'sqlite')
OTHER_FORMATS = ('.bz2', '.gz', '.parquet', '.tsv', '.xlsx', '.xz', '.zip', '.zst')
STATE_ADVICE = 'keep the state in aggregate() or process(), or wrap a cache in rainstorm.unwatched()'


def plan_for_spark(graph: Graph, is_short: bool) -> list[Part]:
    """The engine's plan, except that a clock which follows files runs in the tasks that read them.

    A file's watermark depends on that file alone, and the shuffle merges the files by time. If other parts must come
    first, the clock starts a part of its own, which gets one file after the other (`Task.shuffled`).
    """
    placed: dict[Node, Part] = {source: Part(f'read-{graph.names[source]}', 'ordered') for source in graph.sources}
    for clock in (node for node in graph.nodes if isinstance(node, Timed)):
        sources, upstream = graph.split_sources(clock), graph.upstream(clock)
        if not sources or (is_short and any(graph.splits_mode(source) != 'always' for source in sources)):
            continue
        if is_direct(clock, graph.routes(clock), graph.consumers) and not any(node.is_limited for node in upstream):
            placed.update(dict.fromkeys(upstream, placed[sources[0]]))
        else:
            placed[clock] = Part(graph.state_names[clock], 'ordered')
    return connect(graph, place_steps(graph, placed))


def sources_of(graph: Graph, part: Part) -> list[Source]:
    """In the order that breaks ties between equal event times."""
    clocks = [node for node in part.nodes if isinstance(node, Timed) and not part.inputs]
    return graph.split_sources(clocks[0]) if clocks else [one for one in graph.sources if one in part.nodes]


def check_steps(graph: Graph) -> None:
    for step in graph.user_steps():
        variable = 'state of its own' if step.is_stateful else memory_of(step.fn, step.kind == 'aggregate')
        if variable:
            raise RefusedError(f'{step.name} changes {variable}, which Spark would split among tasks; {STATE_ADVICE}')
    for node in graph.nodes:
        if isinstance(node, Timed) and node.time is ARRIVAL:
            raise RefusedError(f'{node.step} uses the arrival time, which a batch lacks; use a field of the records')


def check_source(name: str, path: str, is_followed: bool) -> None:
    if is_followed or path == '-' or _is_connector(path):
        what = 'is followed' if is_followed else 'reads stdin' if path == '-' else 'does not read files'
        raise RefusedError(f'the source {name} {what}, and Spark needs bounded files; pass --source {name}=PATH')
    if '**' in path:
        raise RefusedError(f"Spark's patterns have no **; write a * for each level of {path}")


def check_sink(sink: Sink) -> None:
    """Also decides the format, which is then in the sink's options."""
    path, options = sink.path or '', sink.options
    extension = os.path.splitext(path)[1].lower()
    if _is_connector(path):
        raise RefusedError(f'the sink {sink.label} is not a folder, and Spark writes only folders; give it a path')
    if options.get('keep') == 'last' or options.keys() & {'types', 'spreadsheet'}:
        raise RefusedError(f'the sink {sink.label} has keep=, types= or spreadsheet=, which Spark lacks; remove it')
    if 'partitionBy' in options:
        raise RefusedError(f'the sink {sink.label} has partition_by=, which --spark lacks; remove it')
    is_csv = extension == '.csv' or 'columns' in options
    options.setdefault('format', extension[1:] if extension in OTHER_FORMATS else 'csv' if is_csv else 'json')
    if options['format'] not in ('csv', 'json', 'jsonl') or extension in OTHER_FORMATS:
        raise RefusedError(f'Spark cannot write {path or "stdout"} in this format; write JSON Lines or CSV')


def _is_connector(path: str) -> bool:
    scheme, colon, _ = path.partition(':')
    return bool(colon) and scheme.lower().partition('+')[0] in CONNECTORS
