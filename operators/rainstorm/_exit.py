"""Ends a process whose job is done. The engine waits for that, and Python is slow to free hundreds of modules."""

from __future__ import annotations

import atexit
import os
import sys

_needs_teardown = True
_is_exiting = False


def skip_teardown() -> None:
    """Declares that the process runs no user code, whose objects may need finalizing."""
    global _needs_teardown
    _needs_teardown = False


def is_exiting() -> bool:
    """Whether the kernel is about to free all memory, so that an exit handler need not."""
    return _is_exiting


def exit_successfully() -> None:
    global _is_exiting
    if _needs_teardown:
        sys.exit(0)
    _is_exiting = True
    atexit._run_exitfuncs()  # closes the databases, and so removes their files
    try:
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(0)
