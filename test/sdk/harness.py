"""Runs a stream piece by piece in this process, which `Stream.test` does not show."""

from functools import cache
from unittest import mock

from rainstorm import _memory
from rainstorm.graph.graph import Graph
from rainstorm.graph.nodes import Sink
from rainstorm.graph.planner import plan
from rainstorm.runtime.builder import Builder
from rainstorm.runtime.context import Context, Input
from rainstorm.runtime.runner import Runner
from rainstorm.runtime.sinks import ListSink


def opens_many_workers(test):
    """Decorates a test whose workers would spend most of their time searching the test's modules for state."""
    test = mock.patch.object(_memory, 'nodes_of', cache(_memory.nodes_of))(test)
    return mock.patch('rainstorm.variables.watch.is_user_module', lambda module: False)(test)


def graph_of(stream):
    return Graph([Sink(stream._node, None, {})])


def form_of(stream):
    return graph_of(stream).sources[0].form


def loops_of(runner):
    """The generated functions that have run."""
    loops = [operator.loop.function for operator in runner.built.operators if hasattr(operator, 'loop')]
    return [loop for loop in loops if loop is not None]


class Pipeline:
    def __init__(self, stream, failed, **options):
        graph, self._results = graph_of(stream), []
        self.context = Context(graph, [Input('test', graph.sources[0])], failed, **options)
        parts = plan(graph)
        self.runner = Runner(Builder(self.context, parts, parts[0], self._sink))

    def _sink(self, node):
        return ListSink(self.context, node, self._results)

    def _taken(self):
        results, self._results[:] = self._results[:], []
        return results

    def take(self, piece):
        self.runner.take(0, piece)
        return self._taken()

    def finish(self):
        self.runner.finish()
        return self._taken()
