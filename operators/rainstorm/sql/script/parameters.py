"""Binds the parameters of a query, by replacing each with one constant.

    WHERE city = $city AND note <> '$city'   becomes   WHERE city = 'L''Aquila' AND note <> '$city'

The rest of the package sees only the bound text. So another value is an edit of the query, and a parameter works
wherever a constant does, as in the name of a source.
"""

from __future__ import annotations

import datetime
import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from numbers import Integral, Real
from typing import NamedTuple
from uuid import UUID

from ..duckdb.errors import Place, SqlError
from ..duckdb.text import commas, literal, without_nul
from .statements import statements_of

_PARAMETER = re.compile(r'(?<![\w$])\$(\w+)(?![\w$])|\?')
# What a command line gives as JSON. Codes such as 007 and 12e4 stay text.
_JSON_ARGUMENT = re.compile(r'-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?|true|false|null|".*"|\[.*\]', re.DOTALL)


class Binding(NamedTuple):
    written: str
    text: str
    # For each parameter, its start and end in `written`, and the length of its constant.
    replaced: Sequence[tuple[int, int, int]]

    def as_written(self, place: Place) -> Place:
        """Translates a place in `text`."""
        at = place.at
        for start, end, length in self.replaced:
            if at < start + length:
                return Place(self.written, min(at, start))
            at += end - start - length
        return Place(self.written, at)


def bind_parameters(sql: str, values: Mapping[str, object]) -> Binding:
    """Raises SqlError for an unused or unsupported value. The compiler refuses a parameter that has none."""
    by_name = {name.lower(): value for name, value in values.items()}
    if len(by_name) < len(values):
        raise SqlError('the names of two parameters differ only in letter case; pass each once')
    found = list(_parameters_in(sql))
    unused = by_name.keys() - {name for name, _, _ in found}
    if unused:
        problem = f'the query has no parameter ${min(unused)} outside quotes and comments'
        remedy = 'write it without quotes, or remove its value (in an update, with --drop-param)'
        raise SqlError(f'{problem}; {remedy}', Place(sql, max(0, sql.find(f'${min(unused)}'))))
    parts = []
    replaced = []
    position = 0
    for name, start, end in found:
        if name not in by_name:
            continue
        try:
            constant = _constant(by_name[name])
        except ValueError as error:
            raise SqlError(f'cannot bind ${name}: {error}', Place(sql, start)) from None
        if re.search(r"[\w'.?]", sql[start - 1 : start] + sql[end : end + 1]):
            constant = f'({constant})'  # so that it cannot merge with its neighbor into one token
        parts += [sql[position:start], constant]
        replaced.append((start, end, len(constant)))
        position = end
    return Binding(sql, ''.join(parts) + sql[position:], replaced)


def argument_value(argument: object) -> object:
    """The value of `--param NAME=ARGUMENT`."""
    if not isinstance(argument, str) or not _JSON_ARGUMENT.fullmatch(argument):
        return argument
    try:
        return json.loads(argument, parse_float=Decimal)
    except ValueError:  # text such as [a-z]
        return argument


def _parameters_in(sql: str) -> Iterator[tuple[str, int, int]]:
    """The name, start and end of each. Question marks are numbered from 1."""
    marks = 0
    for statement in statements_of(sql):
        for found in _PARAMETER.finditer(statement.mask, statement.start, statement.end):
            if found[1] is None:
                marks += 1
            yield (found[1] or str(marks)).lower(), found.start(), found.end()


def _constant(value: object) -> str:
    if value is None:
        return 'NULL'
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, str):
        return without_nul(literal(value))
    if isinstance(value, (Real, Decimal)):
        number = _number(value)
        return f'({number})' if number.startswith('-') else number  # two minus signs would begin a comment
    if isinstance(value, (list, tuple)):
        return f'[{commas(map(_constant, value))}]'
    if isinstance(value, (set, frozenset)):
        return f'[{commas(sorted(map(_constant, value)))}]'
    kind, text = _typed_text(value)
    return f'({kind} {literal(text)})'


def _number(value: Real | Decimal) -> str:
    if isinstance(value, Integral):
        return str(int(value))
    if not math.isfinite(value):
        return f"('{float(value)}'::DOUBLE)"
    if isinstance(value, Decimal):
        return format(value, 'f')
    digits = repr(float(value))
    return digits if 'e' in digits else f'{digits}e0'  # without an exponent, it would be a DECIMAL


def _typed_text(value: object) -> tuple[str, str]:
    if isinstance(value, datetime.datetime):
        return 'TIMESTAMP' if value.utcoffset() is None else 'TIMESTAMPTZ', value.isoformat()
    if isinstance(value, datetime.date):
        return 'DATE', value.isoformat()
    if isinstance(value, datetime.time):
        return 'TIME' if value.utcoffset() is None else 'TIMETZ', value.isoformat()
    if isinstance(value, datetime.timedelta):
        return 'INTERVAL', f'{value.days} days {value.seconds} seconds {value.microseconds} microseconds'
    if isinstance(value, bytes):
        return 'BLOB', ''.join(f'\\x{byte:02x}' for byte in value)
    if isinstance(value, UUID):
        return 'UUID', str(value)
    raise ValueError(f'it has the type {type(value).__name__}; pass a string, number, boolean, date, time or list')
