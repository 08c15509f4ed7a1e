"""The rules for comparisons with the job's clock, such as `ts > now() - INTERVAL 1 HOUR`.

`clock_calls.py` has replaced each comparison with a call, its *marker*. One side is a *value* of the row, here `ts`,
and is stored with the row. The other side, the *bound*, rises with the clock. So a tick changes the outcome only for
the stored rows whose value is between the previous and the present bound:

    crossing = rows of old(R) with bound(before) <= value <= bound(now)

A row can be dropped once all bounds have passed its values. If it is deleted later, the deletion gets the same outcome,
because that is final. ../README.md defines the notation of the formulas.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ..duckdb.errors import SqlError
from ..duckdb.syntax import Tree, arguments, column, conjuncts, replaced, walk
from ..duckdb.text import as_columns, commas
from ..plan import CLOCK
from .builder import Builder, Store
from .clock_calls import CLOCK_WORDS, MARKER, ClockTest, at_clock, has_marker, is_marker
from .event_time import BEFORE, NOW
from .relation import Relation, Step, Term


@dataclass(frozen=True)
class _Test:
    """One comparison of the stored column `value`. Its methods give SQL, for the flush `NOW` or the one `BEFORE`."""

    value: str
    test: ClockTest

    def outcome(self, when: str) -> str:
        return f'({self.value} {self.test.operator} {at_clock(self.test.bound, when)})'

    @property
    def final_outcome(self) -> str:
        """The outcome once the bound has passed the value."""
        return f'CASE WHEN {self.value} IS NOT NULL THEN {not self.expires} END'

    @property
    def expires(self) -> bool:
        """Whether the comparison ends up false."""
        return self.test.operator in ('>', '>=', '=')

    @property
    def only_begins(self) -> bool:
        """Whether it stays true once it is."""
        return self.test.operator in ('<', '<=') and not self.test.margin

    def is_final(self, when: str) -> str:
        """A condition for the rows whose outcome can no longer change. It is never null."""
        bound = at_clock(self.test.bound, when, self.test.margin)
        return f'({self.value} IS NULL OR coalesce({self.value} < {bound}, false))'

    @property
    def is_crossing(self) -> str:
        bounds = commas(at_clock(self.test.bound, when) for when in (BEFORE, NOW))  # local time may have gone back
        return f'{self.value} BETWEEN least({bounds}) AND greatest({bounds})'


def filtered(builder: Builder, relation: Relation, condition: Tree | None) -> Relation:
    """Any filter. With a marker, a stored row enters or leaves when the clock changes its outcome p.

        new(out) = new(R) where p(now) + crossing * (p(now) - p(before))

    `SELECT k FROM t WHERE ts > now() - INTERVAL 1 HOUR` generates, with bound(x) = $x.clock - INTERVAL 1 HOUR:

        T += SELECT k, ts, w FROM batch(t) WHERE ts >= bound(now)
        result += SELECT k, w FROM new(T) WHERE ts > bound(now)
        result += SELECT k, -w FROM crossing WHERE ts > bound(before) AND NOT ts > bound(now)

    If rows only enter, as with `ts < now()`, an append-only input stays so.
    """
    if not has_marker(condition):
        return builder.filter(relation, condition)
    marked = []
    for part in conjuncts(condition):
        if has_marker(part):
            marked.append(part)
        else:
            relation = builder.filter(relation, part)
    rows, markers, tests = _with_values(builder, relation, marked, lambda _: True)
    # A marker that is not under an OR or a NOT must hold by itself, so a row is gone for good once that has expired.
    required = [tests[markers.index(builder.syntax.text(part))] for part in marked if is_marker(part)]
    expiring = [test for test in required if test.expires]
    if expiring:
        is_live = ' AND '.join(f'NOT {test.is_final(NOW)}' for test in expiring)
        rows = rows.pick(range(rows.width), is_live)
    store = _store(builder, rows, tests, expiring)

    def passes(first_outcome: int) -> str:
        return ' AND '.join(map(builder.syntax.text, _lifted(builder, marked, markers, first_outcome)))

    own_columns = tuple(relation.columns)
    outcomes_now = [test.outcome(NOW) for test in tests]
    outcomes_before = [test.outcome(BEFORE) for test in tests]
    outcomes = Step((*own_columns, *outcomes_now, *outcomes_before))
    passes_now = passes(relation.width)
    passed_before = passes(relation.width + len(tests))
    change = f'(({passes_now}) IS TRUE)::BIGINT - (({passed_before}) IS TRUE)::BIGINT'

    arriving = Step(own_columns, passes_now).applied_to(outcomes.applied_to(store.new))
    crossing = outcomes.applied_to(_crossing(store, tests))
    moving = Step(own_columns, f'{change} <> 0').applied_to(crossing, f'w * ({change}) AS w')
    terms = (
        _checked(Term(arriving, frozenset({store.name})), rows, Step(own_columns)),
        Term(moving, frozenset({CLOCK}), is_costly=True),
    )
    only_adds = len(required) == len(marked) and all(test.only_begins for test in required)
    return _output(relation, terms, relation.append_only and only_adds)


def with_outcomes(
    builder: Builder, relation: Relation, trees: Any, is_wanted: Callable[[Tree], bool] = lambda _: True
) -> tuple[Relation, Any]:
    """Adds a boolean column b for each wanted marker in `trees`, and returns the trees with these columns instead.

        new(out) = new(R) with b(now) + crossing with b(now) - crossing with b(before)

    `SELECT k, ts < now() AS is_due FROM t` generates:

        T += SELECT k, ts, w FROM batch(t)
        result += SELECT k, ts < $now.clock, w FROM new(T)
        result += SELECT k, ts < $now.clock, w FROM crossing UNION ALL SELECT k, ts < $before.clock, -w FROM crossing
    """
    if not any(is_marker(node) and is_wanted(node) for node in walk(trees)):
        return relation, trees
    rows, markers, tests = _with_values(builder, relation, trees, is_wanted)
    store = _store(builder, rows, tests, ())
    present = Step((*relation.columns, *(test.outcome(NOW) for test in tests)))
    final = Step((*relation.columns, *(test.final_outcome for test in tests)))

    # A crossing row is emitted twice: it is retracted with its old outcomes, and inserted with its new ones.
    differs = ' OR '.join(f'{test.outcome(NOW)} <> {test.outcome(BEFORE)}' for test in tests)
    signed = f'SELECT *, unnest([-1, 1]) AS sign FROM ({_crossing(store, tests)}) WHERE {differs}'
    outcomes = [f'CASE WHEN sign > 0 THEN {test.outcome(NOW)} ELSE {test.outcome(BEFORE)} END' for test in tests]
    selected = commas(as_columns([*relation.columns, *outcomes]), 'w * sign AS w')
    moving = f'SELECT {selected} FROM ({signed})'
    terms = (
        _checked(Term(present.applied_to(store.new), frozenset({store.name})), rows, present),
        _checked(Term(moving, frozenset({CLOCK}), is_costly=True), rows, final),
    )
    labels = (*relation.labels, *(f'{label} by now()' for label in rows.labels[-len(tests) :]))
    output = replace(_output(relation, terms, append_only=False), labels=labels)
    return output, _lifted(builder, trees, markers, relation.width)


def check_no_marker(builder: Builder) -> None:
    """Raises SqlError if a marker has stayed in a place for which there is no rule."""
    queries = [statement.query for statement in builder.statements]
    for table in builder.inputs:
        queries += [query for _, query in table.inserts]
    if any(f'{MARKER}(' in query for query in queries):
        raise SqlError(
            'a comparison with the current time cannot be part of this join condition or correlated subquery. '
            "Filter the table first, as in LEFT JOIN (FROM payments WHERE ts > now() - INTERVAL '1 hour') p, "
            'or select the comparison as a column before the join.',
            near=CLOCK_WORDS,
        )


def _with_values(
    builder: Builder, relation: Relation, trees: Any, is_wanted: Callable[[Tree], bool]
) -> tuple[Relation, list[str], list[_Test]]:
    """The relation with a further column for each wanted marker, the text of each marker, and its test."""
    syntax = builder.syntax
    markers: dict[str, Tree] = {}  # by their text

    def note(node: Tree) -> Tree | None:
        """Returning a tree keeps `replaced` from looking for markers inside this one."""
        if is_marker(node) and is_wanted(node):
            return markers.setdefault(syntax.text(node), node)
        return None

    replaced(trees, note)
    # A compared value may contain markers itself.
    inner, values = with_outcomes(builder, relation, [arguments(marker)[0] for marker in markers.values()])
    tests = [ClockTest.of(marker) for marker in markers.values()]
    texts = [syntax.text(value) for value in values]
    # Both sides get one type now, so that a tick casts no stored value, and can skip most of them.
    both_sides = [f'coalesce({text}, {at_clock(test.bound, NOW)})' for text, test in zip(texts, tests)]
    types = builder.expression_types(inner, both_sides)
    casts = [f'CAST({text} AS {kind})' for text, kind in zip(texts, types)]
    labels = [builder.label(inner, value) for value in values]
    rows = inner.then(Step((*relation.columns, *casts)), [*relation.labels, *labels])
    stored_tests = [_Test(f'c{position}', test) for position, test in enumerate(tests, relation.width)]
    return rows, list(markers), stored_tests


def _lifted(builder: Builder, trees: Any, markers: Sequence[str], first: int) -> Any:
    """`trees` with the columns from `first` on in place of these markers."""

    def lift(node: Tree) -> Tree | None:
        text = builder.syntax.text(node) if is_marker(node) else ''
        return column(first + markers.index(text)) if text in markers else None

    return replaced(trees, lift)


def _store(builder: Builder, rows: Relation, tests: Sequence[_Test], expiring: Sequence[_Test]) -> Store:
    """Stores rows until all their outcomes are final, or until one of the `expiring` tests has failed for good."""
    builder.describe('clock', 'keeps each row until now() has passed it', (), 'bounded')
    are_all_final = ' AND '.join(test.is_final(BEFORE) for test in tests)
    have_expired = [test.is_final(BEFORE) for test in expiring]
    dead = ' OR '.join([are_all_final, *have_expired])
    return builder.store(rows, dead=f'({dead})')


def _crossing(store: Store, tests: Sequence[_Test]) -> str:
    is_crossing = ' OR '.join(test.is_crossing for test in tests)
    return store.merge(f'{store.old} AND ({is_crossing})')


def _checked(term: Term, stored: Relation, step: Step) -> Term:
    """Traces a term back to its table, if it has just one.

    Each batch is then checked, so a row that would fail a later expression becomes a dead letter on arrival.
    """
    origin, *others = stored.terms
    if others or origin.table is None:
        return term
    return replace(term, table=origin.table, steps=(*origin.steps, step))


def _output(relation: Relation, terms: tuple[Term, ...], append_only: bool) -> Relation:
    return replace(relation, terms=terms, append_only=append_only, is_static=False, is_constant=False, floors={})
