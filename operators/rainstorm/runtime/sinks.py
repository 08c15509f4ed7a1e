"""The operators at the ends of a graph."""

from __future__ import annotations

from .._results import lines_of
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..graph.nodes import Node
    from .chunk import Chunk
    from .context import Context


class Entry(Operator):
    """Where the records of a source enter. `producers` are its inputs."""

    def __init__(self, context: Context, node: Node, producers: Sequence[int]) -> None:
        super().__init__(context, node)
        self.name = f'source {self.name}'
        self.producers = producers

    def slowest(self) -> set[int]:
        return set(self.producers)

    all_inputs = slowest


class LineSink(Operator):
    """Formats results at once, so that their memory is reused. `write` gets the number of lines and their bytes."""

    only_reads = True

    def __init__(self, context: Context, node: Node, write: Callable[[int, bytes], None]) -> None:
        super().__init__(context, node)
        self.name = f'sink {self.name}'
        self.write = write
        self.write_array: Callable[[int, bytes], None] | None = None  # takes a JSON array instead of lines
        self.has_rows = any(source.form.dialect is not None for source in context.graph.sources)

    def push(self, side: int, chunk: Chunk) -> None:
        results = chunk.values
        if self.context.inliner is not None:
            from ..formats.fast_json import flat_array, flat_lines

            if data := (flat_array if self.write_array else flat_lines)(results):
                (self.write_array or self.write)(len(results), data)
                return
        errors: dict[int, Exception] = {}
        written = lines_of(results, self.has_rows, lambda error, result: errors.update({id(result): error}))
        if errors:
            failed = [(index, errors[id(one)], one) for index, one in enumerate(results) if id(one) in errors]
            kept = self.report(chunk, failed, {0: 'the result'}, chunk)
            results = results if kept is None else [results[index] for index in kept]
            written = lines_of([one for one in results if id(one) not in errors], self.has_rows, _reraise)
        if written[0]:
            self.write(*written)


class ListSink(Operator):
    def __init__(self, context: Context, node: Node, results: list[Any]) -> None:
        super().__init__(context, node)
        self.results = results

    def push(self, side: int, chunk: Chunk) -> None:
        self.results += chunk.values


def _reraise(error: Exception, _: Any) -> None:
    raise error
