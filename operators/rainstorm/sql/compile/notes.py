"""What the compiler learns about the origin of operators and stores. It is for display, and no part of a plan."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from .relation import Relation, Term, plain_column


class Label(str):
    """The label of a computed column. Later operators pass on the same object, so a name given there applies to it."""


@dataclass
class StoreNote:
    """`operator` is the number of the last one that was described before the store. `key` has expressions."""

    operator: int
    labels: Sequence[str]
    key: Sequence[str]
    # The columns that only repeat an earlier one.
    repeated: frozenset[int] = frozenset()
    is_output: bool = False
    # For partial results, a query for the final ones over the parameter `rows`. `labels` then describes these.
    finals: str = ''
    # What the store holds, if that is not simply the operator's input or output.
    title: str = ''
    # Selects the rows that are shown.
    condition: str = 'true'


class Notes:
    def __init__(self) -> None:
        # For each operator, the CTEs that enclose it, from the outermost.
        self.owners: list[tuple[str, ...]] = []
        self.stores: dict[str, StoreNote] = {}
        # The labels of the columns of each CTE and output.
        self.results: dict[str, Sequence[str]] = {}
        self._ctes: tuple[str, ...] = ()

    @contextmanager
    def within(self, cte: str) -> Iterator[None]:
        outer, self._ctes = self._ctes, (*self._ctes, cte)
        yield
        self._ctes = outer

    def naming(self, columns: Mapping[str, Sequence[str]]) -> Callable[[str], str]:
        """Replaces the label of a computed column with its name in the first CTE or output of `columns` that has it."""
        names: dict[int, str] = {}
        for key, labels in self.results.items():
            for label, name in zip(labels, columns.get(key, ())):
                if isinstance(label, Label):
                    names.setdefault(id(label), name)
        return lambda label: names.get(id(label), label)

    def add_operator(self) -> None:
        self.owners.append(self._ctes)

    def add_store(self, name: str, relation: Relation, key: Sequence[str]) -> None:
        values = list(zip(*(_values(term, relation.width) for term in relation.terms)))
        first = {one: n for n, one in reversed(list(enumerate(values)))}
        repeated = frozenset(range(len(values))).difference(first.values())
        self.stores[name] = StoreNote(len(self.owners) - 1, relation.labels, key, repeated)


def _values(term: Term, width: int) -> Sequence[object]:
    """For each column, something that is equal for two columns only if the steps give them the same value."""
    values: list[object] = []
    for depth, step in enumerate(term.steps):
        known: dict[int | None, object] = dict(enumerate(values))
        values = [known.get(plain_column(one), (depth, one)) for one in step.expressions]
    return values if len(values) == width else range(width)
