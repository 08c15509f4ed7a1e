"""Translates between DuckDB's types and RainStorm's type model (`formats/data_types.py`)."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from ..._patterns import lazy_pattern
from .text import commas, identifier

# RainStorm's types are tuples such as ('list', ('date',)).
DataType = tuple[Any, ...]
# DuckDB's are ('LIST', item), ('MAP', key, value), ('STRUCT', {name: type}), ('TUPLE', [types]) or (text,).
DuckType = tuple[Any, ...]

DECIMAL_DIGITS_MAX = 38
# The scale of a decimal that declares none. The product of two still has 20 digits before the point.
DEFAULT_SCALE = 9

_TO_DUCK = {
    'boolean': 'BOOLEAN',
    'string': 'VARCHAR',
    'json': 'JSON',
    'int8': 'TINYINT',
    'int16': 'SMALLINT',
    'int32': 'INTEGER',
    'int64': 'BIGINT',
    'uint64': 'UBIGINT',
    'integer': 'HUGEINT',
    'float': 'FLOAT',
    'double': 'DOUBLE',
    'date': 'DATE',
    'time': 'TIME',
    'time_ns': 'TIME_NS',
    'timestamp': 'TIMESTAMP',
    'timestamp_ns': 'TIMESTAMP_NS',
    'timestamptz': 'TIMESTAMP WITH TIME ZONE',
    'timestamptz_ns': 'TIMESTAMPTZ_NS',
    'interval': 'INTERVAL',
    'uuid': 'UUID',
    'binary': 'BLOB',
}
_FROM_DUCK = {duck: kind for kind, duck in _TO_DUCK.items()} | {
    'UTINYINT': 'int16',
    'USMALLINT': 'int32',
    'UINTEGER': 'int64',
    'UHUGEINT': 'integer',
    'BIGNUM': 'integer',
    'TIMESTAMP_S': 'timestamp',
    'TIMESTAMP_MS': 'timestamp',
    'VARIANT': 'json',
    '"NULL"': 'null',
}
INTEGERS = frozenset(duck for duck, kind in _FROM_DUCK.items() if re.fullmatch(r'u?int\d+|integer', kind)) - {'BIGNUM'}
# Parquet would round these: it stores a HUGEINT as a double, and an interval in milliseconds.
_INEXACT_IN_PARQUET = ('HUGEINT', 'UHUGEINT', 'BIGNUM', 'INTERVAL', 'BIT', 'TIME WITH TIME ZONE', 'TIMESTAMPTZ_NS')
# A quoted name, a string, the brackets of a list, a word or a punctuation mark.
_TOKEN = lazy_pattern(r""""(?:[^"]|"")*"|'(?:[^']|'')*'|\[\d*\]|\w+|\S""")


def to_duck(data_type: DataType) -> str:
    """The DuckDB type in which values of a RainStorm type are processed."""
    kind = data_type[0]
    if kind == 'decimal':
        digits, scale = decimal_shape(data_type)
        return f'DECIMAL({digits},{scale})'
    if kind == 'list':
        return f'{to_duck(data_type[1])}[]'
    if kind == 'map':
        return f'MAP({to_duck(data_type[1])}, {to_duck(data_type[2])})'
    if kind == 'struct':
        fields = commas(f'{identifier(name)} {to_duck(field)}' for name, field in data_type[1].items())
        return f'STRUCT({fields})' if fields else 'JSON'
    return {'duration': 'INTERVAL', 'null': 'VARCHAR'}.get(kind) or _TO_DUCK[kind]


def decimal_shape(data_type: DataType) -> tuple[int, int]:
    """The precision and scale of DuckDB's decimal for a RainStorm decimal, which may be wider."""
    _, digits, scale = data_type
    if digits is not None and digits <= DECIMAL_DIGITS_MAX:
        return digits, scale
    return DECIMAL_DIGITS_MAX, DEFAULT_SCALE if scale is None else min(scale, DECIMAL_DIGITS_MAX // 2)


def from_duck(duck: DuckType) -> DataType:
    """The RainStorm type of a DuckDB type. What the model lacks, such as an enum, is a string."""
    kind = duck[0]
    if kind in ('LIST', 'MAP'):
        return (kind.lower(), *map(from_duck, duck[1:]))
    if kind == 'STRUCT':
        return 'struct', {name: from_duck(field) for name, field in duck[1].items()}
    if kind.startswith('DECIMAL'):
        return ('decimal', *map(int, re.findall(r'\d+', kind)))
    if kind in ('TUPLE', 'UNION'):
        return ('json',)
    return ('binary', 'base64') if kind == 'BLOB' else (_FROM_DUCK.get(kind, 'string'),)


def variants_of(values: Iterable[str], types: Iterable[str]) -> list[str]:
    """Expressions that distinguish values which compare equal but differ: 30 days and a month, or 0.0 and -0.0."""
    return [
        f'signbit({value})' if kind in ('DOUBLE', 'FLOAT') else f'{value}::VARCHAR'
        for value, kind in zip(values, types)
        if re.search(r'\b(DOUBLE|FLOAT|INTERVAL|VARIANT)\b', kind)
    ]


def parquet_safe(duck: DuckType) -> str:
    """A type of the same shape that Parquet stores exactly, and that casts back without loss."""
    kind = duck[0]
    if kind == 'LIST':
        return f'{parquet_safe(duck[1])}[]'
    if kind == 'MAP':
        return f'MAP({commas(map(parquet_safe, duck[1:]))})'
    if kind in ('STRUCT', 'TUPLE') and not duck[1]:  # a group of Parquet needs a field
        return 'VARCHAR'
    if kind == 'TUPLE':
        return f'TUPLE({commas(map(parquet_safe, duck[1]))})'
    if kind in ('STRUCT', 'UNION'):
        return f'{kind}({commas(f"{identifier(name)} {parquet_safe(field)}" for name, field in duck[1].items())})'
    return 'VARCHAR' if kind in _INEXACT_IN_PARQUET else str(kind)


def parse_duck(text: str) -> DuckType:
    """Parses a type as `DESCRIBE` prints it."""
    return _read([')', *reversed(_TOKEN.findall(text))])


def _read(tokens: list[str]) -> DuckType:
    """Takes one type off `tokens`, a stack with the next token last. A `)` at its bottom ends the outermost type."""
    kind = tokens.pop()
    duck: DuckType
    if kind in ('STRUCT', 'UNION', 'MAP', 'TUPLE') and tokens[-1] == '(':
        names = []
        members = []
        while tokens.pop() != ')':
            if kind in ('STRUCT', 'UNION'):
                name = tokens.pop()
                names.append(name[1:-1].replace('""', '"') if name[0] == '"' else name)
            members.append(_read(tokens))
        if kind == 'MAP':
            duck = (kind, *members)
        elif names:
            duck = (kind, dict(zip(names, members)))
        else:
            duck = (kind, members)
    elif kind in ('STRUCT', 'TUPLE'):  # an empty one has no parentheses
        duck = (kind, {} if kind == 'STRUCT' else [])
    else:
        while tokens[-1][0].isalpha():  # TIME WITH TIME ZONE
            kind += f' {tokens.pop()}'
        if tokens[-1] == '(':  # DECIMAL(9,2)
            while not kind.endswith(')'):
                kind += tokens.pop()
        duck = (kind,)
    while tokens[-1][0] == '[':
        tokens.pop()
        duck = ('LIST', duck)
    return duck
