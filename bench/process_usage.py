"""What running processes have used, as Linux reports it."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path

TICKS_PER_SECOND = os.sysconf('SC_CLK_TCK')
PAGE_BYTES = os.sysconf('SC_PAGE_SIZE')


def process_tree(pid: int) -> list[int]:
    """The process and its descendants."""
    found = [pid]
    for listing in Path(f'/proc/{pid}/task').glob('*/children'):
        for child in _read(listing).split():
            found += process_tree(int(child))
    return found


def cpu_seconds_of(pids: Iterable[int]) -> float:
    """User and system time, including that of children that have ended."""
    ticks = 0
    for pid in pids:
        fields = _read(Path(f'/proc/{pid}/stat')).rpartition(')')[2].split()
        ticks += sum(int(field) for field in fields[11:15])
    return ticks / TICKS_PER_SECOND


def resident_bytes_of(pids: Iterable[int]) -> int:
    pages = 0
    for pid in pids:
        fields = _read(Path(f'/proc/{pid}/statm')).split()
        pages += int(fields[1]) if fields else 0
    return pages * PAGE_BYTES


def _read(path: Path) -> str:
    """A thread or process may end between being listed and being read."""
    try:
        return path.read_text()
    except (FileNotFoundError, ProcessLookupError):
        return ''
