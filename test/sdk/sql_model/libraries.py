"""Other DuckDB libraries, between which a test can switch. It needs the Python of `servers/lake-tools.sh`.

As a script, it prints the path of the library `patch`, `planted-patch` or `planted-bundled`.
"""

import atexit
import os
import sys
from contextlib import contextmanager
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from unittest import mock

from local_process import LocalProcess
from rainstorm.sql.duckdb import scratch
from rainstorm.sql.duckdb.library import LIBRARY_VERSION, load_library
from rainstorm.sql.duckdb.locate import LIBRARY_VARIABLE, find_library

BUNDLED = find_library(LIBRARY_VERSION)
# The lower half of the factor in DuckDB's hash function, as x64 code has it, and another odd number.
FACTOR = (0x6659FD93).to_bytes(4, 'little')
OTHER_FACTOR = (0x6659FD95).to_bytes(4, 'little')
_idle_by_library = {}


def patch_release():
    """The library in the wheel of DuckDB's next patch release."""
    return find_spec('_duckdb').origin


@cache
def planted(original):
    """A copy of a library whose `hash()` gives other results. It is kept in the virtual environment."""
    path = Path(sys.prefix, f'other-hash-{os.path.getsize(original)}.so')
    if not path.exists():
        code = Path(original).read_bytes()
        assert FACTOR in code
        partial = path.with_suffix(f'.{os.getpid()}')
        partial.write_bytes(code.replace(FACTOR, OTHER_FACTOR))
        partial.rename(path)
    return str(path)


def use(library):
    """Databases that another library has opened must rest until it is used again."""
    if os.environ.get(LIBRARY_VARIABLE) != library:
        os.environ[LIBRARY_VARIABLE] = library
        load_library.cache_clear()
        scratch._idle = _idle_by_library.setdefault(library, {})


@atexit.register
def _close_idle():
    for library in _idle_by_library:
        use(library)
        scratch._close_idle()


@contextmanager
def processes_on(choose):
    """Each `LocalProcess` runs on the library that `choose` returns when it starts."""
    start = LocalProcess.__init__
    ask = LocalProcess.ask

    def start_on_library(process, *arguments):
        process.library = choose()
        use(process.library)
        start(process, *arguments)

    def ask_on_library(process, *arguments):
        use(process.library)
        return ask(process, *arguments)

    with mock.patch.multiple(LocalProcess, __init__=start_on_library, ask=ask_on_library):
        yield


if __name__ == '__main__':
    change, _, name = sys.argv[1].rpartition('-')
    path = {'patch': patch_release(), 'bundled': BUNDLED}[name]
    print(planted(path) if change else path)
