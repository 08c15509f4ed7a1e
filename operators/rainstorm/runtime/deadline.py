"""Tells the engine when the time that passes is not that of a record, so the stage's deadline must not count it.

1. The deadline is paused from `open` until the first batch, and while a query is planned or runs its statements.
2. Only changes are reported. A part that runs no function of the user stays paused, and so sends nothing.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable


class DeadlinePause:
    """A context manager for work that has no time limit. It may be nested."""

    def __init__(self) -> None:
        self.write: Callable[..., None] | None = None  # sends a frame, if the engine understands it
        self.depth = 0
        self._is_paused = False
        self._stays_paused = False

    def set(self, is_paused: bool) -> None:
        """Whether it is paused outside of a `with` block."""
        self._stays_paused = is_paused
        self._report()

    def __enter__(self) -> None:
        self.depth += 1
        self._report()

    def __exit__(self, *_: object) -> None:
        self.depth -= 1
        self._report()

    def _report(self) -> None:
        is_paused = self._stays_paused or self.depth > 0
        if self.write is not None and is_paused != self._is_paused:
            self._is_paused = is_paused
            self.write('alive', records=0, paused=is_paused)
