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
from _frozen_importlib import ModuleSpec
from _frozen_importlib_external import MAGIC_NUMBER, SourceFileLoader

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import CodeType

PACKAGE = os.path.dirname(__file__)
HASH_BYTES = 8
HASH_KEY = int.from_bytes(MAGIC_NUMBER, 'little') + sys.flags.optimize


def read_file(path: str) -> bytes:
    """Makes half as many system calls as a file object. A short read only causes a cache miss."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.read(descriptor, os.fstat(descriptor).st_size)
    finally:
        os.close(descriptor)


class CachingLoader(SourceFileLoader):
    def __init__(self, fullname: str, path: str, cache_path: str) -> None:
        super().__init__(fullname, path)
        self.cache_path = cache_path

    def get_code(self, fullname: str) -> CodeType:
        source = read_file(self.path)
        path = self.cache_path
        try:
            cached = read_file(path)
        except OSError:
            cached = b''
        body = cached[:-HASH_BYTES]
        if cached[-HASH_BYTES:] == _imp.source_hash(HASH_KEY, source + body):
            code: CodeType = marshal.loads(body)
            _imp._fix_co_filename(code, self.path)  # type: ignore[attr-defined]
            return code
        source = self.get_data(self.path)
        code = compile(source, self.path, 'exec', dont_inherit=True)
        body = marshal.dumps(code)
        self.set_data(path, body + _imp.source_hash(HASH_KEY, source + body))  # atomic, and ignores a full disk
        return code


class PackageFinder:
    """Goes straight to a module's file. Python's general search would cost more than running most modules."""

    def __init__(self, cache_folder: str) -> None:
        self.cache_folder = cache_folder

    def find_spec(self, fullname: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        package, _, rest = fullname.partition('.')
        if package != __package__ or not rest:
            return None
        stem = f'{PACKAGE}/{rest.replace(".", "/")}'
        # As in Python, a folder wins: an earlier release may have left a file of the same name.
        is_package = os.access(f'{stem}/__init__.py', os.F_OK)
        origin = f'{stem}/__init__.py' if is_package else f'{stem}.py'
        try:
            size = os.stat(origin).st_size
        except OSError:
            return None
        # With the size in the name, two installed releases rarely replace each other's files.
        cache_path = f'{self.cache_folder}/{fullname}.{size}.{sys.implementation.cache_tag}'
        spec = ModuleSpec(fullname, CachingLoader(fullname, origin, cache_path), origin=origin)
        spec.submodule_search_locations = [stem] if is_package else None
        spec.has_location = True
        spec.cached = cache_path
        return spec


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
        sys.meta_path.insert(0, PackageFinder(folder))
