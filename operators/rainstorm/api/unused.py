"""Reports a program that would end without having run or tested any stream."""

from __future__ import annotations

import os
import sys

from .._bytecode import IS_STARTED
from .callers import ipython_shell

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import FrameType

# What is left of a file whose last statement is the import that is running.
_END_OF_IMPORT = {'CACHE', 'EXTENDED_ARG', 'IMPORT_FROM', 'IMPORT_STAR', 'CALL_INTRINSIC_1', 'STORE_NAME', 'POP_TOP'}
_END_OF_FILE = {'LOAD_CONST', 'NOP', 'RETURN_CONST', 'RETURN_VALUE'}

_pending: list[str | None] = []  # the first reason to warn, and None once a stream has been used


def note_use() -> None:
    _pending.append(None)


def warn_at_exit(message: str) -> None:
    if not _pending and not IS_STARTED:
        import atexit

        atexit.register(_warn)
        _pending.append(message)


def _warn() -> None:
    """Tests import jobs for their functions, and an exception has its own report."""
    is_test = 'unittest' in sys.modules or 'pytest' in sys.modules
    if None not in _pending and not (is_test or hasattr(sys, 'last_value') or hasattr(sys, 'ps1')):
        print(f'warning: {_pending[0]}', file=sys.stderr)


def skipped_run(importing: FrameType) -> None:
    """`run()` was called by the import of a file. Exits if that import is the last thing that the program does."""
    if '__file__' not in importing.f_globals or importing.f_globals.get('__name__') == '__mp_main__':
        return
    file = os.path.basename(importing.f_code.co_filename)
    message = (
        f'run() did nothing, because {file} was being imported; run that file itself, '
        'or move its run() into a function and call that'
    )
    if not ipython_shell() and None not in _pending and _ends_after_import(importing.f_back):
        sys.exit(message)
    warn_at_exit(message)


def _ends_after_import(frame: FrameType | None) -> bool:
    from opcode import opname

    while frame is not None:
        code = frame.f_code
        if not code.co_filename.startswith('<frozen importlib'):
            names = [opname[one] for one in code.co_code[frame.f_lasti :: 2]]
            if names[0] != 'IMPORT_NAME' or not set(names[1:]) <= _END_OF_IMPORT | _END_OF_FILE:
                return False
            if frame.f_globals.get('__name__') == '__main__':
                return '__file__' in frame.f_globals  # `python -c 'import job'` only checks that it loads
        frame = frame.f_back
    return False


def refuse_line_operator(frame: FrameType) -> None:
    """The engine takes a file for a line-protocol operator if it finds no import of this package in the project."""
    while frame.f_back is not None:
        frame = frame.f_back
    if os.path.basename(frame.f_code.co_filename) == 'rainstorm_shim.py':
        name = os.path.basename(sys.argv[0])
        sys.exit(f'{name} calls run() through a module that the engine cannot see; add `import rainstorm` to {name}')
