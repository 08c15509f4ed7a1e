"""Reads the results of a running query (`view.py`) from DuckDB, in the cheapest encoding that their sink accepts.

The *next results* are the rows of the result store that have been flushed but not yet handed out. They are encoded as:

    Parquet row groups   if the sink takes them, and there are enough rows for a group
    CSV or COPY's text   if the sink takes it, and there are more than a few rows
    JSON Lines           otherwise

Results that are too large for one commit are *numbered*, and leave in *parts* of about `part_bytes`. `Progress.sent`
counts the results that have left, so that a restored view resumes with the next one.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext

from ..._dataclass import replace
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.optimizers import sorting_many_rows
from ..duckdb.text import commas, variable
from ..plan import RESULT, Plan
from ..read.csv_results import CSV, csv_row
from ..read.empty_columns import has_value
from ..read.few_results import ROWS_MAX, are_few, read_few
from ..read.members import column_of_path
from ..read.numbered_results import ConsecutiveRows, NumberedLines, name_bytes
from ..read.parquet_results import GROUP_ROWS_MIN, PARQUET, NumberedRows, for_one_commit, stored_columns
from ..read.results import (
    ROWS_AT_ONCE,
    Lines,
    ResultForm,
    appended_line,
    copy_row,
    lines_query,
    null_keys_query,
    order_clause,
    read_lines,
)
from .state import State

_LINE_ENCODINGS = {'copy': copy_row, CSV: csv_row}


class ResultReader:
    def __init__(self, database: Database, state: State, plan: Plan, outputs: Sequence[Plan]) -> None:
        self._database = database
        self._state = state
        self._plan = plan
        self._outputs = outputs
        self._numbered: list[NumberedLines | NumberedRows] = []  # by output, the results that are leaving in parts
        self.small_flush = 0  # the last flush whose results were measured and found to need no parts

    @property
    def next_results(self) -> str:
        """An SQL condition that selects the next results."""
        progress = self._state.progress
        return f'step > {variable(progress.released)} AND step <= {variable(progress.flushed)}'

    def null_keys(self, output: int) -> dict[str, int]:
        query = null_keys_query(self._outputs[output], self.next_results, self._plan.rows_of_output(output))
        return {key.decode(): count for key, count in self._database.rows(query)}

    def null_paths(self, output: int, paths: Collection[str]) -> set[str]:
        columns = self._outputs[output].columns
        values = {name: f'c{position}' for position, name in enumerate(columns)}
        counts = []
        for path in paths:
            name = column_of_path(path)
            counts.append(f'count(*) FILTER ({has_value(values[name], parse_type(columns[name]), [path])})')
        with self._state.keeping_plans():
            (found,) = self._database.rows(f'SELECT {commas(counts)} {self._next_rows(output)}')
        return {path for path, count in zip(paths, found) if count == 0}

    def row_groups_for_one_commit(self, forms: Sequence[ResultForm], part_bytes: int) -> list[Lines]:
        """All the next results as row groups. Returns none if they are too large, or if an output needs lines."""
        candidates = [self._numbered_rows(output, form) for output, form in enumerate(forms)]
        outputs = [rows for rows in candidates if rows is not None]
        groups = for_one_commit(outputs, part_bytes) if len(outputs) == len(self._outputs) else []
        for numbered in outputs:
            numbered.close()
        return groups

    def next_part(self, forms: Sequence[ResultForm], previews: bool, part_bytes: int) -> Generator[Lines, None, bool]:
        """Yields one part of the results of a large flush, and returns whether it was the last."""
        progress = self._state.progress
        assert progress.sent is not None
        if not self._numbered:
            for output, form in enumerate(forms):
                self._numbered.append(self._numbered_rows(output, form) or self._numbered_lines(output, form))
        total = sum(numbered.count for numbered in self._numbered)
        if previews and progress.previewed < total:
            for lines in self._part_at(progress.previewed, part_bytes):
                progress.previewed += lines.count
                yield replace(lines, kind='preview')
            return False
        for lines in self._part_at(progress.sent, part_bytes):
            progress.sent += lines.count
            yield lines
        if progress.sent < total:
            return False
        while self._numbered:
            self._numbered.pop().close()
        progress.sent = None
        progress.previewed = 0
        return True

    def _part_at(self, start: int, part_bytes: int) -> Iterable[Lines]:
        """The part that begins with this result, counted through all outputs."""
        for numbered in self._numbered:
            if start < numbered.count:
                return numbered.part(start, part_bytes)
            start -= numbered.count
        return ()

    def lines_of(self, output: int, form: ResultForm, part_bytes: int) -> Iterator[Lines]:
        """All the next results of an output."""
        if rows := self._numbered_rows(output, form):
            yield from rows.parts(part_bytes)
            rows.close()
            return
        progress = self._state.progress
        plan = self._outputs[output]
        row = self.encoded_row(output, form.encoding)
        if progress.released and are_few(plan, form.kind, progress.unreleased):
            with self._state.keeping_plans():
                found = read_few(self._database, plan, form.kind, self.next_results, self._plan.rows_of_output(output))
        else:
            is_small = progress.unreleased <= ROWS_AT_ONCE or self.small_flush == progress.flushed
            found = read_lines(self._database, self._lines_query(output, form, row), is_small)
        for lines in found:
            yield lines.of(output, form.encoding if row else '')

    def _numbered_lines(self, output: int, form: ResultForm) -> NumberedLines:
        row = self.encoded_row(output, form.encoding)
        plan = self._outputs[output]
        if plan.append_only:
            rows = self._consecutive_results(output, form)
            line = appended_line(plan, form.kind, row)
            line_bytes = rows.row_bytes + (0 if row else name_bytes(plan))
        else:
            with self._sorting(output):
                query = self._lines_query(output, form, row)
                rows = ConsecutiveRows.copied(self._database, output, query, size='strlen(line)')
            line = 'line'
            line_bytes = rows.row_bytes
        return NumberedLines(self._database, rows, line, line_bytes, output, form.encoding if row else '')

    def _consecutive_results(self, output: int, form: ResultForm) -> ConsecutiveRows:
        plan = self._outputs[output]
        order = order_clause(plan, form.times, self._state.progress.sent is not None)
        with self._sorting(output):
            return ConsecutiveRows.of_results(self._database, plan, output, self._next_rows(output), order)

    def _next_rows(self, output: int) -> str:
        return f'FROM {self._plan.rows_of_output(output)} WHERE {self.next_results}'

    def _sorting(self, output: int) -> AbstractContextManager[None]:
        """For numbering the results of an output, which sorts all of them if it has an ORDER BY."""
        if not self._outputs[output].order:
            return nullcontext()
        self._state.await_compactions()
        return sorting_many_rows(self._database)

    def encoded_row(self, output: int, encoding: str) -> str | None:
        """An expression for a result as a line in this encoding. None if it goes as JSON."""
        are_many = self._state.progress.unreleased > ROWS_MAX  # a sink parses a few rows in no time
        spell = _LINE_ENCODINGS.get(encoding)
        return spell(self._outputs[output]) if spell and are_many else None

    def _lines_query(self, output: int, form: ResultForm, row: str | None) -> str:
        is_repeatable = self._state.progress.sent is not None
        table = self._plan.rows_of_output(output)
        return lines_query(self._outputs[output], form.kind, self.next_results, form.times, is_repeatable, table, row)

    def _numbered_rows(self, output: int, form: ResultForm) -> NumberedRows | None:
        """The next results of an output, for reading as row groups. None if they go as lines."""
        progress = self._state.progress
        plan = self._outputs[output]
        if form.encoding != PARQUET or form.kind != 'rows' or progress.unreleased < GROUP_ROWS_MIN:
            return None
        if (columns := stored_columns(self._database, plan, self._next_rows(output), form.partition_by)) is None:
            return None
        rows = self._consecutive_results(output, form)
        return NumberedRows(self._database, plan, output, columns, rows, form.partition_by)

    def changed_outputs(self) -> list[int]:
        """The outputs that may have results. With two outputs or many rows, asking costs more than it could save."""
        if len(self._outputs) <= 2 or self._state.progress.unreleased > ROWS_MAX:
            return list(range(len(self._outputs)))
        tag = f'c{len(self._plan.stores[-1].types) - 1}'  # the last column has the number of the output
        with self._state.keeping_plans():
            rows = self._database.rows(f'SELECT {tag}::BIGINT FROM {RESULT} WHERE {self.next_results}')
        return sorted({output for (output,) in rows})

