"""Carries the order of rows from a subquery to its reader. A relation has no order, so hidden columns hold it."""

from __future__ import annotations

from ..._dataclass import dataclass, replace
from .relation import Relation


@dataclass(frozen=True)
class Sorted:
    """A relation whose last columns are hidden: those that sort it in `directions`, and then `ties` tiebreakers."""

    relation: Relation
    directions: tuple[str, ...] = ()
    # Whether ties must stay in the order of their arrival.
    is_stable: bool = False
    ties: int = 0
    # Whether no two rows have equal tiebreakers.
    is_total: bool = False
    # With `is_stable`, the tables of the parts of a UNION ALL that have their own ORDER BY.
    sorted_tables: frozenset[int | None] = frozenset()

    @property
    def width(self) -> int:
        return self.relation.width - len(self.directions) - self.ties

    @property
    def tiebreakers(self) -> range:
        return range(self.relation.width - self.ties, self.relation.width)

    @property
    def order(self) -> list[str]:
        return [f'c{self.width + n} {direction}' for n, direction in enumerate(self.directions)]

    def unsorted(self) -> Relation:
        return self.relation.pick(range(self.width))

    def without_tiebreakers(self) -> Sorted:
        return replace(self, relation=self.relation.pick(range(self.tiebreakers.start)), ties=0, is_total=False)
