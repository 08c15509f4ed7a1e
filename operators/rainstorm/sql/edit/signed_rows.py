"""Describes the rows of a query by signatures: one for which rows there are, and one for each column."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any, NamedTuple

from ..._dataclass import dataclass

# Stands for the columns whose names are unknown.
OTHERS = '*'
# Begins the signature of a column that numbers the rows in the order of their arrival.
ARRIVAL = '#'

# An OR of ANDs of signatures.
Condition = frozenset[frozenset[str]]


def digest(*parts: Any) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:32]


def passed_on(source: str, values: Sequence[str]) -> str:
    """The signature of a column of `source` that holds these values unchanged."""
    mark = ARRIVAL if any(value.startswith(ARRIVAL) for value in values) else ''
    return mark + digest(source, values)


class Column(NamedTuple):
    """A column in scope, as `table.name`. `value` is the signature of how it is computed."""

    table: str
    name: str
    value: str


@dataclass(frozen=True)
class Rows:
    """What a query gives: the rows with the signature `source` that meet all `conditions`.

    Attributes:
        is_aggregated: Whether the query may have combined several rows into each of these.
        is_unshared: Whether they all come from tables that only one of the two compared plans reads.
        is_cycle: Whether they are read from a store whose own signature is still being computed.
    """

    source: str
    columns: tuple[Column, ...]
    conditions: frozenset[Condition] = frozenset()
    is_aggregated: bool = False
    is_unshared: bool = False
    is_cycle: bool = False

    @staticmethod
    def opaque(source: str, names: Sequence[str] = (OTHERS,)) -> Rows:
        """Rows that are known only as a whole, so that each column is identified by its position."""
        found = tuple(Column('', name, digest(source, place)) for place, name in enumerate(names))
        return Rows(source, found, is_aggregated=True)

    @property
    def selection(self) -> str:
        """The signature of which rows there are, whatever their columns.

        DuckDB filters a view by the OR of its readers' conditions, so an OR that the other conditions imply does not
        count.
        """
        certain: set[str] = set()  # the tests that every row has passed
        for condition in self.conditions:
            if len(condition) == 1:
                certain.update(*condition)
        open_choices = []
        for condition in self.conditions:
            is_implied = any(tests <= certain for tests in condition)
            if not is_implied:
                open_choices.append(sorted(map(sorted, condition)))
        return digest(self.source, sorted(certain), sorted(open_choices))

    @property
    def whole(self) -> str:
        """The signature of the rows and all their columns."""
        return digest(self.selection, [(column.name, column.value) for column in self.columns])

    def value(self, *path: str) -> str:
        """The signature of a reference such as `t.c0.field` or `c0.field`."""
        for column in self.columns:
            if (column.table, column.name) == path[:2]:
                return digest(column.value, path[2:]) if path[2:] else column.value
        for column in self.columns:
            if column.name == path[0]:
                return digest(column.value, path[1:]) if path[1:] else column.value
        if path[0].startswith('$'):  # a parameter depends on no column
            return digest(path, [])
        return digest(path, [column.value for column in self.columns if column.name == OTHERS])


NO_COLUMNS = Rows('', ())


def shared_parts(parts: Sequence[Rows]) -> list[Rows]:
    """The parts of a UNION ALL that count. Adding or removing a source does not change what its rows so far mean."""
    return [part for part in parts if not part.is_unshared] or list(parts)
