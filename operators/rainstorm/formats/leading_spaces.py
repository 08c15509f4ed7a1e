"""Finds the unquoted fields that begin with a space, in a CSV file whose first rows quote every field.

Those rows do not show whether the space in `7, 2026-03-02, Oslo` is data. Text keeps it, with a note. A query drops
it in all other columns (`runtime/query/spaced_fields.py`).
"""

from __future__ import annotations

from .._warnings import note
from .csv_text import lines_of, reader_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence


class SpacedField(str):
    """Only its class tells it from a field that has its spaces inside quotes."""


def spaced_fields(rows: Sequence[list[str]], text: str, delimiter: str) -> Iterator[tuple[list[str], int]]:
    """The row and the place of each such field in `rows`, which have been parsed from `text`."""
    if not _may_have_spaced_field(text, delimiter):
        return
    for row, trimmed in zip(rows, reader_of(lines_of(text), delimiter + ' ')):
        for place, (field, bare) in enumerate(zip(row, trimmed)):
            if field != bare:
                yield row, place


def _may_have_spaced_field(text: str, delimiter: str) -> bool:
    if text.startswith(' '):
        return True
    starts = [f'{before} ' for before in (delimiter, '\n', '\r') if f'{before} ' in text]
    if not starts:
        return False
    outside_quotes = '"'.join(text.split('"')[::2])
    has_stray_quote = text.count('"') % 2 == 1
    return has_stray_quote or any(start in outside_quotes for start in starts)


def note_space(column: str) -> None:
    note(
        f'leading space in {column}',
        f'an unquoted value of {column} begins with a space, which is kept; to drop such spaces, declare the '
        "delimiter with a space after it, as in ', ', and to keep them, declare it alone",
    )
