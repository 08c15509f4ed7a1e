"""Finds out how a table is written: delimiter, names of the columns, decimal commas.

The rules are those of RainStorm's own `csv` sources, so that a file gives the same records in both.
"""
from __future__ import annotations

import re
from itertools import islice

from ._encoding import Unreadable
from .formats.header import (has_name_above_numbers, has_recurring_word, is_header, is_numeric, record_value_in,
                             title_rows, usual_width, without_repeats)
from ._rows import unique_names
from .formats.csv_text import BEFORE_QUOTES, SAMPLE_ROWS, lines_of, reader_of, rows_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from ._table import Dialect

# What tables are separated by, in order of how seldom it occurs in texts and numbers.
CANDIDATES = '\t|;,'
# Rows that a title above the table, or its header, is among.
FIRST_ROWS = 3
# How many rows may stand above a header for `check_title`.
TITLE_ROWS_MAX = 5
# Characters of a line that a sentence shows.
SHOWN = 80

TOLD = re.compile(r'sep=([^"\r\n\0])\r?\n')
# What Excel and PowerShell write above the header.
COMMAND = re.compile(r'sep=.?|#TYPE .*')
FIGURES = re.compile(r"[+-]?[\d.,' \u00a0\u202f]+")


def told_delimiter(text: str) -> str | None:
    """What the first line tells that spreadsheets write: `sep=;`."""
    told = TOLD.match(text)
    return told and told[1]


def delimiter_of(text: str, told: str | None = None) -> str:
    """The delimiter, with a blank behind it when one follows it everywhere (`a, b, c`) or stands in front of quotes.

    The right one gives nearly all rows the same number of fields, the first ones too, and leaves no other
    candidate inside the fields but in numbers: a decimal comma stands in every row of a German table.
    Text with only quoted values and no such space shows nothing about unquoted ones, so those keep their spaces.
    """
    scores = {} if told else {one: score_of(text, one) for one in CANDIDATES}
    best = told or (max(CANDIDATES, key=scores.__getitem__) if any(scores.values()) else ',')
    is_spaced = (best + ' ' in text or best + '"' in text or '\n ' in '\n' + text) and are_spaced(text, best)
    if is_spaced and best != ' ' and rows_in(text, best + ' ') == rows_in(text, best):
        return best + BEFORE_QUOTES
    if not is_spaced and ' "' in text:
        from ._quotes import has_blanks

        is_spaced = has_blanks(text, best)
    return best + ' ' if is_spaced else best


def are_spaced(text: str, delimiter: str) -> bool:
    """Whether a space follows the delimiter before every unquoted value."""
    between = re.escape(delimiter) + r'\r\n'
    unquoted = re.sub(rf'(?<![^{between}]) *"[^"]*(?:""[^"]*)*(?:"[^{between}]*|\Z)', ' ', text) if '"' in text else text
    rows = islice(reader_of(lines_of(unquoted), delimiter), SAMPLE_ROWS)
    if not all(field[0] == ' ' for row in rows for field in row[1:] if field):
        return False
    return any(any(row[1:]) for row in islice(reader_of(lines_of(text), delimiter + ' '), SAMPLE_ROWS))


def score_of(text: str, delimiter: str) -> float:
    rows = rows_in(text, delimiter)
    if not rows:
        return 0
    width = usual_width(rows)
    if width < 2:
        return 0
    fits = sum(len(row) == width for row in rows) / len(rows)
    first = sum(len(row) != width for row in rows[:FIRST_ROWS])
    fields = [field for row in rows for field in row]
    others = set(CANDIDATES) - {delimiter}
    clean = sum(others.isdisjoint(field) or bool(FIGURES.fullmatch(field)) for field in fields)
    return fits * (0.5 + clean / len(fields) / 2) * (1 - first / (FIRST_ROWS + 1))


def find_header(dialect: Dialect, rows: Sequence[list[str]], may_have_title: bool) -> int | None:
    """Which of these non-blank rows is the header; None if the file has none."""
    if dialect.header is False:
        return None
    if dialect.header not in (None, True):
        return 0 if rows[0] == list(dialect.header) else None
    place = title_rows(rows) if may_have_title else 0
    first, rest = rows[place], rows[place + 1:]
    if dialect.header or has_needed(dialect, names_of(first, rest)):
        return place
    return place if is_header(first, rest) and not continues_table(first, dialect.found) else None


def check_single_column(source: str, dialect: Dialect, rows: Sequence[list[str]], place: int) -> None:
    """Refuses `name` above `Lee, Ann`, which may be a title above a header, or a header above a value.

    `rows` were cut at a detected comma and space. No blank line precedes the header, which is at `place`.
    """
    header, rest = rows[place], rows[place + 1:]
    if any(len(row) > 1 for row in rows[:place]) or is_shown_header(dialect, header, names_of(header, rest), rest):
        return
    raise Unreadable(f"cannot determine whether {rows[0][0][:SHOWN]!r} is a title or the only column of {source}; "
                     f"skip a title with csv(skip={place}), or read one column with csv(delimiter='\\t')")


def check_title(source: str, rows: Sequence[list[str]], known: Sequence[str]) -> None:
    """Refuses a later file if the row above the `known` names is as wide as a record, and no row up to it is like those below."""
    names = sorted(known)
    place = next((place for place, row in enumerate(rows[:TITLE_ROWS_MAX + 1]) if sorted(row) == names), 0)
    if len(known) < 2 or place == 0 or len(rows[place - 1]) != len(known):
        return
    below = rows[place + 1:]
    is_reordered = rows[place] != list(known)
    has_record = any(not is_header(row, below) or has_recurring_word(row, below) for row in rows[:place])
    if is_reordered or not has_record:
        line = ', '.join(rows[place - 1])[:SHOWN]
        remedy = 'move it to a file of its own' if is_reordered else 'name the columns with csv(header=[...])'
        raise Unreadable(f'cannot determine whether the row above the header of {source} ({line}) is a title or a record; '
                         f'if it is a title, remove it; if it is a record, {remedy}')


def continues_table(row: Sequence[str], known: Sequence[str]) -> bool:
    """Whether the first row of a later file is a record: it has a number or a date, and no name of the first file."""
    is_new = {name.lower() for name in known}.isdisjoint(field.strip().lower() for field in row)
    return len(row) == len(known) and is_new and any(map(is_numeric, row))


def names_for(dialect: Dialect, header: list[str] | None, rest: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """What the columns are called. `rest` are the rows after the header."""
    if dialect.header not in (None, True, False):
        return unique_names(dialect.header)
    if header is not None:
        names = as_needed(dialect, names_of(header, rest))
        dialect.found = dialect.found or names
        return names
    width = usual_width(rest)
    return dialect.found if len(dialect.found) == width else tuple(map(str, range(width)))


def as_needed(dialect: Dialect, names: Sequence[str]) -> tuple[str, ...]:
    """A header that has a needed column in another letter case takes the spellings of the steps and the first file."""
    if set(names).issuperset(dialect.needed):
        return tuple(names)
    wanted = {name.lower(): name for name in reversed([*dialect.needed, *dialect.found])}
    lowered = [name.lower() for name in names]
    return tuple(wanted.get(lower, name) if lowered.count(lower) == 1 else name for name, lower in zip(names, lowered))


def has_needed(dialect: Dialect, names: Sequence[str]) -> bool:
    """Whether these are names for certain, because steps use them; a number can also be a place."""
    needed = list(dialect.needed)
    return bool(needed) and not any(map(is_numeric, needed)) and set(needed) <= set(as_needed(dialect, names))


def is_certain(dialect: Dialect, header: Sequence[str], names: Sequence[str], rest: Sequence[Sequence[str]]) -> bool:
    """Whether the header cannot be a record, so that rows which repeat it are not records either."""
    return bool(dialect.header) or is_shown_header(dialect, header, names, rest)


def is_shown_header(dialect: Dialect, header: Sequence[str], names: Sequence[str], rest: Sequence[Sequence[str]]) -> bool:
    """Whether the job uses one of its names, or one stands above numbers."""
    is_queried = any(name.lower() in dialect.queried and not is_numeric(name) for name in names)
    return is_queried or has_needed(dialect, names) or has_name_above_numbers(header, without_repeats(header, rest))


def header_notes(source: str, dialect: Dialect, header: Sequence[str] | None, names: Sequence[str],
                 rest: Sequence[Sequence[str]]) -> Iterator[str]:
    """What was decided about the header, unless it is declared or obvious, and how to override it. Raises Unreadable."""
    if dialect.header is not None:
        return
    line = ', '.join(rest[0] if header is None else header)[:SHOWN]
    if header is None:
        yield (f"no header: the first row ({line}) looks like the rows below it, so the columns are named "
               f"{', '.join(names)[:SHOWN]}; csv(header=True) or csv(header=[...]) overrides this")
    elif not is_certain(dialect, header, names, rest):
        value = None if dialect.headers else record_value_in(header, rest)  # a later file has known names
        if value is not None:
            raise Unreadable(f'cannot determine whether the first row of {source} is a header, because {value[:SHOWN]!r} '
                             'could be data; say so with csv(header=True), or read it as a record with csv(header=False)')
        if {name.lower() for name in dialect.found}.isdisjoint(map(str.lower, names)):
            yield (f"the first row ({line}) is read as the header, although the first file has other column names "
                   f"({', '.join(dialect.found)[:SHOWN]}); csv(header=[...]) overrides this")


def names_of(first: Sequence[str], rest: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """The names that the first row gives; none for the delimiter that ends each line."""
    if len(first) > 1 and not first[-1] and not any(''.join(row[len(first) - 1:]) for row in rest):
        first = first[:-1]
    return unique_names(first)
