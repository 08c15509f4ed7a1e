"""Reads the later CSV files of a query's source in the light of its first file, as the engine does.

A small file often says too little about its format. For example, `1,500` alone may be fifteen hundred, but it is
1.5 if the first file has `2,5` in that column. The engine's rules are in `fieldsOfFurtherFile` (`src/records`).
"""

from __future__ import annotations

from typing import NamedTuple

from .._decimals import with_inherited
from .._dialect import delimiter_of, score_of, told_delimiter
from .._encoding import Unreadable
from .._table import SHOWN, TableReader, first_rows
from ..formats.csv_text import lines_of
from ..formats.header import has_name_above_numbers, without_repeats
from .shipping import is_sql_job

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from .._table import Dialect, Rows


class FirstFile(NamedTuple):
    """The format that was detected in the first file of a source."""

    delimiter: str  # without the space that may follow it
    names: tuple[str, ...]
    comma_columns: list[str]  # the columns that have a decimal comma
    repeated_header: list[str]  # rows like this one are skipped; empty if they could be records


class CsvReader(TableReader):
    """Without `first`, the format is detected from this file alone."""

    def __init__(self, dialect: Dialect, path: str, skip: int, first: FirstFile | None) -> None:
        super().__init__(dialect, path, skip + 1)
        self._first = first

    def as_first_file(self) -> FirstFile | None:
        """What has been detected so far. None if the file has no row."""
        if not self.names:
            return None
        comma_columns = [self.names[place] for place in self.decimals]
        return FirstFile(self.delimiter[0], self.names, comma_columns, self.header)

    def settle(self, text: str, final: bool) -> str:
        first = self._first
        if first is None:
            self.dialect.headers.clear()
            return super().settle(text, final)
        self.dialect.headers.clear()  # a task gets its files in any order, so each is compared with the first
        self.dialect.headers[first.names] = 'the first file'
        is_delimiter_known = self.dialect.delimiter or self.dialect.is_rewritten or told_delimiter(text)
        if not is_delimiter_known:
            self.given_delimiter = _delimiter(text, first)
        after_header = super().settle(text, final)
        if not self.names:
            return after_header

        records = _rows(after_header, self.delimiter)
        if is_sql_job() and self.dialect.header is None:
            self._refuse_unclear_header(records, first)
        if self.dialect.decimal == 'auto' and self.delimiter[0] == first.delimiter:
            self.decimals = with_inherited(self.decimals, first.comma_columns, self.names, records)
        self.header = first.repeated_header
        if first.repeated_header and self.names != first.names:
            self.header = list(self.names)
        return after_header

    def _refuse_unclear_header(self, records: Rows, first: FirstFile) -> None:
        """A row of unknown words above other words may be a record, whose loss would go unnoticed."""
        if not _are_names(first.names) or len(self.names) != len(first.names):
            return
        known = {name.lower() for name in first.names}
        if any(name.lower() in known for name in self.names):
            return
        if has_name_above_numbers(self.names, without_repeats(list(self.names), records)):
            return
        raise Unreadable(
            f'cannot determine whether the first line of {self.source} ({", ".join(self.names)[:SHOWN]}) is a record '
            f'or a header, because it has none of the column names of the first file '
            f'({", ".join(first.names)[:SHOWN]}); use csv(..., header := true) if every file has a header, '
            'or name the columns with header := [...]'
        )


def _delimiter(text: str, first: FirstFile) -> str:
    """The first file's delimiter, unless another one clearly suits this file better."""
    usual = delimiter_of(text, told=first.delimiter)
    own = delimiter_of(text)
    if own == usual or score_of(text, own[0]) <= score_of(text, first.delimiter):
        return usual
    usual_rows = _rows(text, usual)
    own_rows = _rows(text, own)
    if _has_known_header(usual_rows, first):
        return usual
    if _has_known_header(own_rows, first):
        return own
    only_usual_fits = _has_known_width(usual_rows, first) and not _has_known_width(own_rows, first)
    return usual if only_usual_fits else own


def _has_known_header(rows: Rows, first: FirstFile) -> bool:
    """Whether the first row has at least half of the first file's column names."""
    if not rows or not _are_names(first.names):
        return False
    shared = {field.strip() for field in rows[0]}.intersection(first.names)
    return 2 * len(shared) >= len(first.names)


def _has_known_width(rows: Rows, first: FirstFile) -> bool:
    return all(len(row) == len(first.names) for row in rows)


def _are_names(columns: Sequence[str]) -> bool:
    """The columns of a file without a header are only numbered."""
    return any(name != str(place) for place, name in enumerate(columns))


def _rows(text: str, delimiter: str) -> Rows:
    rows, _ = first_rows(lines_of(text), delimiter)
    return rows
