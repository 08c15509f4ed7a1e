"""How built-in aggregations read numbers. A missing value, or blank text, is read as None."""

from __future__ import annotations

import re
from decimal import Context, Decimal
from functools import cache
from math import isfinite

from .._classes import is_subclass
from .missing import present
from .numerals import FloatNumeral, IntNumeral, Numeral, NumericText, is_shortest
from .spelling import PLAIN_NUMBER
from .time_order import ISO_DATE

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# Far more digits than any sum needs, and independent of the user's decimal context.
CONTEXT = Context(prec=100)
# From here on, a float no longer holds four decimal places.
LARGE = 10**11
CACHED_TEXTS = 65536
_JSON_NUMBER = re.compile(r'-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?', re.ASCII)


class _Cache(dict):  # type: ignore[type-arg]
    """Twice as fast as `lru_cache`, which reorders its entries on every hit."""

    def __init__(self, compute: Callable[[Any], Any]) -> None:
        self._compute = compute

    def __missing__(self, text: Any) -> Any:
        """A row of Parquet has other values too. Those are not stored if one of another type may equal them."""
        if type(text) is not str and text is not None and (type(text) is not float or text.is_integer()):
            return self._compute(text)
        if len(self) >= CACHED_TEXTS:
            self.clear()
        value = self[text] = self._compute(text)
        return value


def _exact_of_text(text: Any) -> int | Decimal | None:
    if not isinstance(text, str):
        return exact(text)
    text = text.strip()
    if not text:
        return None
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
    if type(value) is float and isfinite(value):
        return Decimal(repr(value))
    if present(value) is None:
        return None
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


class _Written(Decimal):
    """A number that is being compared, whose text `plain` would change."""

    numeral: Numeral

    def __reduce__(self) -> tuple[Any, ...]:
        return ordered, (self.numeral.text,)


NUMBER_TYPES = frozenset((int, Decimal, _Written))


def _ordered_of_text(text: str) -> Any:
    number = exact_of_text(text)
    result, text = plain(number), text.strip()
    if number is None or type(result) is Decimal or str(result) == text:
        return number
    written = _Written(number)
    written.numeral = (IntNumeral if type(number) is int else FloatNumeral)(text, not _JSON_NUMBER.fullmatch(text))
    return written


_ordered_numbers = _Cache(_ordered_of_text)


def ordered(value: Any) -> Any:
    """A field to be compared. Other text is refused: one 'n/a' would make all numbers incomparable."""
    if type(value) is int:
        return value
    if isinstance(value, str):
        return value if value[4:5] == '-' and ISO_DATE.match(value) else _ordered_numbers[value]
    is_number = isinstance(value, float) or is_subclass(type(value), 'numpy', 'integer') and value.dtype.kind != 'm'
    return exact(value) if is_number else present(value)


class _OrderedTexts(_Cache):
    def __missing__(self, text: str | None) -> Any:
        """Timestamps seldom repeat, so storing them would only cost time."""
        return text if type(text) is str and len(text) > 10 and ISO_DATE.match(text) else super().__missing__(text)


ordered_of_text = _OrderedTexts(ordered).__getitem__


def ordered_or_text(value: Any) -> Any:
    """What a function has returned for comparison."""
    is_text = isinstance(value, str) and not PLAIN_NUMBER.fullmatch(value)
    return value or None if is_text else ordered(value)


def extreme(value: Any) -> Any:
    """The result for what `ordered` has returned."""
    return value.numeral if type(value) is _Written else plain(value)


def _number_or_text(text: str) -> Any:
    return plain(_exact_of_text(text)) if PLAIN_NUMBER.fullmatch(text) else text


number_or_text: Callable[[str], Any] = _Cache(_number_or_text).__getitem__


@cache
def kept_text(is_cell: bool, may_be_key: bool) -> Callable[[str], Any]:
    """What `first`, `last` and `collect` make of text: a number if it is one, which keeps the text where it matters.

    is_cell      It comes from CSV, which has no types. Otherwise it stays a string in JSON if a number would differ.
    may_be_key   A later step has keys, among which the text '3.1' must not equal '3.10' as the number would.
    """

    def kept(text: str) -> Any:
        value = _number_or_text(text)
        if type(value) is float and (may_be_key or not is_shortest(text)):
            return NumericText(text, not is_cell and repr(value) != text)
        return text if text == '-0' else value

    return _Cache(kept).__getitem__
