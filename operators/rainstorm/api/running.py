"""Starts a graph under the engine or under plain Python."""

from __future__ import annotations

import os
import sys

from .._bytecode import IS_STARTED
from ..graph.graph import Graph, reachable
from ..graph.nodes import GraphError, Sink
from .decorators import check_decorators

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import FrameType

    from ..graph.nodes import Node

# All sinks, and the sources of the main file. An imported file may have a stream of its own that is not meant to run.
declared: list[Node] = []


def is_on_spark() -> bool:
    """Whether `rainstorm run --spark` or `spark-submit` has started this process."""
    return 'RAINSTORM_SPARK' in os.environ or 'PYSPARK_GATEWAY_PORT' in os.environ


if is_on_spark():
    from ..spark.shipping import note_opened

    sys.addaudithook(note_opened)


def declare(node: Node) -> None:
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and frame.f_code.co_name != '<module>':
        frame = frame.f_back
    if isinstance(node, Sink) or frame is not None and frame.f_globals.get('__name__') == '__main__':
        declared.append(node)


def start(caller: FrameType, sinks: Sequence[Sink], files: Sequence[str], expected: Sequence[Node] = ()) -> None:
    try:
        if not sinks:
            raise GraphError('rainstorm.run() has nothing to write; call to() on a stream, or end with STREAM.run()')
        graph = Graph(sinks, caller.f_locals)
        check_decorators(reachable([*graph.nodes, *expected], lambda node: (*node.inputs, *node.readers)))
        graph.check(expected)
    except GraphError as error:
        sys.exit(str(error))
    if IS_STARTED:
        from .._connection import serve

        serve(graph, caller)
    elif is_on_spark():
        from ..spark.driver import start as start_on_spark

        declared.clear()  # an executor may load another file later
        start_on_spark(graph, files)
    else:
        from ..hosts.standalone import run

        run(graph, files or sys.argv[1:])


def run(*files: str) -> None:
    """Run every stream that is written with `to`. Does nothing if the calling file is imported, as by a test.

    Args:
        files: Under plain Python, the files for the source without a path, instead of those on the command line.

    Example:
        >>> import rainstorm
        >>> orders = rainstorm.csv('orders.csv')
        >>> _ = orders.to('copy.jsonl')
        >>> rainstorm.run()
    """
    caller = sys._getframe(1)
    if caller.f_globals.get('__name__') == '__main__':
        start(caller, [node for node in declared if isinstance(node, Sink)], files, declared)
