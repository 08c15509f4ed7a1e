"""Finds the header of a CSV file: the first row, unless it clearly looks like the rows below it.

Each value of the row is compared with the rest of its column:

1. A word above nothing but numbers or dates is a column name. That decides the question.
2. A number above numbers, a date above dates, and a word that recurs in its column count for a record.
3. A word, a year or a date above mostly other numbers counts for a header.

The engine implements the same rule in `src/records/header.ts` and `columns.ts`;
`test/records/conformance.test.ts` holds the two together.
"""

from __future__ import annotations

import re
from collections import Counter
from itertools import takewhile

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    Row = Sequence[str]

# Rows that the first one is compared with. Both readers see this many of almost any file.
ROWS_COMPARED = 200
# The share of its columns that a header below a title must name.
NAMED_SHARE = 0.6
NUMERIC = ('year', 'number', 'date')

KINDS = re.compile(
    r'(?P<missing>(?i:n/?a|nan|null|none|\\n|[+-]?inf|[-?.]*))'
    r'|(?P<year>(?:18|19|20)\d\d)'
    r"|(?P<number>[+-]?[$€£]?[.,]?\d[\d.,' \u00a0\u202f]*(?:[eE][+-]?\d+|[%€])?)"
    r"|(?P<date>[+-]?\d[\d.,:;/'\-+ \u00a0\u202fTZ%]*)", re.ASCII)


def kind_of(field: str) -> str:
    found = KINDS.fullmatch(field.strip())
    return found and found.lastgroup or 'word'


def is_numeric(field: str) -> bool:
    """Whether the value is a number, a year or a date."""
    return kind_of(field) in NUMERIC


def is_header(first: Row, below: Sequence[Row]) -> bool:
    """Applies the rule to `first` and the rows that follow it."""
    rows = without_repeats(first, below)[:ROWS_COMPARED]
    if has_name_above_numbers(first, rows):
        return True
    votes = Counter(vote(value, column_of(rows, place)) for place, value in enumerate(first))
    return not votes['record'] or votes['header'] > votes['record']


def has_name_above_numbers(first: Row, below: Sequence[Row]) -> bool:
    """Rule 1."""
    columns = (column_of(below[:ROWS_COMPARED], place) for place, value in enumerate(first) if kind_of(value) == 'word')
    return any(column and all(map(is_numeric, column)) for column in columns)


def data_value_in(first: Row, below: Sequence[Row]) -> str | None:
    """A value that makes a header doubtful: a number, a date, or a word that recurs in its column."""
    rows = below[:ROWS_COMPARED]
    for place, value in enumerate(first):
        if is_numeric(value) or value.strip() and any(len(row) > place and row[place] == value for row in rows):
            return value
    return None


def record_value_in(first: Row, below: Sequence[Row]) -> str | None:
    """A word that recurs in its column, if nothing counts for a header. The row may then be a record."""
    columns = [(value, column_of(below[:ROWS_COMPARED], place)) for place, value in enumerate(first)]
    if any(vote(value, column) == 'header' for value, column in columns):
        return None
    return next((value for value, column in columns if kind_of(value) == 'word' and value in column), None)


def has_recurring_word(first: Row, below: Sequence[Row]) -> bool:
    """Whether a word of the row recurs in its column, and none stands above nothing but numbers."""
    rows = below[:ROWS_COMPARED]
    if has_name_above_numbers(first, rows):
        return False
    return any(kind_of(value) == 'word' and value in column_of(rows, place) for place, value in enumerate(first))


def vote(value: str, column: Sequence[str]) -> str:
    """Rules 2 and 3."""
    kind = kind_of(value)
    if kind == 'missing':
        return 'neither'
    if not column:
        return 'record' if kind in ('number', 'date') else 'neither'
    kinds = Counter(map(kind_of, column))

    def is_mostly(*wanted: str) -> bool:
        return 2 * sum(kinds[each] for each in wanted) >= len(column)

    if kind == 'word':
        if is_mostly(*NUMERIC):
            return 'header'
        return 'record' if column.count(value) >= min(2, len(column)) else 'neither'
    if kind == 'number':
        return 'record' if is_mostly(*NUMERIC) else 'neither'
    if is_mostly(kind):
        return 'record'
    return 'header' if is_mostly('number', 'year') else 'neither'


def column_of(rows: Sequence[Row], place: int) -> list[str]:
    return [row[place] for row in rows if len(row) > place and kind_of(row[place]) != 'missing']


def without_repeats(header: Row, rows: Sequence[Row]) -> list[Row]:
    """The rows below `header`: without its repeats, as `cat` leaves them, and up to a different header."""
    if len(header) < 2:
        return list(rows)
    own = takewhile(lambda row: not is_other_header(row, header), rows)
    return [row for row in own if not is_same_row(row, header)]


def is_same_row(row: Row, header: Row) -> bool:
    """Each concatenated file may start with a byte order mark."""
    return row[0].removeprefix('\ufeff') == header[0] and list(row[1:]) == list(header[1:])


def is_other_header(row: Row, header: Row) -> bool:
    """Whether a row has all names of the header, in another order or followed by more."""
    if len(header) < 2 or header[0] not in row:
        return False
    if len(row) > len(header):
        return is_same_row(row[:len(header)], header)
    return not is_same_row(row, header) and sorted(row) == sorted(header)


def usual_width(rows: Sequence[Row]) -> int:
    """The number of fields that most rows have; the larger of two that are equally frequent."""
    return max(Counter(map(len, rows)).items(), key=lambda found: (found[1], found[0]), default=(0, 0))[0]


def title_rows(rows: Sequence[Row]) -> int:
    """How many of these non-blank rows are a title. Rows are only skipped when a header follows them."""
    width = usual_width(rows)
    named = min(width, max(2, NAMED_SHARE * width))
    # A header may lack the delimiter that ends each record.
    has_empty_end = all(not row[-1] for row in rows if len(row) == width)
    for place, row in enumerate(rows):
        fits = len(row) == width or has_empty_end and len(row) == width - 1
        if fits and sum(bool(field.strip()) for field in row) >= named:
            is_title = place and not has_table(rows[:place]) and is_header(row, rows[place + 1:])
            return place if is_title else 0
    return 0


def has_table(rows: Sequence[Row]) -> bool:
    """Whether the rows are another table, not a title: two in a row have the same three or more fields."""
    widths = [len(row) if all(row) and len(row) > 2 else 0 for row in rows]
    return any(one and one == other for one, other in zip(widths, widths[1:]))
