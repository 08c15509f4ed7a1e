"""Where a call comes from: the main program, a file that is being imported, or a notebook cell."""

from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import FrameType
    from typing import Any

CO_OPTIMIZED = 1  # the flag of a function's code
_NOT_CELLS = ('<string>', '<frozen', '<doctest')


def top_level(frame: FrameType | None) -> FrameType | None:
    """The nearest frame that runs the top level of a file or cell. A thread has none."""
    while frame is not None and (frame.f_code.co_flags & CO_OPTIMIZED or frame.f_code.co_name[0] != '<'):
        frame = frame.f_back
    return frame


def importing_frame(caller: FrameType) -> FrameType | None:
    """The top level of the file whose import has led to `caller`; None if the main program has."""
    top = top_level(caller)
    if top is None or '__main__' in (caller.f_globals.get('__name__'), top.f_globals.get('__name__')):
        return None
    return top


def ipython_shell() -> Any:
    """The shell of Jupyter or IPython, if this process is one."""
    get_ipython = getattr(sys.modules.get('IPython'), 'get_ipython', None)
    return get_ipython and get_ipython()


def cell_frame() -> FrameType | None:
    """The top level of the running notebook cell or interactive statement; None in a plain program."""
    top = top_level(sys._getframe(1))
    if top is None:
        return None
    if shell := ipython_shell():
        return top if top.f_globals is shell.user_global_ns else None
    file = top.f_code.co_filename
    return top if file.startswith('<') and not file.startswith(_NOT_CELLS) else None
