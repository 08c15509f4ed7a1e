"""Finds and loads DuckDB's C library.

The rewriter reads `EXPLAIN (SQL)`, which is no stable interface, and stored rows contain DuckDB's hashes. So only
the pinned version is accepted.
"""

from __future__ import annotations

import ctypes
import functools
import glob
import importlib.util
import os
from ctypes import c_char_p, c_int, c_uint64, c_void_p

from .errors import SqlError

LIBRARY_VERSION = '2.0.0'
LIBRARY_VARIABLE = 'RAINSTORM_DUCKDB'


class Result(ctypes.Structure):
    """`duckdb_result`, whose fields are private."""

    _fields_ = [(f'field{n}', c_uint64) for n in range(6)]


_SIGNATURES = {
    'library_version': (c_char_p, []),
    'query': (c_int, [c_void_p, c_char_p, c_void_p]),
    'result_error': (c_char_p, [c_void_p]),
    'column_count': (c_uint64, [c_void_p]),
    'column_type': (c_int, [c_void_p, c_uint64]),
    'fetch_chunk': (c_void_p, [Result]),
    'data_chunk_get_size': (c_uint64, [c_void_p]),
    'data_chunk_get_vector': (c_void_p, [c_void_p, c_uint64]),
    'vector_get_data': (c_void_p, [c_void_p]),
    'vector_get_validity': (c_void_p, [c_void_p]),
}


@functools.cache
def load_library() -> ctypes.CDLL:
    """The library, loaded once for each process."""
    path = _find_library()
    remedy = f'Run the job with the rainstorm command, or run `pip install duckdb=={LIBRARY_VERSION}`.'
    if path is None:
        raise SqlError(f'SQL needs DuckDB {LIBRARY_VERSION}, which is not installed. {remedy}')
    try:
        library = ctypes.CDLL(path)
        for name, (result, arguments) in _SIGNATURES.items():
            function = getattr(library, f'duckdb_{name}')
            function.restype, function.argtypes = result, arguments
    except (OSError, AttributeError) as error:
        raise SqlError(f'cannot load DuckDB from {path}: {error}. {remedy}') from None
    version = library.duckdb_library_version().decode().lstrip('v')
    if version != LIBRARY_VERSION:
        raise SqlError(f'SQL needs DuckDB {LIBRARY_VERSION}, but {path} is version {version}. {remedy}')
    return library


def _find_library() -> str | None:
    """The engine's copy, a wheel's, a source checkout's, or the one inside the `duckdb` module."""
    if os.environ.get(LIBRARY_VARIABLE):
        return os.environ[LIBRARY_VARIABLE]
    here = glob.escape(os.path.dirname(os.path.abspath(__file__)))
    processor = 'arm64' if os.uname().machine in ('aarch64', 'arm64') else 'x64'
    for folder in (here, f'{here}/../../../node_modules/@duckdb/node-bindings-linux-{processor}'):
        for path in glob.glob(f'{folder}/libduckdb.so'):
            return path
    module = importlib.util.find_spec('_duckdb')
    return module.origin if module else None
