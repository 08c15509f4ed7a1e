"""Watches for values that fit their column, but that another reading of the column would take differently.

State can be converted to that reading only if there has been none: the key 7 is not `+7`, and null is not `NA`.
"""

from __future__ import annotations

from collections.abc import Collection

from ..._dataclass import dataclass
from ...formats.data_types import parse_type
from ..duckdb.text import literal
from ..duckdb.types import INTEGERS, to_duck
from ..plan import Input
from .conversion import Path
from .number_texts import is_comma_number


@dataclass(frozen=True)
class Watch:
    """`condition` is about a row of `TypedRows`. With `is_comma` it finds a decimal comma in text that is cast."""

    column: str
    condition: str
    is_comma: bool = False


def watchable_columns(spec: Input, is_followed: bool) -> list[str]:
    """Those whose values can be written as text again, and text that is cast. Only integers are free to check."""
    kinds = ('boolean',) if 'date_formats' in spec.spelling else ('boolean', 'date')
    return [
        name
        for name, kind in spec.columns.items()
        if name in _unconverted_texts(spec)
        or (kind in kinds and is_followed)
        or (to_duck(parse_type(kind)) in INTEGERS and 'thousands' not in spec.spelling)
    ]


def watches(spec: Input, columns: Collection[str]) -> list[Watch]:
    """`columns` are those of `watchable_columns` that have had no such value."""
    found = []
    texts = _unconverted_texts(spec)
    for n, name in enumerate(spec.columns):
        if name in texts:
            from ..._decimals import SURE

            is_number = is_comma_number(f'r{n}')
            sure = SURE.pattern.replace(r'\u00a0\u202f', '\u00a0\u202f')
            found.append(Watch(name, f'{is_number} AND regexp_matches(r{n}, {literal(sure)})', is_comma=True))
            if name in columns:
                found.append(Watch(name, rf"{is_number} AND regexp_matches(r{n}, '\d\D')"))
        elif name in columns:
            found.append(Watch(name, f'r{n}::VARCHAR IS DISTINCT FROM c{n}::VARCHAR'))
    return found


def strict_conditions(spec: Input, watched: Collection[Watch]) -> list[str]:
    """The strict query fails at an integer in another spelling anyway, but it may accept `NA`."""
    conditions = []
    positions = {name: n for n, name in enumerate(spec.columns)}
    for watch in watched:
        n = positions[watch.column]
        is_integer = to_duck(parse_type(spec.columns[watch.column])) in INTEGERS
        conditions.append(f'c{n} IS NULL AND r{n} IS NOT NULL' if is_integer else watch.condition)
    return conditions


def null_conditions(spec: Input, paths: Collection[Path]) -> list[str]:
    """For each column or struct member, the condition that a row of `TypedRows` has a null there."""
    positions = {name: n for n, name in enumerate(spec.columns)}
    conditions = []
    for column, *members in paths:
        value = f'c{positions[column]}'
        for member in members:
            value = f'struct_extract({value}, {literal(member)})'
        conditions.append(f'{value} IS NULL')
    return conditions


def _unconverted_texts(spec: Input) -> set[str]:
    return set(spec.spelling.get('cast', ())).difference(spec.spelling.get('commas', ()))
