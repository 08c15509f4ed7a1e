"""Samples the processor time and memory of a job's processes. `getrusage` would miss the children of a killed one."""

from __future__ import annotations

import os
from pathlib import Path


class Usage:
    def __init__(self) -> None:
        self._ticks: dict[int, int] = {}
        self._latest: list[int] = []
        self._peak: list[int] = []  # includes the processes that check an edit

    def sample(self, pid: int) -> None:
        self._latest = self._visit(pid)
        self._peak = max(self._peak, self._latest, key=sum)

    def _visit(self, pid: int) -> list[int]:
        """Returns the resident MiB of a process, and then of each descendant."""
        try:
            fields = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
            children = Path(f'/proc/{pid}/task/{pid}/children').read_text().split()
        except (FileNotFoundError, ProcessLookupError):  # it has just ended
            return []
        user, system, resident = int(fields[11]), int(fields[12]), int(fields[21])
        self._ticks[pid] = user + system
        sizes = [resident * os.sysconf('SC_PAGE_SIZE') >> 20]
        for child in children:
            sizes += self._visit(int(child))
        return sizes

    def __str__(self) -> str:
        seconds = sum(self._ticks.values()) / os.sysconf('SC_CLK_TCK')
        shares = ' + '.join(map(str, self._peak))
        return f'{seconds:.0f} CPU s, {sum(self._latest)} MiB, at most {sum(self._peak)} MiB ({shares}, engine first)'
