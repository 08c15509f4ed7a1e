"""Copies columns of fixed-width values into a table through DuckDB's appender, without a Python object per value."""

from __future__ import annotations

import ctypes
from collections.abc import Mapping
from ctypes import byref, c_void_p

from .errors import DuckError
from .library import load_library

# By name, the type of each column and its values as they are in memory.
Columns = Mapping[str, tuple[str, bytes]]

# The most rows that DuckDB takes in one chunk.
_VECTOR_ROWS = 2048
# The numbers by which the C interface knows the types.
_TYPE_IDS = {'BOOLEAN': 1, 'INTEGER': 4, 'BIGINT': 5, 'UINTEGER': 8, 'UBIGINT': 9, 'FLOAT': 10, 'DOUBLE': 11}
_VALUE_BYTES = {'BOOLEAN': 1, 'INTEGER': 4, 'BIGINT': 8, 'UINTEGER': 4, 'UBIGINT': 8, 'FLOAT': 4, 'DOUBLE': 8}


def check_lengths(columns: Columns, count: int) -> None:
    if any(len(data) != count * _VALUE_BYTES[kind] for kind, data in columns.values()):
        raise ValueError(f'a column does not have {count} values')


def append_columns(connection: c_void_p, table: str, columns: Columns, count: int) -> None:
    """Appends `count` rows to a table that has these columns."""
    library = load_library()
    appender = c_void_p()
    types = [c_void_p(library.duckdb_create_logical_type(_TYPE_IDS[kind])) for kind, _ in columns.values()]
    chunk = c_void_p(library.duckdb_create_data_chunk((c_void_p * len(types))(*types), len(types)))
    try:
        has_failed = library.duckdb_appender_create(connection, None, table.encode(), byref(appender))
        for start in range(0, count, _VECTOR_ROWS):
            _fill(chunk, columns, start, min(start + _VECTOR_ROWS, count))
            has_failed = has_failed or library.duckdb_append_data_chunk(appender, chunk)
        if has_failed or library.duckdb_appender_flush(appender):
            raise DuckError((library.duckdb_appender_error(appender) or b'cannot append').decode(errors='replace'))
    finally:
        library.duckdb_appender_destroy(byref(appender))
        library.duckdb_destroy_data_chunk(byref(chunk))
        for logical_type in types:
            library.duckdb_destroy_logical_type(byref(logical_type))


def _fill(chunk: c_void_p, columns: Columns, start: int, end: int) -> None:
    library = load_library()
    library.duckdb_data_chunk_reset(chunk)
    for index, (kind, data) in enumerate(columns.values()):
        values = data[start * _VALUE_BYTES[kind] : end * _VALUE_BYTES[kind]]
        vector = library.duckdb_data_chunk_get_vector(chunk, index)
        ctypes.memmove(library.duckdb_vector_get_data(vector), values, len(values))
    library.duckdb_data_chunk_set_size(chunk, end - start)
