"""Decides whether a graph can run on Spark, and cuts it into parts, between which Spark shuffles.

A *clock* is a `timed` step. A query first *absorbs* its input, which filters and pre-aggregates each batch, and then
*flushes*, which computes the results. For `SELECT k, sum(v) ... GROUP BY k`, the tasks that read the files absorb,
and other tasks flush, each for some values of `k`.
"""

from __future__ import annotations

import os
import re

from .._memory import memory_of
from .._traits import scheme_of, traits_of
from ..graph.planner import Part, connect, place_steps
from ..graph.query import Query
from ..graph.routes import is_direct
from ..graph.time import ARRIVAL, Timed
from . import RefusedError
from .shipping import is_sql_job

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from ..graph.graph import Graph
    from ..graph.nodes import Node, Sink, Source

OTHER_FORMATS = ('.bz2', '.gz', '.tsv', '.xlsx', '.xz', '.zip', '.zst')
EXTENSIONS = {'.csv': 'csv', '.parq': 'parquet', '.parquet': 'parquet', '.pq': 'parquet'}
URL_PARAMETER = re.compile(r'\?\w+=')
STATE_ADVICE = 'keep the state in aggregate() or process(), or wrap a cache in rainstorm.unwatched()'

# How tasks share a query. Except with ONE_TASK, the tasks that read the files also absorb their rows.
BY_ROW = 'by row'  # the reading tasks give the results themselves
BY_KEY = 'by key'  # several tasks flush, each with the rows of some keys
MERGED = 'merged'  # like BY_KEY, and then one task puts the results in order
GATHERED = 'gathered'  # one task flushes
ONE_TASK = 'one task'  # one task gets all records, absorbs them and flushes


def plan_for_spark(graph: Graph, is_short: bool, sharing: Mapping[str, str] | None = None) -> list[Part]:
    """The engine's plan, except that a clock which follows files runs in the tasks that read them.

    A file's watermark depends on that file alone, and the shuffle merges the files by time. If other parts must come
    first, the clock starts a part of its own, which gets one file after the other (`Task.shuffled`).
    """
    placed: dict[Node, Part] = {source: Part(f'read-{graph.names[source]}', 'ordered') for source in graph.sources}
    for clock in (node for node in graph.nodes if isinstance(node, Timed)):
        sources = graph.split_sources(clock)
        upstream = graph.upstream(clock)
        has_watermark_per_file = not is_short or all(graph.splits_mode(source) == 'always' for source in sources)
        if not sources or not has_watermark_per_file:
            continue
        if is_direct(clock, graph.routes(clock), graph.consumers) and not any(node.is_limited for node in upstream):
            placed.update(dict.fromkeys(upstream, placed[sources[0]]))
        else:
            placed[clock] = Part(graph.state_names[clock], 'ordered')
    for query in graph.nodes:
        if query.kind == 'sql' and sharing and sharing[graph.names[query]] == BY_ROW:
            upstream = graph.upstream(query)
            placed.update(dict.fromkeys(upstream, placed[upstream[0]]))
    return connect(graph, place_steps(graph, placed))


def sources_of(graph: Graph, part: Part) -> list[Source]:
    """The sources of a part, in the order that breaks ties between equal event times."""
    clocks = [node for node in part.nodes if isinstance(node, Timed)]
    if clocks and not part.inputs:
        return graph.split_sources(clocks[0])
    return [source for source in graph.sources if source in part.nodes]


def check_steps(graph: Graph) -> None:
    for step in graph.user_steps():
        variable = 'state of its own' if step.is_stateful else memory_of(step.fn, step.kind == 'aggregate')
        if variable:
            raise RefusedError(f'{step.name} changes {variable}, which Spark would split among tasks; {STATE_ADVICE}')
    for node in graph.nodes:
        if node.traces_rows:
            raise RefusedError('steps over a table, cache= and table= need the engine; run the job without --spark')
        if isinstance(node, Query) and not node.tables:
            raise RefusedError('the query reads no file; run it without --spark')
        if isinstance(node, Timed) and node.history:
            raise RefusedError(f'{node.step} has a history, which only the engine sorts; run it without --spark')
        if isinstance(node, Timed) and node.time is ARRIVAL:
            raise RefusedError(f'{node.step} uses the arrival time, which a batch lacks; use a field of the records')


def check_source(name: str, path: str, is_followed: bool) -> None:
    what = ''
    if is_followed:
        what = 'is followed'
    elif path == '-':
        what = 'reads stdin'
    elif _is_connector(path):
        what = 'does not read files'
    if what:
        raise RefusedError(f'the source {name} {what}, and Spark needs bounded files; pass --source {name}=PATH')
    if '**' in path:
        raise RefusedError(f"Spark's patterns have no **; write a * for each level of {path}")


def check_sink(sink: Sink) -> None:
    """Refuses a sink that Spark cannot write. It also decides the format, and stores it in the sink's options."""
    path = sink.path or ''
    options = sink.options
    extension = os.path.splitext(path)[1].lower()
    if _is_connector(path):
        raise RefusedError(f'the sink {sink.label} is not a folder, and Spark writes only folders; give it a path')
    if options.get('keep') == 'last' or 'types' in options or options.get('spreadsheet'):
        raise RefusedError(f'the sink {sink.label} has keep=, types= or spreadsheet=, which Spark lacks; remove it')
    if options.get('header') is False or options.keys() & {'delimiter', 'compression'}:
        raise RefusedError(f'the sink {sink.label} sets a header, delimiter or compression; remove that for --spark')
    if 'partitionBy' in options:
        raise RefusedError(f'the sink {sink.label} has partition_by=, which --spark lacks; remove it')
    if is_sql_job() and URL_PARAMETER.search(path):
        raise RefusedError(f'the sink {sink.label} has parameters after its path, which --spark lacks; remove them')
    options.setdefault('format', EXTENSIONS.get(extension, 'csv' if options.keys() & {'columns', 'header'} else 'json'))
    if options['format'] not in ('csv', 'json', 'jsonl', 'parquet') or extension in OTHER_FORMATS:
        raise RefusedError(f'Spark cannot write {path or "stdout"} in this format; write JSON Lines, CSV or Parquet')
    if is_sql_job() and 'columns' in options and options['format'] in ('json', 'jsonl'):
        raise RefusedError('JSON Lines output gets all columns; select them in the query, or write CSV')
    if options['format'] != 'parquet':
        return
    if not path or 'columns' in options:
        raise RefusedError('Parquet needs a folder, and gets all columns; pass --to, and select them in the query')
    if sink.inputs[0].kind not in ('sql', 'output'):
        remedy = "write the results of one, such as rainstorm.sql('FROM rows', rows=STREAM)"
        raise RefusedError(f'Spark cannot write {path} in this format without the types of a query; {remedy}')


def check_selected_columns(sink: Sink, result_columns: Mapping[str, str]) -> None:
    """Refuses a column that the query's results lack, because it would be empty. `geo.city` is a member of `geo`."""
    if not is_sql_job() or not result_columns:
        return
    for name in sink.options.get('columns', ()):
        if name not in result_columns and name.partition('.')[0] not in result_columns:
            raise RefusedError(f'the results have no column {name!r}; choose from {", ".join(result_columns)}')


def _is_connector(path: str) -> bool:
    """Any other scheme is left to Hadoop's file systems."""
    return scheme_of(path) == 'hydfs' or traits_of(path).holds not in ('files', 'other')
