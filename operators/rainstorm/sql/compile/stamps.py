"""Decides by the order of the input, and not by the timing of flushes, whether a change of a timed table is late.

A *flush* processes all changes since the previous one. An update of a row from 10:30 is late for its hour if a row from
11:05 came before it, even if one flush has both. The flush's own watermark cannot tell which came first.

So `history.py` *stamps* each change with the watermark from before its transaction, or without transactions before its
record. The stamp takes the place of the weight `w` (1 inserts, -1 deletes), because filters, projections and joins with
static tables already pass that column on. At the watermark 500, an insert has w = 1001 and a delete has w = 1000.

The watermark never falls, so a row's deletion is on time only if its insertion was.

A change without a stamp is judged by the watermark of the previous flush. That is never higher than its own, so it may
be applied although it is late, but is never dropped although it is on time.
"""

from __future__ import annotations

from collections.abc import Iterable

from ..._dataclass import dataclass, replace
from ..duckdb.text import commas, consolidated, parameter
from ..plan import TIME, Input
from .event_time import BEFORE
from .relation import Relation, Term

# Microseconds that still fit when they are doubled. The lowest stands for a table that has no watermark yet.
_TIME_MAX = (1 << 62) - 1
# These take a stamp apart again.
_WATERMARK = f'nullif(w >> 1, {-_TIME_MAX})'
_WEIGHT = '(2 * (w & 1) - 1)::BIGINT AS w'


def stamp(watermark: str, weight: str) -> str:
    """Packs a watermark and a weight of 1 or -1 into the column `w`."""
    return f'2 * least(greatest({watermark}, {-_TIME_MAX}), {_TIME_MAX}) + ({weight} > 0)::BIGINT AS w'


@dataclass(frozen=True)
class Stamped:
    """A query for changes with the watermarks of `table`. It has rows only if the store `cause` has new ones."""

    table: int
    query: str
    cause: str


class Stamps:
    """Finds the stamped version of a `Term` (a query for changes), and adds the queries that count late changes."""

    def __init__(self, inputs: list[Input], late_counts: dict[str, str]) -> None:
        self._inputs = inputs
        self._late_counts = late_counts
        self._by_query: dict[str, Stamped] = {}

    def add(self, term: Term, stamped: Stamped) -> None:
        """Records that `stamped` has the changes of `term`, to which no filter or projection has been applied yet."""
        self._by_query[term.query] = stamped

    def of(self, term: Term) -> Stamped | None:
        """The same changes with their stamps, if only stateless steps have followed a term that was added."""

        def after_steps(query: str) -> str:
            for step in term.steps:
                query = step.applied_to(query)
            return query

        for query, stamped in self._by_query.items():
            if after_steps(query) == term.query:
                return replace(stamped, query=after_steps(stamped.query))
        return None

    def on_time(self, relation: Relation, key: Iterable[int]) -> Relation:
        """The input of an operator that emits each `key` once, without the changes that came after that."""
        # A key is closed once a column of it is below its *floor*, the least value that the watermark still allows.
        was_closed = ' OR '.join(relation.floors[n].exceeds(f'c{n}', BEFORE) for n in key if n in relation.floors)
        may_have_late_changes = not relation.append_only and any(table.keeps_late for table in self._inputs)
        if not was_closed or not may_have_late_changes:
            return relation
        terms = tuple(self._without_late(was_closed, term, relation.columns) for term in relation.terms)
        return replace(relation, terms=terms)

    def _without_late(self, was_closed: str, term: Term, names: list[str]) -> Term:
        """Counts the late changes of a term, and drops them if they have stamps.

        `was_closed` is a condition for the keys that were closed at the previous flush.
        """
        reads_one_store = len(term.causes) == 1 and TIME not in term.causes  # as the changes of a table do
        if term.is_judged or not reads_one_store:  # `is_judged` keeps a change from being counted twice
            return term
        stamped = self.of(term)
        if stamped is None:  # The operator itself ignores the keys that it has emitted.
            self._count(min(term.causes), f'FROM ({term.query}) WHERE {was_closed}', names)
            return replace(term, is_judged=True)
        # The same condition, with each row's own watermark in place of that of the previous flush.
        is_late = was_closed.replace(parameter(f'{BEFORE}.watermark{stamped.table}'), _WATERMARK)
        selected = commas(names, _WEIGHT)
        late = f'SELECT {selected} FROM (FROM ({stamped.query}) WHERE {is_late})'
        kept = f'SELECT {selected} FROM (FROM ({stamped.query}) WHERE NOT ({is_late}))'
        self._count(stamped.cause, late, names)
        return replace(term, query=kept, causes=frozenset({stamped.cause}), is_judged=True)

    def _count(self, cause: str, late: str, names: list[str]) -> None:
        """Adds the changes in `late` to the count for the store `cause`.

        An update is two rows, but counts once, and not at all if it leaves the columns `names` alone.
        """
        changes = 'greatest(sum(greatest(w, 0)), sum(greatest(-w, 0)))'
        count = f'SELECT coalesce({changes}, 0)::BIGINT FROM ({consolidated(late, names)})'
        others = self._late_counts.get(cause)
        self._late_counts[cause] = f'SELECT ({others}) + ({count})' if others else count
