"""How built-in aggregations read numbers. None and blank text are missing values, which they skip."""

from __future__ import annotations

import re
from decimal import Context, Decimal
from math import isfinite

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# Far more digits than any sum needs, and independent of the user's decimal context.
CONTEXT = Context(prec=100)
# From here on, a float no longer holds four decimal places.
LARGE = 10**11
CACHED_TEXTS = 65536
_PLAIN_NUMBER = re.compile(r'-?(?:0|[1-9]\d*)(?:\.\d+)?', re.ASCII)
_ISO_DATE = re.compile(r'\d{4}-\d\d(?:-\d\d|$)', re.ASCII)


class _Cache(dict):  # type: ignore[type-arg]
    """Twice as fast as `lru_cache`, which reorders its entries on every hit."""

    def __init__(self, compute: Callable[[Any], Any]) -> None:
        self._compute = compute

    def __missing__(self, text: str | None) -> Any:
        if len(self) >= CACHED_TEXTS:
            self.clear()
        value = self[text] = self._compute(text)
        return value


def _exact_of_text(text: str | None) -> int | Decimal | None:
    if text is None or not text.strip():
        return None
    text = text.strip()
    if text.lstrip('+-').isdecimal():
        return int(text)
    if not isfinite(float(text)):  # other text raises the error by which decimal commas are recognized
        raise ValueError(f'cannot aggregate {text!r}, which is not a finite number')
    return Decimal(text)


exact_of_text: Callable[[str | None], int | Decimal | None] = _Cache(_exact_of_text).__getitem__


def exact(value: Any) -> int | Decimal | None:
    """A float counts as the decimal number that it is printed as, so 0.1 + 0.2 is 0.3."""
    if type(value) is int or value is None:
        return value
    if isinstance(value, str):
        return exact_of_text(value)
    if hasattr(value, '__index__'):
        return int(value)
    if not hasattr(value, '__float__'):
        raise TypeError(f'cannot aggregate {value!r}, which is not a number')
    if not isfinite(value):
        raise ValueError(f'cannot aggregate {value!r}, which is not a finite number')
    return value if isinstance(value, Decimal) else Decimal(repr(float(value)))


def plain(value: Any) -> Any:
    """A result as a float, unless it is too large for a float to hold its decimals."""
    if type(value) is not Decimal:
        return value
    number = float(value)
    return number if -LARGE < value < LARGE or Decimal(repr(number)) == value else value


def ordered(value: Any) -> Any:
    """A field to be compared. Other text is refused: one 'n/a' would make all numbers incomparable."""
    if isinstance(value, str):
        return value if _ISO_DATE.match(value) else exact_of_text(value)
    return exact(value) if isinstance(value, float) else value


ordered_of_text = _Cache(ordered).__getitem__


def ordered_or_text(value: Any) -> Any:
    """What a function has returned for comparison."""
    is_text = isinstance(value, str) and not _PLAIN_NUMBER.fullmatch(value)
    return value or None if is_text else ordered(value)


def number_or_value(value: Any) -> Any:
    """A value that is kept. Text such as the postcode '01234' stays text, because a number would lose part of it."""
    if not isinstance(value, str):
        return value
    return plain(exact_of_text(value)) if _PLAIN_NUMBER.fullmatch(value) else value or None
