"""Writes a step's records for a query through one template, in half the time of the JSON encoder."""

from __future__ import annotations

from itertools import chain
from json.encoder import encode_basestring
from math import isfinite
from operator import countOf

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

_CONSTANTS = {None: 'null', True: 'true', False: 'false'}
_WRITERS: dict[type, Callable[[Any], str]] = {
    str: encode_basestring,
    int: repr,
    float: repr,
    bool: _CONSTANTS.__getitem__,
    type(None): _CONSTANTS.__getitem__,
}


def uniform_lines(records: Sequence[dict[Any, Any]]) -> str | None:
    """A line for each record, as the encoder writes it; None unless they are flat, alike and without exponents."""
    names = list(records[0])
    if not names or any(type(name) is not str or type(records[0][name]) not in _WRITERS for name in names):
        return None
    if list(chain.from_iterable(records)) != names * len(records):
        return None
    values, width, fields = list(chain.from_iterable(map(dict.values, records))), len(names), []
    for place, name in enumerate(names):
        column = values[place::width]
        first = type(column[0])
        kinds = {first} if countOf(map(type, column), first) == len(column) else set(map(type, column))
        if not kinds <= _WRITERS.keys() or float in kinds and not _are_finite(column, len(kinds) > 1):
            return None
        if kinds == {str} and _needs_no_escape(''.join(column)):
            form = '"%s"'
        elif kinds == {int}:
            form = '%d'
        else:
            texts = [*map(_WRITERS[first], column)] if len(kinds) == 1 else [_WRITERS[type(v)](v) for v in column]
            if float in kinds and _has_exponent(''.join(texts)):
                return None
            form, values[place::width] = '%s', texts
        fields.append(f'{encode_basestring(name).replace("%", "%%")}: {form}')
    return '\n'.join([f'{{{", ".join(fields)}}}'] * len(records)) % tuple(values)


def _are_finite(column: list[Any], is_mixed: bool) -> bool:
    return isfinite(sum([value for value in column if type(value) is float] if is_mixed else column))


def _has_exponent(text: str) -> bool:
    return 'e' in text and ('e-' in text or 'e+' in text)


def _needs_no_escape(text: str) -> bool:
    return len(encode_basestring(text)) == len(text) + 2
