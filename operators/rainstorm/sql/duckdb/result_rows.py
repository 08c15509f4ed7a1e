"""Reads the rows of a statement's result. Columns must be BIGINT, VARCHAR or BLOB; the latter two arrive as bytes."""

from __future__ import annotations

import ctypes
import struct
from ctypes import byref, c_void_p
from typing import Any

from .library import Result, load_library

# The numbers by which DuckDB's C interface knows the types.
_BIGINT = 5
_VARCHAR = 17
_BLOB = 18
# A string takes 16 bytes, of which the first 4 have its length. The other 12 hold a short string itself. For a longer
# one they hold a prefix of 4 bytes, and a pointer to the whole.
_STRING = struct.Struct('<I4xQ')
_INLINED_BYTES_MAX = 12


def fetch_rows(result: Result) -> list[tuple[Any, ...]]:
    library = load_library()
    column_count = library.duckdb_column_count(byref(result))
    kinds = [library.duckdb_column_type(byref(result), index) for index in range(column_count)]
    rows: list[tuple[Any, ...]] = []
    while chunk := c_void_p(library.duckdb_fetch_chunk(result)):
        try:
            columns = [_cells(chunk, index, kind) for index, kind in enumerate(kinds)]
            rows += zip(*columns)
        finally:
            library.duckdb_destroy_data_chunk(byref(chunk))
    return rows


def _cells(chunk: c_void_p, index: int, kind: int) -> list[Any]:
    """The values of one column in a chunk of rows, with None for NULL."""
    library = load_library()
    vector = library.duckdb_data_chunk_get_vector(chunk, index)
    count = library.duckdb_data_chunk_get_size(chunk)
    validity = library.duckdb_vector_get_validity(vector)
    data = library.duckdb_vector_get_data(vector)
    rows = list(range(count))
    if validity:  # a bitmap of the rows that are not null; the memory of the others is undefined
        mask = ctypes.string_at(validity, (count + 7) // 8)
        rows = [row for row in rows if mask[row // 8] >> (row % 8) & 1]
    cells: list[Any] = [None] * count
    if kind == _BIGINT:
        numbers = memoryview(ctypes.string_at(data, 8 * count)).cast('q')
        for row in rows:
            cells[row] = numbers[row]
    elif kind in (_VARCHAR, _BLOB):
        strings = ctypes.string_at(data, 16 * count)
        for row in rows:
            size, pointer = _STRING.unpack_from(strings, 16 * row)
            if size <= _INLINED_BYTES_MAX:
                pointer = data + 16 * row + 4
            cells[row] = ctypes.string_at(pointer, size)
    elif rows:
        raise TypeError(f'cannot read a column of the DuckDB type {kind}')
    return cells
