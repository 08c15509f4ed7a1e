"""What the compiler learns about the origin of operators and stores. It is for display, and no part of a plan.

DuckDB's plan has lost the names of the query. In

    CREATE VIEW totals AS SELECT city, sum(price) AS total FROM sales GROUP BY city

the aggregate only knows the *labels* `city` and `sum(price)`. The notes record that it was built within `totals`, and
which labels that view's columns have. `views.py` can then show its store under `totals`, with the column `total`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager

from ..._dataclass import dataclass
from .relation import Relation, Term, plain_column


class Label(str):
    """The label of a computed column. Later operators pass on the same object, so a name given there applies to it."""


@dataclass
class StoreNote:
    """How to show one store."""

    # The number of the operator that owns it.
    operator: int
    labels: Sequence[str]
    # The expressions by which it is looked up.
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
        """The operators that are added meanwhile belong to this CTE."""
        outer = self._ctes
        self._ctes = (*outer, cte)
        yield
        self._ctes = outer

    def naming(self, columns: Mapping[str, Sequence[str]]) -> Callable[[str], str]:
        """Replaces the label of a computed column with its name in the first CTE or output of `columns` that has it."""
        # Labels are told apart by identity, because two views may give `sum(price)` different names.
        names: dict[int, str] = {}
        for key, labels in self.results.items():
            for label, name in zip(labels, columns.get(key, ())):
                if isinstance(label, Label):
                    names.setdefault(id(label), name)
        return lambda label: names.get(id(label), label)

    def add_operator(self) -> None:
        self.owners.append(self._ctes)

    def add_store(self, name: str, relation: Relation, key: Sequence[str]) -> None:
        last_operator = len(self.owners) - 1
        self.stores[name] = StoreNote(last_operator, relation.labels, key, _repeated_columns(relation))


def _repeated_columns(relation: Relation) -> frozenset[int]:
    """The columns that equal the same earlier column in every term."""
    identities_by_term = [_column_identities(term, relation.width) for term in relation.terms]
    seen = set()
    repeated = set()
    for position, identities in enumerate(zip(*identities_by_term)):
        if identities in seen:
            repeated.add(position)
        seen.add(identities)
    return frozenset(repeated)


def _column_identities(term: Term, width: int) -> Sequence[object]:
    """Identifies each column by the step and the expression that computed it. A copy has the identity of its source."""
    identities: list[object] = []
    for step_number, step in enumerate(term.steps):
        inputs = identities
        identities = []
        for expression in step.expressions:
            source = plain_column(expression)
            if source is not None and source < len(inputs):
                identities.append(inputs[source])
            else:
                identities.append((step_number, expression))
    if len(identities) != width:
        return range(width)  # the steps do not describe these columns, so all count as different
    return identities
