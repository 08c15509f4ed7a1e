"""The values that the rules pass to each other while a query is compiled.

A `Relation` is an intermediate result, such as the output of a join. It holds no rows. It holds SQL for its *changes*,
which are rows with a weight `w` (1 inserts, -1 retracts), and facts that let later rules keep less state, such as its
keys. Columns are known by position, and are called `c0, c1, ...` in the SQL.

The changes are the union of several `Term`s, because they can have several *causes*: new rows in a store (a table of
the query's state), or a rising watermark. A *flush* runs the terms whose causes have occurred.

A filter or a projection is a `Step`, which wraps the query of each term:

    Step(('c1',), 'c0 > 0').applied_to('...')   gives   SELECT c1 AS c0, w FROM (...) WHERE c0 > 0
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence

from ..._dataclass import dataclass, field, replace
from ..._patterns import lazy_pattern
from ..duckdb.syntax import Tree
from ..duckdb.text import as_columns, columns, commas, hashed
from .event_time import Floor

# More alternatives would only slow the compilation of large joins.
KEYS_MAX = 16
EVENT_TIME = 'event_time'
_COLUMN_NAME = lazy_pattern(r'\bc(\d+)\b')
# The constants that the rules add, which cannot fail: the 1 of count(*), an output's number, and typed nulls.
_SAFE_CONSTANT = lazy_pattern(r'\d{1,9}(::INTEGER)?|NULL::(\w+(\([\d, ]+\))?|TIMESTAMP WITH TIME ZONE)')
# DuckDB's plan spells out every cast, so this compares two integers.
_SAFE_CONDITION = lazy_pattern(r'\(c\d+ [<>=!]{1,2} CAST\(-?\d{1,9} AS (INTEGER|BIGINT)\)\)')


@dataclass(frozen=True)
class Step:
    """A stateless step: `SELECT expressions FROM rows joined WHERE condition`."""

    expressions: tuple[str, ...]
    condition: str | None = None
    joined: str = ''
    # If `joined` pairs each row with all rows of a constant table, the number of that table's first column.
    first_constant: int | None = None

    def applied_to(self, rows: str, kept: str = 'w') -> str:
        where = f' WHERE {self.condition}' if self.condition else ''
        return f'SELECT {commas(as_columns(self.expressions), kept)} FROM ({rows}){self.joined}{where}'

    @property
    def passes(self) -> str:
        return f'({self.condition}) IS TRUE' if self.condition else 'true'

    def failing_rows(self, rows: str) -> str:
        """A query for the `w` of each row that fails the step. A hash is never null, so null means a failure."""
        outcome = f'try(CASE WHEN {self.passes} THEN {hashed(self.expressions)} ELSE 0 END)'
        return f'SELECT w FROM ({rows}){self.joined} WHERE {outcome} IS NULL'

    @property
    def only_copies(self) -> bool:
        if self.condition or self.joined:
            return False
        # The constant 1 is the operand of count(*).
        return all(plain_column(expression) is not None or expression == '1' for expression in self.expressions)

    @property
    def can_fail(self) -> bool:
        """Whether rows need a check before they are stored, which takes a statement for each batch."""
        if self.joined or (self.condition and not _SAFE_CONDITION.fullmatch(self.condition)):
            return True
        return not all(plain_column(text) is not None or _SAFE_CONSTANT.fullmatch(text) for text in self.expressions)

    def copies(self) -> dict[int, int]:
        """For each output column that is an unchanged input column, the position of that input."""
        copies = {}
        for new, expression in enumerate(self.expressions):
            old = plain_column(expression)
            if old is not None:
                copies[new] = old
        return copies

    def inputs_of(self, outputs: Iterable[int]) -> set[int]:
        """The input columns that these output columns mention: {0, 2} for the expression `c0 + c2`."""
        return mentioned_columns(commas(self.expressions[position] for position in outputs))

    def moved(self, column_sets: Iterable[frozenset[int]]) -> list[frozenset[int]]:
        """Where these sets of input columns are in the output. A set that loses a column is left out."""
        first_copy: dict[int, int] = {}
        for new, old in self.copies().items():
            first_copy.setdefault(old, new)
        moved = []
        for column_set in column_sets:
            if column_set.issubset(first_copy):
                moved.append(frozenset(first_copy[old] for old in column_set))
        return moved


@dataclass(frozen=True)
class Origin:
    """The number of the operator that made some rows, and for each part of its key the columns that equal it."""

    operator: int
    key: tuple[frozenset[int], ...]
    # For each side of a join, the same for each of its columns.
    sides: tuple[tuple[frozenset[int], ...], ...] = ()

    def then(self, step: Step) -> Origin:
        copies = step.copies()

        def moved(parts: Iterable[frozenset[int]]) -> tuple[frozenset[int], ...]:
            return tuple(frozenset(new for new, old in copies.items() if old in equal) for equal in parts)

        return replace(self, key=moved(self.key), sides=tuple(map(moved, self.sides)))


@dataclass(frozen=True)
class Trace:
    """Queries for what a batch of `table` would become, with the number of each row as `w` (`guards.py`)."""

    table: int
    # Only `exact` drops duplicates, and rows without a match in a join.
    quick: str
    exact: str
    has_lookup: bool = False
    # Whether the condition of its last lookup may fail.
    may_fail: bool = False
    # After a join or a window function, it may lack some rows, and the `foreign` columns lack their values.
    is_partial: bool = False
    foreign: frozenset[int] = frozenset()
    # Whether `exact` reads the other side of a join.
    has_join: bool = False
    # How many of its term's steps it has passed.
    passed_steps: int = 0

    def then(self, wrap: Callable[[str], str]) -> Trace:
        return replace(self, quick=wrap(self.quick), exact=wrap(self.exact))


@dataclass(frozen=True)
class Term:
    """A query for some of the changes, with the columns `c0, c1, ..., w`.

    It runs in a flush after one of `causes`, or without causes for each batch of `table`. If `table` is set, each
    change comes from one row of that table by `steps`.
    """

    query: str
    causes: frozenset[str]
    table: int | None = None
    steps: tuple[Step, ...] = ()
    # Whether the query does more than read new rows. If so, its rows are stored rather than computed for each reader.
    is_costly: bool = False
    # The last stateful operators that the rows have passed, for `partitioning.py`. Empty if there are none.
    origins: tuple[Origin, ...] = ()
    # `query` with the further column `EVENT_TIME`, if the last such operator had a column that rises with event time.
    timed: str = ''
    # Sets of columns such that all rows that agree in one come in the same flush, as those of a session do.
    complete: tuple[frozenset[int], ...] = ()
    # Whether its late changes have been counted (`stamps.py`).
    is_judged: bool = False
    # If set, `query` only stands in for the rows of these sessions, until their aggregate chooses what to store.
    sessions: Sessions | None = None
    # The arriving rows that are sure to reach `steps`.
    traces: tuple[Trace, ...] = ()

    def then(self, step: Step) -> Term:
        return replace(
            self,
            query=step.applied_to(self.query),
            steps=(*self.steps, step),
            origins=tuple(origin.then(step) for origin in self.origins),
            timed=self.timed and step.applied_to(self.timed, f'{EVENT_TIME}, w'),
            complete=tuple(step.moved(self.complete)),
        )


@dataclass(frozen=True)
class JoinedKey:
    """The key of a full join on the keys of both sides: `coalesce(left, right)` of each pair of columns.

    Nulls do not match, so with `may_repeat_nulls` each side may have an unmatched row with the same null key.
    """

    # Both columns of each pair, or the one that has their `coalesce`.
    parts: tuple[tuple[int, ...], ...]
    may_repeat_nulls: bool
    # Whether all these columns are integers, which keep their values in a wider type.
    are_integers: bool
    # For each pair, the type to which the join casts its columns, or ''.
    compared_as: tuple[str, ...]

    @property
    def columns(self) -> frozenset[int] | None:
        """The key, once a projection has computed it."""
        is_computed = all(len(part) == 1 for part in self.parts)
        return frozenset(part[0] for part in self.parts) if is_computed else None

    def then(self, step: Step) -> JoinedKey | None:
        """None if the step keeps neither both columns of a pair nor their `coalesce`."""
        places: dict[str, int] = {}
        for position, expression in enumerate(step.expressions):
            places.setdefault(self._without_casts(expression), position)
        parts: list[tuple[int, ...]] = []
        for part in self.parts:
            names = [f'c{n}' for n in part]
            merged = places.get(f'COALESCE({commas(names)})')
            if merged is None:  # matched columns are equal, so their order does not matter
                merged = places.get(f'COALESCE({commas(reversed(names))})')
            if merged is not None:
                parts.append((merged,))
            elif all(name in places for name in names):
                parts.append(tuple(places[name] for name in names))
            else:
                return None
        return replace(self, parts=tuple(parts))

    def _without_casts(self, expression: str) -> str:
        """Removes the casts under which the key stays a key."""
        if self.are_integers:
            expression = re.sub(r'CAST\((c\d+) AS "?(?:BIG|HUGE)INT"?\)', r'\1', expression)
        for part, kind in zip(self.parts, self.compared_as):
            if kind:
                for n in part:
                    expression = expression.replace(f'CAST(c{n} AS {kind})', f'c{n}')
        return expression


@dataclass(frozen=True)
class Relation:
    """The changes of a relation are the rows of all its terms."""

    terms: tuple[Term, ...]
    # A name for each column, for describing operators.
    labels: tuple[str, ...]
    # Every weight is 1.
    append_only: bool
    # All rows are there in the first flush, because they come from tables that have ended by then.
    is_static: bool = False
    # The rows come from no table at all.
    is_constant: bool = False
    # Sets of columns in which no two rows agree. Nulls count as equal.
    keys: tuple[frozenset[int], ...] = ()
    not_null: frozenset[int] = frozenset()
    # For a column that rises with event time, the lowest value that later rows can have, given the watermark.
    floors: Mapping[int, Floor] = field(default_factory=dict)
    # For a column that comes from constants, a query for all its possible values.
    domains: Mapping[int, str] = field(default_factory=dict)
    # For a column that has only literals, those literals.
    constants: Mapping[int, tuple[Tree, ...]] = field(default_factory=dict)
    joined_key: JoinedKey | None = None

    @property
    def width(self) -> int:
        return len(self.labels)

    @property
    def columns(self) -> list[str]:
        return columns(self.width)

    @property
    def complete(self) -> tuple[frozenset[int], ...]:
        """See `Term.complete`. With several terms, the rows of one group could come in different flushes."""
        return self.terms[0].complete if len(self.terms) == 1 and self.append_only else ()

    def then(self, step: Step, labels: Sequence[str] | None = None) -> Relation:
        """Applies a step that gives at most one row for each row. What is known about plain columns is kept."""
        kept = step.copies().items()
        own_labels = [''] * len(step.expressions)
        for new, old in kept:
            if old < self.width:  # the further columns come from `step.joined`
                own_labels[new] = self.labels[old]
        is_identity = step == Step(tuple(self.columns))
        keys = step.moved(self.keys)
        joined_key = self.joined_key.then(step) if self.joined_key and not step.joined else None
        if joined_key and joined_key.columns is not None and not joined_key.may_repeat_nulls:
            keys.append(joined_key.columns)
        return replace(
            self,
            terms=self.terms if is_identity else tuple(term.then(step) for term in self.terms),
            labels=tuple(own_labels if labels is None else labels),
            keys=smallest_keys(keys),
            not_null=frozenset(new for new, old in kept if old in self.not_null),
            floors={new: self.floors[old] for new, old in kept if old in self.floors},
            domains={new: self.domains[old] for new, old in kept if old in self.domains},
            constants={new: self.constants[old] for new, old in kept if old in self.constants},
            joined_key=joined_key,
        )

    def rearranged(self, step: Step, labels: Sequence[str]) -> Relation:
        """Applies a step that cannot fail, so that no batch is checked for it. Nothing is known about the rows."""
        terms = tuple(replace(term.then(step), steps=term.steps, complete=()) for term in self.terms)
        return Relation(terms, tuple(labels), self.append_only)

    def pick(self, indexes: Iterable[int], condition: str | None = None) -> Relation:
        """Selects the columns at these positions, from the rows that meet the condition."""
        return self.then(Step(tuple(f'c{n}' for n in indexes), condition))


@dataclass(frozen=True)
class Sessions:
    """The input of `session()`. `key` and `time` are columns of `rows`, and `gap` is in microseconds."""

    rows: Relation
    key: Sequence[int]
    time: int
    gap: int

    @property
    def key_names(self) -> list[str]:
        return [f'c{position}' for position in self.key]


def mentioned_columns(sql: str) -> set[int]:
    return {int(number) for number in _COLUMN_NAME.findall(sql)}


def plain_column(expression: str) -> int | None:
    """The position of the column if the expression is only a column: 3 for `c3`, and None for `c3 + 1`."""
    return int(expression[1:]) if re.fullmatch(r'c\d+', expression) else None


def smallest_keys(keys: Iterable[frozenset[int]]) -> tuple[frozenset[int], ...]:
    """The keys that contain no other, shortest first."""
    found: list[frozenset[int]] = []
    for key in sorted(keys, key=lambda candidate: (len(candidate), sorted(candidate))):
        if len(found) < KEYS_MAX and not any(other <= key for other in found):
            found.append(key)
    return tuple(found)
