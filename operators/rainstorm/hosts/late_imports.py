"""Keeps a step from importing a module that was edited after the engine checked the job's code."""

from __future__ import annotations

import os
from importlib.machinery import PathFinder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from .protocols import Connection


class PinnedModules:
    """An entry of `sys.meta_path` that only checks files, and leaves their import to the other entries."""

    def __init__(self, modules: Iterable[Sequence[str]], connection: Connection) -> None:
        self._modules = {os.path.realpath(path): (name, digest) for name, path, digest in modules}
        self._connection = connection

    def find_spec(self, module: str, folders: Sequence[str] | None, _: object = None) -> None:
        spec = PathFinder.find_spec(module, folders)
        path = os.path.realpath(spec.origin) if spec and spec.origin else ''
        if path not in self._modules:
            return
        from hashlib import sha256

        name, digest = self._modules[path]
        with open(path, 'rb') as file:
            if sha256(file.read()).hexdigest() == digest:
                return
        reason = f'an import found an edit of {name} that no command has applied (resuming applies it)'
        self._connection.write('refused', step='', reason=reason, cause='graph')
        os._exit(1)  # an exception would only make the record a dead letter
