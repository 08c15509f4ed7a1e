"""Copies JSON Lines from a source to a sink without parsing them, if no step lies between the two.

That is only right for lines that parsing and encoding would leave as they are. A pattern recognizes those: flat objects
with the keys of the first line, in the encoder's own spelling. Any other line ends the copying for good.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from json import loads

from ..formats.json_text import encode
from .fused import Mapping, count_steps
from .operator import Operator
from .sinks import LineSink

# Each of these is the encoder's spelling of its value. A float keeps up to 15 digits, and has an exponent below 0.0001.
_STRING = rb'"[^"\\\x00-\x1f]*(?:\\["\\nrt][^"\\\x00-\x1f]*)*"'
_FRACTION = rb'(?:\d{0,5}[1-9]|0)'
_NUMBER = rb'-?[1-9]\d{0,8}(?:\.%s|\d{0,9})|0|-?0\.(?!0000)%s' % (_FRACTION, _FRACTION)
_VALUE = rb'(?:%s|%s|null|true|false)' % (_STRING, _NUMBER)
# For more, compiling the pattern may take longer than it saves.
COLUMNS_MAX = 50


class Relay:
    """`entry` is where the records of a source of JSON Lines enter."""

    def __init__(self, entry: Operator) -> None:
        self._ends = _parser_and_sink(entry)
        self._line: re.Pattern[bytes] | None = None

    def take(self, data: bytes, count: int) -> bool:
        """False if the batch must be parsed."""
        if self._ends is None or not count:
            return False
        parser, sink = self._ends
        self._line = self._line or pattern_like(data[: data.index(b'\n')], sink.required)
        if self._line is None or not has_only(self._line, data):
            self._ends = None
            return False
        count_steps(parser, parser.nodes, [count, count])
        sink.write_lines(count, data, '')
        return True


def pattern_like(line: bytes, required: Collection[str] = ()) -> re.Pattern[bytes] | None:
    """Matches the lines with the keys of this one that are spelled as results are.

    None unless it is a small object with the `required` keys.
    """
    try:
        record = loads(line)
        if type(record) is not dict or len(record) > COLUMNS_MAX or not record.keys() >= set(required):
            return None
        names = [''.join(encode(name, 0)).encode() for name in record]
    except (ValueError, RecursionError):  # the parser reports it
        return None
    return re.compile(rb'\{%s\}\n' % b', '.join(re.escape(name) + b': ' + _VALUE for name in names))


def has_only(line: re.Pattern[bytes], data: bytes) -> bool:
    try:
        return bool(line.match(data) and (data.isascii() or data.decode())) and not line.sub(b'', data)
    except UnicodeDecodeError:
        return False


def _parser_and_sink(entry: Operator) -> tuple[Mapping, LineSink] | None:
    parser = _only_consumer(entry)
    if type(parser) is not Mapping or len(parser.nodes) != 1 or not parser.nodes[0].is_hidden:
        return None
    sink = _only_consumer(parser)
    return (parser, sink) if type(sink) is LineSink else None


def _only_consumer(operator: Operator) -> Operator | None:
    return operator.outputs[0][0] if len(operator.outputs) == 1 else None
