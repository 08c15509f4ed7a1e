"""Runs the shares of a query on the executors (`planning.py` lists the ways to share one).

A bounded query absorbs all its input, and then flushes once. Absorbing treats each batch by itself: it checks, filters
and pre-aggregates the rows, and appends them to stores. So each segment is absorbed by a view of its own, and the
views that flush get the rows of those stores, in the order of the input.
"""

from __future__ import annotations

from ..graph.nodes import Sink, Source
from ..graph.query import QueryOutput
from ..runtime.query.step import QueryOperator
from ..runtime.query.typed_tables import refusing
from ..sql.api import RESULT, SLOTS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator
    from typing import Any

    from .._pieces import Piece
    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..graph.query import Query
    from ..runtime.chunk import Chunk
    from ..runtime.context import Context
    from ..sql.api import Plan
    from .reading import File

    # Its partition and its place in the input; then the name of a store, and rows for it.
    StoreBlock = tuple[tuple[int, tuple[int, ...]], tuple[str, bytes]]
    Column = tuple[str, int, str]  # the name of a query, the number of its table, and a path

# So much text is absorbed at once.
BATCH_BYTES = 2 << 20


class QueryShare(QueryOperator):
    """One of several views of a query. `filled` are empty in the sample, but keep their types for earlier values."""

    def __init__(self, context: Context, node: Query, filled: Collection[Column]) -> None:
        super().__init__(context, node)
        self.state.may_convert = False
        self._queued_bytes = 0
        for name, side, path in filled:
            if name == self.name:
                self.state.note_absorbed(side, [path], has_values=True)

    def filled(self) -> Iterator[Column]:
        for side, schema in enumerate(self.state.binding.schemas):
            still_empty = self.state.empty_paths(side, schema.columns or ())
            yield from ((self.context.graph.names[self.node], side, path) for path in {*schema.empty} - {*still_empty})

    def take_piece(self, source: Source, file: File, piece: Piece) -> bool:
        """Gives DuckDB the text of a piece. False if its records must be read one by one."""
        if not piece.size or not isinstance(piece.origins[0], str):
            return False
        if piece.line_of(piece.size - 1) - piece.line_of(0) != piece.size - 1:
            return False
        form: dict[str, Any] = {'format': 'lines'}
        if source.form.dialect is not None and not file.parquet:
            layout = source.form.dialect.layout
            partitions = getattr(file.name, 'values', {}).items()
            fields = [{'name': name, 'value': value} for name, value in partitions if name not in layout['names']]
            form = {'format': 'csv', **layout, 'fields': fields}
        data = '\n'.join([*piece.origins, '']).encode('utf-8', 'surrogateescape')
        self.context.unanswered = piece.line_of(0)  # so the place of a queued record is its line
        if not self.take_text(self.node.inputs.index(source), data, piece.size, form, lambda: piece):
            return False
        self._queued_bytes += len(data)
        return True

    def end_piece(self) -> None:
        if not self._queued_bytes or self._queued_bytes >= BATCH_BYTES:
            self._queued_bytes = 0
            self.settle()

    def _reject(self, line: int | None, error: Exception, record: Any) -> None:
        super()._reject(None if line is None else line + self.context.unanswered, error, record)

    def take_blocks(self, blocks: Iterable[StoreBlock]) -> None:
        with refusing():
            for _, (store, data) in blocks:
                self.state.view.take_absorbed(store, data)

    def result_blocks(self, task: int) -> Iterator[StoreBlock]:
        """Flushes, and hands the results to a view that merges them. Having no key of its own, that one adds none."""
        with refusing():
            for table in self.node.tables:
                self.state.view.end(table.name)
            self.state.flush(in_parts=False)
            for number, block in enumerate(self.state.view.blocks(None)):
                yield (0, (task, number)), (RESULT, block.data)
        self.state.close_view()


class Absorber(QueryShare):
    """Absorbs one segment of the table `side`, and never flushes."""

    def push(self, side: int, chunk: Chunk, first: int | None = None) -> None:
        super().push(self.side, chunk, first)

    def advance(self, side: int, watermark: int) -> None:
        self.absorb_queues()

    def settle(self, has_batch: object = None) -> None:
        self.absorb_queues()

    def blocks(self, partitions: int, task: int) -> Iterator[StoreBlock]:
        if not self.state.has_view:
            return
        owners = [slot % partitions for slot in range(SLOTS)]
        with refusing():
            for number, (store, block) in enumerate(self.state.view.absorbed(owners)):
                yield (block.target, (self.side, task, number)), (store, block.data)
        self.state.close_view()


def result_types(graph: Graph, query: Query, plan: Plan) -> dict[str, dict[str, str]]:
    """The columns of each sink that gets the rows of a query as they are."""
    outputs: list[tuple[Node, int]] = [(query, 0)]
    outputs += [(node, node.position) for node, _ in graph.consumers[query] if isinstance(node, QueryOutput)]
    types = {}
    for node, position in outputs:
        output = plan.each_output()[position]
        for sink, _ in graph.consumers[node]:
            if isinstance(sink, Sink) and output.append_only:
                types[graph.names[sink]] = output.columns
    return types
