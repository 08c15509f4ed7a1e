"""What a `process` function yields to set a timer, and what `on_timer` receives."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class TimerRequest:
    """The value of `rainstorm.timer()`."""

    __slots__ = ('when', 'name')

    def __init__(self, when: Any, name: str | None) -> None:
        self.when = when
        self.name = name


class Timer:
    """A timer that fires.

    Attributes:
        key: The key that set it.
        name: The name that it was given, or None.
        at: Its event time, as in `'2026-03-01T10:10:00Z'`.
        ended: True if it fires early because the input has ended.
    """

    __slots__ = ('key', 'name', 'at', 'ended')

    def __init__(self, key: Any, name: str | None, at: str, ended: bool) -> None:
        self.key = key
        self.name = name
        self.at = at
        self.ended = ended

    def __repr__(self) -> str:
        return f'Timer(key={self.key!r}, name={self.name!r}, at={self.at!r}, ended={self.ended!r})'
