"""Finds the decimal commas that the CSV reader has left: those after its first rows, and those that may be lists.

The rules are the reader's (`_decimals.py`). The query decides on a possible list (`infer/choose/commas.py`), and on
commas among words (`uses/column_uses.py`).
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable

# How a column has them. Jobs store these phrases. The first two have no points, and the third has some.
COMMAS = 'a number with a decimal comma'
COMMAS_OR_LISTS = 'a number with a decimal comma, or a list'
MIXED = 'a number with a decimal point or comma, or a list'
# This column stays text, and the query casts it.
COMMAS_IN_TEXT = 'text with decimal commas'
COMMA_KINDS = (COMMAS, COMMAS_OR_LISTS, MIXED, COMMAS_IN_TEXT)


def comma_kind(values: Iterable[str], are_usual: bool) -> str | None:
    """One of `COMMA_KINDS` for the values of a column, if they may be numbers with a decimal comma.

    Args:
        are_usual: Whether the file has semicolons, or decimal commas in another column.
    """
    from ..._decimals import NO_LIST, is_point, kind_of

    texts = [text for text in map(str.strip, values) if text]
    others = [text for text in texts if not is_point(text)]
    if kind_of(others) != 'sure':
        return None
    if len(others) < len(texts):
        return MIXED
    return COMMAS if are_usual or any(map(NO_LIST.search, texts)) else COMMAS_OR_LISTS


def comma_type(kind: str) -> str:
    """The type of a column that gets one of `COMMA_KINDS` after the sample."""
    return 'string' if kind == COMMAS_IN_TEXT else 'double'


def is_any_number(text: str) -> bool:
    """Whether the text is a number with a decimal comma, a decimal point, or neither."""
    from ..._decimals import COMMA_NUMBER, is_point

    return COMMA_NUMBER.fullmatch(text.strip()) is not None or is_point(text.strip())


def with_points(sample: bytes, are_usual: bool) -> tuple[bytes, dict[str, str]]:
    """CSV rows as JSON Lines with points for their decimal commas, and the `comma_kind` of those columns."""
    if not re.search(rb'\d,\d', sample):
        return sample, {}
    from ..._decimals import with_point

    rows = [json.loads(line) for line in sample.split(b'\n') if line]
    columns: dict[str, list[str]] = {}
    for row in rows:
        for name, value in row.items():
            if isinstance(value, str):
                columns.setdefault(name, []).append(value)
    kinds = {name: kind for name, values in columns.items() if (kind := comma_kind(values, are_usual))}
    if not kinds:
        return sample, {}
    for row in rows:
        row.update({name: with_point(row[name]) for name in kinds if isinstance(row.get(name), str)})
    return ''.join(f'{json.dumps(row)}\n' for row in rows).encode(), kinds
