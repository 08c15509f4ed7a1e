"""Keeps the empty strings of a CSV file that a query loads into a table.

A query reads any empty field as null, as DuckDB does. Databases write `""` for an empty string and nothing for a null,
so a text column that is only copied into a table keeps them apart (`Schema.loaded`).
"""

from __future__ import annotations

from ...formats.csv_text import lines_of, reader_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..._pieces import Piece
    from ...sql.api import Csv


class _QuotedEmpty(str):
    """Only its identity tells it from an empty field without quotes."""


QUOTED_EMPTY = _QuotedEmpty()


def mark_empty_strings(piece: Piece, data: bytes, delimiter: str, layout: Csv) -> None:
    """Puts `QUOTED_EMPTY` into the rows of `piece`, which has been parsed from `data`, and not been read yet.

    The csv module does not say whether a field had quotes. So the text is parsed again with a further pair of quotes
    after each pair, which moves no field, and turns an empty string into a quote.
    """
    places = [place for place, name in enumerate(layout.columns) if name in layout.empty_strings]
    text = str(data, 'utf-8', 'surrogateescape').replace('""', '""""')
    for row, doubled in zip(piece.origins, reader_of(lines_of(text), delimiter)):
        for place in places:
            if place < len(row) and row[place] == '' and doubled[place] == '"':
                row[place] = QUOTED_EMPTY
