"""Keeps a user's file, such as `array.py` beside a job, from replacing a standard module that this package imports.

Python searches the job's folder first, and the package imports most modules only on first use.

1. An import statement of the package searches the standard library first. So do the standard modules that it calls.
2. Every other import follows `sys.path`, so a job can still import its own `statistics.py`.
"""

from __future__ import annotations

import os
import sys
from _frozen_importlib_external import PathFinder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import FrameType

_LIBRARY = os.path.dirname(os.__file__)
_EXTENSION_FOLDERS = [folder for folder in sys.path if os.path.basename(folder) in ('lib-dynload', 'DLLs')]
_INSTALLED = os.path.join(_LIBRARY, 'site-packages')


def standard_spec(name: str) -> ModuleSpec | None:
    """None unless the standard library has a file or a package of this name."""
    return PathFinder.find_spec(name, [_LIBRARY, *_EXTENSION_FOLDERS])


def _is_import_system(frame: FrameType) -> bool:
    return frame.f_code.co_filename.startswith('<frozen importlib.') or frame.f_code.co_name == 'import_module'


def _importing_frame() -> FrameType | None:
    """The caller of the import system, which may have asked this finder through another one."""
    frame: FrameType | None = sys._getframe()
    while frame and not _is_import_system(frame):
        frame = frame.f_back
    while frame and _is_import_system(frame):
        frame = frame.f_back
    return frame


def _is_standard(frame: FrameType) -> bool:
    path = frame.f_code.co_filename
    return path.startswith(('<frozen ', _LIBRARY + os.sep)) and not path.startswith(_INSTALLED)


def _is_needed_by_package(name: str) -> bool:
    importer = caller = _importing_frame()
    while caller and _is_standard(caller):
        caller = caller.f_back
    if caller is None or str(caller.f_globals.get('__name__')).partition('.')[0] != __package__:
        return False
    if caller is not importer:
        return True
    # A module that the package's code does not name is the user's, such as that of a class in a pickle.
    return any(named.partition('.')[0] == name for named in caller.f_code.co_names)


class StandardFinder:
    def find_spec(self, name: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        return standard_spec(name) if path is None and _is_needed_by_package(name) else None


def install() -> None:
    """Built-in and frozen modules keep their precedence."""
    if PathFinder in sys.meta_path:
        sys.meta_path.insert(sys.meta_path.index(PathFinder), StandardFinder())
