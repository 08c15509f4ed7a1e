"""Ranks order records that have the same time. Their type depends on the plan, and they start again in each job."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class SavedRank:
    """A rank from a savepoint. It precedes the ranks of later savepoints, and every rank of the running job."""

    __slots__ = ('order',)

    def __init__(self, generation: int, rank: Any) -> None:
        self.order = generation, rank

    def __reduce__(self) -> tuple[Any, ...]:
        return SavedRank, self.order

    def __repr__(self) -> str:
        return f'SavedRank{self.order!r}'

    def __hash__(self) -> int:
        return hash(self.order)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, SavedRank) and self.order == other.order

    def __lt__(self, other: object) -> bool:
        return not isinstance(other, SavedRank) or self.order < other.order

    def __gt__(self, other: object) -> bool:
        return isinstance(other, SavedRank) and self.order > other.order

    def __le__(self, other: object) -> bool:
        return not self > other

    def __ge__(self, other: object) -> bool:
        return not self < other
