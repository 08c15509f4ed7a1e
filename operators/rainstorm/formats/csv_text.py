"""Splits CSV text with the csv module's reader."""

from __future__ import annotations

import io
import sys
from _csv import field_size_limit, reader
from itertools import islice

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

SAMPLE_ROWS = 2000


def reader_of(lines: Iterable[str], delimiter: str) -> Any:
    """A reader for lines that still have their endings."""
    field_size_limit(sys.maxsize)
    return reader(lines, delimiter=delimiter[0], skipinitialspace=len(delimiter) > 1)


def lines_of(text: str) -> list[str]:
    return list(io.StringIO(text, newline=''))


def rows_in(text: str, delimiter: str) -> list[list[str]]:
    """The first rows of a text, without blank ones."""
    rows = islice(reader_of(lines_of(text), delimiter), SAMPLE_ROWS)
    return [row for row in rows if ''.join(row).strip()]
