"""Runs one task's share of a query on an executor (`planning.py` lists the ways to share one).

A *view* is a running instance of a query, and its *stores* are its tables in DuckDB. A view *absorbs* each batch by
itself: it checks, filters and pre-aggregates the rows, and appends them to stores. At the end it *flushes*, which
computes the results from the stores. So different tasks can do the two:

    segment of a file -> Absorber -> rows of its stores, shuffled in input order -> QueryShare -> results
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

    # ((partition, place in the input), (name of a store, rows for it))
    StoreBlock = tuple[tuple[int, tuple[int, ...]], tuple[str, bytes]]
    Column = tuple[str, int, str]  # the name of a query, the number of its table, and the path of a column or member

# So much text is absorbed at once.
BATCH_BYTES = 2 << 20


class QueryShare(QueryOperator):
    """One of several views of a query.

    The columns in `filled` are empty in the sample, but must keep their types, because another view has seen values.
    """

    def __init__(self, context: Context, node: Query, filled: Collection[Column]) -> None:
        super().__init__(context, node)
        self.state.may_convert = False
        self._queued_bytes = 0
        for name, side, path in filled:
            if name == self.name:
                self.state.keep_types(side, [path])

    def filled(self) -> Iterator[Column]:
        """The columns that were empty in the sample, and now have values."""
        query = self.context.graph.names[self.node]
        for side, schema in enumerate(self.state.binding.schemas):
            still_empty = self.state.empty_paths(side, schema.columns or ())
            for path in set(schema.types.empty).difference(still_empty):
                yield query, side, path

    def take_piece(self, source: Source, file: File, piece: Piece) -> bool:
        """Gives DuckDB the text of a piece. False if its records must be read one by one."""
        is_unparsed_text = piece.size and isinstance(piece.origins[0], str)
        if not is_unparsed_text:
            return False
        has_record_per_line = piece.line_of(piece.size - 1) - piece.line_of(0) == piece.size - 1
        if not has_record_per_line:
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
        """Queued text waits until it fills a batch. Records that were read one by one are settled at once."""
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
        """Flushes, and yields the results for partition 0, whose view gets no other rows and only merges them."""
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
        """Yields the rows of its stores, each for the partition that owns its key."""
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
