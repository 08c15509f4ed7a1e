"""Counts the values of a CSV column that speak for and against decimal commas.

`mixed_decimals.py` judges the counts. `src/kernels/decimal-tally.ts` counts the same kinds for the engine.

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

# Stands between the values of a column. It is ASCII's unit separator.
SEPARATOR = '\x1f'
_SEPARATOR = SEPARATOR.encode()
# This byte does not occur in UTF-8.
_LEADING_ZERO = b'\xff'
_TO_SHAPE = bytes.maketrans(b'023456789' + _LEADING_ZERO, b'1111111110')
_LEADING_PADDING = re.compile(f'{SEPARATOR}[ \t]+')
# A value that starts like a number, and has no letters.
_NUMBER_LIKE = re.compile(rf'{SEPARATOR}[ \t]*[-+0-9][^{SEPARATOR}A-Za-z]*{SEPARATOR}')
_STRETCH_MIN = 100


class Tally:
    """The kinds of values in a column. A value may be of several kinds.

    integer      plain digits                        7
    rewritable   a number that conversion changes    1.234   1,200   2,50
    ambiguous    one that is a number either way     1.234
    millions     one with several points             1.234.567
    comma        one with a comma                            1,200   2,50
    unsure       one whose comma may mark thousands          1,200
    sure         one whose comma must be decimal                     2,50
    figure       any other digits with separators    1.5     1-2     31.12.2026
    point        a figure with a decimal point       1.5
    list         a figure with several commas        1,2,3
    word         anything else that is not blank     n/a     7 kg

    `unconfirmed` marks a long stretch of ambiguous numbers without a comma. In concatenated exports, that may be a
    file with decimal points, whatever the others have.
    """

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()
        self.examples: dict[str, str] = {}  # the first value of each kind

    def count(self, values: str) -> None:
        """Adds values that are joined by `SEPARATOR`. Like format detection, it ignores padding."""
        text = f'{SEPARATOR}{values}{SEPARATOR}'
        if ' ' in text or '\t' in text:
            text = _LEADING_PADDING.sub(SEPARATOR, text)
        if has_nothing_to_convert(values):  # these need neither shapes nor examples
            fields = text.split(SEPARATOR)
            kind = 'integer' if values.isascii() and values.replace(SEPARATOR, '').isdigit() else 'word'
            self.counts[kind] += len(fields) - fields.count('')
            return
        data = text.encode(errors='replace')
        shapes = _shapes_of(data)
        for shape, count in Counter(shapes.split(_SEPARATOR)).items():
            for kind in _kinds_of(shape.decode().rstrip(' \t')):
                self.counts[kind] += count
                if kind not in self.examples:
                    start = shapes.index(_SEPARATOR + shape + _SEPARATOR) + 1
                    self.examples[kind] = data[start : start + len(shape)].decode().rstrip(' \t')[:SHOWN]
        if self.counts['ambiguous'] >= _STRETCH_MIN and _has_unconfirmed_numbers(shapes):
            self.counts['unconfirmed'] += 1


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
    if not BETWEEN.fullmatch(shape):
        return ['word'] if shape else []
    if shape.lstrip('+-').isdigit():
        return ['integer']
    if is_point(shape):
        return ['figure', 'point']
    if shape.count(',') > 1:
        return ['figure', 'list']
    if not COMMA_NUMBER.fullmatch(shape):
        return ['figure']
    if ',' in shape:
        return ['rewritable', 'comma', 'sure' if SURE.search(shape) else 'unsure']
    if MILLIONS.fullmatch(shape):
        return ['rewritable', 'millions']
    return ['rewritable', 'ambiguous'] if is_ambiguous(shape) else ['rewritable']
