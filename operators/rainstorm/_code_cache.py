"""Caches the bytecode of this package once per user.

The engine may extract the package into each data directory, and compiling it there takes as long as the rest of a short
job. A cache file is the marshalled code followed by a hash of both the source and that code, so a stale or damaged
file is never run. The cache may be deleted at any time.
"""
from __future__ import annotations

import _imp
import marshal
import os
import sys
from _frozen_importlib_external import MAGIC_NUMBER, FileFinder, SourceFileLoader

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import CodeType

PACKAGE = os.path.dirname(__file__)
HASH_BYTES = 8
HASH_KEY = int.from_bytes(MAGIC_NUMBER, 'little') + sys.flags.optimize


class CachingLoader(SourceFileLoader):
    folder = ''

    def get_code(self, fullname: str) -> CodeType:
        source = self.get_data(self.path)
        # With the length in the name, two installed releases rarely replace each other's files.
        path = f'{self.folder}/{fullname}.{len(source)}.{sys.implementation.cache_tag}'
        try:
            cached = self.get_data(path)
        except OSError:
            cached = b''
        body = cached[:-HASH_BYTES]
        if cached[-HASH_BYTES:] == _imp.source_hash(HASH_KEY, source + body):
            code: CodeType = marshal.loads(body)
            _imp._fix_co_filename(code, self.path)  # type: ignore[attr-defined]
            return code
        code = compile(source, self.path, 'exec', dont_inherit=True)
        body = marshal.dumps(code)
        self.set_data(path, body + _imp.source_hash(HASH_KEY, source + body))  # atomic, and ignores a full disk
        return code


def find_in_package(path: str) -> FileFinder:
    if path != PACKAGE and not path.startswith(PACKAGE + os.sep):
        raise ImportError(path)  # the next path hook handles it
    return FileFinder(path, (CachingLoader, ['.py']))


def private_folder() -> str | None:
    """The cache folder, created if needed. None if it is unusable, or if another user could put code into it."""
    base = os.environ.get('XDG_CACHE_HOME') or os.path.join(os.environ.get('HOME', ''), '.cache')
    folder = os.path.join(base, 'rainstorm')
    if not os.path.isabs(folder):
        return None
    try:
        for path in (base, folder):
            # Under sudo, HOME may be that of another user, who must not end up with folders that root owns.
            if not os.path.exists(path) and os.stat(os.path.dirname(path)).st_uid == os.geteuid():
                os.makedirs(path, 0o700, exist_ok=True)
        found = os.stat(folder)
    except OSError:
        return None
    is_private = found.st_uid == os.geteuid() and not found.st_mode & 0o022
    return folder if is_private and os.access(folder, os.W_OK) else None


def install() -> None:
    """Load the rest of the package through the cache, if there can be one."""
    folder = private_folder()
    if folder is not None:
        CachingLoader.folder = folder
        sys.path_hooks.insert(0, find_in_package)
        sys.path_importer_cache.pop(PACKAGE, None)
