"""Decides by the order of the input, and not by the timing of flushes, whether a change of a timed table is late.

1. A change counts for the windows that were open before its transaction, or without transactions before its record.
2. So `history.py` *stamps* each change with that watermark. The stamp travels in the place of the weight, which
   stateless steps and joins with static tables pass on. Its lowest bit is set for an insert.
3. The watermark never falls, so a row's deletion counts only if its insertion did.
4. A change that has passed another operator has no stamp, and counts until its window has been emitted.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import reduce

from ..duckdb.text import commas, consolidated, parameter
from .event_time import BEFORE
from .relation import Relation, Term

# Microseconds that still fit when they are doubled. The lowest stands for a table that has no watermark yet.
_TIME_MAX = (1 << 62) - 1
_WATERMARK, _WEIGHT = f'nullif(w >> 1, {-_TIME_MAX})', '(2 * (w & 1) - 1)::BIGINT AS w'


def stamp(watermark: str, weight: str) -> str:
    """The column `w` of a change whose weight is 1 or -1 (2)."""
    return f'2 * least(greatest({watermark}, {-_TIME_MAX}), {_TIME_MAX}) + ({weight} > 0)::BIGINT AS w'


def late_count(missed: str) -> str:
    """An update is one row with each sign, or with partial results one with the weight 0."""
    changes = 'greatest(sum(greatest(w, 0)), sum(greatest(-w, 0))) + count_if(w = 0)'
    return f'SELECT coalesce({changes}, 0)::BIGINT FROM ({missed})'


@dataclass(frozen=True)
class Stamped:
    """A query for changes with the watermarks of `table`. It has rows only if the store `cause` has new ones."""

    table: int
    query: str
    cause: str


class Stamps:
    """Adds to `late_counts`, which is as in `Plan`."""

    def __init__(self, late_counts: dict[str, str]) -> None:
        self._late_counts = late_counts
        self._by_query: dict[str, Stamped] = {}

    def add(self, term: Term, stamped: Stamped) -> None:
        """`term` has no steps yet."""
        self._by_query[term.query] = stamped

    def of(self, term: Term) -> Stamped | None:
        """The same changes with their stamps, if only stateless steps have followed a term that was added."""

        def after_steps(query: str) -> str:
            return reduce(lambda rows, step: step.applied_to(rows), term.steps, query)

        found = next((one for query, one in self._by_query.items() if after_steps(query) == term.query), None)
        return found and replace(found, query=after_steps(found.query))

    def on_time(self, relation: Relation, key: Iterable[int]) -> Relation:
        """The input of an operator that emits each `key` once, without the changes that came after that (1).

        new(out) = changes in stamped(R) whose key had not passed at their own watermark
        """
        passed = ' OR '.join(relation.floors[n].exceeds(f'c{n}', BEFORE) for n in key if n in relation.floors)
        if not passed:
            return relation
        return replace(relation, terms=tuple(self._unless(passed, one, relation.columns) for one in relation.terms))

    def _unless(self, passed: str, term: Term, names: list[str]) -> Term:
        if (stamped := self.of(term)) is None:
            return term
        is_late = passed.replace(parameter(f'{BEFORE}.watermark{stamped.table}'), _WATERMARK)
        late, kept = (
            f'SELECT {commas(names, _WEIGHT)} FROM (FROM ({stamped.query}) WHERE {condition})'
            for condition in (is_late, f'NOT ({is_late})')
        )
        count, others = late_count(consolidated(late, names)), self._late_counts.get(stamped.cause)
        self._late_counts[stamped.cause] = f'SELECT ({others}) + ({count})' if others else count
        return replace(term, query=kept, causes=frozenset({stamped.cause}))
