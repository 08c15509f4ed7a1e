"""Drops the last lines of a CSV file, or warns of a row of totals there. The rules are in `src/records/footer.ts`."""

from __future__ import annotations

from .._patterns import lazy_pattern
from .._warnings import warn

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
        if self._lines is None:
            self._check_totals(text, is_last)
            return text
        text = self._last + text
        start = _start_of_last(text, self._lines)
        self._last = text[start:]
        return text[:start]

    def _check_totals(self, text: str, is_last: bool) -> None:
        self._last = text[_start_of_last(text, 1) :].strip(_FILLER) or self._last
        if is_last and (found := _TOTALS.match(self._last)):
            problem = f'the last row of {self._source} begins with {found[1]!r}, but counts as a record'
            warn('totals', f'{problem}; skip it with csv(..., footer=1), or keep it with footer=0')


def _start_of_last(text: str, count: int) -> int:
    start = len(text)
    for _ in range(count):
        while start and text[start - 1] in _FILLER:
            start -= 1
        start = max(text.rfind('\n', 0, start), text.rfind('\r', 0, start)) + 1
    return start
