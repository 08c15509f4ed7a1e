"""Places each operator of a query in a part, if their keys have nothing in common (`partitioning.py`).

Parts are numbered by *depth*. The reading part has depth 0. An odd depth has several tasks, and an even one has a
single task. Each operator takes the lowest depth that these rules allow:

1. An operator with a key joins the part of its deepest inputs, if its key has all columns that divide those.
   Otherwise it goes to the next keyed part, and its rows are divided by its whole key.
2. An operator without a key, or with an input that comes from no table, needs a single task.
3. A join with a *small* side gives every task a copy of that. Its other side may then be divided by any columns.
   A side is small if it has at most one row, or if the query has declared that of all its tables.
4. The current rows of a changing table stay in the reading part. If the query has declared the table *partitioned*,
   they have depth 1, and are divided by its key.

In `SELECT r, sum(v) FROM t JOIN u USING (k) GROUP BY r ORDER BY 2 LIMIT 3`, the join has depth 1 and the key (k), the
aggregate depth 3 and the key (r), and the limit depth 4.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ..._dataclass import dataclass
from ..plan_exchanges import stores_read
from .hints import Hints
from .partitioning import Inlined, KeyedOperator, Partitioner, SharedRows, slot_of
from .relation import Relation, Term, plain_column


@dataclass(frozen=True)
class Place:
    """Where the rows of a store are. The stores of one `group` are divided by the same values."""

    depth: int
    group: int
    slot: str | None = None
    key: Sequence[str] = ()
    is_replicated: bool = False


@dataclass(frozen=True)
class _Placed:
    """`positions` are those of the columns by which it is divided: in its key, or in a row of `large_side` (3)."""

    depth: int
    positions: tuple[int, ...]
    is_small: bool
    large_side: int | None = None


def is_keyed(depth: int) -> bool:
    return depth % 2 == 1


class Placement:
    """`places` lacks the stores that stay in the reading part (4), and any that no operator claims."""

    def __init__(self, partitioner: Partitioner, scratch: Collection[str], hints: Hints) -> None:
        self.places: dict[str, Place] = {}
        for number in hints.partitioned:  # (4)
            table = partitioner.tables[number]
            place = Place(1, -2 - number, slot_of(table.key), table.labels)  # no operator has that group
            self.places.update(dict.fromkeys(table.stores, place))
        # The inputs that are computed inside an operator's statement, but must come from another part.
        self.cuts: list[tuple[Inlined, Place]] = []
        self._scratch = scratch
        self._small_tables = hints.broadcast
        self._placed: list[_Placed] = []
        self._groups: list[int] = []  # by operator, another one of its group, or itself
        for step in partitioner.steps:
            if isinstance(step, SharedRows):
                self._place_shared(step)
            else:
                self._place_operator(step)

    def group_of(self, operator: int) -> int:
        while operator >= 0 and self._groups[operator] != operator:
            operator = self._groups[operator]
        return operator

    def _depth(self, term: Term) -> int:
        """The depth at which its rows are computed."""
        depths = [self._placed[origin.operator].depth for origin in term.origins]
        depths += [self.places[name].depth for name in stores_read(term.query) if name in self.places]
        return max(depths, default=0)

    def _place_shared(self, shared: SharedRows) -> None:
        """The store has no key, so it stays where its rows are computed if that is one place."""
        terms = shared.relation.terms
        depths = {self._depth(term) for term in terms}
        producers = {self.group_of(origin.operator) for term in terms for origin in term.origins}
        is_divided_alike = len(producers) == 1 and all(term.origins for term in terms)
        if len(depths) == 1 and not _has_constants(terms) and (is_divided_alike or not is_keyed(max(depths))):
            self.places[shared.store] = Place(max(depths), min(producers, default=-1))
        else:
            self.places[shared.store] = Place(_single_depth(max(depths)), -1)

    def _is_small(self, relation: Relation) -> bool:
        if frozenset() in relation.keys:
            return True
        for term in relation.terms:
            has_small_origins = term.origins and all(self._placed[each.operator].is_small for each in term.origins)
            if not (has_small_origins or term.table in self._small_tables):
                return False
        return True

    def _place_operator(self, operator: KeyedOperator) -> None:
        number = len(self._placed)
        self._groups.append(number)
        small = [self._is_small(relation) for relation, _ in operator.inputs]
        copied = next((side for side in operator.replicable if small[side] and not small[1 - side]), None)  # (3)
        inputs = list(operator.inputs)
        labels = operator.labels
        if copied is not None:
            large = inputs[1 - copied][0]
            inputs[1 - copied] = (large, large.columns)
            inputs[copied] = (inputs[copied][0], ())
            labels = large.labels
        terms = [(term, key) for relation, key in inputs for term in relation.terms]
        deepest = max(self._depth(term) for term, _ in terms)
        unkeyed = [name for name in operator.held if isinstance(name, str) and name not in operator.stores]
        has_keyed_stores = copied is not None or set(unkeyed) <= set(self._scratch)
        if not labels or not has_keyed_stores or _has_constants(term for term, _ in terms):  # (2)
            self._placed.append(_Placed(_single_depth(deepest), (), all(small)))
            self._hold(operator, [Place(self._placed[-1].depth, number)] * len(operator.held))
            return
        last = [(term, key) for term, key in terms if self._depth(term) == deepest]
        positions = self._inherited(last) if is_keyed(deepest) else None  # (1)
        if positions is None:
            depth = deepest + 1 + is_keyed(deepest)
            positions = tuple(range(len(labels)))
        else:
            depth = deepest
            for origin in (origin for term, _ in last for origin in term.origins):
                self._groups[self.group_of(origin.operator)] = number
        self._placed.append(_Placed(depth, positions, all(small), None if copied is None else 1 - copied))
        shown = [labels[position] for position in positions]
        places = []
        for side, held in enumerate(operator.held):
            if copied is None:
                key = held.key if isinstance(held, Inlined) else operator.stores.get(held)
            else:
                key = inputs[side][1] if side < len(inputs) else None
            slot = slot_of([key[position] for position in positions]) if key else None
            places.append(Place(depth, number, slot, shown, is_replicated=side == copied))
        self._hold(operator, places)

    def _hold(self, operator: KeyedOperator, places: Sequence[Place]) -> None:
        for held, place in zip(operator.held, places):
            if isinstance(held, str):
                self.places.setdefault(held, place)
                continue
            elsewhere = [term for term in held.relation.terms if self._depth(term) != place.depth]
            if any(not _has_constants([term]) for term in elsewhere):
                self.cuts.append((held, place))

    def _inherited(self, terms: Sequence[tuple[Term, Sequence[str]]]) -> tuple[int, ...] | None:
        """The positions in a key by which all these rows are already divided. Each term comes with that key."""
        choices = set()
        for term, key in terms:
            columns = [plain_column(expression) for expression in key]
            if not term.origins:
                return None
            for origin in term.origins:
                producer = self._placed[origin.operator]
                parts = origin.key if producer.large_side is None else origin.sides[producer.large_side]
                if producer.depth != self._depth(term):
                    return None
                choice = []
                for position in producer.positions:
                    equal = [n for n, column in enumerate(columns) if column in parts[position]]
                    if not equal:
                        return None
                    choice.append(equal[0])
                choices.add(tuple(choice))
        return choices.pop() if len(choices) == 1 else None


def _single_depth(deepest: int) -> int:
    return max(2, deepest + is_keyed(deepest))


def _has_constants(terms: Iterable[Term]) -> bool:
    return any(term.table is None and not stores_read(term.query) for term in terms)
