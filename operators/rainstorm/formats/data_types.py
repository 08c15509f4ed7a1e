"""The types that sources declare and steps report, as text and as tuples. `src/job/data-types.ts` has the grammar.

    int64                  ('int64',)
    decimal(9,2)           ('decimal', 9, 2); None stands for any number of digits
    duration(ms)           ('duration', 'ms'); None for seconds with a fraction
    binary                 ('binary', 'base64'), or 'hex' or 'utf8'
    list<date>             ('list', ('date',))
    map<string,uuid>       ('map', ('string',), ('uuid',))
    struct<at:date>        ('struct', {'at': ('date',)})
"""

from __future__ import annotations

import json
import re

from .._patterns import lazy_pattern

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    DataType = tuple[Any, ...]

_TOKEN = lazy_pattern(r'\w+|"(?:[^"\\]|\\.)*"|\S', re.ASCII)
_IDENTIFIER = lazy_pattern(r'\w+', re.ASCII)
_DEFAULTS: dict[str, list[Any]] = {'decimal': [None, None], 'duration': [None], 'binary': ['base64']}


def parse_type(text: str) -> DataType:
    """The tuple for a type that the engine has sent, and therefore checked."""
    return _read(_TOKEN.findall(text)[::-1])


def _read(tokens: list[str]) -> DataType:
    kind = tokens.pop()
    arguments: list[Any] = []
    if tokens and tokens[-1] in ('(', '<'):
        while tokens.pop() not in (')', '>'):
            if tokens[-1] != '>':
                arguments.append(_read_argument(kind, tokens))
    if kind == 'struct':
        return kind, dict(arguments)
    return (kind, *(arguments or _DEFAULTS.get(kind, [])))


def _read_argument(kind: str, tokens: list[str]) -> Any:
    if kind in ('list', 'map'):
        return _read(tokens)
    token = tokens.pop()
    if kind == 'struct':
        tokens.pop()  # the colon
        return json.loads(token) if token[0] == '"' else token, _read(tokens)
    return None if token == '*' else int(token) if kind == 'decimal' else token


def format_type(data_type: DataType) -> str:
    kind, *arguments = data_type
    if kind == 'struct':
        fields = (f'{_format_name(name)}:{format_type(field)}' for name, field in arguments[0].items())
        return f"struct<{','.join(fields)}>"
    if kind in ('list', 'map'):
        return f"{kind}<{','.join(map(format_type, arguments))}>"
    if not arguments or arguments[-1] in (None, 'base64'):
        return str(kind)
    return f"{kind}({','.join('*' if one is None else str(one) for one in arguments)})"


def _format_name(name: str) -> str:
    return name if _IDENTIFIER.fullmatch(name) else json.dumps(name)
