"""Converts and checks whole CSV columns whose numbers may have a decimal comma.

The check is that of `src/job/decimal-columns.ts`, which has the kinds of columns. Under the engine, that applies it.

For speed, the check examines values by their *shape*, in which every digit but a leading zero is 1. Thus `2.500,50` and
`7.125,99` are both `1.111,11`, and a batch has only a few shapes.
"""

from __future__ import annotations

import re
from operator import itemgetter

from .._decimals import ADDRESS, COMMA_NUMBER, SURE, is_point, with_point
from .._encoding import Unreadable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

# Stands between the values of a column. It is ASCII's unit separator.
_SEPARATOR = '\x1f'
# This byte does not occur in UTF-8.
_LEADING_ZERO = b'\xff'
_TO_SHAPE = bytes.maketrans(b'023456789' + _LEADING_ZERO, b'1111111110')
# A value that starts like a number, and has no letters.
_NUMBER_LIKE = re.compile(rf'{_SEPARATOR}[ \t]*[-+0-9][^{_SEPARATOR}A-Za-z]*{_SEPARATOR}')
_DOTTED = re.compile(r'[+-]?[1-9][0-9]{0,2}(?:\.[0-9]{3})+')
_REASONS = {
    'comma': 'is read with a decimal comma',
    'empty': 'is empty in the first rows',
    'point': 'is read with a decimal point',
    'text': 'is text',
}


def convert_column(rows: Sequence[list[str]], place: int) -> None:
    """Applies `with_point` to a column."""
    if _has_nothing_to_convert(_joined_column(rows, place)):
        return
    for row in rows:
        if len(row) > place and not row[place].isdigit():
            row[place] = with_point(row[place])


def check_columns(source: str, names: Sequence[str], kinds: Mapping[int, str], rows: Sequence[Sequence[str]]) -> None:
    """Raises Unreadable at a value that contradicts the kind of its column. Call it before the conversion."""
    for place, kind in kinds.items():
        values = _joined_column(rows, place)
        shapes = () if _has_nothing_to_convert(values) else set(_shapes_of(values))
        if not any(_may_contradict(kind, shape) for shape in shapes):
            continue
        for value in map(str.strip, values.split(_SEPARATOR)):
            if _contradicts(kind, value) and value != names[place]:  # a repeated header is no record
                raise Unreadable(_problem(source, names[place], kind, value))


def _contradicts(kind: str, text: str) -> bool:
    if kind == 'comma':
        return is_point(text) or bool(ADDRESS.fullmatch(text))
    if kind == 'empty':
        return bool(_DOTTED.fullmatch(text)) or _contradicts('comma', text)
    if not COMMA_NUMBER.fullmatch(text) or ADDRESS.fullmatch(text):
        return False
    return bool(SURE.search(text)) if kind == 'point' else '.' in text or ',' in text


def _may_contradict(kind: str, shape: str) -> bool:
    """A shape does not show whether a value is an address, or has a zero after its padding."""
    return shape != shape.strip() or bool(ADDRESS.fullmatch(shape)) or _contradicts(kind, shape)


def _problem(source: str, column: str, kind: str, number: str) -> str:
    return (
        f'cannot tell what {number!r} in column {column!r} of {source} means, because that column {_REASONS[kind]}; '
        f'set `decimal` to a list of the columns to convert (with {column!r} if it has decimal commas, without it to '
        "keep its values as written), or to '.' if none has them"
    )


def _joined_column(rows: Sequence[Sequence[str]], place: int) -> str:
    try:
        return _SEPARATOR.join(map(itemgetter(place), rows))
    except IndexError:  # a row is blank or short
        return _SEPARATOR.join(row[place] if len(row) > place else '' for row in rows)


def _has_nothing_to_convert(values: str) -> bool:
    """Whether joined values are all words, or all plain integers."""
    if not _NUMBER_LIKE.search(f'{_SEPARATOR}{values}{_SEPARATOR}'):
        return True
    return values.encode(errors='replace').translate(None, _SEPARATOR.encode()).isdigit()


def _shapes_of(values: str) -> list[str]:
    data = f'{_SEPARATOR}{values}'.encode(errors='replace')
    for sign in ('', '-', '+'):
        start = f'{_SEPARATOR}{sign}'.encode()
        data = data.replace(start + b'0', start + _LEADING_ZERO)
    return data.translate(_TO_SHAPE).decode().split(_SEPARATOR)[1:]
