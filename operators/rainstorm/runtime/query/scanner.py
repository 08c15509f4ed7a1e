"""Runs the scanning part of a table (`sql/parts/scans.py`). `scanned_rows.py` takes its messages in the next part.

The engine gives each task whole bundles of the source, and restores their order for the next part
(`src/worker/README.md`). That part thus gets the rows which it would have made itself, in the same order.

1. A task has no stored state, so each answer has all rows of its batch. Batches never share an answer, because another
   task may have the bundle between them.
2. It rejects bad rows itself, so their dead letters have their positions in the source. It also asks for wider types.
3. The source's notices are passed on among the rows, so the next part still sees where a transaction ends.
4. What can be judged only across batches is passed on too. A table that needs more of its history than that is not
   scanned (`hosts/scan_obstacles.py`).
5. It runs the job's latest plan, so an edit that changes its rows waits until the next part has taken the earlier ones.
"""

from __future__ import annotations

import json

from ...graph.planner import Part
from ...sql.api import SCAN, scan_layout, stored_types
from ..messages import RECORDS, message
from .parts import PARQUET_ROWS, QueryPartBuilder
from .scanned_rows import SCAN_REPORT
from .step import QueryOperator
from .typed_tables import refusing

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any

    from ...formats.connect import Version
    from ...graph.query import Query
    from ..context import Context
    from ..exchange import Port


class Scanner(QueryOperator):
    role = SCAN

    def __init__(self, context: Context, node: Query, side: int, port: Port) -> None:
        super().__init__(context, node)
        self._side = side
        self._port = port
        self._table = node.tables[side].name
        self._has_unchecked_schema = False
        self._number_lengths: Mapping[str, int] = {}  # as last reported
        self.state.begin_with(self._stored_binding)  # (5)
        self.state.own_table = self._table
        assert self._stored_binding.plan is not None
        self._layout = scan_layout(self._stored_binding.plan, self._table)
        context.least_records = 1 << 30  # so that the host never slices a batch

    def _report(self, **members: Any) -> None:
        self._port.add(0, message(SCAN_REPORT, '', 1, json.dumps(members).encode()))

    def pass_notice(self, notice: Mapping[str, Any], is_after: bool) -> None:  # (3)
        if notice:
            self.send_rows()
            self._report(notice=notice, isAfter=is_after)

    def _check_schemas(self, side: int, versions: list[Version]) -> None:  # (4)
        self._report(versions=versions)

    def send_rows(self) -> None:
        """Call this before each answer (1)."""
        self.absorb_queues()
        lengths = stored_types.number_lengths(self.state.task.data, self._side)
        if lengths != self._number_lengths:  # (4)
            self._number_lengths = lengths
            self._report(numberLengths=lengths)
        if not self.state.has_view:
            return
        head = json.dumps({'layout': self._layout, 'bytes': self._absorbed_bytes}).encode() + b'\n'
        self._absorbed_bytes = 0
        with refusing():
            self.state.view.flush()
            for block in self.state.view.blocks(None):
                self._port.add(0, message(RECORDS, '', block.count, head + block.data, PARQUET_ROWS), block.count)

    def settle(self, has_batch: Callable[[float], bool] | None = None) -> None:
        self.send_rows()

    def advance(self, side: int, watermark: int) -> None:
        """The engine tells the next part when all tasks have ended."""

    @property
    def has_unflushed(self) -> bool:
        return False

    def _obstacle_to_retry(self, side: int) -> str | None:
        if self.state.binding.schemas[side].followed:
            return None
        return f'{self._table} is not followed, and may have been read to its end; run the job again'


class ScanBuilder(QueryPartBuilder):
    def _query_operator(self, node: Query) -> QueryOperator:
        (consumer,) = self.part.outputs
        assert isinstance(consumer, Part)
        self.ports[consumer.name] = self.new_port()
        self.scanner = Scanner(self.context, node, node.inputs.index(self.part.nodes[0]), self.ports[consumer.name])
        return self.scanner
