"""Parses JSON for a mirror or a query. Numbers are floats to a step, and are written with their own digits."""

from __future__ import annotations

from json import JSONDecodeError, JSONDecoder

from .numerals import FloatNumeral
from .values import Digits

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


def _float(text: str) -> float:
    number = float(text)
    return number if repr(number) == text else FloatNumeral(text)


def _int(text: str) -> float:
    return FloatNumeral(text) if text == '-0' else int(text)


_decoder = JSONDecoder(parse_float=_float, parse_int=_int)
_with_digits = JSONDecoder(parse_float=FloatNumeral).decode
# JSON's null, where that differs from NULL (`sql/read/marked_values.py`).
JSON_NULL = '\tnull\t'


def for_query(text: str) -> Any:
    """Keeps a marked value, and the spelling of every fraction, which a query may read as text."""
    return Digits(text) if text.startswith('\t') else _with_digits(text)


def record(line: Any) -> Any:
    """The value of a line, unless its reader has already parsed it. Blank lines are no records."""
    if not isinstance(line, str):
        return line
    try:
        return _decoder.decode(line) if line.strip() else None
    except JSONDecodeError as error:
        raise ValueError(f'invalid JSON at character {error.pos + 1}: {error.msg}') from None
