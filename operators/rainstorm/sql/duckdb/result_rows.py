"""Reads the rows of a statement's result. Columns must be BIGINT, VARCHAR or BLOB; the latter two arrive as bytes."""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Iterator
from ctypes import byref, c_void_p
from typing import Any

from .library import Result, load_library

_BIGINT, _VARCHAR, _BLOB = 5, 17, 18
_STRING = struct.Struct('<I4xQ')  # the length, a prefix and a pointer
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


def _cells(chunk: c_void_p, index: int, kind: int) -> Iterator[Any]:
    library = load_library()
    vector = library.duckdb_data_chunk_get_vector(chunk, index)
    validity, data = library.duckdb_vector_get_validity(vector), library.duckdb_vector_get_data(vector)
    for row in range(library.duckdb_data_chunk_get_size(chunk)):
        if validity and not ctypes.c_uint8.from_address(validity + row // 8).value >> row % 8 & 1:
            yield None
        elif kind == _BIGINT:
            yield ctypes.c_int64.from_address(data + 8 * row).value
        elif kind in (_VARCHAR, _BLOB):
            size, pointer = _STRING.unpack(ctypes.string_at(data + 16 * row, 16))
            yield ctypes.string_at(data + 16 * row + 4 if size <= _INLINED_BYTES_MAX else pointer, size)
        else:
            raise TypeError(f'cannot read a column of the DuckDB type {kind}')
