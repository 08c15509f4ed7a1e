"""Imports the files that a script loads, and finds the functions of theirs that it calls.

For `LOAD 'names.py'; SELECT initials(name) FROM ...`, the result is the function `initials` of that file.
"""

from __future__ import annotations

import inspect
import os
import sys
import traceback
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import module_from_spec, spec_from_file_location
from types import FunctionType, ModuleType
from typing import Any

from .._dataclass import replace
from .._standard_modules import standard_spec
from ..graph.nodes import GraphError
from ..sql.api import Load, Outline, PythonFunction, SqlError, at_place, check_function_names
from ..variables.code_digest import setup_digest
from .sql_functions import declared_functions

# A loaded file may list the packages whose upgrades do not affect its functions under this name.
UNPINNED = 'RAINSTORM_UNPINNED'
# Released programs rely on this: a loaded file that imports one of these modules, or one that they import, gets the
# standard module even if its folder has a file such as `queue.py`.
_IMPORTED_BEFORE_LOAD = ('dataclasses', 'difflib', 'hashlib', 'pickle', '..sql.duckdb.python_calls', '..sql.run.view')


def loaded_functions(text: str, outline: Outline, folder: str | None) -> list[PythonFunction]:
    """Functions that the script does not call need no annotations. Raises SqlError."""
    functions: list[PythonFunction] = []
    defining_files: dict[str, str] = {}
    loads = {load.path: load for load in outline.loads}
    for load in loads.values():
        module = _imported(text, load, folder)
        unpinned = getattr(module, UNPINNED, ())
        if not isinstance(unpinned, (list, tuple)):
            raise at_place(f'{UNPINNED} in {load.path} must be a list of names of packages', text, load.place)
        setup = setup_digest(inspect.getfile(module))
        for name, function in _own_functions(module):
            place = outline.calls.get(name.lower())
            if place is None:
                continue
            if other := defining_files.get(name.lower()):
                raise at_place(f'{name}() is defined in {other} and in {load.path}. Rename one.', text, place)
            defining_files[name.lower()] = load.path
            try:
                declared = declared_functions([function], unpinned)
                check_function_names(declared)
            except (GraphError, SqlError) as error:
                raise at_place(str(error), text, place) from None
            functions.append(_with_setup(declared[0], setup))
    return functions


def _with_setup(function: PythonFunction, setup: str) -> PythonFunction:
    """What a file sets up when it is imported may change the results of each of its functions."""
    return replace(function, digest=lambda: function.digest() + setup)


def _own_functions(module: ModuleType) -> list[tuple[str, Any]]:
    """The functions that it defines with `def`. An imported one, such as `median`, must not hide one of SQL."""
    functions = []
    for name, value in vars(module).items():
        is_wrapper = inspect.isroutine(value) and hasattr(value, '__wrapped__')
        defined = inspect.unwrap(value) if is_wrapper else value
        if type(defined) is FunctionType and defined.__globals__ is vars(module) and defined.__name__ == name:
            functions.append((name, value))
    return functions


def _imported(text: str, load: Load, folder: str | None) -> ModuleType:
    if folder is None:
        raise at_place('LOAD works only in a .sql file. Save the query in one, and run that file.', text, load.place)
    path = os.path.join(folder, load.path)
    if not os.path.isfile(path):
        raise at_place(f'there is no file {load.path} in the folder of the .sql file', text, load.place)
    try:
        return _module_at(path)
    except (Exception, SystemExit) as error:
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == path]
        where = f' at line {lines[-1]}' if lines else ''
        cause = ''.join(traceback.format_exception_only(type(error), error)).rstrip()
        raise at_place(f'{load.path} failed{where}:\n{cause}', text, load.place) from None


def _module_at(path: str) -> ModuleType:
    """Imports the file as a script in its folder would, so that a file which another has imported runs only once."""
    for needed in _IMPORTED_BEFORE_LOAD:
        import_module(needed, __package__)
    folder, filename = os.path.split(path)
    name = stem = filename.removesuffix('.py')
    while name in sys.modules or name in sys.builtin_module_names or standard_spec(name):
        if getattr(sys.modules.get(name), '__file__', None) == path:
            return sys.modules[name]
        name += '_'  # another module has its name, such as `text.py` of two folders
    if folder not in sys.path:
        sys.path.insert(0, folder)
    spec = spec_from_file_location(name, path)
    assert spec is not None and spec.loader is not None
    module = sys.modules[name] = module_from_spec(spec)
    if standard_spec(stem):
        sys.meta_path.insert(sys.meta_path.index(PathFinder), _RenamedFile(stem, path, module))
    spec.loader.exec_module(module)
    return module


class _RenamedFile(SourceFileLoader):
    """A loaded file leaves the name of a standard module free, until another file of the user imports it."""

    def __init__(self, name: str, path: str, module: ModuleType) -> None:
        super().__init__(name, path)
        self._module = module

    def find_spec(self, name: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name == self.name else None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[self.name] = self._module
