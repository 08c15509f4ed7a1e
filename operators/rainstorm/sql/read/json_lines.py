"""Checks a line of JSON by DuckDB's rules, so that its fate does not depend on the other lines of its batch.

DuckDB accepts trailing commas, NaN and infinities in any case, a repeated field that it does not read,
and any ASCII white space around a line.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Collection
from typing import Any

_STRING = r'"(?:[^"\\]|\\.)*"'
# A string, which may be unclosed, or one of DuckDB's extensions.
# A comma directly after the opening bracket is no trailing comma.
_EXTENSION = rf'({_STRING}?|[\[{{][ \t\r]*,)|,[ \t\r]*([\]}}])|((?<![\w.+-])-?(?i:nan|inf(?:inity)?)(?![\w.]))'


class _WithRepeats(dict[str, Any]):
    repeated: list[str]


def _object_of(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    fields = dict(pairs)
    if len(fields) == len(pairs):
        return fields
    found = _WithRepeats(fields)
    counts = Counter(name for name, _ in pairs)
    found.repeated = [name for name, count in counts.items() if count > 1]
    return found


_decode = json.JSONDecoder(object_pairs_hook=_object_of, parse_int=str).decode


def parse_line(line: bytes) -> Any:
    """The shape of the line's value; its numbers are not kept. Raises ValueError or RecursionError."""
    text = line.strip().decode()
    try:
        value = _decode(text)
    except json.JSONDecodeError as error:
        try:
            value = _decode(re.sub(_EXTENSION, lambda found: found[1] or found[2] or 'NaN', text))
        except json.JSONDecodeError:
            raise error from None
    if b'\\u' in line:
        for string in re.findall(_STRING, text):
            json.loads(string).encode()  # refuses half of a surrogate pair
    return value


def check_object(value: Any, wanted: Collection[str]) -> None:
    """Raises ValueError unless this is an object that has each wanted field at most once."""
    if not isinstance(value, dict):
        raise ValueError('it is another kind of value')
    if isinstance(value, _WithRepeats) and any(name in wanted for name in value.repeated):
        raise ValueError('it has a field twice')
