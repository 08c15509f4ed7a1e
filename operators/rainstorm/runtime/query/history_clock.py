"""Runs the clock of timed(..., history := ...) in a query. `runtime/history_clock.py` has the rules.

The rows of the history become rows of the source's table, so they get its types and pass through its view. While any
of them wait, the clock reads the time and key of each row of the source. Afterwards the query's faster routes apply.
"""

from __future__ import annotations

from ..._json_lines import record as parse_record
from ..._rows import Row
from ...graph.query import ROWS
from ..chunk import Chunk, chunks_of
from ..context import UnsupportedError
from ..history_clock import HistoryClock
from .rows import rows_of
from .table_clock import QueryClock

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class QueryHistoryClock(QueryClock, HistoryClock):
    @property
    def _awaits_plan(self) -> bool:
        return not self.has_history and super()._awaits_plan

    @property
    def _is_paused(self) -> bool:
        """A query without a plan would hold the rows in memory."""
        return self._time_reader.awaits_other_sample(self._side) or super()._is_paused

    def _uncountable(self, chunk: Chunk, behind: list[int]) -> list[int]:
        return HistoryClock._uncountable(self, chunk, behind)

    def can_bypass(self, count: int) -> bool:
        return not self.has_history and super().can_bypass(count)

    def push(self, side: int, chunk: Chunk) -> None:
        if self.has_history and self.node.view is not None and self._time_reader.state.binding.plan is None:
            raise UnsupportedError(
                f'cannot compute the times of the history, because the columns behind {self.node.view} are not known '
                'yet; declare their types, or use `rainstorm run --restart` once each source has a row'
            )
        if side > 0:
            self._sort_in(side, self._as_lines(chunk))
        else:
            super().push(side, chunk)

    def _as_lines(self, chunk: Chunk) -> Chunk:
        """Rows of Parquet or CSV as lines of JSON, which any table can read, and which take less room."""
        if not isinstance(chunk.values[0], Row):
            return chunk
        node, side = self._reader
        is_csv = self._time_reader.state.binding.schemas[side].is_csv
        rows = rows_of(chunk.values, node.tables[side], ROWS, is_csv)
        if rows.failed:
            self.side = self._history_side
            self.report(chunk, rows.failed, {0: self.node.label})
        return chunk.derive(rows.data.decode().split('\n')[:-1], lambda: rows.picks)

    def _key_of(self, record: Any) -> tuple[str, ...]:
        return super()._key_of(_lowercase_fields(record))

    @property
    def _passes_unsorted(self) -> bool:
        """Whether rows need not wait for the watermark, as they would not without a history."""
        return self._time_reader.state.binding.plan is not None and not self.keeps_order

    def _sort(self, chunk: Chunk, split_order: int) -> None:
        if self._passes_unsorted:
            self.give(chunk)
            self._release()
        else:
            super()._sort(chunk, split_order)

    def _merge_in(self, entries: list[tuple[Any, ...]]) -> None:
        if not self._passes_unsorted:
            super()._merge_in(entries)
            return
        for chunk, _ in chunks_of(entries):
            self.give(chunk)
        self._release()


def _lowercase_fields(record: Any) -> dict[str, Any]:
    """SQL ignores the case of names."""
    fields = parse_record(record) if isinstance(record, str) else record
    return {name.lower(): value for name, value in dict(fields).items()}
