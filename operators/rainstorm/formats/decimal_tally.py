"""Counts the values of a CSV column that speak for and against decimal commas.

With `decimal=','`, the first rows of a file decide which columns are *chosen* for conversion. `1.234` is a thousand in
a chosen column and a fraction in any other. A `Tally` tells whether the other rows contradict that choice.

For speed, values are counted by their *shape*, in which every digit but a leading zero is 1. Thus `2.500,50` and
`7.125,99` are both `1.111,11`, and a batch has only a few shapes to examine.
"""

from __future__ import annotations

import re
from collections import Counter
from operator import itemgetter

from .._decimals import BETWEEN, COMMA_NUMBER, GROUPS, MILLIONS, NUMBER_LENGTH, SHOWN, SURE, is_ambiguous, is_point

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

# Stands between the values of a column. It is ASCII's unit separator.
SEPARATOR = '\x1f'
_SEPARATOR = SEPARATOR.encode()
# This byte does not occur in UTF-8.
_LEADING_ZERO = b'\xff'
_TO_SHAPE = bytes.maketrans(b'023456789' + _LEADING_ZERO, b'1111111110')
# A value that starts like a number, and has no letters.
_NUMBER_LIKE = re.compile(rf'{SEPARATOR}[-+0-9][^{SEPARATOR}A-Za-z]*{SEPARATOR}')
# So many ambiguous numbers without a comma between them may be another file of a folder, which has decimal points.
_STRETCH_MIN = 100


class Tally:
    """The kinds of values in a column. A value may be of several kinds, and a plain integer is of none.

    rewritable   a number that conversion changes    1.234   1,200   2,50
    ambiguous    one that is a number either way     1.234
    millions     one with several points             1.234.567
    comma        one with a comma                            1,200   2,50
    sure         one whose comma must be decimal                     2,50
    figure       any other digits with separators    1.5     1-2     31.12.2026
    point        a figure with a decimal point       1.5
    list         a figure with several commas        1,2,3

    `unconfirmed` counts the batches that have many ambiguous numbers in a stretch without commas.
    """

    def __init__(self, counts: Any = (), examples: Any = ()) -> None:
        self.counts: Counter[str] = Counter(dict(counts))
        self.examples: dict[str, str] = dict(examples)  # the first value of each kind

    def stored(self) -> tuple[dict[str, int], dict[str, str]]:
        """The arguments that create it again."""
        return dict(self.counts), dict(self.examples)

    def add(self, other: Tally) -> None:
        self.counts.update(other.counts)
        self.examples = {**other.examples, **self.examples}

    def count(self, values: str) -> None:
        """Adds values that are joined by `SEPARATOR`."""
        if has_nothing_to_convert(values):
            return
        text = f'{SEPARATOR}{values}{SEPARATOR}'
        data = text.encode(errors='replace')
        shapes = _shapes_of(data)
        for shape, count in Counter(shapes.split(_SEPARATOR)).items():
            for kind in _kinds_of(shape.decode()):
                self.counts[kind] += count
                if kind not in self.examples:
                    start = shapes.index(_SEPARATOR + shape + _SEPARATOR) + 1
                    self.examples[kind] = data[start : start + len(shape)].decode()[:SHOWN]
        if self.counts['ambiguous'] >= _STRETCH_MIN and _has_unconfirmed_numbers(shapes):
            self.counts['unconfirmed'] += 1

    def misread(self, is_chosen: bool, delimiter: str) -> str | None:
        """A number such as `1.234`, if the column has one and most of its values contradict the choice."""
        counts = self.counts
        if counts['point']:
            may_be_thousands = delimiter[0] == ',' and not counts['sure']  # as in 1,200
            suggests_commas = counts['comma'] >= counts['figure'] and not may_be_thousands
        else:
            suggests_commas = counts['rewritable'] > counts['figure']
        if is_chosen:
            is_contradicted = not suggests_commas or bool(counts['point'] and counts['unconfirmed'])
        else:
            # A decimal point may have decided elsewhere: in rows that another task has read, or, in a comma-separated
            # file, in another column. So numbers such as 1.234 count only if this column shows another reason.
            commas = counts['sure' if delimiter[0] == ',' else 'comma']
            is_contradicted = suggests_commas and bool(commas or counts['figure'])
        if not is_contradicted:
            return None
        return self.examples.get('ambiguous') or (self._converted_figure() if is_chosen else None)

    def _converted_figure(self) -> str | None:
        """A value that only looks like a number, such as `1,2` beside `1,2,3`, or an IP address beside others."""
        counts = self.counts
        if 0 < counts['comma'] <= counts['list']:
            return self.examples['comma']
        return self.examples.get('millions') if counts['figure'] > counts['point'] else None

    def missed_comma(self, delimiter: str) -> str | None:
        """For a column that is not chosen, a number such as `2,50` that would have changed that in the first rows."""
        has_dates_or_lists = self.counts['figure'] > self.counts['point']
        if has_dates_or_lists:
            return None
        may_be_thousands = delimiter[0] == ',' or self.counts['point']  # as in 1,200
        return self.examples.get('sure' if may_be_thousands else 'comma')


def joined_column(rows: Sequence[Sequence[str]], place: int) -> str:
    try:
        return SEPARATOR.join(map(itemgetter(place), rows))
    except IndexError:  # a row is blank or short
        return SEPARATOR.join(row[place] if len(row) > place else '' for row in rows)


def has_nothing_to_convert(values: str) -> bool:
    """Whether joined values are all words, or all plain integers."""
    if not _NUMBER_LIKE.search(f'{SEPARATOR}{values}{SEPARATOR}'):
        return True
    return values.encode(errors='replace').translate(None, _SEPARATOR).isdigit()


def converted_column(values: str, count: int) -> list[str] | None:
    """What `with_point` gives for `count` joined values, but much faster. None unless each is a number or empty."""
    shapes = _shapes_of(_SEPARATOR + values.encode(errors='replace')).split(_SEPARATOR)[1:]
    if len(shapes) != count:  # a value contains the separator
        return None
    for shape in set(shapes) - {b''}:
        if len(shape) > NUMBER_LENGTH or not COMMA_NUMBER.fullmatch(shape.decode()):
            return None
    return values.translate(GROUPS).split(SEPARATOR)


def _shapes_of(data: bytes) -> bytes:
    """The shapes of values that each follow a separator. Every shape has the offset of its value."""
    for sign in (b'', b'-', b'+'):
        if sign in data:
            data = data.replace(_SEPARATOR + sign + b'0', _SEPARATOR + sign + _LEADING_ZERO)
    return data.translate(_TO_SHAPE)


def _has_unconfirmed_numbers(shapes: bytes) -> bool:
    for stretch in set(shapes.split(b',')):
        counts = Counter(stretch.split(_SEPARATOR)[1:-1])  # both ends belong to values with a comma
        if sum(count for shape, count in counts.items() if is_ambiguous(shape.decode())) >= _STRETCH_MIN:
            return True
    return False


def _kinds_of(shape: str) -> list[str]:
    if not BETWEEN.fullmatch(shape) or shape.lstrip('+-').isdigit():
        return []
    if is_point(shape):
        return ['figure', 'point']
    if shape.count(',') > 1:
        return ['figure', 'list']
    if not COMMA_NUMBER.fullmatch(shape):
        is_padded_number = COMMA_NUMBER.fullmatch(shape.rstrip(' '))
        return [] if is_padded_number else ['figure']
    if ',' in shape:
        return ['rewritable', 'comma', 'sure'] if SURE.search(shape) else ['rewritable', 'comma']
    if MILLIONS.fullmatch(shape):
        return ['rewritable', 'millions']
    return ['rewritable', 'ambiguous'] if is_ambiguous(shape) else ['rewritable']
