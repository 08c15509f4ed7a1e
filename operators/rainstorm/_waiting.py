"""Lets a step wait out an outage: a call that raises `Unavailable` is repeated, for as long as it takes.

The process takes no further records meanwhile, so backpressure reaches the source. The pauses are those of a connector
(`src/connectors/external/outage.ts`).
"""

from __future__ import annotations

import sys
from time import sleep

from ._errors import Unavailable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import AbstractContextManager
    from typing import Any

FIRST_PAUSE_SECONDS = 0.1
LONGEST_PAUSE_SECONDS = 5.0


class _NoDeadline:
    def __enter__(self) -> None:
        pass

    def __exit__(self, *_: object) -> None:
        pass


def _print(outage: dict[str, str] | None) -> None:
    if outage is not None:
        print(f'{outage["step"]} is waiting: {outage["reason"]}', file=sys.stderr)


class Waiting:
    """The outage of this process. Under the engine, the host replaces both attributes.

    report     Gets the step and the reason when they change, and None when the outage is over.
    unhurried  A context manager for time that no record's deadline counts.
    """

    def __init__(self) -> None:
        self.report: Callable[[dict[str, str] | None], None] = _print
        self.unhurried: AbstractContextManager[None] = _NoDeadline()
        self._shown: dict[str, str] | None = None
        self._backoff = FIRST_PAUSE_SECONDS

    def call(self, step: str, function: Callable[..., Any], *arguments: Any) -> Any:
        while True:
            try:
                return function(*arguments)
            except Unavailable as error:
                self.pause(step, error)

    def pause(self, step: str, error: Unavailable) -> None:
        seconds = self.begin_pause(step, error)
        with self.unhurried:
            sleep(seconds)

    def begin_pause(self, step: str, error: Unavailable) -> float:
        """Shows the outage, and returns the seconds until the next try."""
        outage = {'step': step, 'reason': str(error) or 'it raised Unavailable'}
        if outage != self._shown:
            self._shown = outage
            self.report(outage)
        if error.retry_after is not None:
            return max(error.retry_after, FIRST_PAUSE_SECONDS)
        seconds = self._backoff
        self._backoff = min(2 * seconds, LONGEST_PAUSE_SECONDS)
        return seconds

    def end(self) -> None:
        """Call this when all calls so far have returned."""
        if self._shown is not None:
            self._shown = None
            self._backoff = FIRST_PAUSE_SECONDS
            self.report(None)


waiting = Waiting()
