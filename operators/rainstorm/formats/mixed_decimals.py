"""Checks the columns that `decimal=','` has chosen from the first rows of a file against all of its rows.

`1.234` is a thousand in a chosen column and a fraction in any other, and `float()` accepts both. So the job fails if
a column has such a number, and the file's values contradict the choice. For example, 2,000 prices such as `1.799`
are taken for thousands until `1.75` follows.

The rules are those of `src/connectors/text/decimal-check.ts`. Under the engine, that file applies them.
A job fails only for the columns that its steps or queries read (`runtime/query/chosen_decimals.py`).
"""

from __future__ import annotations

from .._decimals import text_columns
from .._encoding import Unreadable
from .decimal_tally import Tally, has_nothing_to_convert, joined_column

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Literal

    from .._table import Dialect

    # What all columns of a comma-separated file that has a decimal point suggest together.
    Convention = Literal['points', 'commas', None]

_ADDRESS_POINTS = 3


class MixedDecimals:
    """The check for one file, which `source` names in errors."""

    def __init__(self, source: str, dialect: Dialect) -> None:
        self._source = source
        self._dialect = dialect
        self._totals: list[Tally] = []
        self._texts: list[int] = []

    def without_texts(self, chosen: Sequence[int], names: Sequence[str], rows: Sequence[Sequence[str]]) -> list[int]:
        """The `chosen` columns without those of text, which never fail the job. `rows` are the first ones."""
        self._texts = text_columns(names, rows, self._dialect.parsed_columns, self._dialect.declared_texts)
        return [place for place in chosen if place not in self._texts]

    def check(self, names: Sequence[str], chosen: Sequence[int], rows: Sequence[Sequence[str]], delimiter: str) -> None:
        """Call it before the `chosen` columns are rewritten."""
        if not self._totals:
            self._totals = [Tally() for _ in names]
        for place, tally in enumerate(self._totals):
            values = joined_column(rows, place)
            # Words and integers count only for `_convention`, and skipping them is much faster.
            if delimiter[0] == ',' or not has_nothing_to_convert(values):
                tally.count(values)
        convention = _convention(self._totals, delimiter)
        for place, (name, tally) in enumerate(zip(names, self._totals)):
            if place not in self._texts:
                self._judge(name, tally, place in chosen, convention)

    def _address(self, name: str, tally: Tally) -> str | None:
        """Nothing shows that `192.168.178.101` is a number, if its column has no other kind and is not parsed."""
        counts = tally.counts
        has_only_millions = not counts['integer'] and 0 < counts['millions'] == counts['rewritable']
        is_parsed = not {'*', name.lower()}.isdisjoint(self._dialect.parsed_columns)
        example = tally.examples.get('millions', '')
        return example if has_only_millions and not is_parsed and example.count('.') == _ADDRESS_POINTS else None

    def _judge(self, name: str, tally: Tally, is_chosen: bool, convention: Convention) -> None:
        if number := _misread(tally, is_chosen, convention) or (is_chosen and self._address(name, tally)):
            is_read = not {'*', name.lower()}.isdisjoint(self._dialect.read_columns)
            if is_read and self._dialect.refuses_mixed_decimals:
                raise Unreadable(self._problem(name, number))
            self._dialect.decimal_problems[name, 'any'] = self._problem(name, number)
        elif not is_chosen and tally.counts['sure'] and not _has_dates_or_lists(tally):
            self._dialect.decimal_problems[name, 'number'] = self._problem(name, tally.examples['sure'])

    def _problem(self, name: str, number: str) -> str:
        return (
            f'cannot tell what {number!r} in column {name!r} of {self._source} means, because the values of that file '
            "disagree; set `decimal` to a list of all columns that have decimal commas, or to '.' if none has"
        )


def _convention(tallies: Sequence[Tally], delimiter: str) -> Convention:
    if delimiter[0] != ',' or not any(tally.counts['point'] for tally in tallies):
        return None
    return 'commas' if any(map(_proves_commas, tallies)) else 'points'


def _proves_commas(tally: Tally) -> bool:
    counts = tally.counts
    if not counts['sure'] or counts['list']:
        return False
    is_mostly_numbers = counts['integer'] + counts['rewritable'] >= counts['word']
    return is_mostly_numbers and counts['comma'] >= counts['figure']


def _suggests_commas(tally: Tally, convention: Convention) -> bool:
    counts = tally.counts
    if convention == 'points':
        return False
    if counts['point']:
        return counts['comma'] >= counts['figure']
    return counts['rewritable'] > counts['figure']


def _misread(tally: Tally, is_chosen: bool, convention: Convention) -> str | None:
    """A value with two meanings, if the column has one and the file contradicts the choice."""
    if is_chosen and tally.counts['point'] and tally.counts['unconfirmed']:
        return tally.examples['ambiguous']
    if is_chosen == _suggests_commas(tally, convention):
        return None
    if tally.counts['ambiguous']:
        return tally.examples['ambiguous']
    if convention and tally.counts['unsure']:
        return tally.examples['unsure']
    return _false_number(tally) if is_chosen else None


def _false_number(tally: Tally) -> str | None:
    """A value that only looks like a number: `1,2` beside `1,2,3`, or an IP address beside others."""
    if 0 < tally.counts['comma'] <= tally.counts['list']:
        return tally.examples['comma']
    return tally.examples.get('millions') if _has_dates_or_lists(tally) else None


def _has_dates_or_lists(tally: Tally) -> bool:
    return tally.counts['figure'] > tally.counts['point']
