"""Checks the columns that `csv(decimal=',')` has chosen from the first rows of a file against all of its rows.

`1.234` is a thousand in a chosen column and a fraction in any other, and `float()` accepts both. So the job fails if
a column has such a number, and most of its values contradict the choice. For example, 2,000 prices such as `1.799`
are taken for thousands until `1.75` follows. Any other mix of values gets a warning.

A query judges only the columns that it reads, so it gets the tallies (`runtime/query/chosen_decimals.py`).
"""

from __future__ import annotations

from .._encoding import Unreadable
from .._warnings import warn
from .decimal_tally import Tally, joined_column

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from .._table import Dialect


class MixedDecimals:
    """`source` names the file in errors."""

    def __init__(self, source: str, dialect: Dialect) -> None:
        self._source = source
        self._dialect = dialect
        self._totals: list[Tally] = []

    def check(self, names: Sequence[str], chosen: Sequence[int], rows: Sequence[Sequence[str]], delimiter: str) -> None:
        """Call it before the `chosen` columns are rewritten."""
        if not self._totals:
            self._totals = [Tally() for _ in names]
        for place, (name, total) in enumerate(zip(names, self._totals)):
            is_chosen = place in chosen
            batch = Tally()
            batch.count(joined_column(rows, place))
            total.add(batch)
            for inbox in self._dialect.tally_inboxes.values():
                inbox.setdefault((name, is_chosen, delimiter), Tally()).add(batch)
            if self._dialect.refuses_mixed_decimals and (number := total.misread(is_chosen, delimiter)):
                raise Unreadable(
                    f'cannot tell what {number!r} in column {name!r} of {self._source} '
                    'means, because the values of that column disagree; list the columns with '
                    f"decimal commas, as in csv(decimal=[{name!r}]), or use csv(decimal='.') if there are none"
                )
            _warn_of_mix(name, total, is_chosen)


def _warn_of_mix(name: str, tally: Tally, is_chosen: bool) -> None:
    number = tally.examples.get('rewritable')
    figure = tally.examples.get('figure')
    if number and not is_chosen:
        problem = f'{number!r} in {name} is not converted, because of the first rows of its file'
    elif number and figure:
        problem = f'{number!r} in {name} is converted, although {figure!r} does not use a decimal comma'
    else:
        return
    warn(f'mixed decimals in {name}', f'{problem}; name the columns to convert with csv(decimal=[...])')
