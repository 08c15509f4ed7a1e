"""Tells a quoted empty CSV field from one without quotes.

A query reads both as null, as DuckDB does, except with `allow_quoted_nulls := false` and in the columns that it loads
into a table (`hosts/loaded_columns.py`).
"""

from __future__ import annotations

import re

from .csv_text import lines_of, reader_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


class QuotedEmpty(str):
    """Only its class tells it from an empty field without quotes."""


def mark_empty_strings(rows: Sequence[list[str]], text: str, delimiter: str, places: Sequence[int]) -> None:
    """Puts `QuotedEmpty` into these columns of `rows`, which have been parsed from `text`.

    The csv module does not say whether a field had quotes. So the text is parsed again with a further pair of quotes
    after each pair, which moves no field, and turns an empty string into a quote.
    """
    for row, doubled in zip(rows, reader_of(lines_of(text.replace('""', '""""')), delimiter)):
        for place in places:
            if place < len(row) and row[place] == '' and doubled[place] == '"':
                row[place] = QuotedEmpty()


def quotes_every_field(text: str, delimiter: str) -> bool:
    """Whether all fields of these rows have quotes. The text may end inside a field."""
    # What stands outside the quotes. Two adjacent quotes inside a field leave an empty string here.
    outside = set(text.split('"')[::2])
    return all(part.strip(' ') == delimiter[0] or not part.strip(' \r\n') for part in outside)


def spellings_of_empty(text: str, delimiter: str) -> set[str]:
    """How rows that quote all their values write an empty field: as `""`, as nothing, or both."""
    separator = re.escape(delimiter[0])
    found = set()
    if re.search(rf'(?:^|{separator}) *""(?:{separator}|\r?$)', text, re.MULTILINE):
        found.add('""')
    # What stands outside the quotes, as if a line had ended before the text.
    for part in set(f'\n{text}'.split('"')[::2]):
        gap = part.replace(' ', '')
        if delimiter[0] in gap and len(gap) > 1 and not gap.strip(f'{delimiter[0]}\r\n'):
            found.add('')
    return found
