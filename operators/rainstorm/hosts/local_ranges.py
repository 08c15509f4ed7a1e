"""Reads the records of a batch from a local file, if the engine has sent only their range.

The engine has counted and numbered those records, so a read gives the same bytes or fails. While the file has its
inode, size and modification time, it counts as unchanged, as it does for the source. Otherwise a checksum decides.
"""

from __future__ import annotations

import json
import os
from binascii import a2b_base64

from .._encoding import Unreadable
from .._errors import SourceChangedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .protocols import Head

# The engine has times as floating-point milliseconds.
_SAME_TIME_MS = 0.001
_PARQUET_MAGIC = b'PAR1'


class LocalRanges:
    def __init__(self) -> None:
        # After a crash, the engine sends a range in many small parts.
        self._cut_range: tuple[str, list[list[int]]] | None = None
        self._cut_lines: list[bytes] = []

    def read(self, place: Head, records: int) -> bytes:
        """The data of a batch with so many records. `place` is the member `range` of its frame."""
        first = place.get('skip', 0)
        if 'footer' in place:
            return _row_group(place, first, first + records)
        if records == place['count']:
            self._cut_range, self._cut_lines = None, []
            return b''.join(_read(place))
        key = (place['path'], place['spans'])
        if key != self._cut_range:
            self._cut_range, self._cut_lines = key, b''.join(_read(place)).split(b'\n')
        return b'\n'.join(self._cut_lines[first : first + records]) + b'\n'


def _row_group(place: Head, skip: int, until: int) -> bytes:
    """These rows of a Parquet row group, as the engine would send them (src/tuples/stored-rows.ts)."""
    header = json.dumps({**place['header'], 'skip': skip, 'until': until}).encode()
    file = [_PARQUET_MAGIC, *_read(place), a2b_base64(place['footer']), _PARQUET_MAGIC]
    return b''.join([len(header).to_bytes(4, 'little'), header, *file])


def _read(place: Head) -> list[bytes]:
    """The bytes of each span."""
    path, known = place['path'], place['identity']
    try:
        with open(_present_path(path, known['inode']), 'rb', buffering=0) as file:
            pieces = [os.pread(file.fileno(), length, offset) for offset, length in place['spans']]
            found = os.fstat(file.fileno())  # after the read, so that it shows a write during it
    except FileNotFoundError:
        raise SourceChangedError(path, 'it was deleted') from None
    except OSError as error:
        raise Unreadable(f'cannot read {path}: {error.strerror}') from None
    has_same_time = abs(found.st_mtime_ns / 1e6 - known['modifiedMs']) < _SAME_TIME_MS
    is_untouched = has_same_time and (found.st_ino, found.st_size) == (known['inode'], known['size'])
    is_whole = all(len(piece) == length for piece, (_, length) in zip(pieces, place['spans']))
    if not (is_whole and (is_untouched or _checksum(pieces) == place['crc'])):
        raise SourceChangedError(path, 'it was modified')
    return pieces


def _checksum(pieces: list[bytes]) -> int:
    from zlib import crc32

    return crc32(b''.join(pieces))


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
