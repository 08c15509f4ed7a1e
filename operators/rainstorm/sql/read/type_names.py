"""Translates between SQL's names for types, which users declare, and RainStorm's."""

from __future__ import annotations

from typing import NamedTuple

from ...formats.data_types import format_type, parse_type
from ..duckdb.errors import DuckError, SqlError
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax
from ..duckdb.types import DuckType, from_duck, parse_duck, to_duck


class DeclaredType(NamedTuple):
    kind: str
    problem: str = ''  # set if `kind` is another type than the declared one, as text is for an enum


def parse_sql_type(text: str) -> DeclaredType:
    """The RainStorm type for an SQL type, such as 'decimal(9,2)' for 'NUMERIC(9, 2)'.

    Raises:
        SqlError: The text is not a type.
    """
    declared = _duck_type(text)
    kind = format_type(from_duck(declared))
    if parse_duck(to_duck(parse_type(kind))) == declared:
        return DeclaredType(kind)
    remedy = f'declare {sql_type(kind)}, and cast it in the query'
    return DeclaredType(kind, f'values cannot be checked against {text}; {remedy}')


def _duck_type(text: str) -> DuckType:
    with scratch_database() as database:
        try:
            syntax = Syntax(database)
            cast = syntax.parse(f'SELECT NULL::{text}')['select_list']
            if len(cast) == 1 and cast[0]['class'] == 'CAST' and not cast[0]['alias']:
                return parse_duck(database.describe(f'SELECT {syntax.text(cast[0])}')[0][1])
        except (DuckError, SqlError, KeyError):
            pass  # The message below says more than DuckDB's, which is about the generated query.
    raise SqlError(f'{text!r} is not a type. Use one such as VARCHAR, BIGINT, DECIMAL(18,2), DOUBLE or TIMESTAMP.')


def sql_type(kind: str) -> str:
    """How a user declares a RainStorm type."""
    return to_duck(parse_type(kind)).replace('TIMESTAMP WITH TIME ZONE', 'TIMESTAMPTZ')
