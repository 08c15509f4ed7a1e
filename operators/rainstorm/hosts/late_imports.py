"""Reports the user's modules that a process really loads, and refuses one that was edited after the engine's check."""

from __future__ import annotations

import gc
import os
from contextlib import suppress
from importlib.machinery import SourceFileLoader
from types import FunctionType, ModuleType

from .._sha256 import sha256
from ..variables.user_code import is_user_file

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from types import CodeType

    from .protocols import Connection

# The modules beside the package, such as `rainstorm_shim.py`, change with each release.
_OWN_MODULES = os.path.dirname(os.path.dirname(os.path.abspath(__file__))) + '_'


class PinnedModules:
    def __init__(self, modules: Iterable[Sequence[str]], connection: Connection) -> None:
        self._modules = {os.path.realpath(path): (name, digest) for name, path, digest in modules}
        self._connection = connection

    def watch(self, is_at_work: Callable[[], bool]) -> None:
        """This wraps the loader, because `sys.meta_path` does not see a module that is loaded by its path."""
        get_code, pid = SourceFileLoader.get_code, os.getpid()

        def checked_code(loader: SourceFileLoader, name: str) -> CodeType | None:
            if os.getpid() == pid and is_at_work():  # a fork, or the code after `run()`, must not send frames
                self._check(os.fspath(loader.path))
            return get_code(loader, name)

        self._report(set(_loaded_files()))
        SourceFileLoader.get_code = checked_code  # type: ignore[method-assign, assignment]

    def _check(self, path: str) -> None:
        pinned = self._modules.get(os.path.realpath(path))
        if pinned is None:
            self._report([path])
        elif _digest(path) != pinned[1]:
            reason = f'an import found an edit of {pinned[0]} that no command has applied (resuming applies it)'
            self._connection.write('refused', step='', reason=reason, cause='graph')
            os._exit(1)  # an exception would only make the record a dead letter

    def _report(self, paths: Iterable[str]) -> None:
        new = {}
        for path in map(os.path.abspath, filter(is_user_file, paths)):
            real = os.path.realpath(path)
            if real not in self._modules and not path.startswith(_OWN_MODULES) and os.path.isfile(path):
                new[path] = _digest(path)
                self._modules[real] = (path, new[path])
        if new:
            with suppress(ConnectionError):  # the engine has gone, which the next read shows
                self._connection.write('loaded', modules=new)


def _loaded_files() -> Iterator[str]:
    """`sys.modules` lacks the files that were loaded by their path."""
    for one in gc.get_objects():
        if type(one) is FunctionType:
            yield one.__code__.co_filename
        elif type(one) is ModuleType:
            yield str(vars(one).get('__file__'))


def _digest(path: str) -> str:
    with open(path, 'rb') as file:
        return sha256(file.read()).hexdigest()
