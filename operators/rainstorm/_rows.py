"""Rows of a table: tuples whose fields also have the names of the columns.

    order.price == order['price'] == order[3]

A field by its name as an attribute costs no more than one by its place, because both are read by the
descriptors that Python itself uses for named tuples. `dict(order)` and `{**order, 'tax': 1}` work.
"""
from __future__ import annotations

from collections import Counter, namedtuple
from functools import lru_cache
from itertools import repeat
from keyword import iskeyword

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

LONGEST_NAME = 1024


class Row(tuple):  # type: ignore[type-arg]
    """A CSV row: read `row.price`, `row['Order ID']` or `row[3]`. Fields are strings, or None in a padded row."""

    __slots__ = ()
    _names: tuple[str, ...] = ()
    _places: dict[str, int] = {}
    _lowered: dict[str, int] = {}  # the places by the names in lower case, where those are unique
    _surplus = 0  # fields beyond those of the header; negative in a short row

    if TYPE_CHECKING:
        def __getattr__(self, name: str) -> Any: ...

    def keys(self) -> tuple[str, ...]:
        return self._names

    def get(self, name: str, default: Any = None) -> Any:
        place = self._places.get(name)
        return default if place is None else tuple.__getitem__(self, place)

    def __getitem__(self, at: Any) -> Any:
        try:
            return tuple.__getitem__(self, self._places[at] if isinstance(at, str) else at)
        except KeyError:
            if at.lower() not in self._lowered:
                raise
            return tuple.__getitem__(self, self._lowered[at.lower()])

    def __reduce__(self) -> Any:
        if self._surplus:
            return surplus_row, (self._names, tuple(self), self._surplus)
        return row_of, (self._names, tuple(self))

    def __repr__(self) -> str:
        return f"Row({', '.join(f'{name}={value!r}' for name, value in zip(self._names, self))})"


@lru_cache(maxsize=256)
def row_type(names: tuple[str, ...]) -> type[Row]:
    """The type of the rows whose columns have these names."""
    plain = namedtuple('plain', [f'f{place}' for place in range(len(names))])  # type: ignore[misc]
    members: dict[str, Any] = {'__slots__': (), '_names': names}
    members['_places'] = {name: place for place, name in enumerate(names)}
    for place, name in enumerate(names):
        if is_attribute(name):
            members[name] = vars(plain)[f'f{place}']
    counts = Counter(map(str.lower, names))
    members['_lowered'] = {name.lower(): place for place, name in enumerate(names) if counts[name.lower()] == 1}
    # `__getattr__` would find any spelling, but slow down all fields.
    for name, place in members['_lowered'].items():
        for other in (name, name.upper(), name.capitalize()):
            if is_attribute(other) and not hasattr(Row, other):
                members.setdefault(other, vars(plain)[f'f{place}'])
    if 'keys' in names:
        from ._hidden_field import HiddenField

        members['keys'] = property(lambda row: HiddenField(Row.keys.__get__(row)))
    return type('Row', (Row,), members)


def row_of(names: tuple[str, ...], values: Iterable[Any]) -> Row:
    return tuple.__new__(row_type(names), values)


@lru_cache(maxsize=256)
def surplus_type(names: tuple[str, ...], surplus: int) -> type[Row]:
    return type('Row', (row_type(names),), {'__slots__': (), '_surplus': surplus})


def surplus_row(names: tuple[str, ...], values: Iterable[Any], surplus: int) -> Row:
    """A row that has `surplus` more fields than the header of its file."""
    return tuple.__new__(surplus_type(names, surplus) if surplus else row_type(names), values)


def is_attribute(name: str) -> bool:
    """Whether `row.name` is that column; of the others only `row['name']` is."""
    return name.isidentifier() and name[0] != '_' and name != 'keys' and not iskeyword(name)


def fit(fields: list[str], names: tuple[str, ...], pads: bool = False) -> Row | None:
    """The row of a record that may be too short or too long; None for a blank row, which has no fields.

    What is missing becomes None, and marks the row unless `pads`. A field behind the last column is called by its place, unless it is
    empty, as behind a delimiter at the end of each line.
    """
    if not fields:
        return None
    missing = len(names) - len(fields)
    if missing < 0:
        while len(fields) > len(names) and not fields[-1]:
            fields.pop()
        extra = tuple(map(extra_name, range(len(names), len(fields)), repeat(names)))
        return surplus_row(names + extra, fields, len(extra))
    return surplus_row(names, [*fields, *repeat(None, missing)], 0 if pads else -missing)


def short_row_problem(row: Row, option: str) -> str:
    return (f'the row lacks {-row._surplus} of the fields of its file; '
            f'if only its last fields are left out, read the file with csv(..., {option})')


def extra_name(place: int, names: tuple[str, ...]) -> str:
    name = str(place)
    while name in names:
        name += '_'
    return name


def unique_names(names: Iterable[str]) -> tuple[str, ...]:
    """Names that are all different: `price`, `price_2`; a column without one is called by its place."""
    clean = [' '.join(name.replace('\0', ' ').split())[:LONGEST_NAME] for name in names]
    unique: dict[str, None] = {}
    for place, name in enumerate(clean):
        own = chosen = name or str(place)
        number = 2
        while chosen in unique or (chosen != name and chosen in clean):
            chosen = f'{own[:LONGEST_NAME - 1 - len(str(number))]}_{number}'
            number += 1
        unique[chosen] = None
    return tuple(unique)
