"""An in-memory DuckDB database that can reach no file, host or extension, except for its own memory files."""

from __future__ import annotations

import copy
import ctypes
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from ctypes import byref, c_void_p
from time import monotonic
from typing import TYPE_CHECKING, Any

from .errors import DuckError
from .instances import take_instance
from .library import Result, load_library
from .prepared import PreparedStatements
from .result_rows import fetch_rows
from .table_file import TableFile
from .text import commas, literal, with_variables

if TYPE_CHECKING:
    from tempfile import TemporaryDirectory

    from .home_thread import HomeThread

# DuckDB cannot spill all that a statement works on. One that runs out of memory is repeated with this much more.
_HEADROOM_BYTES = 1 << 30
UTC = 'UTC'
_VECTOR_ROWS = 2048
# The most Parquet row groups that one statement reads.
GROUP_FILES = 24
# The number by which the C interface knows each type, and the bytes of a value.
_FIXED_TYPES = {
    'BOOLEAN': (1, 1),
    'INTEGER': (4, 4),
    'BIGINT': (5, 8),
    'UINTEGER': (8, 4),
    'UBIGINT': (9, 8),
    'FLOAT': (10, 4),
    'DOUBLE': (11, 8),
}


class MemoryFile:
    """A nameless file through which bytes enter and leave DuckDB."""

    def __init__(self) -> None:
        self._folder: TemporaryDirectory[str] | None = None
        if hasattr(os, 'memfd_create'):
            self._file: Any = open(os.memfd_create('sql'), 'r+b', buffering=0)
            self.path = f'/proc/self/fd/{self._file.fileno()}'
        else:
            import tempfile

            # On Windows, DuckDB could not open a NamedTemporaryFile.
            self._folder = tempfile.TemporaryDirectory(prefix='rainstorm-sql-')
            self.path = os.path.join(self._folder.name, 'batch')
            self._file = open(self.path, 'w+b', buffering=0)

    def write(self, *blocks: bytes | memoryview) -> None:
        self._file.seek(0)
        for block in blocks:
            rest = memoryview(block)
            while rest:
                rest = rest[self._file.write(rest) :]
        self._file.truncate()

    def read(self) -> bytes:
        self._file.seek(0)
        data: bytes = self._file.read()
        return data

    def close(self) -> None:
        self._file.close()
        if self._folder is not None:
            self._folder.cleanup()


class Database:
    """One connection. Selected columns must be BIGINT, VARCHAR or BLOB; the latter two arrive as bytes."""

    def __init__(
        self,
        threads: int = 1,
        memory_limit: int | None = None,
        spill_directory: str | None = None,
        time_zone: str = UTC,
    ) -> None:
        self.time_zone = time_zone
        self._calendar = f"SET TimeZone = {literal(time_zone)}; SET Calendar = 'gregorian'"
        self._database, self._connection = take_instance(), c_void_p()
        self._library, self.threads, self.memory_limit = load_library(), threads, memory_limit
        self._threads_min = threads
        self.seconds = 0.0  # that its statements have taken
        self._callbacks: list[Any] = []
        self.home_thread: HomeThread | None = None  # of those callbacks, if they must all run on one
        self._has_extra_threads = False
        self.failure: BaseException | None = None  # in a callback; the statement raises it, even from within try()
        if self._library.duckdb_connect(self._database, byref(self._connection)):
            raise DuckError('cannot connect to DuckDB')
        self._statements = PreparedStatements(self._connection)
        self._keeps_plans, self._plan_generation = False, 0
        # Batches have a file of their own, which keeps its pages from one to the next.
        self.file, self.input = MemoryFile(), MemoryFile()
        # For row groups, which only the engine sends, and for the parts of a batch of lines.
        self.group_files = [MemoryFile() for _ in range(GROUP_FILES if hasattr(os, 'memfd_create') else 0)]
        self.lines = '[]'  # the files that `write_lines` has last filled, as an SQL list
        self._files = [self.file, self.input, *self.group_files]
        if threads != 1:
            self.run(f'SET threads = {threads}')
        self.table_file = TableFile(spill_directory, self.run) if spill_directory else None
        if spill_directory:
            self.run(f'SET temp_directory = {literal(spill_directory)}')
        # The files are reused, so DuckDB must not cache them. Results must not depend on the machine's time zone.
        self.run(
            f'SET allowed_paths = [{commas(literal(file.path) for file in self._files)}];'
            'SET enable_external_access = false;'
            f'SET enable_external_file_cache = false; {self._calendar}'
        )
        if memory_limit is not None:
            self.run(f"SET memory_limit = '{memory_limit}B'")

    def connect(self) -> Database:
        """A further connection to the same tables, for another thread. End it with `disconnect`."""
        other = copy.copy(self)
        other._connection, other.memory_limit, other._keeps_plans = c_void_p(), None, False
        other.home_thread = None
        if self._library.duckdb_connect(self._database, byref(other._connection)):
            raise DuckError('cannot connect to DuckDB')
        other._statements = PreparedStatements(other._connection)
        other.run(self._calendar)
        return other

    def register(self, function: c_void_p, name: str, callbacks: Sequence[Any]) -> None:
        """Adds a `duckdb_scalar_function`, and keeps its callbacks alive."""
        self._callbacks += callbacks
        if self._library.duckdb_register_scalar_function(self._connection, function):
            raise DuckError(f'cannot register the function {name}')

    def interrupt(self) -> None:
        """Makes the statement that another thread is running fail."""
        self._library.duckdb_interrupt(self._connection)

    def disconnect(self) -> None:
        self._statements.clear()
        self._library.duckdb_disconnect(byref(self._connection))

    @property
    def has_ample_memory(self) -> bool:
        """Whether its tables could be sorted beside other statements, without reaching the memory limit."""
        return self.has_ample_memory_beside(0)

    def has_ample_memory_beside(self, further_bytes: int) -> bool:
        if self.table_file and self.table_file.is_used:
            return False
        used = 'SELECT sum(memory_usage_bytes + temporary_storage_bytes)::BIGINT FROM duckdb_memory()'
        return self.memory_limit is None or 6 * (self.value(used) + further_bytes) < self.memory_limit

    def close(self) -> None:
        self.disconnect()
        self._library.duckdb_close(byref(self._database))
        for file in self._files:
            file.close()
        if self.table_file:
            self.table_file.remove()

    def move_to_file(self, tables: Sequence[str]) -> dict[str, int]:
        """See `TableFile.move`."""
        assert self.table_file is not None
        self._statements.clear()  # a prepared statement fails once a database that it has used is detached
        return self.table_file.move(tables)

    def use_threads(self, threads: int) -> None:
        """For all further statements. Each change makes DuckDB return the process's free memory to the system."""
        threads = max(threads, self._threads_min)
        if threads != self.threads:
            self.run(f'SET threads = {threads}')
            self.threads = threads

    @contextmanager
    def at_least(self, threads: int) -> Iterator[None]:
        """More threads for a statement whose result does not depend on their number."""
        if threads <= self.threads:
            yield
            return
        self.run(f'SET threads = {threads}')
        self._has_extra_threads = True
        try:
            yield
        finally:
            self._has_extra_threads = False
            self.run(f'SET threads = {self.threads}')

    @contextmanager
    def keeping_plans(self, generation: int) -> Iterator[None]:
        """For statements that run in each small flush (`kept_plans.py`). A new `generation` has them planned again."""
        if generation != self._plan_generation:
            self._plan_generation = generation
            self._statements.kept.drop_all()
        kept_before, self._keeps_plans = self._keeps_plans, True
        try:
            yield
        finally:
            self._keeps_plans = kept_before

    @contextmanager
    def transaction(self) -> Iterator[None]:
        self.run('BEGIN')
        try:
            yield
        except DuckError:
            self.run('ROLLBACK')
            raise
        self.run('COMMIT')

    def write_lines(self, blocks: Sequence[bytes], part_bytes: int) -> int:
        """Spreads blocks of whole lines over files of about `part_bytes`. Returns the size of the largest.

        DuckDB's threads cannot share less than 16 MiB of one JSON file, but each can read a file of its own.
        """
        size = sum(map(len, blocks))
        files = [self.input, *self.group_files][: size // part_bytes or 1]
        parts: list[list[memoryview]] = [[] for _ in files]
        offset = 0
        for block in blocks:
            start = 0
            while start < len(block):
                end = block.find(b'\n', start + part_bytes // 4) + 1 or len(block)
                parts[(offset + start) * len(files) // size].append(memoryview(block)[start:end])
                start = end
            offset += len(block)
        for file, part in zip(files, parts):
            file.write(*part)
        self.lines = f'[{commas(literal(file.path) for file in files)}]'
        return max(sum(map(len, part)) for part in parts)

    def load_columns(self, table: str, columns: Mapping[str, tuple[str, bytes]], count: int) -> None:
        """Replaces a table. Each column has a type of fixed width, and `count` values as they are in memory."""
        library, appender = self._library, c_void_p()
        if any(len(data) != count * _FIXED_TYPES[kind][1] for kind, data in columns.values()):
            raise ValueError(f'a column does not have {count} values')
        definitions = commas(f'{name} {column[0]}' for name, column in columns.items())
        self.run(f'CREATE OR REPLACE TABLE {table} ({definitions})')
        types = [c_void_p(library.duckdb_create_logical_type(_FIXED_TYPES[kind][0])) for kind, _ in columns.values()]
        chunk = c_void_p(library.duckdb_create_data_chunk((c_void_p * len(types))(*types), len(types)))
        try:
            has_failed = library.duckdb_appender_create(self._connection, None, table.encode(), byref(appender))
            for start in range(0, count, _VECTOR_ROWS):
                self._fill(chunk, columns, start, min(start + _VECTOR_ROWS, count))
                has_failed = has_failed or library.duckdb_append_data_chunk(appender, chunk)
            if has_failed or library.duckdb_appender_flush(appender):
                raise DuckError((library.duckdb_appender_error(appender) or b'cannot append').decode(errors='replace'))
        finally:
            library.duckdb_appender_destroy(byref(appender))
            library.duckdb_destroy_data_chunk(byref(chunk))
            for logical_type in types:
                library.duckdb_destroy_logical_type(byref(logical_type))

    def _fill(self, chunk: c_void_p, columns: Mapping[str, tuple[str, bytes]], start: int, end: int) -> None:
        library = self._library
        library.duckdb_data_chunk_reset(chunk)
        for index, (kind, data) in enumerate(columns.values()):
            values = data[start * _FIXED_TYPES[kind][1] : end * _FIXED_TYPES[kind][1]]
            vector = library.duckdb_data_chunk_get_vector(chunk, index)
            ctypes.memmove(library.duckdb_vector_get_data(vector), values, len(values))
        library.duckdb_data_chunk_set_size(chunk, end - start)

    def run(self, sql: str) -> int:
        """Runs statements, and returns the number of rows that the last one wrote."""
        return next((row[0] for row in self.rows(sql) if isinstance(row[0], int)), 0)

    def value(self, sql: str) -> Any:
        """The first cell, or None without a row."""
        rows = self.rows(sql)
        return rows[0][0] if rows else None

    def text(self, sql: str) -> str:
        return str(self.value(sql).decode())

    def texts(self, sql: str) -> list[tuple[str, ...]]:
        return [tuple(cell.decode() for cell in row) for row in self.rows(sql)]

    def rows(self, sql: str) -> list[tuple[Any, ...]]:
        try:
            return self._rows(sql)
        except DuckError as error:
            # Only a single statement is undone completely, and only outside a transaction can it be repeated.
            if self.memory_limit is None or not str(error).startswith('Out of Memory') or not self._is_single(sql):
                raise
            try:
                self._rows(f"SET memory_limit = '{self.memory_limit + _HEADROOM_BYTES}B'")
            except DuckError:
                raise error from None
        rows = self._rows(sql)
        self._rows(f"SET memory_limit = '{self.memory_limit}B'")
        return rows

    def _is_single(self, sql: str) -> bool:
        statements, text = c_void_p(), with_variables(sql).encode()
        count: int = self._library.duckdb_extract_statements(self._connection, text, byref(statements))
        self._library.duckdb_destroy_extracted(byref(statements))
        return count == 1

    def _rows(self, sql: str) -> list[tuple[Any, ...]]:
        library, result, began = self._library, Result(), monotonic()
        try:
            has_failed = self._execute(sql, result)
            if self.failure is not None:
                raise self.failure
            if has_failed:
                raise DuckError(library.duckdb_result_error(byref(result)).decode(errors='replace'))
            return fetch_rows(result)
        finally:
            library.duckdb_destroy_result(byref(result))
            self.seconds += monotonic() - began

    def _execute(self, sql: str, result: Result) -> bool:
        """Fills `result`. True if the statement has failed."""
        if self.threads == 1 and not self._has_extra_threads:
            return self._statements.run(sql, result, self._keeps_plans)
        if self.home_thread is None:
            return self._statements.run(sql, result, False)
        return self.home_thread.serve_during(lambda: self._statements.run(sql, result, False))

    def describe(self, query: str) -> list[tuple[str, ...]]:
        """The name and type of each column of a query."""
        return self.texts(f'SELECT column_name, column_type FROM (DESCRIBE {query}\n)')
