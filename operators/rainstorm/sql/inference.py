"""Finds column types in a sample, and reads the types that users declare."""

from __future__ import annotations

import json
from contextlib import closing
from typing import Any

from ..formats.data_types import format_type
from .conversion import converted
from .database import Database
from .errors import DuckError, SqlError
from .input_formats import Csv, Format, JsonLines, Parquet
from .syntax import Syntax
from .text import as_columns, commas, literal
from .types import DataType, from_duck, parse_duck

_DAY = r'\d{4}-\d\d-\d\d'
_CLOCK = r'\d\d:\d\d(:\d\d(\.\d+)?)?'
_ZONE = r' ?(Z|[+-]\d\d(:?\d\d)?)'
# The first type whose pattern and conversion accept every value wins.
_TIME_PATTERNS = {
    'date': _DAY,
    'timestamp': f'{_DAY}([T ]{_CLOCK})?',
    'timestamp_ns': f'{_DAY}([T ]{_CLOCK})?',
    'timestamptz': f'{_DAY}([T ]{_CLOCK}({_ZONE})?)?',
    'timestamptz_ns': f'{_DAY}([T ]{_CLOCK}({_ZONE})?)?',
    'time': r'\d\d:\d\d:\d\d(\.\d+)?',
}
_TEXT_PATTERNS = {
    'boolean': '(?i)true|false',
    'int64': r' *-?\d+ *',
    'integer': r' *-?\d+ *',
    'double': r' *-?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)? *|NaN|-?Infinity',
    **_TIME_PATTERNS,
}


def parse_sql_type(text: str) -> str:
    """The RainStorm type for an SQL type, such as 'decimal(9,2)' for 'NUMERIC(9, 2)'.

    Raises:
        SqlError: The text is not a type.
    """
    with closing(Database()) as database:
        try:
            syntax = Syntax(database)
            cast = syntax.parse(f'SELECT NULL::{text}')['select_list']
            if len(cast) == 1 and cast[0]['class'] == 'CAST' and not cast[0]['alias']:
                return format_type(from_duck(parse_duck(database.describe(f'SELECT {syntax.text(cast[0])}')[0][1])))
        except (DuckError, SqlError, KeyError):
            pass  # The message below says more than DuckDB's, which is about the generated query.
    raise SqlError(f'{text!r} is not a type. Use one such as VARCHAR, BIGINT, DECIMAL(18,2), DOUBLE or TIMESTAMP.')


def infer_columns(data: bytes, format: Format) -> dict[str, str]:
    """The RainStorm type of each column of a sample. Malformed rows are ignored, and 01234 is a string."""
    with closing(Database()) as database:
        if isinstance(format, Parquet):
            database.file.write(data)
            try:
                found = database.describe(f'FROM read_parquet({literal(database.file.path)})')
            except DuckError as error:
                raise SqlError(f'cannot read the Parquet data: {error.summary}') from None
            return {name: format_type(from_duck(parse_duck(kind))) for name, kind in found}
        rows = [row for row in format.repair(data) if isinstance(row, bytes)]
        types: dict[str, DataType] = dict.fromkeys(format.columns, ('string',)) if isinstance(format, Csv) else {}
        patterns = _TEXT_PATTERNS
        if isinstance(format, JsonLines):
            types = _json_fields([json.loads(row) for row in rows])
            patterns = _TEXT_PATTERNS if format.is_empty_null else _TIME_PATTERNS
        strings = {name: kind for name, kind in types.items() if kind == ('string',)}
        if rows and strings:
            raw = format.read(database, b'\n'.join(rows) + b'\n', strings)
            database.run(f'CREATE TABLE sample AS SELECT {commas(as_columns(raw.values))} FROM {raw.table}')
            types.update({name: _text_type(database, f'c{n}', patterns) for n, name in enumerate(strings)})
        return {name: format_type(kind) for name, kind in types.items()}


def _text_type(database: Database, column: str, patterns: dict[str, str]) -> DataType:
    def holds(condition: str) -> str:
        return f'coalesce(bool_and({condition}), false)::BIGINT'

    values = f"FROM sample WHERE {column} <> ''"
    matches = commas(holds(f'regexp_full_match({column}, {literal(one)})') for one in patterns.values())
    for kind, is_match in zip(patterns, database.rows(f'SELECT {matches} {values}')[0]):
        if is_match and database.value(f'SELECT {holds(f"({converted(column, (kind,), True)}) IS NOT NULL")} {values}'):
            return (kind,)
    return ('string',)


def _json_fields(objects: list[dict[str, Any]]) -> dict[str, DataType]:
    values: dict[str, list[Any]] = {}
    for one in objects:
        for name, value in one.items():
            values.setdefault(name, []).append(value)
    return {name: _json_type(found) for name, found in values.items()}


def _json_type(values: list[Any]) -> DataType:
    values = [one for one in values if one is not None]
    kinds = set(map(type, values))
    if kinds == {dict}:
        fields = _json_fields(values)
        is_struct = fields and '' not in fields and len({name.lower() for name in fields}) == len(fields)
        return ('struct', fields) if is_struct else ('json',)
    if kinds == {list}:
        return 'list', _json_type([item for one in values for item in one])
    if kinds & {dict, list}:
        return ('json',)
    if kinds == {int}:
        bits = max(one.bit_length() for one in values)
        return ('int64',) if bits < 64 else ('integer',) if bits < 128 else ('string',)
    if kinds and kinds <= {int, float}:
        return ('double',)
    return ('boolean',) if kinds == {bool} else ('string',)
