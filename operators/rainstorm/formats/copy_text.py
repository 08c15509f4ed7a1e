"""Turns a snapshot in the text of PostgreSQL's COPY into the JSON Lines that src/kernels/postgres-json.ts would.

The engine sends that text only to a query or a mirror. This is for when one cannot take it, as after an edit.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from json.encoder import encode_basestring as quoted
from typing import Any

from .._patterns import lazy_pattern

# By the letter after a backslash.
ESCAPES = dict(zip('btnvfr', '\b\t\n\v\f\r'))
_NUMBERS = ('int16', 'int32', 'int64', 'float', 'double')
_TIMESTAMP = lazy_pattern(r'(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)(\.\d+)?(\+00)?')
_ARRAY_TOKEN = lazy_pattern(r'"(?:[^"\\]|\\.)*"|[^{},]+|[{}]', re.DOTALL)
_ARRAY_WORDS = {'{': '[', '}': ']', 'NULL': 'null'}


def json_lines(data: bytes, layout: Mapping[str, Any], is_queried: bool) -> bytes:
    """`layout` is the member `copy` of the batch's layout."""
    template = '{"op":"snapshot","before":null,"after":{%s}}\n' if layout['envelope'] else '{%s}\n'
    lines = []
    for row in data.decode().split('\n')[:-1]:
        members = []
        for (name, kind), cell in zip(layout['columns'], row.split('\t')):
            value = 'null' if cell == '\\N' else _json(_unescaped(cell), kind)
            loses_sign = is_queried and value == '-0'  # DuckDB would read an integer
            members.append(f'{quoted(name)}:{"-0.0" if loses_sign else value}')
        lines.append(template % ','.join(members))
    return ''.join(lines).encode()


def _unescaped(text: str) -> str:
    return re.sub(r'\\(.)', lambda found: ESCAPES.get(found[1], found[1]), text) if '\\' in text else text


def _json(text: str, kind: str) -> str:
    if kind in _NUMBERS and text[-1].isdigit():
        return text
    if kind == 'boolean':
        return 'true' if text == 't' else 'false'
    if kind == 'json':
        return re.sub('[\r\n]', ' ', text)
    if kind.startswith('list<'):
        return _ARRAY_TOKEN.sub(lambda found: _array_token(found[0], kind[5:-1]), text[text.index('{') :])
    if kind.startswith('timestamp') and (found := _TIMESTAMP.fullmatch(text)):
        day, time, fraction, zone = found.groups('')
        return f'"{day}T{time}{fraction and fraction.ljust(7, "0")}{zone and "+00:00"}"'
    return quoted(text)


def _array_token(token: str, kind: str) -> str:
    return _ARRAY_WORDS.get(token) or _json(_unescaped(token[1:-1]) if token[0] == '"' else token, kind)
