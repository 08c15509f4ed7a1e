"""Samples the processor time and memory of a job's processes. `getrusage` would miss the children of a killed one."""

from __future__ import annotations

import os
from pathlib import Path


class Usage:
    def __init__(self) -> None:
        self._ticks: dict[int, int] = {}
        self._pages = 0
        self._peak_pages = 0  # includes the processes that check an edit

    def sample(self, pid: int) -> None:
        self._pages = self._visit(pid)
        self._peak_pages = max(self._peak_pages, self._pages)

    def _visit(self, pid: int) -> int:
        """Returns the resident pages of a process and its descendants."""
        try:
            fields = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
            children = Path(f'/proc/{pid}/task/{pid}/children').read_text().split()
        except (FileNotFoundError, ProcessLookupError):  # it has just ended
            return 0
        user, system, resident = int(fields[11]), int(fields[12]), int(fields[21])
        self._ticks[pid] = user + system
        return resident + sum(self._visit(int(child)) for child in children)

    def __str__(self) -> str:
        seconds = sum(self._ticks.values()) / os.sysconf('SC_CLK_TCK')
        latest, peak = (pages * os.sysconf('SC_PAGE_SIZE') >> 20 for pages in (self._pages, self._peak_pages))
        return f'{seconds:.0f} CPU s, {latest} MiB, at most {peak} MiB'
