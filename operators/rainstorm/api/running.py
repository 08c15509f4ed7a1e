"""Starts a graph under the engine or under plain Python."""

from __future__ import annotations

import os
import sys

from .. import _traits
from .._bytecode import IS_STARTED, kept_bytecode
from .._failed_records import FailedRecordsError, checked_limit
from ..graph.graph import Graph, reachable
from ..graph.nodes import GraphError, Sink
from . import unused
from .callers import cell_frame, importing_frame, ipython_shell, top_level
from .decorators import check_decorators

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from os import PathLike
    from types import FrameType

    from ..graph.nodes import Node

# Has the entries of the file that `--schema` names.
SCHEMA = 'RAINSTORM_SCHEMA'
# All sinks, and the sources of the main program. An imported file may have a stream that is not meant to run.
declared: list[Node] = []
_completed: set[Node] = set()  # the sinks that a run in this process has written
# The sinks that were written along with a named output, each with the files of that call.
_written_along: set[tuple[Node, tuple[str, ...]]] = set()


def _plugin_traits(scheme: str) -> dict[str, object]:
    with kept_bytecode():
        from ..connectors.traits import traits_of_scheme

    return traits_of_scheme(scheme)


_traits.of_plugin = _plugin_traits


def is_on_spark() -> bool:
    """Whether `rainstorm run --spark` or `spark-submit` has started this process."""
    return 'RAINSTORM_SPARK' in os.environ or 'PYSPARK_GATEWAY_PORT' in os.environ


if is_on_spark():
    from ..spark.shipping import note_opened

    sys.addaudithook(note_opened)


def declare(node: Node) -> None:
    top = top_level(sys._getframe(1))
    is_main = top is not None and top.f_globals.get('__name__') == '__main__'
    if isinstance(node, Sink) or is_main:
        declared.append(node)
    if isinstance(node, Sink) and (frame := cell_frame()):
        from . import cells

        cells.add_sink(node, cells.run_of(frame))
    elif isinstance(node, Sink) and top is not None and is_main:
        unused.expect_run(top)


def note_collected(graph: Graph) -> None:
    """The program uses these sources, so a later `run()` does not need a sink for them."""
    declared[:] = [node for node in declared if node not in graph.sources]


def is_skipped(caller: FrameType) -> bool:
    """Whether `run()` must do nothing, because its file is being imported."""
    importing = importing_frame(caller)
    if importing is not None:
        unused.skipped_run(importing)
    return importing is not None


def check_steps(nodes: Sequence[Node]) -> None:
    """Raise GraphError for a step that lacks its function, or that a notebook has left without its input."""
    check_decorators(nodes)
    if cells := sys.modules.get(f'{__package__}.cells'):
        cells.check(nodes)


def start(
    caller: FrameType,
    sinks: Sequence[Sink],
    given: Sequence[str | PathLike[str]],
    limit: int | None,
    expected: Sequence[Node] = (),
) -> None:
    """`limit` is the `max_dead_letters` of the call."""
    unused.note_use()
    files = tuple(os.fspath(path) for path in given)
    if ipython_shell():
        from ..hosts.standalone import run_in_notebook

        run_in_notebook(_graph_of(caller, sinks, None, limit), files)
    else:
        remaining = _unwritten(sinks, files)
        if sinks and not remaining:
            return
        try:
            graph = _graph_of(caller, remaining, None if _written_along else expected, limit)
        except GraphError as error:
            sys.exit(str(error))
        _run_program(graph, caller, files)
    _completed.update(sinks)


def start_stream(
    caller: FrameType, sink: Sink, given: Sequence[str | PathLike[str]], limit: int | None, raises: bool = False
) -> None:
    """Run `sink` with those that are connected to it. A program may write several named outputs, one after another.

    Under plain Python, a failure ends the program unless the call `raises`.
    """
    sinks = [*(node for node in _connected(sink.inputs) if isinstance(node, Sink)), sink]
    if sink.path is None or IS_STARTED or is_on_spark() or ipython_shell():
        start(caller, sinks, given, limit)
        return
    from ..hosts.standalone import INTERRUPTED, RUN_ERRORS, exit_with, run_embedded

    unused.note_use()
    unused.refuse_line_operator(caller)
    files = tuple(os.fspath(path) for path in given)
    try:
        run_embedded(_graph_of(caller, _unwritten(sinks, files), None, limit), files)
    except FailedRecordsError as error:
        if raises:
            raise
        exit_with(error)
    except (GraphError, KeyboardInterrupt, *RUN_ERRORS) as error:
        if raises:
            raise
        sys.exit(INTERRUPTED if isinstance(error, KeyboardInterrupt) else str(error))
    _completed.update(sinks)
    _written_along.update((written, files) for written in sinks)


def _unwritten(sinks: Sequence[Sink], files: tuple[str, ...]) -> list[Sink]:
    """Leaves out the sinks that would get the same results a second time."""
    return [sink for sink in sinks if (sink, files) not in _written_along]


def _graph_of(caller: FrameType, sinks: Sequence[Sink], expected: Sequence[Node] | None, limit: int | None) -> Graph:
    """`expected` must be part of the graph. With None, streams may go nowhere, as they do in a notebook."""
    if not sinks:
        raise GraphError('rainstorm.run() has nothing to write; call to() on a stream, or end with STREAM.run()')
    graph = Graph(sinks, caller.f_locals)
    graph.max_dead_letters = limit
    if expected is None:
        check_steps(graph.nodes)
        graph.check_ends()
    else:
        check_steps(_connected([*graph.nodes, *expected]))
        graph.check(expected)
    return graph


def _connected(nodes: Sequence[Node]) -> list[Node]:
    return reachable(nodes, lambda node: (*node.inputs, *node.readers))


def _run_program(graph: Graph, caller: FrameType, files: Sequence[str]) -> None:
    # Spark's executors need the variable too. Under the engine, the programs that a step starts must not inherit it.
    schema = os.environ.pop(SCHEMA, None) if IS_STARTED else is_on_spark() and os.environ.get(SCHEMA)
    if schema:
        with kept_bytecode():
            from .schema_file import use_schema

            use_schema(graph, schema)
    if IS_STARTED:
        from .._connection import serve

        serve(graph, caller)
    elif is_on_spark():
        from ..spark.driver import start as start_on_spark

        declared.clear()  # an executor may load another file later
        start_on_spark(graph, files)
    else:
        from ..hosts.standalone import run

        unused.refuse_line_operator(caller)
        run(graph, files)


def run(*files: str | PathLike[str], max_dead_letters: int | None = None) -> None:
    """Run every stream that is written with `to`, and return when the outputs are complete.

    It does nothing while its file is being imported, as by a test. Anywhere else it runs, also in a function of
    another module. A later call leaves out the streams that have already run, unless there are no others.

    Args:
        files: Under plain Python, the files for the source without a path, instead of those on the command line.
        max_dead_letters: How many records may fail, unless `--max-dead-letters` is given. With more, the other results
            are written and the exit code is 4. Plain Python then exits in this call, and a notebook raises
            FailedRecordsError.

    Example:
        >>> import rainstorm
        >>> orders = rainstorm.csv('orders.csv')
        >>> _ = orders.to('copy.jsonl')
        >>> rainstorm.run()
    """
    caller = sys._getframe(1)
    if is_skipped(caller):
        return
    if cells := sys.modules.get(f'{__package__}.cells'):
        declared[:] = [node for node in declared if not cells.is_replaced(node)]
    new = [node for node in declared if isinstance(node, Sink) and node not in _completed]
    done = set(_connected(list(_completed))) - set(_connected(new)) if new else set()
    declared[:] = [node for node in declared if node not in done]
    sinks = [node for node in declared if isinstance(node, Sink)]
    start(caller, sinks, files, checked_limit(max_dead_letters), declared)
