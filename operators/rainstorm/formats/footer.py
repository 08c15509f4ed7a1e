"""Drops the last lines of a CSV file, or refuses a row of totals there. The rules are in `src/records/footer.ts`."""

from __future__ import annotations

from .._encoding import Unreadable
from .._patterns import lazy_pattern

_FILLER = ' \t\r\n,;|'
_TOTALS = lazy_pattern(
    r'(?i)[\s",;|]*((?:grand |sub)?total[es]?|totaal|sum|summe|gesamt(?:summe|ergebnis)?):? *"?[,;|\t].*\d'
)


class Footer:
    """`lines` is None if the user has not said how many there are."""

    def __init__(self, source: str, lines: int | None) -> None:
        self._source = source
        self._lines = lines
        self._last = ''

    def before(self, text: str, is_last: bool) -> str:
        """Takes the next whole lines, and returns those that cannot belong to the footer."""
        text = self._last + text
        start = _start_of_last(text, 1 if self._lines is None else self._lines)
        if self._lines is None and not self._is_held(text[start:], is_last):
            start = len(text)
        self._last = text[start:]
        return text[:start]

    def _is_held(self, line: str, is_last: bool) -> bool:
        """A row of totals waits for another row. Raises Unreadable if none follows."""
        found = _TOTALS.match(line)
        if found and is_last:
            raise Unreadable(
                f'the last row of {self._source} begins with {found[1]!r}, so it may be a row of totals; '
                'skip it with csv(..., footer=1), or read it as a record with footer=0'
            )
        return bool(found)


def _start_of_last(text: str, count: int) -> int:
    start = len(text)
    for _ in range(count):
        while start and text[start - 1] in _FILLER:
            start -= 1
        start = max(text.rfind('\n', 0, start), text.rfind('\r', 0, start)) + 1
    return start
