"""Lets a program under plain Python replace only the files that it has written, as a job under the engine does.

For each output, the user's cache folder holds the name of the program, and the size and time with which it left the
file. Without that record, the file is taken for someone else's.
"""

from __future__ import annotations

import os
import sys
from hashlib import sha256

from .._code_cache import private_folder
from .._encoding import Unreadable
from .command_line import OVERWRITE


def check_replaceable(path: str) -> None:
    """Raises Unreadable if `path` has content that this program has not left there, unless the user permits that."""
    if OVERWRITE in sys.argv[1:] or not os.path.isfile(path) or os.path.getsize(path) == 0:
        return
    record = _record_of(path)
    if record is not None and os.path.isfile(record):
        with open(record, 'rb') as file:
            if file.read() == _state_of(path):
                return
    raise Unreadable(f'{path} already exists; choose another output file, delete it, or replace it with {OVERWRITE}')


def note_written(path: str) -> None:
    record = _record_of(path)
    if record is not None:
        os.makedirs(os.path.dirname(record), exist_ok=True)
        with open(record, 'wb') as file:
            file.write(_state_of(path))


def _record_of(path: str) -> str | None:
    """None if the user has no usable cache folder."""
    is_posix = hasattr(os, 'geteuid')
    folder = private_folder() if is_posix else os.path.join(os.path.expanduser('~'), '.cache', 'rainstorm')
    name = sha256(os.fsencode(os.path.realpath(path))).hexdigest()
    return folder and os.path.join(folder, 'outputs', name)


def _state_of(path: str) -> bytes:
    found = os.stat(path)
    return os.fsencode(f'{os.path.basename(sys.argv[0])} {found.st_size} {found.st_mtime_ns}')
