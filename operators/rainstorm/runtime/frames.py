"""Runs a batch step with `frame=`. A batch of source text becomes a frame without a Python object per row.

Only when the library cannot parse the text, or the function raises, are the rows created, to find the bad one.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Sequence
from functools import cached_property

from ..formats.csv_text import BEFORE_QUOTES
from ..formats.frame_libraries import frames_for
from ..formats.frames import records_of
from ..formats.stray_quotes import may_have_stray_quote
from .batches import Batches

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..formats.columns import Table
    from ..graph.frames import FrameBatch
    from ..graph.nodes import Map
    from ..variables.watch import Watch
    from .chunk import Chunk
    from .context import Context
    from .operator import Failed

# A smaller frame costs about as much as one of this size.
LEAST_RECORDS = 1000


class ParsedText(Sequence):  # type: ignore[type-arg]
    """The records of a batch as a frame. `parse` creates them one by one if they are needed."""

    def __init__(self, frame: Any, parse: Callable[[], list[Any]]) -> None:
        self.frame = frame
        self._size = len(frame)
        self._parse = parse

    @cached_property
    def _records(self) -> list[Any]:
        return self._parse()

    def __len__(self) -> int:
        return self._size

    def __getitem__(self, at: Any) -> Any:
        return self._records[at]


class FrameBatches(Batches):
    def __init__(self, context: Context, node: Map, step: FrameBatch, watch: Watch) -> None:
        super().__init__(context, node, step, watch)
        self._frames = frames_for(step.frame, step.name, step.types)
        self._table: Table | None = None
        self._runs: list[tuple[int, int]] = []
        self._run_frame: tuple[tuple[int, int], Any] | None = None  # None as the frame if the library has refused it
        context.least_records = max(context.least_records, min(step.size or LEAST_RECORDS, LEAST_RECORDS))

    def parse(self, data: bytes, count: int, form: dict[str, Any], read: Callable[[], Any]) -> Any:
        """The frame of `count` records of source text; None unless the library reads them as the package would."""
        is_csv = form['format'] == 'csv'
        self._frames.schema.has_typed_rows = not (is_csv or form.get('csv'))
        if form['format'] in ('columns', 'records'):
            return self._frames.of_columns(read()) if form['format'] == 'columns' else None
        if is_csv:
            delimiter, header = form['delimiter'], form.get('repeated')
            if delimiter.endswith(BEFORE_QUOTES) and b' "' not in data:
                delimiter = delimiter[0]
            if len(delimiter.encode()) > 1 or form.get('decimals') or header and _may_contain(data, header):
                return None
            has_line_breaks = b'"' in data and data.count(b'\n') > count
            if has_line_breaks and may_have_stray_quote(data, delimiter, len(form['names'])):
                return None
        try:
            if not data.isascii():
                data.decode()
            frame = self._frames.of_csv(data, form['names'], delimiter) if is_csv else self._frames.of_json(data)
        except Exception:  # the package's own reader then reports the record that is to blame
            return None
        if frame is None:
            return None
        # A blank row would leave a gap in every column. Searching the text takes as long as parsing it.
        if is_csv and not self._frames.has_number_in_each_row(frame) and _has_blank_row(data, delimiter):
            return None
        return frame if len(frame) == count else None

    def ranges_of(self, chunk: Chunk, failed: list[Failed]) -> list[tuple[int, int]]:
        self._table = self._run_frame = None
        if isinstance(chunk.values, ParsedText):
            self._runs = [(0, len(chunk.values))]
            self._run_frame = self._runs[0], chunk.values.frame
        else:
            table = self._columns()
            failed += [(index, error, chunk.values[index]) for index, error in table.errors.items()]
            self._runs = table.runs()
        return self._runs

    def _columns(self) -> Table:
        self._table = self._table or self._frames.schema.table_of(self._records)
        return self._table

    def inputs_of(self, start: int, end: int) -> list[Any]:
        return []  # the function gets a frame, so it cannot change the records

    def as_seen(self, start: int, end: int) -> Sequence[Any]:
        columns = self._columns().between(start, end)
        return [dict(zip(columns, row)) for row in zip(*columns.values())] or [{}] * (end - start)

    def call(self, start: int, end: int) -> list[Any]:
        results = records_of(self.step.fn(self._frame_of(start, end)))
        if self.step.deletion_rule is not None and len(results) < end - start:
            from ..graph.dropped_updates import CANNOT_ASK, is_update

            if any(map(is_update, self._records[start:end])):
                raise ValueError(CANNOT_ASK)  # smaller calls then show whether an update is among the dropped records
        return results

    def _frame_of(self, start: int, end: int) -> Any:
        """A slice of its run's frame, so that a small call has the columns and types of a large one."""
        run = self._runs[bisect_left(self._runs, (start + 1,)) - 1]
        if self._run_frame is None or self._run_frame[0] != run:
            try:
                self._run_frame = run, self._frames.of_table(self._columns(), *run)
            except Exception:  # smaller frames isolate the value that the library refuses, and raise again
                self._run_frame = run, None
        frame = self._run_frame[1]
        if frame is None:
            return self._frames.of_table(self._columns(), start, end)
        if (start, end) != run:
            return self._frames.slice(frame, start - run[0], end - run[0])
        self._run_frame = None  # the function may change it
        return frame


def _has_blank_row(data: bytes, delimiter: str) -> bool:
    return re.search(b'\n[ %s]*\r?\n' % re.escape(delimiter.encode()), b'\n' + data) is not None


def _may_contain(data: bytes, header: Sequence[str]) -> bool:
    """Single letters come first, because the search for one is many times faster than that for a name."""
    names = [name.partition('"')[0].encode() for name in header]
    return all(letter in data for letter in set(b''.join(names))) and all(
        name in data for name in sorted(names, key=len, reverse=True)
    )
