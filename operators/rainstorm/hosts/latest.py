"""The table of a sink with `keep='last'` under plain Python. Keys and order are those of src/kernels/key-fields.ts."""

from __future__ import annotations

import json

from .._encoding import Unreadable
from .._steps import find
from .._warnings import warn
from ..formats.values import Digits
from ..graph.aggregate import Aggregate

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from ..graph.nodes import Sink

_decode = json.JSONDecoder(parse_float=Digits, parse_int=Digits, parse_constant=Digits).decode
_ESCAPES = str.maketrans({'\t': '\\t', '\r': '\\r', '\\': '\\\\'})


class LatestLines:
    def __init__(self, sink: Sink) -> None:
        self.path = sink.path
        self.key: Sequence[str] = sink.options.get('keyBy') or _key_of_aggregate(sink)
        self._lines: dict[bytes, bytes] = {}

    def add(self, data: bytes) -> None:
        """Takes results with control lines."""
        for line in data.split(b'\n')[:-1]:
            code = line[1:2] if line[:1] == b'\xff' else b''
            if code in (b'', b'\xff'):
                result = line[len(code) :]
                self._lines[self._key_of(result)] = result + b'\n'
            elif code in b'DM':
                self._lines.pop(self._key_of(line[2:]), None)
            elif code == b'X':
                self._lines.clear()

    def sorted(self) -> list[bytes]:
        return [self._lines[key] for key in sorted(self._lines)]

    def _key_of(self, line: bytes) -> bytes:
        try:
            record = _decode(line.decode('utf-8', 'surrogateescape'))
        except ValueError:
            record = None
        texts = [self._field(record, name) for name in self.key]
        text = texts[0] if len(texts) == 1 else ','.join(map(_cell, texts))
        try:
            return text.translate(_ESCAPES).encode('utf-8', 'surrogateescape')
        except UnicodeEncodeError:
            return text.translate(_ESCAPES).encode('utf-8', 'surrogatepass')

    def _field(self, record: Any, name: str) -> str:
        try:
            value = find(record if isinstance(record, dict) else {}, name)
        except (LookupError, TypeError):
            warn('missing key', f'results for {self.path} lack the key field {name!r}, so they replace each other')
            return ''
        if not isinstance(value, str):
            return _compact(value)
        looks_escaped = len(value) > 1 and value[0] == value[-1] == '"' and '\\n' in value
        return _compact(value) if looks_escaped or '\n' in value else value


def _key_of_aggregate(sink: Sink) -> Sequence[str]:
    node = sink.inputs[0]
    while node.is_hidden and node.inputs:
        node = node.inputs[0]
    if node.kind == 'sql':
        return []  # the query adds the key of its plan
    if not isinstance(node, Aggregate):
        raise Unreadable(f"cannot write {sink.path}: keep='last' needs a key, but these results have none; pass key=")
    described = node.described()
    names: Sequence[str] = described['names']
    # The end of a running session moves with each record; it is the last of the names.
    return names[:-1] if described.get('session') and described.get('running') else names


def _compact(value: Any) -> str:
    if isinstance(value, Digits):
        return value.text
    if isinstance(value, list):
        return f'[{",".join(map(_compact, value))}]'
    if isinstance(value, dict):
        return '{' + ','.join(f'{_compact(name)}:{_compact(item)}' for name, item in value.items()) + '}'
    return json.dumps(value, ensure_ascii=False)


def _cell(text: str) -> str:
    return '"' + text.replace('"', '""') + '"' if any(char in text for char in ',"\r') else text
