"""Finds a timestamp from the parts that it shares with earlier ones, which is ten times as fast as parsing it.

An RFC 3339 time is the sum of its minute, its second and its ending, which is the fraction and the zone. In an access
log, the zone counts as part of the minute.
"""

from __future__ import annotations

from .timestamps import SECOND, ending_of, is_access_log

# The start of an RFC 3339 time up to its second, and the rest.
HEAD, ENDING = slice(19), slice(19, None)
CACHED_PARTS = 4096
_SECONDS = {f'{second:02}': second * SECOND for second in range(60)}


class TimeParts:
    """`heads` and `endings` are also read by the generated loop."""

    def __init__(self) -> None:
        self.heads: dict[str, int] = {}
        self.endings: dict[str, int] = {}
        self._minutes: dict[str, int] = {}
        self._log_minutes: dict[str, int] = {}

    def find(self, text: str) -> int | None:
        minute = self._minutes.get(text[:17])
        if minute is None:
            minute, second = self._log_minutes.get(text[:18] + text[20:]), _SECONDS.get(text[18:20])
            return None if minute is None or second is None else minute + second
        second, ending = _SECONDS.get(text[17:19]), self.endings.get(text[ENDING])
        if second is None or ending is None:
            return None
        _remember(self.heads, text[HEAD], minute + second)
        return minute + second + ending

    def add(self, text: str, time: int) -> None:
        """Learn from a text that has been parsed."""
        if (ending := ending_of(text)) is not None and text[17:19] in _SECONDS:
            _remember(self._minutes, text[:17], time - ending - _SECONDS[text[17:19]])
            _remember(self.endings, text[ENDING], ending)
        elif text[18:20] in _SECONDS and is_access_log(text):
            _remember(self._log_minutes, text[:18] + text[20:], time - _SECONDS[text[18:20]])


def _remember(cache: dict[str, int], text: str, value: int) -> None:
    if len(cache) >= CACHED_PARTS:
        cache.clear()
    cache[text] = value
