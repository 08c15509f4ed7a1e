"""Opens empty DuckDB instances, ahead of their use where a job is starting.

Loading the library and opening the instances of one query take as long as importing this package and compiling the
query. DuckDB's calls release the GIL, so a thread can make them meanwhile.
"""

from __future__ import annotations

import os
import threading
from contextlib import suppress
from ctypes import byref, c_char_p, c_void_p

from .errors import DuckError, SqlError
from .library import load_library

# One compiles the query (`scratch.py`), and one runs it.
_INSTANCES_PER_QUERY = 2
_SETTINGS = {
    b'threads': b'1',
    b'async_threads': b'0',  # all files are in memory, so reading ahead gains nothing
    b'read_ahead_depth': b'0',
    b'autoinstall_known_extensions': b'false',
    b'autoload_known_extensions': b'false',
    b'temp_directory': b'',
}

_ready: list[c_void_p] = []
_changed = threading.Condition()
_opener: int | None = None  # the process whose thread is opening instances; a forked child has no such thread


def open_ahead() -> None:
    """Starts opening the instances of one query."""
    global _opener
    _opener = os.getpid()
    # Not a daemon, because the process must not exit while DuckDB initializes.
    threading.Thread(target=_open_all, name='rainstorm-duckdb').start()


def take_instance() -> c_void_p:
    """An unused instance with one thread, which the caller closes."""
    if _opener == os.getpid():
        with _changed:
            _changed.wait_for(lambda: _ready or _opener is None)
    try:
        return _ready.pop()
    except IndexError:
        return _open()


def _open_all() -> None:
    global _opener
    try:
        with suppress(SqlError, DuckError):  # `take_instance` then fails in the same way
            for _ in range(_INSTANCES_PER_QUERY):
                instance = _open()
                with _changed:
                    _ready.append(instance)
                    _changed.notify_all()
    finally:
        with _changed:
            _opener = None
            _changed.notify_all()


def _open() -> c_void_p:
    library = load_library()
    instance = c_void_p()
    config = c_void_p()
    error = c_char_p()
    library.duckdb_create_config(byref(config))
    try:
        for name, value in _SETTINGS.items():
            if library.duckdb_set_config(config, name, value):
                raise DuckError(f'DuckDB does not accept {value!r} for {name!r}')
        if library.duckdb_open_ext(None, byref(instance), config, byref(error)):
            raise DuckError((error.value or b'cannot open DuckDB').decode(errors='replace'))
        return instance
    finally:
        library.duckdb_destroy_config(byref(config))
