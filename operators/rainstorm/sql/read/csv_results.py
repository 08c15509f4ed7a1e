"""Lets DuckDB spell results as the rows of a CSV file, which the engine then only copies (src/kernels/logged-rows.ts).

A cell has the text that the engine would take from the result's JSON. A result stays JSON if one of its texts has a
line break or starts like a formula, so the rules for those are only in the engine.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from ..duckdb.types import INTEGERS
from ..plan import Plan
from .results import json_object, unquoted, written_fields

CSV = 'csv'
# No value of these types needs quotes or is a formula.
_PLAIN_TYPES = (*INTEGERS, 'BOOLEAN', 'DOUBLE', 'FLOAT', 'DATE', 'TIME', 'UUID', 'INTERVAL', 'BLOB')
_PLAIN_FAMILIES = ('DECIMAL', 'TIMESTAMP')


def csv_row(plan: Plan) -> str | None:
    """An expression for a result as a line of the log. None if all results need JSON."""
    fields = written_fields(plan)
    if len(fields) < 2 or any(name.startswith('=') for name in plan.columns):
        return None
    cells = []
    unusual = []
    for _, value, duck in fields:
        if duck[0] == 'VARCHAR':
            cells.append(_quoted(value))
            unusual += _unusual_text(value, starts_line=len(cells) == 1)
        elif duck[0] in _PLAIN_TYPES or duck[0].startswith(_PLAIN_FAMILIES):
            cells.append(unquoted(value, duck))
        else:
            return None
    row = 'concat({})'.format(", ',', ".join(cells))
    return f'CASE WHEN {" OR ".join(unusual)} THEN {json_object(fields)} ELSE {row} END' if unusual else row


def _unusual_text(text: str, starts_line: bool) -> list[str]:
    """Conditions under which a result stays JSON. An IN list would become a join, which loses the order of the rows."""
    conditions = [
        f"({text} > '' AND {text} < '.')",  # blanks, + and -
        f"({text} >= '=' AND {text} < 'A')",  # = and @
        f'contains({text}, chr(10))',
        f'contains({text}, chr(13))',
    ]
    if starts_line:  # it would be taken for an object, or for a deleted key
        conditions += [f"prefix({text}, '{{')", f"prefix({text}, '\\')"]
    return conditions


def _quoted(text: str) -> str:
    needs_quotes = f"""contains({text}, ',') OR contains({text}, '"')"""
    return f"""CASE WHEN {needs_quotes} THEN '"' || replace({text}, '"', '""') || '"' ELSE {text} END"""


def with_places(lines: bytes, columns: Sequence[str]) -> bytes:
    """Declares the columns before the first row among these lines of `csv_row`."""
    first = re.search(rb'(?m)^[^{]', lines)
    if first is None:
        return lines
    places = json.dumps({name: place for place, name in enumerate(columns)}, separators=(',', ':'))
    whole = memoryview(lines)
    return b''.join([whole[: first.start()], b'\xff', places.encode(), b'\t', whole[first.start() :]])
