"""`collect()`: runs a graph on files, lists and data frames, and returns its results."""

from __future__ import annotations

from collections.abc import Mapping
from weakref import WeakKeyDictionary

from .._encoding import Unreadable
from .._failed_records import check_failures
from .._results import value_of
from .given_inputs import input_of, is_path
from .standalone import Collector, HeldRecords, process, source_paths
from .testing import pieces_of_records

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Source

# How much of each source a notebook reads to display a stream.
SAMPLE_RECORDS = 1000

# What each source was last given: paths, and the beginnings of lists.
last_inputs: WeakKeyDictionary[Source, list[str | list[Any]]] = WeakKeyDictionary()


def collect(graph: Graph, inputs: Sequence[Any], named: Mapping[str, Any] | None = None) -> list[Any]:
    """The results of the only sink. Errors are raised, and stdin is read only for the path '-'."""
    results, failures = _collected(graph, inputs, named or {})
    values = list(map(value_of, results.values))
    check_failures(failures, graph.max_dead_letters, values)
    return values


def collect_frame(
    graph: Graph, inputs: Sequence[Any], named: Mapping[str, Any], frame_of: Callable[[dict[str, list[Any]]], Any]
) -> Any:
    """The same results as the frame that `frame_of` makes of their columns."""
    from ..formats.result_frames import result_columns

    results, failures = _collected(graph, inputs, named)
    frame = frame_of(result_columns(list(map(value_of, results.values)), results.fields))
    check_failures(failures, graph.max_dead_letters, frame)
    return frame


def _collected(graph: Graph, inputs: Sequence[Any], named: Mapping[str, Any]) -> tuple[Collector, int]:
    """The results, and the number of failed records."""
    given = {
        source: [one for value in values for one in input_of(source, value)]
        for source, values in _inputs_by_source(graph, inputs, named).items()
    }
    for source, values in given.items():
        last_inputs[source] = [one if isinstance(one, str) else one[: SAMPLE_RECORDS + 1] for one in values]
    results = Collector()
    replaced = {source: [as_path(graph, source, one) for one in values] for source, values in given.items()}
    return results, process(graph, source_paths(graph, (), replaced), results)


def as_path(graph: Graph, source: Source, given: str | list[Any]) -> str:
    if isinstance(given, str):
        return given
    held = HeldRecords(graph.names[source])
    held.size, held.read = 0, lambda: pieces_of_records(source, given, str(held))
    return held


def _inputs_by_source(graph: Graph, inputs: Sequence[Any], named: Mapping[str, Any]) -> dict[Source, Sequence[Any]]:
    by_name = {graph.names[source]: source for source in graph.sources}
    for name in named:
        if name not in by_name:
            raise TypeError(f'collect() got an input for {name!r}, but the sources are {", ".join(by_name)}')
    found: dict[Source, Sequence[Any]] = {by_name[name]: [value] for name, value in named.items()}
    open_sources = [source for source in graph.sources if source.path is None and source not in found]
    if open_sources and not inputs:
        raise TypeError("collect() needs the files to read, as in collect('orders.csv'), or a source with a path")
    if not inputs:
        return found
    if not open_sources and all(map(is_path, inputs)):
        raise Unreadable(f'cannot read {inputs[0]}: every source has a path of its own; pass it by name to replace one')
    candidates = open_sources or [source for source in graph.sources if not named]
    if len(candidates) != 1:
        listed = ', '.join(f'{name}=...' for name in by_name)
        raise TypeError(f'collect() cannot tell which source its input is for; pass it by name: {listed}')
    return {**found, candidates[0]: inputs}
