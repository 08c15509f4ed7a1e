"""Reads the records of a batch from a local file, if the engine has sent only their range.

The engine has counted and numbered those records, so a read gives the same bytes or fails. While the file has its
inode, size and modification time, it counts as unchanged, as it does for the source. Otherwise a checksum decides.
"""

from __future__ import annotations

import os

from .._encoding import Unreadable
from .._errors import SourceChangedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .protocols import Head

# The engine has times as floating-point milliseconds.
_SAME_TIME_MS = 0.001


class LocalRanges:
    def __init__(self) -> None:
        # After a crash, the engine sends a range in many small parts.
        self._cut_range: tuple[str, int, int] | None = None
        self._cut_lines: list[bytes] = []

    def read(self, place: Head, records: int) -> bytes:
        """The lines of a batch with so many records. `place` is the member `range` of its frame."""
        if records == place['lines']:
            self._cut_range, self._cut_lines = None, []
            return _read(place)
        key = (place['path'], place['offset'], place['length'])
        if key != self._cut_range:
            self._cut_range, self._cut_lines = key, _read(place).split(b'\n')
        first = place.get('skip', 0)
        return b'\n'.join(self._cut_lines[first : first + records]) + b'\n'


def _read(place: Head) -> bytes:
    path, known = place['path'], place['identity']
    try:
        with open(_present_path(path, known['inode']), 'rb', buffering=0) as file:
            data = os.pread(file.fileno(), place['length'], place['offset'])
            found = os.fstat(file.fileno())  # after the read, so that it shows a write during it
    except FileNotFoundError:
        raise SourceChangedError(path, 'it was deleted') from None
    except OSError as error:
        raise Unreadable(f'cannot read {path}: {error.strerror}') from None
    has_same_time = abs(found.st_mtime_ns / 1e6 - known['modifiedMs']) < _SAME_TIME_MS
    is_untouched = has_same_time and (found.st_ino, found.st_size) == (known['inode'], known['size'])
    if len(data) < place['length'] or not (is_untouched or _checksum(data) == place['crc']):
        raise SourceChangedError(path, 'it was modified')
    return data


def _checksum(data: bytes) -> int:
    from zlib import crc32

    return crc32(data)


def _present_path(path: str, inode: int) -> str:
    """A log may have been renamed within its folder. Otherwise the file at its path may be a copy."""
    if _inode_of(path) == inode:
        return path
    folder = os.path.dirname(path)
    others = (os.path.join(folder, name) for name in os.listdir(folder))
    return next((other for other in others if _inode_of(other) == inode), path)


def _inode_of(path: str) -> int | None:
    try:
        return os.stat(path).st_ino
    except OSError:
        return None
