"""Checks the columns that `csv(decimal=',')` has chosen from the first rows of a file against all of its rows.

`1.234` is a thousand in a chosen column and a fraction in any other, and `float()` accepts both. So the job fails if
a column has such a number, and most of its values contradict the choice. For example, 2,000 prices such as `1.799`
are taken for thousands until `1.75` follows. Any other mix of values gets a warning.
"""

from __future__ import annotations

import re

from .._decimals import BETWEEN, COMMA_NUMBER, SHOWN, is_point
from .._encoding import Unreadable
from .._warnings import warn
from .late_thousands import values_at

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

# These search the values of a column, each of which stands between two NUL characters.
_REWRITABLE = re.compile(rf'\0(?![+-]?\d+\0)({COMMA_NUMBER.pattern})(?=\0)', re.ASCII)
_OTHER_FIGURE = re.compile(rf'\0(?!{COMMA_NUMBER.pattern} *\0)({BETWEEN.pattern})(?=\0)', re.ASCII)
_AMBIGUOUS = re.compile(r'\0([+-]?[1-9]\d{0,2}\.\d{3})\0', re.ASCII)
_WORD = re.compile(rf'\0(?!{BETWEEN.pattern}\0)([^\0]+)', re.ASCII)
# Up to this many different words may stand for missing numbers, as `n/a` does. A column with more is text.
_PLACEHOLDERS_MAX = 3


class _Column:
    """What the values of a column have shown so far. A *figure* is a date, a version, a list or a number like 1.5."""

    def __init__(self, is_chosen: bool) -> None:
        self.is_chosen = is_chosen
        self.first_rewritable = ''
        self.first_figure = ''
        self.first_ambiguous = ''
        self._rewritable = 0
        self._commas = 0
        self._figures = 0
        self._has_point = False
        self._words: set[str] = set()

    @property
    def _is_text(self) -> bool:
        return len(self._words) > _PLACEHOLDERS_MAX

    def add(self, values: str) -> None:
        if numbers := _REWRITABLE.findall(values):
            self.first_rewritable = self.first_rewritable or numbers[0][:SHOWN]
            self._rewritable += len(numbers)
            self._commas += ''.join(numbers).count(',')
            if not self.first_ambiguous and (found := _AMBIGUOUS.search(values)):
                self.first_ambiguous = found[1]
        if self._is_text:
            return
        if figures := _OTHER_FIGURE.findall(values):
            self.first_figure = self.first_figure or figures[0][:SHOWN]
            self._figures += len(figures)
            self._has_point = self._has_point or any(map(is_point, set(figures)))
        if not self.is_chosen:
            self._words.update(_WORD.findall(values))

    def contradicts_choice(self, delimiter: str) -> bool:
        if self._has_point:
            suggests_commas = self._commas >= self._figures
        else:
            suggests_commas = self._rewritable > self._figures
        if self.is_chosen:
            return not suggests_commas
        # A decimal point may have decided elsewhere: in rows that another task has read, or, in a comma-separated
        # file, in another column. So numbers such as 1.234 count only if this column shows another reason.
        shows_reason = delimiter[0] != ',' and bool(self._figures or self._words)
        return suggests_commas and not self._is_text and (self._commas > 0 or shows_reason)


class MixedDecimals:
    """`source` names the file in errors. Unless `may_fail` is set, there are only warnings."""

    def __init__(self, source: str, may_fail: bool) -> None:
        self._source = source
        self._may_fail = may_fail
        self._columns: list[_Column] = []

    def check(self, names: Sequence[str], chosen: Sequence[int], rows: Sequence[Sequence[str]], delimiter: str) -> None:
        """Call it before the `chosen` columns are rewritten."""
        if not self._columns:
            self._columns = [_Column(place in chosen) for place in range(len(names))]
        for place, (name, column) in enumerate(zip(names, self._columns)):
            column.add('\0'.join(['', *values_at(rows, place), '']))
            if self._may_fail and column.first_ambiguous and column.contradicts_choice(delimiter):
                raise Unreadable(
                    f'cannot tell whether the point of {column.first_ambiguous!r} in column {name!r} of {self._source} '
                    'marks thousands or decimals, because the values of that column disagree; list the columns with '
                    f"decimal commas, as in csv(decimal=[{name!r}]), or use csv(decimal='.') if there are none"
                )
            _warn_of_mix(name, column)


def _warn_of_mix(name: str, column: _Column) -> None:
    number = column.first_rewritable
    if number and not column.is_chosen:
        problem = f'{number!r} in {name} is not converted, because of the first rows of its file'
    elif number and column.first_figure:
        problem = f'{number!r} in {name} is converted, although {column.first_figure!r} does not use a decimal comma'
    else:
        return
    warn(f'mixed decimals in {name}', f'{problem}; name the columns to convert with csv(decimal=[...])')
