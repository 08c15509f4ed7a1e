"""Decides how DuckDB's `read_json` reads each field of a line, and gets the field's original text back from that.

A field is never read as its column's type, because DuckDB would round it. It is read as VARCHAR or JSON, and
`conversion.py` converts it later. In a *plain* column, 1 and "1" must stay different, so the quotes are kept.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..duckdb.text import commas, identifier, literal
from ..duckdb.types import DataType
from .conversion import is_nested
from .long_numbers import unmarked
from .plain_values import is_bare


def columns_argument(fields: Mapping[str, str]) -> str:
    """The arguments of `read_json` for these fields. It needs at least one."""
    listed = commas(f'{literal(name)}: {literal(kind)}' for name, kind in (fields or {'_': 'JSON'}).items())
    return f'columns = {{{listed}}}, records = true'


def stays_json(data_type: DataType, is_plain: bool = False) -> bool:
    """Whether a field is read as JSON. DuckDB's JSON writer prints a fraction several times faster than its cast."""
    return is_nested(data_type) or data_type[0] in ('float', 'double', 'decimal') or (is_plain and is_bare(data_type))


def struct_type(data_type: DataType, is_plain: bool) -> str:
    if data_type[0] != 'struct':
        return 'JSON' if stays_json(data_type, is_plain) else 'VARCHAR'
    members = (f'{identifier(name)} {struct_type(kind, is_plain)}' for name, kind in data_type[1].items())
    return f'STRUCT({commas(members)})'


def written_text(field: str, data_type: DataType, is_marked: bool, keeps_quotes: bool = False) -> str:
    """A scalar as it was written, or a struct of such texts."""
    if data_type[0] == 'struct':
        members = []
        for name, kind in data_type[1].items():
            text = written_text(f'{field}.{identifier(name)}', kind, is_marked, keeps_quotes)
            members.append(f'{identifier(name)} := {text}')
        return f'CASE WHEN {field} IS NOT NULL THEN struct_pack({commas(members)}) END'
    if keeps_quotes and is_bare(data_type):
        field = f'{field}::VARCHAR'
    elif stays_json(data_type):
        field = f"CASE WHEN starts_with({field}, '\"') THEN {field}->>'$' ELSE {field}::VARCHAR END"
    return unmarked(field) if is_marked else field
