"""Makes a `Batch` of a frame with the row groups that a query has logged (`src/kernels/encodings.ts`).

It must have the values that the same results would have as JSON. Where columns cannot promise that, it rejects a row.
The engine answers any rejection among row groups by sending the whole batch again, as JSON.
"""

from __future__ import annotations

import json
from binascii import a2b_base64
from functools import cached_property
from typing import Any

from ..columns import arrow_table, arrow_type
from .delivered_batch import SPELLING, DeliveredBatch, RejectedResults
from .session import Head


def batch_of(settings: Head, head: Head, data: bytes) -> DeliveredBatch:
    """Raises RejectedResults."""
    has_row_groups = any('rowGroups' in run for run in head['types'])
    return (ColumnarBatch if has_row_groups else DeliveredBatch)(settings, head, data)


class ColumnarBatch(DeliveredBatch):
    """Only appends. Between its row groups, it may have the JSON of a flush with few rows."""

    is_columnar = True

    def __init__(self, settings: Head, head: Head, data: bytes) -> None:
        runs = head['types']
        self._names = list(json.loads(next(run['rowGroups'] for run in runs if 'rowGroups' in run)))
        self._shared_types: dict[str, str] = runs[0]['types']
        has_one_schema = all(run['types'] == self._shared_types for run in runs)
        if settings['selected'] or not has_one_schema or not self._shared_types.keys() >= set(self._names):
            raise _as_json()
        super().__init__(settings, head, data)
        self.indexes = range(sum(map(self._count_in, runs)))

    @cached_property
    def rows(self) -> list[Any]:
        return [row for part in self._parts for row in (part if isinstance(part, list) else part.to_pylist())]

    @cached_property
    def columns(self) -> dict[str, str]:
        return {name: SPELLING.sub(r'\1', self._shared_types[name]) for name in self._names}

    def arrow(self) -> Any:
        return self._table

    def _copied_columns(self) -> dict[str, str]:
        return self.columns if self.truncates and self.number == 1 and self._settings['columns'] else {}

    def _count_in(self, run: Head) -> int:
        results = self._results[run['from'] : run['to']]
        return sum(int(line[: line.index(b',')]) for line in results) if 'rowGroups' in run else len(results)

    @cached_property
    def _parts(self) -> list[Any]:
        """Arrow tables in the types of their files, and lists of rows."""
        parts: list[Any] = []
        for run in self._runs:
            if 'rowGroups' in run:
                parts += map(self._read_file, self._results[run['from'] : run['to']])
            else:
                parts.append(self._read_run(run))
        if self._texts:
            raise _as_json()
        return parts

    def _read_file(self, line: bytes) -> Any:
        import pyarrow as pa
        import pyarrow.parquet as pq

        content = a2b_base64(memoryview(line)[line.index(b' ') + 1 :])
        table = pq.ParquetFile(pa.BufferReader(content), arrow_extensions_enabled=True).read()
        for text, column in zip(self.columns.values(), table.columns):
            if 'date' in text or 'timestamp' in text:
                _check_years(column)
        return table.rename_columns(self._names)

    @cached_property
    def _table(self) -> Any:
        import pyarrow as pa

        tables = []
        for part in self._parts:
            if isinstance(part, list):
                tables.append(arrow_table(self.columns, part))
            else:
                tables.append(pa.table({name: _in_type(part, name, text) for name, text in self.columns.items()}))
        return pa.concat_tables(tables)


def _as_json() -> RejectedResults:
    return RejectedResults({0: 'the batch cannot be read as columns'})


def _check_years(column: Any) -> None:
    """A time that Python cannot hold is text in a row, or else rejected."""
    import pyarrow as pa
    import pyarrow.compute as pc

    try:
        if pa.types.is_nested(column.type):
            column.to_pylist()
        else:
            pc.min_max(column).as_py()
    except (OverflowError, ValueError):
        raise _as_json() from None


def _in_type(table: Any, name: str, text: str) -> Any:
    if 'uuid' in text:  # Arrow has no cast to its text
        return arrow_table({name: text}, table.select([name]).to_pylist())[name]
    return table[name].cast(arrow_type(text))
