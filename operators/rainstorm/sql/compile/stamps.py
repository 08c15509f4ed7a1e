"""Decides by the order of the input, and not by the timing of flushes, whether a change of a timed table is late.

1. A change counts for the windows that were open before its transaction, or without transactions before its record.
2. So `history.py` *stamps* each change with that watermark. The stamp travels in the place of the weight, which
   stateless steps and joins with static tables pass on. Its lowest bit is set for an insert.
3. The watermark never falls, so a row's deletion counts only if its insertion did.
4. A change without a stamp has the watermark of the previous flush. That is never higher than its own, so it may count
   although it is late, but is never dropped although it is on time.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace

from ..duckdb.text import commas, consolidated, parameter
from ..plan import TIME, Input
from .event_time import BEFORE
from .relation import Relation, Term

# Microseconds that still fit when they are doubled. The lowest stands for a table that has no watermark yet.
_TIME_MAX = (1 << 62) - 1
_WATERMARK, _WEIGHT = f'nullif(w >> 1, {-_TIME_MAX})', '(2 * (w & 1) - 1)::BIGINT AS w'


def stamp(watermark: str, weight: str) -> str:
    """The column `w` of a change whose weight is 1 or -1 (2)."""
    return f'2 * least(greatest({watermark}, {-_TIME_MAX}), {_TIME_MAX}) + ({weight} > 0)::BIGINT AS w'


@dataclass(frozen=True)
class Stamped:
    """A query for changes with the watermarks of `table`. It has rows only if the store `cause` has new ones."""

    table: int
    query: str
    cause: str


class Stamps:
    """Adds to `late_counts`, which is as in `Plan`."""

    def __init__(self, inputs: list[Input], late_counts: dict[str, str]) -> None:
        self._inputs, self._late_counts = inputs, late_counts
        self._by_query: dict[str, Stamped] = {}

    def add(self, term: Term, stamped: Stamped) -> None:
        """`term` has no steps yet."""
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
        """The input of an operator that emits each `key` once, without the changes that came after that (1).

        new(out) = changes in stamped(R) whose key had not passed at their own watermark
        """
        passed = ' OR '.join(relation.floors[n].exceeds(f'c{n}', BEFORE) for n in key if n in relation.floors)
        may_have_late_changes = not relation.append_only and any(table.keeps_late for table in self._inputs)
        if not passed or not may_have_late_changes:
            return relation
        terms = tuple(self._unless(passed, term, relation.columns) for term in relation.terms)
        return replace(relation, terms=terms)

    def _unless(self, passed: str, term: Term, names: list[str]) -> Term:
        if term.is_judged or len(term.causes) != 1 or TIME in term.causes:  # the changes of a table come from one store
            return term
        if (stamped := self.of(term)) is None:  # the operator ignores them (4)
            self._count(min(term.causes), f'FROM ({term.query}) WHERE {passed}', names)
            return replace(term, is_judged=True)
        is_late = passed.replace(parameter(f'{BEFORE}.watermark{stamped.table}'), _WATERMARK)
        late, kept = (
            f'SELECT {commas(names, _WEIGHT)} FROM (FROM ({stamped.query}) WHERE {condition})'
            for condition in (is_late, f'NOT ({is_late})')
        )
        self._count(stamped.cause, late, names)
        return replace(term, query=kept, causes=frozenset({stamped.cause}), is_judged=True)

    def _count(self, cause: str, late: str, names: list[str]) -> None:
        """An update is one row with each sign. One that the operator would not have noticed does not count."""
        changes = 'greatest(sum(greatest(w, 0)), sum(greatest(-w, 0)))'
        count = f'SELECT coalesce({changes}, 0)::BIGINT FROM ({consolidated(late, names)})'
        others = self._late_counts.get(cause)
        self._late_counts[cause] = f'SELECT ({others}) + ({count})' if others else count
