"""Reads a call of `read_csv()`, `read_json()` or `read_parquet()`, which names a source that RainStorm reads itself.

    read_csv('a.csv', sep = ';')   means   csv('a.csv', delimiter := ';')

An option is accepted only if it means here what it means in DuckDB.
"""

from __future__ import annotations

from typing import Any

from ..duckdb.syntax import Tree, function_name
from .csv_options import CSV_ALIASES, CSV_OPTIONS, given_options, path_of, settled_csv_options

READER_FORMATS = {
    'read_csv': 'csv',
    'read_csv_auto': 'csv',
    'read_json': 'json',
    'read_json_auto': 'json',
    'read_ndjson': 'json',
    'read_parquet': 'parquet',
}
_COMMON_TYPES: dict[str, type] = {'filename': bool, 'union_by_name': bool}
_CSV_TYPES: dict[str, type] = {
    'delim': str,
    'sep': str,
    'header': bool,
    'quote': str,
    'skip': int,
    'dateformat': str,
    'allow_quoted_nulls': bool,
    'null_padding': bool,
    **_COMMON_TYPES,
}
_EXPECTED = {bool: 'true or false', str: 'a string', int: 'a whole number'}
_PATH_REMEDY = "write one file, folder or pattern, such as 'drops/*', or combine sources with UNION ALL BY NAME"
_TYPES_REMEDY = "write source('FILE', types := {zip: 'VARCHAR'})"
_NAMES_REMEDY = "write csv('FILE', header := ['id', 'name'])"
_REMEDIES = {
    **dict.fromkeys(('types', 'dtypes', 'column_types', 'columns', 'all_varchar'), _TYPES_REMEDY),
    **dict.fromkeys(('names', 'column_names'), _NAMES_REMEDY),
    'nullstr': "write nullif(COLUMN, 'TEXT') in the query",
    'ignore_errors': 'remove it, because bad rows become dead letters',
    'hive_partitioning': "remove it, and name the folder above the partitions, as in FROM 'sales'",
}


def reader_arguments(call: Tree) -> tuple[str, dict[str, Any] | None, dict[str, bool]]:
    """The path, the options of `csv()` if it reads CSV, and those of every reader. Raises ValueError."""
    function = function_name(call)
    is_csv = READER_FORMATS[function] == 'csv'
    known = _CSV_TYPES if is_csv else _COMMON_TYPES
    path = path_of(call, _PATH_REMEDY)
    options: dict[str, Any] = {}
    for name, value in given_options(call):
        own_name = CSV_ALIASES.get(name, name)
        if name not in known:
            remedy = _REMEDIES.get(name, f'remove it, or choose from: {", ".join(known)}')
            if is_csv and own_name in CSV_OPTIONS:
                remedy = f"write csv('FILE', {own_name} := ...)"
            raise ValueError(f'{function}() does not support the option {name or "without a name"}; {remedy}')
        if type(value) is not known[name]:
            raise ValueError(f'{name} of {function}() has an unsupported value; use {_EXPECTED[known[name]]}')
        if own_name in options:
            raise ValueError(f'{function}() sets {own_name} twice; remove one')
        options[own_name] = value
    if options.get('header') is False:  # DuckDB would call the first column `column0`, and csv() calls it `0`
        raise ValueError(f'{function}() does not support header = false; {_NAMES_REMEDY}')
    if not options.get('union_by_name', True):
        raise ValueError(f'{function}() always matches the columns of its files by name; remove union_by_name')
    common = {name: options.pop(name, False) for name in _COMMON_TYPES}
    return path, settled_csv_options(options) if is_csv else None, common
