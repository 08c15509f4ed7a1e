"""Aggregates the rows of a session while it is open, so that it keeps partial results instead of rows.

The bounds of a session are known only once it has closed. So each filter, group and argument is either *early*, if it
reads no bound, or *late*, if it reads only the bounds and the key. Early ones are computed for each row, and stored
with the *extents* X of `extents.py`, which are the time spans of the open sessions. Late ones are computed when a
session closes, and complete its partial results P. ../README.md defines the rest of the notation.

    new(X) = extents(partial(new(R))) - closed
    new(P) = late(closed)

`SELECT k, window_end, sum(v) FROM session(e, ts, '1m', key := k) WHERE v > 0 GROUP BY ALL` generates:

    E += SELECT k, ts, v > 0 AS passes, CASE WHEN v > 0 THEN v END AS v FROM batch(e)
    X += SELECT k, passes, sum(v), count(v), min(ts), max(ts), sum(w) FROM new(E) GROUP BY k, passes, time_bucket(...)
    P += SELECT k, last, sum, count, -w FROM new(X) WHERE w < 0 AND passes

A row that fails the filter still extends its session. The rows of E die in their flush.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ..duckdb.syntax import Syntax, Tree, arguments, column, columns_in, conjuncts, function_name, substituted
from ..duckdb.text import columns, commas
from ..plan import TIME
from ..script.window_bounds import END, START
from .builder import Builder
from .extents import Contents, store_extents
from .partials import Partials, operand_of
from .picks import BY_POSITION, pick_of
from .relation import Relation, Sessions, Step, Term
from .sessions import RULE, closed_sessions


@dataclass(frozen=True)
class SessionPartials:
    # The groups of the aggregate, followed by the columns of `split`.
    partials: Relation
    split: Partials
    # For each call, the expression that computes it from those columns.
    finals: Sequence[str]


def session_partials(
    builder: Builder, stand_in: Relation, groups: list[Tree], calls: list[Tree]
) -> SessionPartials | None:
    """Builds the sessions for an aggregate, in place of the `stand_in` that `sessions.py` has given it.

    Returns None, and builds nothing, if the aggregate needs the rows.
    """
    (term,) = stand_in.terms
    assert term.sessions is not None
    rule = _Rule(builder, term.sessions)
    conditions, sources = _inlined(builder.syntax, term.steps, term.sessions.rows.width + 2)
    has_one_session = bool(builder.project(stand_in, groups).complete)
    kinds = builder.expression_types(stand_in, [builder.syntax.text(call) for call in calls])
    groups, calls = substituted([groups, calls], lambda position: sources[position])
    if not all(map(rule.is_early_or_late, [*conditions, *groups])):
        return None
    rule.filter(conditions)
    finals = []
    for call, kind in zip(calls, kinds):
        final = rule.early_final(call) if rule.is_early(call) else rule.late_final(call, has_one_session)
        if final is None:
            return None
        finals.append(f'({final})::{kind}')
    return SessionPartials(rule.build(groups), rule.split, finals)


def _inlined(syntax: Syntax, steps: Sequence[Step], width: int) -> tuple[list[Tree], list[Tree]]:
    """Collapses filters and projections into their conditions and final columns, as expressions of their input."""
    conditions: list[Tree] = []
    sources = [column(position) for position in range(width)]
    for step in steps:
        node = syntax.parse(step.applied_to('SELECT 1'))
        selected, condition = substituted([node['select_list'][:-1], node['where_clause']], sources.__getitem__)
        conditions += conjuncts(condition)
        sources = [{**expression, 'alias': ''} for expression in selected]
    return conditions, sources


class _Rule:
    """Collects the filters and calls, and then builds the stores.

    The expressions that it takes read the columns of the sessions' input, followed by the start and the end.
    """

    def __init__(self, builder: Builder, spec: Sessions) -> None:
        self._builder = builder
        self._spec = spec
        self._text = builder.syntax.text
        self._bounds = [spec.rows.width, spec.rows.width + 1]
        self.split = Partials(append_only=True)
        # The expression of each column of E.
        self._held = [*spec.key_names, f'c{spec.time}']
        self._passes = ''  # the early conditions
        self._late_conditions: list[Tree] = []
        self._late_values: dict[str, Tree] = {}  # by their names in `split.values`

    def is_early(self, expression: Tree) -> bool:
        return set(columns_in(expression)).isdisjoint(self._bounds)

    def _is_late(self, expression: Tree) -> bool:
        return set(columns_in(expression)) <= {*self._spec.key, *self._bounds}

    def is_early_or_late(self, expression: Tree) -> bool:
        return self.is_early(expression) or self._is_late(expression)

    def filter(self, conditions: Sequence[Tree]) -> None:
        for condition in conditions:
            if self.is_early(condition):
                self._passes = self._guarded(self._text(condition))
            else:
                self._late_conditions.append(condition)

    def _guarded(self, expression: str) -> str:
        """Evaluates an expression only for the rows that pass the filters, because it may fail for the others."""
        return f'CASE WHEN {self._passes} THEN {expression} END' if self._passes else expression

    def _hold(self, expression: str) -> str:
        """Adds an expression to the columns of E, unless it is there, and returns its column."""
        if expression not in self._held:
            self._held.append(expression)
        return f'c{self._held.index(expression)}'

    def early_final(self, call: Tree) -> str | None:
        """The final expression for a call that reads no bound, or None if it has no partial results."""
        builder = self._builder
        pick = pick_of(builder.syntax, call) if builder.allows_final_rows else None
        unguarded = pick.operands if pick else operand_of(builder.syntax, call)
        operands = [self._guarded(operand) for operand in unguarded]
        if not operands:
            return None
        names = [self._hold(operand) for operand in operands]
        if pick:
            return self.split.picked(pick, names)
        (kind,) = builder.expression_types(self._spec.rows, operands)
        return self.split.final(call, names[0], kind)

    def late_final(self, call: Tree, has_one_session: bool) -> str | None:
        """The same for a call such as `max(window_end)`. It must not depend on how many rows have each value."""
        name = function_name(call)
        if has_one_session and name in BY_POSITION:
            name = 'min'  # all rows of the group agree
        if name not in ('min', 'max') or call['filter'] or call['export_state'] or len(arguments(call)) != 1:
            return None
        (argument,) = arguments(call)
        if not self._is_late(argument):
            return None
        value = f'late{len(self._late_values)}'
        self._late_values[value] = argument
        return f'{name}({self.split.value(value)})'

    def build(self, groups: Sequence[Tree]) -> Relation:
        """Adds the operator, and returns the partial results of the sessions that close."""
        spec = self._spec
        stored: list[str] = []  # the columns of E by which X is grouped

        def early(name: str) -> Tree:
            """Groups X by a column of E, and returns the column that has it in X."""
            if name not in stored:
                stored.append(name)
            return column(len(spec.key) + stored.index(name))

        conditions = [early(self._hold(self._passes))] if self._passes else []
        by: list[
            Tree | None
        ] = []  # A late group is None for now, because the positions of the bounds are not known yet.
        for group in groups:
            if self._is_late(group):
                by.append(None)
            else:
                name = self._hold(self._guarded(self._text(group)))
                by.append(early(name))
        for value in self.split.values:
            by.append(None if value in self._late_values else early(value))
        closed = self._closed(stored)

        # In `closed`, the key comes first and the bounds come last.
        positions = {position: place for place, position in enumerate(spec.key)}
        positions.update(zip(self._bounds, (closed.width - 2, closed.width - 1)))
        written = [*groups, *map(self._late_values.get, self.split.values)]

        def late(expression: Tree | None) -> Tree:
            moved: Tree = substituted(expression, lambda position: column(positions[position]))
            return moved

        for condition in [*conditions, *map(late, self._late_conditions)]:
            closed = self._builder.filter(closed, condition)
        selected = [known or late(expression) for known, expression in zip(by, written)]
        partials = range(len(spec.key) + len(stored), closed.width - 2)
        return self._builder.project(closed, [*selected, *map(column, partials)])

    def _closed(self, groups: Sequence[str]) -> Relation:
        """The extents that close, with the number of their rows as the weight."""
        builder = self._builder
        spec = self._spec
        key = range(len(spec.key))
        shown = [spec.rows.labels[position] for position in spec.key]
        state = 'distinct values of open sessions' if self.split.is_unlimited else 'bounded'
        builder.describe('session', f'keeps partial results, and {RULE}', shown, state)
        rows = Sessions(spec.rows.then(Step(tuple(self._held))), key, len(key), spec.gap)
        held = builder.store(rows.rows, rows.key_names, dead='true')
        extents = store_extents(builder, rows, held, Contents(groups, self.split))

        hidden = [''] * (len(groups) + len(self.split.partials))
        labels = [*shown, *hidden, START, END]
        query = f'SELECT {commas(columns(len(labels)), "-w AS w")} FROM ({extents.new} AND w < 0)'
        # It gets a store of its own, in which an edit can filter the sessions.
        term = Term(query, frozenset({TIME, held.name}), is_costly=True)
        output = closed_sessions(rows, term, labels, key)
        output = builder.keyed([(rows.rows, rows.key_names)], output, [frozenset({position}) for position in key])
        return builder.shared(output)
