"""Finds out how a table is written: delimiter, names of the columns, decimal commas.

The rules are those of RainStorm's own `csv` sources, so that a file gives the same records in both.
"""
from __future__ import annotations

import re
from collections import Counter
from itertools import islice

from ._decimals import decimal_doubts
from ._rows import unique_names
from ._table import lines_of, reader_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from ._table import Dialect

# What tables are separated by, in order of how seldom it occurs in texts and numbers.
CANDIDATES = '\t|;,'
SAMPLE_ROWS = 2000
# Rows that a title above the table, or its header, is among.
FIRST_ROWS = 3
# Share of its columns that a header names at least.
NAMED_SHARE = 0.6
# Characters of a line that a sentence shows.
SHOWN = 80

TOLD = re.compile(r'sep=([^\r\n])\r?\n')
FIGURES = re.compile(r"[+-]?[\d.,' \u00a0\u202f]+")
FIGURE = re.compile(r"[+-]?[$€£]?\d[\d.,:;/'\-+ \u00a0\u202fTZ%]*", re.ASCII)
YEAR = re.compile('(?:19|20)[0-9]{2}')
# What stands in a record that lacks a number.
NO_VALUE = re.compile(r'n/?a|nan|null|none|\\N|[\W\d_]*', re.IGNORECASE)


def rows_in(text: str, delimiter: str) -> list[list[str]]:
    """The first rows of a text, those without any text left out."""
    rows = islice(reader_of(lines_of(text), delimiter), SAMPLE_ROWS)
    return [row for row in rows if any(row)]


def told_delimiter(text: str) -> str | None:
    """What the first line tells that spreadsheets write: `sep=;`."""
    told = TOLD.match(text)
    return told and told[1]


def delimiter_of(text: str, told: str | None = None) -> str:
    """The delimiter, with a blank behind it when one follows it everywhere (`a, b, c`) or stands in front of quotes.

    The right one gives nearly all rows the same number of fields, the first ones too, and leaves no other
    candidate inside the fields but in numbers: a decimal comma stands in every row of a German table.
    """
    scores = {} if told else {one: score_of(text, one) for one in CANDIDATES}
    best = told or (max(CANDIDATES, key=scores.__getitem__) if any(scores.values()) else ',')
    fields = [field for row in rows_in(text, best) for field in row[1:] if field]
    is_spaced = fields and all(field[0] == ' ' for field in fields)
    if not is_spaced and ' "' in text:
        from ._quotes import has_blanks

        is_spaced = has_blanks(text, best)
    return best + ' ' if is_spaced else best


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


def usual_width(rows: Sequence[Sequence[str]]) -> int:
    return max(Counter(map(len, rows)).items(), key=lambda found: (found[1], found[0]))[0]


def titles_in(rows: Sequence[Sequence[str]]) -> int:
    """How many rows stand above the header, the first one that names most of the columns."""
    width = usual_width(rows)
    named = min(width, max(2, NAMED_SHARE * width))
    for place, row in enumerate(rows):
        if len(row) == width and sum(not field.isspace() for field in row if field) >= named:
            return 0 if has_figures(row) or has_table(rows[:place]) else place
    return 0


def has_table(rows: Sequence[Sequence[str]]) -> bool:
    """Whether rows above a header are another table, as `cat` leaves it, and no title: two of them have three fields or more."""
    widths = [len(row) if all(row) and len(row) > 2 else 0 for row in rows]
    return any(one and one == other for one, other in zip(widths, widths[1:]))


def has_figures(row: Sequence[str]) -> bool:
    """Whether a row has numbers or dates that are no names; years side by side are."""
    figures = [field.strip() for field in row if FIGURE.fullmatch(field.strip())]
    are_years = 1 < len(figures) < len(row) and all(map(YEAR.fullmatch, figures))
    return bool(figures) and not are_years


def names_for(dialect: Dialect, first: list[str], rest: Sequence[Sequence[str]]) -> tuple[tuple[str, ...], bool]:
    """What the columns are called, and whether the first row says so. One with numbers or dates is a record."""
    if dialect.header is not None:
        return unique_names(dialect.header), first == list(dialect.header)
    names = names_of(first, rest)
    if not has_figures(first) or has_needed(dialect, names):
        dialect.found = dialect.found or names
        return names, True
    width = usual_width([first, *rest])
    return dialect.found if len(dialect.found) == width else tuple(map(str, range(width))), False


def is_above_figures(header: Sequence[str], records: Sequence[Sequence[str]]) -> bool:
    """Whether one of these names stands above numbers or dates only, as the text of a record would not."""
    for place, name in enumerate(header):
        below = [row[place].strip() for row in records if place < len(row) and row[place].strip()]
        if below and not NO_VALUE.fullmatch(name) and all(map(FIGURE.fullmatch, below)):
            return True
    return False


def has_needed(dialect: Dialect, names: Sequence[str]) -> bool:
    """Whether these are names for certain, because steps use them; a number can also be a place."""
    needed = list(dialect.needed)
    return bool(needed) and not has_figures(needed) and set(needed) <= set(names)


def doubts_of(dialect: Dialect, first: Sequence[str], names: Sequence[str], is_header: bool,
              rest: Sequence[Sequence[str]], delimiter: str) -> Iterator[str]:
    """What may be read in another way than it is meant, a sentence each."""
    line = ', '.join(first)[:SHOWN]
    records = rest if is_header else [first, *rest]
    fields = '\n'.join(['', *map('\n'.join, records), ''])  # tells in a moment that most tables need no closer look
    if dialect.header is None and not is_header:
        yield (f"the first line ({line}) is a record, not a header; the columns are called {', '.join(names)[:SHOWN]}, "
               'unless csv(header=[...]) names them')
    elif dialect.header is None and not has_needed(dialect, names):
        again = next((name for place, name in enumerate(first) if name and f'\n{name}\n' in fields
                      and any([name] == row[place:place + 1] for row in rest)), None)
        if again is not None:
            yield (f'the header ({line}) looks like a record, because {again!r} stands again below; if it is one, '
                   'name the columns with csv(header=[...])')
        elif dialect.found and {name.lower() for name in dialect.found}.isdisjoint(map(str.lower, names)):
            yield (f"the header ({line}) has other names than the first file ({', '.join(dialect.found)[:SHOWN]}); if it is "
                   'a record, name the columns with csv(header=[...])')
    yield from decimal_doubts(dialect.decimal, names, records, fields, delimiter)


def names_of(first: Sequence[str], rest: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """The names that the first row gives; none for the delimiter that ends each line."""
    if len(first) > 1 and not first[-1] and not any(''.join(row[len(first) - 1:]) for row in rest):
        first = first[:-1]
    return unique_names(first)
