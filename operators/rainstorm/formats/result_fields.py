"""Reads the fields of results that are lines of JSON, without converting their numbers.

The engine does the same in `src/kernels/fields.ts`; `test/records/writers-differential.job.ts` compares the two.
"""

from __future__ import annotations

import json
from json.encoder import encode_basestring

from .._patterns import lazy_pattern

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

ABSENT: Any = object()
_NUMBER = lazy_pattern(r'(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,3}))?')
# Surrogates that do not stand for a byte that was not UTF-8.
_UNPAIRED = lazy_pattern('([\ud800-\udc7f\udd00-\udfff])')


class Number(str):
    """A number as it is spelled."""


class Members(list):  # type: ignore[type-arg]
    """An object, as pairs of a name and a value."""


_decoder = json.JSONDecoder(object_pairs_hook=Members, parse_float=Number, parse_int=Number, parse_constant=Number)


def fields_of(line: bytes) -> dict[str, Any] | None:
    """None unless the line is a JSON object."""
    try:
        return dict(_decoder.decode(line.decode('utf-8', 'surrogateescape'))) if line[:1] == b'{' else None
    except (ValueError, RecursionError):
        return None


def find(fields: dict[str, Any], name: str) -> Any:
    """`geo.country` is the member of that very name, or else `country` inside `geo`. `ABSENT` if there is neither."""
    while name not in fields:
        outer, dot, name = name.partition('.')
        if not dot or type(fields.get(outer)) is not Members:
            return ABSENT
        fields = dict(fields[outer])
    return fields[name]


def compact(value: Any) -> str:
    """JSON without whitespace."""
    if type(value) is str:
        return encode_basestring(value)
    if type(value) is Members:
        return '{' + ','.join(f'{encode_basestring(name)}:{compact(item)}' for name, item in value) + '}'
    if type(value) is list:
        return f'[{",".join(map(compact, value))}]'
    return value if type(value) is Number else json.dumps(value)


def plain_number(text: str) -> str:
    """A JSON number without an exponent or trailing zeros."""
    match = None if text.isdigit() else _NUMBER.fullmatch(text)
    if match is None:
        return text
    sign, whole, fraction, exponent = match.groups('')
    point = len(whole) + int(exponent or 0)
    digits = '0' * (1 - point) + (whole + fraction).ljust(point, '0')
    before, after = digits[: max(1, point)].lstrip('0') or '0', digits[max(1, point) :].rstrip('0')
    if after:
        return f'{sign}{before}.{after}'
    return before if before == '0' else sign + before


def bytes_of(text: str) -> bytes:
    """Restores the bytes that were not UTF-8. Any other surrogate becomes three bytes."""
    try:
        return text.encode('utf-8', 'surrogateescape')
    except UnicodeEncodeError:
        parts = enumerate(_UNPAIRED.split(text))
        return b''.join(part.encode('utf-8', 'surrogatepass' if i % 2 else 'surrogateescape') for i, part in parts)
