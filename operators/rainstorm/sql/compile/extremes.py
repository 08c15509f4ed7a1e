"""Computes `min`, `max` and *picks*, such as `arg_max`, over rows that can be deleted.

When the minimum is deleted, the next value is needed, so all rows are kept. `tiers.py` ranks them, and keeps the first
few of each group in a small store, the *head*.

All such calls of an aggregate share one ranking. Each call is a *part* of it, with columns of its own that are null in
the rows of the other parts. So one order serves all, and each call ignores the rows of the others.

`SELECT k, min(v), max(x) FROM c GROUP BY k` ranks these rows by `r0 ASC, r1 DESC` for each key and part:

    k  part  r0    r1
    a  0     v     NULL
    a  1     NULL  x

It then computes `min(r0)` and `max(r1)` from the head.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain

from ..duckdb.text import columns, commas
from .builder import Builder, Store
from .picks import Pick
from .relation import Relation, Step
from .tiers import Ranking, tiered

_DIRECTIONS = {'min': 'ASC', 'max': 'DESC'}


def is_extreme(name: str) -> bool:
    return name in _DIRECTIONS


def side_by_side(rows: Relation, groups: int, parts: Sequence[Sequence[int]]) -> Relation:
    """Repeats each row for each part, with the groups, the columns of all parts, and last the number of the part."""
    positions = [*range(groups), *chain.from_iterable(parts)]
    labels = [*(rows.labels[position] for position in positions), '']
    if len(parts) == 1:
        return rows.rearranged(Step((*(f'c{position}' for position in positions), '0')), labels)
    values = []
    for n, part in enumerate(parts):
        values += [f'CASE WHEN part = {n} THEN c{position} END' for position in part]
    numbers = f' CROSS JOIN (SELECT unnest(range({len(parts)})) AS part)'
    return rows.rearranged(Step((*columns(groups), *values, 'part'), joined=numbers), labels)


class Extremes:
    """Collects the calls of one aggregate, whose input has `groups` leading columns to group by.

    Each call gets a *final expression*, which computes it from the ranked columns `r0, r1, ...` of the head.
    """

    def __init__(self, groups: int) -> None:
        self._groups = groups
        self.parts: list[Sequence[int]] = []
        self._order: list[str] = []

    @property
    def _width(self) -> int:
        return sum(map(len, self.parts))

    def extreme(self, name: str, position: int) -> str:
        """The final expression for `min` or `max` of a column."""
        (ranked,), (stored,) = self._add_part([position])
        self._order.append(f'{stored} {_DIRECTIONS[name]} NULLS LAST')
        return f'{name}({ranked})'

    def picked(self, pick: Pick, positions: Sequence[int]) -> str:
        """The final expression for a pick whose operands are in these columns."""
        ranked, stored = self._add_part(positions)
        test, value, *keys = ranked
        stored_test, _, *stored_keys = stored
        sort_key = pick.sort_key(f'{stored_test} IS NOT NULL', stored_keys)
        self._order.append(f'{sort_key} ASC NULLS LAST')
        return pick.of(value, f'{test} IS NOT NULL', keys)

    def _add_part(self, positions: Sequence[int]) -> tuple[list[str], list[str]]:
        """Adds a part. Returns the names of its columns in the final expressions, and their names in the stores."""
        start = self._width
        self.parts.append(positions)
        return [f'r{start + n}' for n in range(len(positions))], columns(len(positions), self._groups + start)

    def store(self, builder: Builder, ranked: Relation) -> Store:
        """Stores the rows of `side_by_side` in tiers, and returns the head."""
        part_column = ranked.width - 1
        head = tiered(builder, ranked, Ranking(range(self._groups), self._order, 1, [part_column]), 'values')
        for note in builder.notes.stores.values():
            if note.labels is ranked.labels:  # The user is not shown the number of the part.
                note.labels = ranked.labels[:part_column]
                note.repeated = frozenset()
        return head

    def named(self, rows: str) -> str:
        """Merged rows of the head, with the columns that the final expressions read."""
        names = [*columns(self._groups), *(f'r{n}' for n in range(self._width))]
        return f'SELECT {commas(names)} FROM ({rows}) t({commas("h", names)})'
