"""Makes the lookups of a query wait until their tables have caught up.

After an outage, a stream and its table each have a backlog, and two systems have no common order. Whichever is read
faster, a row must not meet the table as it was before the outage. So no flush happens until each table has reported
that it was read up to the start of this process, and up to the last start or failure of its own source
(`src/worker/sources/source-clock.ts`). The task stores only which tables are `exhausted`, because those report nothing
more.
"""

from __future__ import annotations

from time import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..context import Input
    from .state import ViewState


class TableBacklogs:
    """`inputs` are those that lead to the query, with their names in its state."""

    def __init__(self, state: ViewState, inputs: Mapping[Input, str]) -> None:
        self._state = state
        self._names = {origin: name for origin, name in inputs.items() if origin.is_awaited}
        # The time in milliseconds up to which each table must still be read. Sources report whole seconds.
        self._awaited = dict.fromkeys(self._names, int(time()) * 1000)

    @property
    def _exhausted(self) -> frozenset[str]:
        return frozenset(self._state.task.data.get('exhausted', ()))

    @property
    def behind(self) -> list[Input]:
        """The inputs that the query is still waiting for."""
        return [origin for origin in self._awaited if self._names[origin] not in self._exhausted]

    def report(self, origin: Input, notice: Mapping[str, Any]) -> None:
        """Takes a source's report of its progress. Recovery may repeat an old one, so its time must be checked."""
        if origin not in self._names:
            return
        if notice.get('isFinal'):
            self._state.task.put('exhausted', self._exhausted | {self._names[origin]})
        elif 'readUntil' not in notice:  # the source has started or failed, so it may have a new backlog
            since = notice['failedAt'] if 'failedAt' in notice else notice['startedAt'] // 1000 * 1000
            self._awaited[origin] = max(since, self._awaited.get(origin, 0))
        elif notice['readUntil'] >= self._awaited.get(origin, 0):
            self._awaited.pop(origin, None)
