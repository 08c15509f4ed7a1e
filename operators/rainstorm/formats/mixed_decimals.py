"""Warns where the result of `csv(decimal=',')` may depend on the order of the rows.

The first rows choose the columns that are rewritten, and programs rely on that choice. It is beyond doubt only if a
column has nothing to rewrite, or has been chosen and has no figures of another kind.
"""

from __future__ import annotations

import re

from .._decimals import BETWEEN, COMMA_NUMBER, SHOWN
from .._warnings import warn
from .late_thousands import values_at

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

# These search the values of a column, each of which stands between two NUL characters.
_REWRITABLE = re.compile(rf'\0(?![+-]?\d+\0)({COMMA_NUMBER.pattern})\0', re.ASCII)
_OTHER_FIGURE = re.compile(rf'\0(?!{COMMA_NUMBER.pattern} *\0)({BETWEEN.pattern})\0', re.ASCII)


class MixedDecimals:
    def __init__(self) -> None:
        # By the place of a column, its first value of each kind.
        self._rewritable: dict[int, str] = {}
        self._other: dict[int, str] = {}

    def check(self, names: Sequence[str], chosen: Sequence[int], rows: Sequence[Sequence[str]]) -> None:
        """Call it before the `chosen` columns are rewritten."""
        for place, name in enumerate(names):
            values = '\0'.join(['', *values_at(rows, place), ''])
            if place not in self._rewritable and (found := _REWRITABLE.search(values)):
                self._rewritable[place] = found[1][:SHOWN]
            if place in chosen and place not in self._other and (found := _OTHER_FIGURE.search(values)):
                self._other[place] = found[1][:SHOWN]
            number, other = self._rewritable.get(place), self._other.get(place)
            if number and place not in chosen:
                problem = f'{number!r} in {name} is not converted, because of the first rows of its file'
            elif number and other:
                problem = f'{number!r} in {name} is converted, although {other!r} does not use a decimal comma'
            else:
                continue
            warn(f'mixed decimals in {name}', f'{problem}; name the columns to convert with csv(decimal=[...])')
