"""Writes a few rows of a store as text for the changelog, and reads them back.

A Parquet file takes a millisecond to write and a kilobyte, however few rows it has, and each must be read by itself.
Here a row is a line with a JSON array of strings, so one statement restores the lines of any number of entries.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._patterns import lazy_pattern
from ..duckdb.text import columns, commas, literal

# For more rows or bytes, Parquet is smaller and faster.
ROWS_MAX = 200
BYTES_MAX = 64 << 10
# Each value of these types is restored exactly from its cast to text.
_CAST_EXACTLY = lazy_pattern(
    r'U?(TINY|SMALL|BIG|HUGE)?INT(EGER)?|BOOLEAN|DOUBLE|FLOAT|DECIMAL\([\d, ]+\)|VARCHAR|UUID|DATE|TIME|TIMESTAMP'
)
# The text of these would depend on the history of a time zone, so they are written as microseconds.
_INSTANTS = ('TIMESTAMPTZ', 'TIMESTAMP WITH TIME ZONE')


def have_texts(types: Sequence[str]) -> bool:
    return all(kind in _INSTANTS or _CAST_EXACTLY.fullmatch(kind) for kind in types)


def _typed_columns(types: Sequence[str]) -> list[tuple[str, str]]:
    return [('h', 'UBIGINT'), *zip(columns(len(types)), types), ('w', 'BIGINT'), ('step', 'BIGINT')]


def line_of_row(types: Sequence[str]) -> str:
    """An expression for the line of a stored row, without the line feed."""
    texts = []
    for name, kind in _typed_columns(types):
        if kind in _INSTANTS:
            texts.append(f'CASE WHEN isfinite({name}) THEN epoch_us({name})::VARCHAR ELSE {name}::VARCHAR END')
        else:
            texts.append(f'{name}::VARCHAR')
    return f'to_json([{commas(texts)}])::VARCHAR'


def rows_of_lines(types: Sequence[str], path: str) -> str:
    """A query for the stored rows whose lines are in a file."""
    values = []
    for position, (_, kind) in enumerate(_typed_columns(types), 1):
        text = f'texts[{position}]'
        if kind in _INSTANTS:
            finite = f'make_timestamptz({text}::BIGINT)'
            values.append(f"CASE WHEN {text} LIKE '%infinity' THEN {text}::TIMESTAMPTZ ELSE {finite} END")
        else:
            values.append(f'{text}::{kind}')
    options = "columns = {texts: 'VARCHAR[]'}, records = false, format = 'newline_delimited'"
    return f'SELECT {commas(values)} FROM read_json({literal(path)}, {options})'
