"""Runs the scanning part of a table (`sql/parts/scans.py`). `scanned_rows.py` takes its messages in the next part.

The engine gives each task whole bundles of the source, and restores their order for the next part
(`src/worker/README.md`). That part thus gets the rows which it would have made itself, in the same order.
The rows of a routed table go to the keyed tasks instead, and that part gets only their ids (`routed_rows.py`).

1. A task has no stored state, so each answer has all rows of its batch. Only batches of one bundle share an answer,
   because another task may have the bundle between two others.
2. It rejects bad rows itself, so their dead letters have their positions in the source. It also asks for wider types.
3. The source's notices are passed on among the rows, so the next part still sees where a transaction ends.
4. What can be judged only across batches is passed on too. A table that needs more of its history than that is not
   scanned (`hosts/scan_obstacles.py`).
5. It runs the job's latest plan, so an edit that changes its rows waits until the next part has taken the earlier ones.
"""

from __future__ import annotations

import json
import os

from ...graph.planner import Part
from ...sql.api import SCAN, SLOTS, RoutedScanView, scan_layout, stored_types
from ..messages import RECORDS, message
from .parts import PARQUET_ROWS, QueryPartBuilder
from .routed_rows import RoutedBlock, slots_by_task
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

    def __init__(self, context: Context, node: Query, side: int, ports: Mapping[str, Port]) -> None:
        """`ports` has one for the next part, and then one for each receiver of a routed table."""
        super().__init__(context, node)
        self._side = side
        (_, self._port), *receivers = ports.items()
        self._receivers = dict(receivers)
        self._table = node.tables[side].name
        self._has_unchecked_schema = False
        self._number_lengths: Mapping[str, int] = {}  # as last reported
        self.state.begin_with(self._stored_binding)  # (5)
        self.state.own_table = self._table
        self.state.routes_rows = bool(receivers)
        plan = self._stored_binding.plan
        assert plan is not None
        self._layout = scan_layout(plan, self._table, self.state.routes_rows)
        # After an edit, only an admission shows that the keyed tasks have switched to this plan.
        # Admissions also restore the order of the source.
        self._is_due = self._table in plan.waits_for and not self._stored_binding.revision and not plan.needs_order
        context.least_records = 1 << 30  # so that the host never slices a batch

    def _report(self, **members: Any) -> None:
        self._port.add(0, message(SCAN_REPORT, '', 1, json.dumps(members).encode()))

    def pass_notice(self, notice: Mapping[str, Any], is_after: bool) -> None:  # (3)
        if notice and 'slots' not in notice:  # a new slot table concerns only the engine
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
        head = {'layout': self._layout, 'bytes': self._absorbed_bytes}
        self._absorbed_bytes = 0
        with refusing():
            view = self.state.view
            view.flush()
            if isinstance(view, RoutedScanView):
                self._route(view, head)
                return
            for block in view.blocks(None):
                payload = json.dumps(head).encode() + b'\n' + block.data
                self._port.add(0, message(RECORDS, '', block.count, payload, PARQUET_ROWS), block.count)

    def _route(self, view: RoutedScanView, head: Mapping[str, Any]) -> None:
        owners = {part: port.table or [0] * SLOTS for part, port in self._receivers.items()}
        if not (blocks := list(view.routed(owners))):
            return
        slots = {part: slots_by_task(table) for part, table in owners.items()}
        delivery = os.urandom(12).hex()
        for number, (part, task, block) in enumerate(blocks):
            payload = RoutedBlock(delivery, number, slots[part][task], block.data, self._is_due).encode()
            self._receivers[part].add(task, message(RECORDS, '', block.count, payload, PARQUET_ROWS), block.count)
        self._report(delivery=delivery, isDue=self._is_due, **head)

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
        for consumer in self.part.outputs:
            assert isinstance(consumer, Part)
            self.ports[consumer.name] = self.new_port()
        self.scanner = Scanner(self.context, node, node.inputs.index(self.part.nodes[0]), self.ports)
        return self.scanner
