"""Lists in place of RDDs, so that the parts, tasks and shuffle of `rainstorm.spark` run without a JVM."""

import io
import json
import os
import pickle
import zlib
from collections import defaultdict
from fnmatch import filter as matching
from types import SimpleNamespace
from unittest import mock

from rainstorm.api import running
from rainstorm.api.schema_file import apply_schema
from rainstorm.graph.graph import Graph
from rainstorm.graph.nodes import Sink
from rainstorm.hosts.tables import with_partitions
from rainstorm.spark.dataflow import Dataflow
from rainstorm.spark.driver import list_inputs
from rainstorm.spark.job import Job
from rainstorm.spark.reading import File, head_of
from rainstorm.variables.watch import Watch


class Rdd:
    def __init__(self, partitions, random):
        self.partitions, self.random = partitions, random

    def mapPartitionsWithIndex(self, fn):
        return Rdd([list(fn(index, iter(rows))) for index, rows in enumerate(self.partitions)], self.random)

    def mapPartitions(self, fn):
        return self.mapPartitionsWithIndex(lambda _, rows: fn(rows))

    def repartitionAndSortWithinPartitions(self, number, partition_of):
        rows, partitions = pickle.loads(pickle.dumps(self.collect())), defaultdict(list)
        self.random.shuffle(rows)
        for row in sorted(rows, key=lambda row: row[0]):
            partitions[partition_of(row[0]) % number].append(row)
        return Rdd([partitions[index] for index in range(number)], self.random)

    def persist(self, level):
        return self

    def unpersist(self):
        self.partitions = None

    def collect(self):
        return [row for rows in self.partitions for row in rows]


def graph_of(script):
    running.declared.clear()
    with mock.patch.dict(os.environ, RAINSTORM_SPARK='fake'):
        exec(script, {'__name__': 'job', '__file__': 'job.py'})
    return Graph([node for node in running.declared if isinstance(node, Sink)])


class Storage:
    """`contents` maps the names of files to bytes. They are cut into segments of `segment_lines` lines."""

    def __init__(self, contents, random, segment_lines):
        self.contents, self.random, self.segment_lines = contents, random, segment_lines

    def files(self, pattern, form):
        found = [(path, ()) for path in matching(self.contents, pattern)]
        found = found or [(path, path.split('/')[1:-1]) for path in matching(self.contents, f'{pattern}/*')]
        return [File(path, str(path), len(self.contents[path])) for path in with_partitions(sorted(found))]

    def cut(self, files, form):
        for file in files:
            data = self.contents[file.name]
            is_tiny_json = form.kind == 'jsonl' and data.startswith(b'{"')
            file.head = zlib.compress(data[: data.find(b'\n') + 1]) if is_tiny_json else head_of(data, form)
            file.is_split = file.head is not None

    def opened(self, file):
        return io.BytesIO(self.contents[file.name])

    def lines(self, files):
        segments = []
        for file in files:
            own = self.contents[file.name].removesuffix(b'\n').split(b'\n') if file.size else []
            size = self.segment_lines if file.is_split else len(own) + 1
            segments += [[(file.uri, at, line) for line in own[at : at + size]] for at in range(0, len(own), size)]
        self.random.shuffle(segments)
        return Rdd([[row for rows in segments[first::2] for row in rows] for first in range(2)], self.random)


def broadcast(job):
    """Spark pickles the job. Only the function that loads it differs here."""
    pickle.dumps({**vars(job), 'load': None})
    return SimpleNamespace(value=job)


def run_job(script, files, random, segment_lines, partitions=3, is_short=True, schema=None):
    """Run a script on `files`, as `Storage` takes them. `schema` has the entries of a schema file."""
    graph = graph_of(script)
    if schema is not None:
        apply_schema(graph, schema)
    watch = Watch(fn for node in graph.nodes for fn in node.functions())
    job, storage = Job(lambda: (graph, watch), partitions), Storage(files, random, segment_lines)
    job.is_short = is_short
    list_inputs(graph, job, storage, {graph.names[source]: [source.path] for source in graph.sources})
    context = SimpleNamespace(
        broadcast=broadcast,
        union=lambda rdds: Rdd([rows for rdd in rdds for rows in rdd.partitions], random),
    )
    flow = Dataflow(graph, job, context, storage, None)
    flow.run()
    sinks = {sink.path: records_in(flow.results(sink)) for sink in graph.sinks}
    return SimpleNamespace(sinks=sinks, letters=records_in(flow.dead_letters()), counts=flow.summary.counts, job=job)


def records_in(blocks):
    return [json.loads(line) for line in b''.join(blocks.collect()).splitlines()]
