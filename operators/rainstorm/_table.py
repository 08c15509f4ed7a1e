"""Reads tables: text becomes rows, as much as possible in C.

1. RFC 4180: fields in quotes may hold delimiters, line breaks and doubled quotes. Records end with LF,
   CR LF or CR. Rows whose fields are all empty are no records, nor are those that repeat the header, as `cat jan.csv feb.csv`
   leaves them, where its names are needed or stand above numbers.
2. Text without quotes is cut by `str.split`, which is twice as fast as the csv module.
3. Rows of the usual width become `Row`s without a look at each; the others go through `fit`.
"""
from __future__ import annotations

import io
import sys
from functools import partial
from itertools import chain, repeat

from _csv import Error as CsvError
from _csv import field_size_limit, reader

from ._encoding import Unreadable
from ._pieces import Piece
from ._rows import fit, row_type

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from typing import Any

    Rows = list[list[str]]

# Behind the last line it is a row of its own, unless a quote is still open.
MARK = '\x1eend of the text\x1e'
RECORD_LENGTH = 16 * 1024 * 1024
# Characters of a line that a sentence shows.
SHOWN = 80


class Dialect:
    """How a table is written. What is None is found out from its first rows.

    Only decimals stay as they are without a word about them, unless the engine has read the table for a job file;
    numbers that can be thousands are pointed out.
    """

    def __init__(self, delimiter: str | None = None, header: Sequence[str] | None = None,
                 decimal: str | Sequence[str] | None = None) -> None:
        self.delimiter = delimiter
        self.header = header
        self.decimal = decimal
        self.needed: dict[str, str] = {}  # columns, and which step cannot do without
        self.found: tuple[str, ...] = ()  # names in the first file that has any, for parts without a header

    def afresh(self, names: Sequence[str] | None) -> Dialect:
        dialect = Dialect(self.delimiter, names or self.header, self.decimal)
        dialect.needed = self.needed
        return dialect


class TableReader:
    """Cuts the text of one table, whose records begin at line `line` of `source`, into rows."""

    def __init__(self, dialect: Dialect, source: str, line: int = 1) -> None:
        self.dialect = dialect
        self.source = source
        self.line = line
        self.names: tuple[str, ...] = ()
        self.delimiter = ''
        self.decimals: Sequence[int] = ()
        self.header: list[str] = []  # as it may stand again further down
        self.rest = ''
        self.has_backslashes: bool | None = None  # in front of quotes inside quotes; None: in single rows

    def take(self, text: str, final: bool) -> Piece | None:
        """The records of `text`, which ends with a line; None while the columns have no names."""
        try:
            return self.read(text, final)
        except CsvError as error:  # NUL characters, before Python 3.11
            raise Unreadable(f'{self.source} cannot be read as a table by this version of Python: {error}') from None

    def read(self, text: str, final: bool) -> Piece | None:
        if self.has_backslashes and '\\"' in text:
            from ._quotes import doubled_quotes

            text = doubled_quotes(text)
        text = self.rest + text
        self.rest = ''
        if not self.names:
            text = self.settle(text, final)
            if not self.names:
                return None
        given = text
        if self.has_backslashes is None and '\\"' in text:
            from ._quotes import doubled_rows

            text = doubled_rows(text, self.delimiter, final)
        first = self.line
        is_plain = '"' not in text and len(self.delimiter) == 1
        rows, has_blank = self.cut_plain(text) if is_plain else self.cut_quoted(text, final)
        self.rest = given[len(given) - len(self.rest):]  # what follows may show another meaning of its backslashes
        if self.header and (not is_plain or self.delimiter.join(self.header) in text):
            headers = headers_of(self.header)
            if any(header in rows for header in headers):
                rows = [[] if row in headers else row for row in rows]
                has_blank = True
        for place in self.decimals:
            with_points(rows, place)
        made: Callable[[Iterator[Any]], Iterator[Any]] = partial(map, partial(tuple.__new__, row_type(self.names)))
        is_usual = not has_blank and set(map(len, rows)) <= {len(self.names)}
        blanks: frozenset[int] = frozenset()
        if not is_usual:
            blanks = frozenset(place for place, row in enumerate(rows) if not any(row))
            made = partial(fitted, names=self.names)
        line_of: Callable[[int], int] = first.__add__
        if not is_plain:
            line_of = partial(quoted_line, text, self.delimiter, first)
        return Piece(rows, line_of, made, self.names if is_usual else None, blanks)

    def cut_plain(self, text: str) -> tuple[Rows, bool]:
        """The rows of text without quotes, and whether any of them is empty."""
        if '\r' in text:
            text = text.replace('\r\n', '\n').replace('\r', '\n')
        lines = text.split('\n')
        if not lines[-1]:
            lines.pop()
        self.line += len(lines)
        has_blank = '' in lines or self.delimiter * (len(self.names) - 1) in lines
        return list(map(str.split, lines, repeat(self.delimiter))), has_blank

    def cut_quoted(self, text: str, final: bool) -> tuple[Rows, bool]:
        """The same for any text. A record whose quote is still open waits for the next piece."""
        lines = lines_of(text)
        rows = list(reader_of(chain(lines, (MARK,)), self.delimiter))
        last = rows.pop()
        if last != [MARK]:
            begin = len(lines) - sum(len(lines_of(field + '.')) - 1 for field in last)
            if final or len(text) > RECORD_LENGTH:
                raise Unreadable(f'a quote is never closed in the record at line {self.line + begin} '
                                 f'of {self.source}')
            self.rest = ''.join(lines[begin:])
            del lines[begin:]
        self.line += len(lines)
        return rows, [] in rows or [''] * len(self.names) in rows

    def settle(self, text: str, final: bool) -> str:
        """Finds out how the table is written, if there is enough of it; the text behind its header."""
        from ._decimals import decimals_of
        from ._dialect import delimiter_of, doubts_of, has_needed, is_above_figures, names_for, rows_in, titles_in, told_delimiter

        dialect = self.dialect
        told = told_delimiter(text)
        if '\\"' in text:
            from ._quotes import doubled_quotes, has_backslashes

            doubled = doubled_quotes(text)
            self.has_backslashes = has_backslashes(text, dialect.delimiter or delimiter_of(doubled, told))
            if self.has_backslashes:
                text = doubled
        self.delimiter = dialect.delimiter or delimiter_of(text, told)
        lines = lines_of(text)
        rows = reader_of(chain(lines, (MARK,)), self.delimiter)
        if told:
            next(rows)
        filled = filter(any, rows)
        first = next(filled)
        if dialect.header is None and self.line == 1:  # nobody has said what to skip
            top = rows_in(''.join(lines[1 if told else 0:]), self.delimiter)
            if len(top) == 1 and not final:  # a title or the header: the next row tells
                self.rest = text
                return ''
            for _ in range(titles_in(top) if top else 0):
                first = next(filled)
        end = rows.line_num
        if end > len(lines):
            if final and first != [MARK]:
                raise Unreadable(f'a quote is never closed in the header of {self.source}')
            self.rest = text
            return ''
        rest = rows_in(''.join(lines[end:]), self.delimiter)
        names, is_header = names_for(dialect, first, rest)
        headers = headers_of(first)
        names_of_row = sorted(first)
        turned = [row for row in rest if len(row) == len(first) and row[0] in first and row not in headers
                  and sorted(row) == names_of_row]
        others = [row for row in rest if row not in headers and row not in turned]
        if is_header and len(first) > 1 and (dialect.header or has_needed(dialect, names) or is_above_figures(first, others)):
            self.header, rest = first, others
            if turned:
                raise Unreadable(f'{self.source} has a second header with the columns in another order '
                                 f"({', '.join(turned[0])[:SHOWN]}); "
                                 'give the files that it was made of')
        elif dialect.header is not None and len(dialect.header) > 1:
            self.header = list(dialect.header)
        if '\\"' in text or ' "' in text:
            from ._quotes import quote_doubts

            for doubt in quote_doubts(text, self.delimiter, [first, *rest]):
                sys.stderr.write(f'{self.source}: {doubt}\n')
        for doubt in doubts_of(dialect, first, names, is_header, rest, self.delimiter):
            sys.stderr.write(f'{self.source}: {doubt}\n')
        self.name_columns(names)
        if not is_header:
            end = 1 if told else 0
            rest.insert(0, first)
        self.decimals = decimals_of(dialect.decimal, self.names, rest, self.delimiter)
        self.line += end
        return ''.join(lines[end:])

    def name_columns(self, names: tuple[str, ...]) -> None:
        is_empty = names == ('0',)  # what the engine calls the column of a table without any text
        for name, step in self.dialect.needed.items():
            if name not in names and not is_empty:
                raise Unreadable(f"{self.source} has no column {name!r}, which {step} needs; "
                                 f"its columns are {', '.join(names)}")
        self.names = names


def headers_of(header: list[str]) -> tuple[list[str], list[str]]:
    """A header as it may stand again: each file can have a byte order mark."""
    return header, ['\ufeff' + header[0], *header[1:]]


def fitted(rows: Iterator[list[str]], names: tuple[str, ...]) -> Iterator[Any]:
    return filter(None, map(fit, rows, repeat(names)))


def reader_of(lines: Iterable[str], delimiter: str) -> Any:
    """The csv module's reader for lines that still have their ends."""
    field_size_limit(sys.maxsize)
    return reader(lines, delimiter=delimiter[0], skipinitialspace=len(delimiter) > 1)


def lines_of(text: str) -> list[str]:
    return list(io.StringIO(text, newline=''))


def quoted_line(text: str, delimiter: str, first: int, index: int) -> int:
    """The line at which record `index` of a text begins."""
    rows = reader_of(lines_of(text), delimiter)
    for _ in range(index):
        next(rows)
    return first + int(rows.line_num)


def with_points(rows: Rows, place: int) -> None:
    from ._decimals import with_point

    for row in rows:
        if len(row) > place and not row[place].isdigit():
            row[place] = with_point(row[place])
