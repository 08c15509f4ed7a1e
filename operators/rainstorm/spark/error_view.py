"""Prints an error in the engine's layout, since a driver under `spark-submit` has no engine.

`src/core/message-clauses.ts` states the grammar of a message.
"""

from __future__ import annotations

import os
import re

from .._report import say

_QUOTED = r"""`[^`]*`|"(?:\\.|[^"\\])*"|(?<!\w)'.*?'(?![\w'])"""
_OPENING = r'(?P<opening>[(\[{])'
_CLOSING = r'(?P<closing>[)\]}])'
_SEPARATOR = r'(?P<separator>; |(?<=[^\s.][.!?]) (?=[A-Z]))'
_TOKEN = f'{_QUOTED}|{_OPENING}|{_CLOSING}|{_SEPARATOR}'


def print_error(message: str) -> None:
    if os.environ.get('RAINSTORM_ERROR_FORMAT') == 'plain':
        say(f'rainstorm: {message}')
        return
    first_line, *details = message.split('\n')
    problem, *hints = _clauses(first_line)
    say(f'rainstorm: {problem}')
    for hint in hints:
        say(f'  hint: {hint}')
    for detail in details:
        say(detail)
    say('  more: rainstorm help spark')


def _clauses(line: str) -> list[str]:
    clauses = []
    start = depth = 0
    for token in re.finditer(_TOKEN, line):
        if token['opening']:
            depth += 1
        elif token['closing']:
            depth = max(0, depth - 1)
        elif token['separator'] and depth == 0:
            clauses.append(line[start : token.start()])
            start = token.end()
    return [*clauses, line[start:]]
