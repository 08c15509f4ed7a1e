"""Repeats a repair in the earlier versions that are finishing their windows, whose text is gone.

    earlier    count(*), max(price)::INT      becomes   count(*), ltrim(max(price), '$')::INT
    running    sum(n), max(price)::INT
    repaired   sum(n), ltrim(max(price), '$')::INT

1. An expression changes only if the running plan of its output has the same formula (`formulas.py`). The user vouches
   for the repair alone, so whatever the earlier edit has changed stays as it was.
2. A corrected filter applies to the SELECT that shares an expression with the one that has got it.
3. A SELECT stays as it is if the repair is ambiguous for it, or reads a column that it lacks.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._dataclass import replace
from ..duckdb.database import UTC
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, conjuncts
from ..plan import Plan
from .flat_statements import conjunction, expressions_of, is_projection, name_of, paths_in, substituted
from .formulas import Formulas, Projection
from .handover import Handover
from .signed_rows import Rows
from .store_graph import StoreGraph, Writer, output_store


def with_corrected_versions(running: Handover, repaired: Plan) -> Handover:
    graph = running.graph()
    writers = list(running.writers)
    guards = list(running.guards)
    with scratch_database(repaired.time_zone or UTC) as database:
        for version in running.versions:
            if running.has_given_up(version):
                continue
            repair = _Repair(Syntax(database), graph, StoreGraph.of(repaired), version.output)
            stores = {version.store, *graph.upstream(version.store)}
            corrected = [repair.applied_to(writer) if writer.store in stores else writer for writer in writers]
            if corrected == writers:  # the guards must keep rejecting the same rows
                continue
            writers = corrected
            guards = [repair.applied_to(guard) if guard.store in stores else guard for guard in guards]
    return replace(running, writers=writers, guards=guards)


class _Repair:
    """The projections on the way to one output, each with the SELECT that the repair makes of it."""

    def __init__(self, syntax: Syntax, running: StoreGraph, repaired: StoreGraph, output: int) -> None:
        self._syntax = syntax
        self._graph = running
        self._pairs: list[tuple[Projection, Tree]] = []
        self._known: dict[str, Rows] = {}
        known_after: dict[str, Rows] = {}
        for store in (output_store(output), *sorted(running.upstream(output_store(output)))):
            for old, new in zip(running.writers_to(store), repaired.writers_to(store)):
                before = Formulas(syntax, running, old, self._known).projections
                after = Formulas(syntax, repaired, new, known_after).projections
                if old.columns == new.columns and [*map(_outline, before)] == [*map(_outline, after)]:
                    self._pairs += zip(before, (projection.select for projection in after))

    def applied_to(self, writer: Writer) -> Writer:
        formulas = Formulas(self._syntax, self._graph, writer, self._known)
        is_changed = False
        for earlier in formulas.projections:
            if select := self._only_correction(formulas, earlier):
                _overwrite(earlier.select, select)
                is_changed = True
        return replace(writer, query=formulas.statement.text()) if is_changed else writer

    def _only_correction(self, formulas: Formulas, earlier: Projection) -> Tree | None:
        """None if there is none, or if the repair treats the same expression in several ways (3)."""
        computed = _computed(formulas, earlier)
        choices = {}
        untouched: set[str] = set()
        for before, after in self._pairs:
            if shared := computed & _computed(formulas, before):
                select = self._corrected(formulas, earlier, before, after)
                result = _formulas_of(formulas, select, earlier.scope)
                if result == _formulas_of(formulas, *earlier):
                    untouched.update(shared)
                else:
                    choices[result] = select
        if len(choices) != 1:
            return None
        ((result, select),) = choices.items()
        affected = computed.difference(result) or computed  # a new filter affects them all
        return None if affected & untouched else select

    def _corrected(self, formulas: Formulas, earlier: Projection, before: Projection, after: Tree) -> Tree:
        """The SELECT of `earlier`, with the changes that lead from `before` to `after`."""

        def by_formula(expressions: Sequence[Tree], scope: Rows = before.scope) -> dict[str, Tree]:
            return {formulas.of(expression, scope): expression for expression in expressions}

        columns = self._shared_columns(before.scope, earlier.scope)
        missing = {column.name for column in before.scope.columns if (column.name,) not in columns}
        corrections: dict[str, dict[str, Tree]] = {}
        for old, new in zip(before.select['select_list'], after['select_list']):
            corrections.setdefault(formulas.of(old, before.scope), {}).update(by_formula([new]))

        taken = []
        items = []
        for item in earlier.select['select_list']:
            formula = formulas.of(item, earlier.scope)
            found = corrections.get(formula, {})
            if len(found) == 1 and formula not in found:  # (1)
                (new,) = found.values()
                taken.append(new)
                items.append({**substituted(new, columns), 'alias': name_of(item)})
            else:
                items.append(item)

        tests = by_formula(conjuncts(earlier.select['where_clause']), earlier.scope)
        old_tests = by_formula(conjuncts(before.select['where_clause']))
        new_tests = by_formula(conjuncts(after['where_clause']))
        removed = old_tests.keys() - new_tests.keys()
        if is_projection(earlier.select) and removed <= tests.keys():  # (2)
            tests = {formula: test for formula, test in tests.items() if formula not in removed}
            added = {formula: test for formula, test in new_tests.items() if formula not in old_tests}
            taken += added.values()
            tests.update((formula, substituted(test, columns)) for formula, test in added.items())
        if any(len(path) > 1 or path[0] in missing for path in paths_in(taken)):  # (3)
            return earlier.select
        return {**earlier.select, 'select_list': items, 'where_clause': conjunction(self._syntax, [*tests.values()])}

    def _shared_columns(self, running: Rows, earlier: Rows) -> dict[tuple[str, ...], Tree]:
        """For the columns of `running`, a reference to the only one of `earlier` with that formula."""
        reference = self._syntax.expression('c0')
        shared: dict[tuple[str, ...], Tree] = {}
        for column in running.columns:
            names = [other.name for other in earlier.columns if other.value == column.value]
            if len(names) == 1:
                shared[(column.name,)] = {**reference, 'column_names': names}
        return shared


def _overwrite(select: Tree, corrected: Tree) -> None:
    """Changes the items in place, because those of an aggregate belong to its call."""
    select['where_clause'] = corrected['where_clause']
    for item, new in zip(select['select_list'], corrected['select_list']):
        if new is not item:
            item.clear()
            item.update(new)


def _outline(projection: Projection) -> list[object]:
    """If the outlines of two statements are equal, a name stands for the same column in both."""
    return [(name_of(item), paths_in(item)) for item in projection.select['select_list']]


def _computed(formulas: Formulas, projection: Projection) -> set[str]:
    """The formulas of its expressions, apart from constants and plain columns."""
    calls = [node for node in expressions_of(projection.select) if node['class'] != 'COLUMN_REF' and paths_in(node)]
    return {formulas.of(call, projection.scope) for call in calls}


def _formulas_of(formulas: Formulas, select: Tree, scope: Rows) -> tuple[str, ...]:
    return tuple(formulas.of(expression, scope) for expression in expressions_of(select))
