"""Finds state that the user has not declared, by watching variables while the job runs.

The watch covers the global variables of the user's modules, including modules imported later, and what the step
functions hold: closures, default arguments and bound objects. It does not read code, so it reports only changes that
really happened. A variable is reported once and is not watched afterwards.
"""

from __future__ import annotations

import sys
from _weakref import ref
from functools import partial
from types import FunctionType, ModuleType

from ._snapshot import MISSING, Snapshot
from ._steps import name_of
from ._unwatched import UNWATCHED
from ._user_code import ImportListener, is_user_function, is_user_module

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import Any, Optional

    from ._snapshot import Read, Write

    Place = tuple[str, Read, Optional[Write]]


class Variable:
    """A named place that holds a value, with a snapshot of how it was at first."""

    def __init__(self, name: str, read: Read, write: Write | None, visited: set[int]) -> None:
        self.name = name
        self.read = read
        self.write = write
        self.initial = Snapshot(read, write, visited)

    def snapshot(self, limit: int) -> Snapshot:
        """Its present contents. Raises TooLargeError above `limit` references."""
        return Snapshot(self.read, self.write, set(UNWATCHED), limit)


class Watch:
    """Watches the user's modules and `functions`. `changed` has the variables found so far."""

    def __init__(self, functions: Iterable[Any]) -> None:
        self.changed: list[Variable] = []
        self.size = 0  # references at the start
        self._variables: list[Variable] = []
        self._modules: list[tuple[ModuleType, set[str]]] = []
        self._visited = {id(sys.modules)}
        self.add([module for module in list(sys.modules.values()) if is_user_module(module)], list(functions))
        _watches[:] = [*(watch for watch in _watches if watch()), ref(self)]
        if _listener not in sys.meta_path:
            sys.meta_path.insert(0, _listener)

    def largest(self) -> Variable | None:
        return max(self._variables, key=lambda variable: variable.initial.size, default=None)

    def check(self) -> list[Variable]:
        """Return the variables that have changed since the last check."""
        for module, names in self._modules:
            namespace = vars(module)
            if not namespace.keys() <= names:
                self._add_new_globals(module, names)
        found = [variable for variable in self._variables if variable.initial.has_changed()]
        if found:
            self._variables = [variable for variable in self._variables if variable not in found]
            self.changed += found
        return found

    def add(self, modules: list[ModuleType], functions: list[Any]) -> None:
        places = [_global(module, name) for module in modules for name in _names_in(module)]
        self._modules += [(module, set(vars(module))) for module in modules]
        own = [value for value in (*functions, *(read() for _, read, _ in places)) if type(value) is FunctionType]
        held = [place for fn in dict.fromkeys(own) if is_user_function(fn) for place in _held_by(fn)]
        steps: list[Place] = [(name_of(fn), partial(_identity, fn), None) for fn in functions]
        self._visited.update(UNWATCHED)
        # An object belongs to the first variable that reaches it. Data variables have the most telling names.
        for place in sorted([*places, *held, *steps], key=lambda place: callable(place[1]())):
            self._variables.append(Variable(*place, self._visited))
            self.size += self._variables[-1].initial.size

    def _add_new_globals(self, module: ModuleType, names: set[str]) -> None:
        namespace = vars(module)
        for name in [name for name in _names_in(module) if name not in names]:
            value = namespace.pop(name)  # its initial state is "not set"
            self._variables.append(Variable(*_global(module, name), self._visited))
            namespace[name] = value
        names.update(namespace)


def _watch_imported(module: ModuleType) -> None:
    for watch in filter(None, (watch() for watch in _watches)):
        watch.add([module], [])


_watches: list[ref[Watch]] = []
_listener = ImportListener(_watch_imported)


def _names_in(module: ModuleType) -> list[str]:
    """Python adds names like `__warningregistry__`, and a package gains the submodules that are imported."""
    return [
        name
        for name, value in list(vars(module).items())
        if not (name.startswith('__') and name.endswith('__')) and not issubclass(type(value), ModuleType)
    ]


def _global(module: ModuleType, name: str) -> Place:
    namespace = vars(module)

    def write(value: Any) -> None:
        if value is MISSING:
            del namespace[name]
        else:
            namespace[name] = value

    label = name if module.__name__ == '__main__' else f'{module.__name__}.{name}'
    return label, partial(namespace.get, name, MISSING), write


def _held_by(fn: FunctionType) -> Iterator[Place]:
    """The closure variables and default arguments of a function."""
    code = fn.__code__
    defaults = zip(code.co_varnames[: code.co_argcount][::-1], (fn.__defaults__ or ())[::-1])
    for name, value in (*zip(code.co_freevars, fn.__closure__ or ()), *defaults, *(fn.__kwdefaults__ or {}).items()):
        yield f'{name} (in {fn.__name__})', partial(_identity, value), None


def _identity(value: Any) -> Any:
    return value
