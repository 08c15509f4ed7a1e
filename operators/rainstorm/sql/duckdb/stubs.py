"""Functions that only mark a place in a query. DuckDB's optimizer moves a call of one, but cannot evaluate it."""

from __future__ import annotations

import ctypes
from ctypes import byref, c_void_p

from .database import Database
from .library import load_library
from .vectors import ANY, BOOLEAN, VARCHAR

_CALL = ctypes.CFUNCTYPE(None, c_void_p, c_void_p, c_void_p)


def register_condition(database: Database, name: str) -> None:
    """Adds a boolean function of any value and a string."""
    library = load_library()
    problem = f'{name} cannot be evaluated'.encode()
    call = _CALL(lambda info, *_: library.duckdb_scalar_function_set_error(c_void_p(info), problem))
    handle = c_void_p(library.duckdb_create_scalar_function())
    library.duckdb_scalar_function_set_name(handle, name.encode())
    parameter = library.duckdb_scalar_function_add_parameter
    result = library.duckdb_scalar_function_set_return_type
    for declare, code in ((parameter, ANY), (parameter, VARCHAR), (result, BOOLEAN)):
        kind = c_void_p(library.duckdb_create_logical_type(code))
        declare(handle, kind)
        library.duckdb_destroy_logical_type(byref(kind))
    library.duckdb_scalar_function_set_function(handle, call)
    try:
        database.register(handle, name, (call,))
    finally:
        library.duckdb_destroy_scalar_function(byref(handle))
