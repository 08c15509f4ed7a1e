"""Lets DuckDB call Python functions.

`PythonCalls` registers each as a scalar function. DuckDB calls back with a *chunk* of rows, and a `_Caller` runs the
function for each row. A *cell* is a result as DuckDB stores it, and an *outcome* is a text by which two results or
failures are compared.

1. An exception is an error about the data, so it rejects its row, and `try()` catches it.
2. A row is retracted by computing it again, so a function must repeat its results, including its exceptions. One that
   does not ends the query, whatever `try()` does. Its first calls are made twice, recent results are compared whenever
   their arguments return, and a few calls are kept as *probes*, which the caller stores and has repeated.
3. All calls are made on the thread that owns the database, one at a time (`home_thread.py`).
"""

from __future__ import annotations

import ctypes
import os
import pickle
from collections.abc import Mapping, Sequence
from ctypes import byref, c_void_p
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, Any

from .database import Database
from .errors import SqlError
from .home_thread import HomeThread
from .library import load_library
from .vectors import cell_maker, lacks_numbers, logical_type, read_vector, write_vector

if TYPE_CHECKING:
    from .python_functions import Probes, PythonFunction

# The limits of the checks for determinism, for each function (2).
REPEATED_CALLS = 100
REMEMBERED_CALLS = 100_000  # about 100 bytes each
PROBES = 8
PROBE_BYTES_MAX = 4096
_SHOWN_CHARACTERS = 100
_CALL = ctypes.CFUNCTYPE(None, c_void_p, c_void_p, c_void_p)
_BIND = ctypes.CFUNCTYPE(None, c_void_p)


class _RowError(Exception):
    """A call has failed for one row. When it is repeated, `kind` must be the same, but the message may differ."""

    def __init__(self, message: str, kind: str) -> None:
        super().__init__(message)
        self.kind = kind


class PythonCalls:
    """Registers functions with a database."""

    def __init__(self, database: Database, functions: Sequence[PythonFunction]) -> None:
        self._database = database
        self._home = HomeThread(self._abort)
        database.home_thread = self._home
        self._callers = {function.name: _Caller(function) for function in functions}
        for caller in self._callers.values():
            self._register(caller)

    def repeat(self, stored: Probes) -> Probes:
        """Repeats the probes, and returns them with any new ones (2). Raises SqlError."""
        return {name: caller.repeat(stored.get(name, {})) for name, caller in self._callers.items()}

    def _register(self, caller: _Caller) -> None:
        library = load_library()
        function = caller.function
        bind = _BIND(lambda info: self._bind(function, c_void_p(info)))
        # DuckDB may call from any of its threads, so the call is handed to the owning one (3).
        call = _CALL(lambda *arguments: self._home.call(partial(self._call, caller, *arguments)))
        handle = c_void_p(library.duckdb_create_scalar_function())
        library.duckdb_scalar_function_set_name(handle, function.name.encode())
        kind = logical_type(function.result.kind, is_parameter=False)
        library.duckdb_scalar_function_set_return_type(handle, kind)
        library.duckdb_destroy_logical_type(byref(kind))
        for parameter in function.parameters:
            kind = logical_type(parameter.kind, is_parameter=True)
            library.duckdb_scalar_function_add_parameter(handle, kind)
            library.duckdb_destroy_logical_type(byref(kind))
        library.duckdb_scalar_function_set_special_handling(handle)  # it gets nulls too
        library.duckdb_scalar_function_set_bind(handle, bind)
        library.duckdb_scalar_function_set_function(handle, call)
        try:
            self._database.register(handle, function.name, (bind, call))
        finally:
            library.duckdb_destroy_scalar_function(byref(handle))

    def _bind(self, function: PythonFunction, info: c_void_p) -> None:
        """Checks the arguments of Decimal parameters while a query is bound. DuckDB lets those take any type."""
        library = load_library()
        try:
            for place, declared in enumerate(function.parameters):
                argument = c_void_p(library.duckdb_scalar_function_bind_get_argument(info, place))
                given = c_void_p(library.duckdb_expression_return_type(argument))
                library.duckdb_destroy_expression(byref(argument))
                if lacks_numbers(given, declared.kind):
                    problem = f'argument {place + 1} of {function.name}() must be a number, because it is a Decimal'
                    library.duckdb_scalar_function_bind_set_error(info, problem.encode())
        except BaseException as error:  # ctypes would only print it
            self._database.failure = error

    def _abort(self, error: BaseException) -> None:
        self._database.failure = error
        self._database.interrupt()

    def _call(self, caller: _Caller, info: int, chunk: int, output: int) -> None:
        """Computes a chunk. No exception can pass through DuckDB, so each is reported or saved instead."""
        problem = 'the query has ended'
        began = monotonic()
        try:
            if self._database.failure is None:
                caller.fill(chunk, output)
                return
        except _RowError as error:
            problem = str(error)
        except BaseException as error:
            self._database.failure = error
        finally:
            self._database.seconds -= monotonic() - began  # Only DuckDB's own time counts there.
        load_library().duckdb_scalar_function_set_error(c_void_p(info), problem.encode(errors='backslashreplace'))


class _Caller:
    def __init__(self, function: PythonFunction) -> None:
        self.function = function
        self._to_cell = cell_maker(function.result.kind)
        self._required = [place for place, parameter in enumerate(function.parameters) if not parameter.is_optional]
        self._has_lists = any(parameter.kind[0] == 'list' for parameter in function.parameters)
        self._outcomes: dict[int, int] = {}  # the hashes of arguments, and of what they gave
        self._repeats_left = REPEATED_CALLS
        self._probes: dict[bytes, str] = {}

    def fill(self, chunk: int, output: int) -> None:
        """Writes the result for each row of `chunk` to the vector `output`."""
        library = load_library()
        function = self.function
        count = library.duckdb_data_chunk_get_size(chunk)
        try:
            columns = [
                read_vector(library.duckdb_data_chunk_get_vector(chunk, place), count, parameter.kind)
                for place, parameter in enumerate(function.parameters)
            ]
        except (OverflowError, ValueError):
            raise _RowError(f'{function.name}() was given a value that Python cannot represent', '') from None
        absent: set[int] = set()  # the rows with a null for a parameter that is not optional
        for place in self._required:
            if None in columns[place]:
                absent.update(row for row, value in enumerate(columns[place]) if value is None)
        rows = zip(*columns) if columns else [()] * count
        cells = [None if row in absent else self._checked_cell(given) for row, given in enumerate(rows)]
        write_vector(output, cells, function.result.kind)

    def _checked_cell(self, arguments: tuple[Any, ...]) -> Any:
        """Calls the function, and compares its outcome with any earlier one for the same arguments (2)."""
        key = hash(repr(arguments))
        cell = self._cell(arguments)
        outcome = _outcome(cell)
        if key not in self._outcomes:
            if len(self._outcomes) >= REMEMBERED_CALLS:
                self._outcomes.clear()
            self._outcomes[key] = hash(outcome)
            if self._repeats_left:
                self._note_first(arguments, outcome)
        elif self._outcomes[key] != hash(outcome):
            raise self._drift(arguments)
        if type(cell) is _RowError:
            raise cell
        return cell

    def _note_first(self, arguments: tuple[Any, ...], outcome: str) -> None:
        """Repeats one of the first calls, and keeps it as a probe if there is room."""
        self._repeats_left -= 1
        if _outcome(self._cell(arguments)) != outcome:
            raise self._drift(arguments)
        pickled = pickle.dumps(arguments, 4)
        if len(self._probes) < PROBES and len(pickled) + len(outcome) <= PROBE_BYTES_MAX:
            self._probes[pickled] = outcome

    def _cell(self, arguments: tuple[Any, ...]) -> Any:
        """Returns the cell of a call, or a `_RowError`. Lists are copied, because the function may change them."""
        function = self.function
        try:
            result = function.call(*(map(_copied, arguments) if self._has_lists else arguments))
        except MemoryError:
            raise
        except Exception as error:
            problem = f'{type(error).__name__}: {error}{_place_of(error)}'
            return _RowError(f'{self._shown(arguments)} raised {problem}'.replace('\n', ' '), type(error).__name__)
        try:
            return None if result is None and function.result.is_optional else self._to_cell(result)
        except (TypeError, ValueError, OverflowError) as error:
            problem = 'is not declared; make the return type Optional' if result is None else str(error)
            return _RowError(f'{self._shown(arguments)} returned {_cut(repr(result))}, which {problem}', 'a misfit')

    def repeat(self, stored: Mapping[bytes, str]) -> Mapping[bytes, str]:
        for pickled, outcome in stored.items():
            if _outcome(self._cell(pickle.loads(pickled))) != outcome:
                raise self._drift(pickle.loads(pickled))
        probes = {**stored, **self._probes}
        return dict(list(probes.items())[:PROBES])

    def _shown(self, arguments: tuple[Any, ...]) -> str:
        listed = ', '.join(_cut(repr(argument)) for argument in arguments)
        return f'{self.function.name}({listed})'

    def _drift(self, arguments: tuple[Any, ...]) -> SqlError:
        return SqlError(
            f'{self._shown(arguments)} has given two different results, but a function in a query must be '
            'deterministic. Call it in a Python step before the query instead. After a one-time change, use --restart.'
        )


def _outcome(cell: Any) -> str:
    return cell.kind if type(cell) is _RowError else repr(cell)


def _copied(value: Any) -> Any:
    return list(map(_copied, value)) if type(value) is list else value


def _cut(text: str) -> str:
    return text if len(text) <= _SHOWN_CHARACTERS else f'{text[:_SHOWN_CHARACTERS]}...'


def _place_of(error: Exception) -> str:
    """The line of the function itself, which is the first below the caller's."""
    trace = error.__traceback__ and error.__traceback__.tb_next
    return f' ({os.path.basename(trace.tb_frame.f_code.co_filename)}, line {trace.tb_lineno})' if trace else ''
