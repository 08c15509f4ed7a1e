"""Describes a plan by the views and outputs of its script, for `rainstorm state` and the web UI.

A plan has no names, so the query is compiled again. The notes of that run apply if it gives the same fingerprint.

DuckDB inlines a view that has one reader. A third run keeps all views apart, and an operator goes to an inlined view
if that is the only one in which the run has found such an operator. Otherwise it stays with the reader.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field

from ..duckdb.database import Database
from ..duckdb.python_calls import PythonFunction
from ..duckdb.syntax import Syntax, Tree, walk
from ..duckdb.text import commas, distinct_names
from ..plan import RESULT, Operator, Plan, Table
from ..script.script import output_name
from .compiler import NotedPlan, compile_with_notes
from .limits import deep_recursion
from .notes import StoreNote
from .references import Query, input_name
from .timed_views import TIMED_CTE


@dataclass(frozen=True)
class ShownStore:
    """The rows of the store `name` that meet `condition`. `key` and `finals` are as in `StoreNote`."""

    name: str
    title: str
    # The name of each column that is shown, by its position.
    columns: Mapping[int, str]
    key: Sequence[str] = ()
    finals: str = ''
    condition: str = 'true'


@dataclass(frozen=True)
class ShownOperator:
    name: str
    rule: str
    key: Sequence[str]
    stores: Sequence[ShownStore]
    # Among the operators of the plan. None if that is not known.
    position: int | None = None


@dataclass
class ShownView:
    """A view, an output or a table. `reads` has the views and tables that it names."""

    name: str
    kind: str
    text: str
    reads: list[str] = field(default_factory=list)
    operators: list[ShownOperator] = field(default_factory=list)
    # Why it stores nothing. Empty if it has a store.
    note: str = ''
    # Unlike names, ids are unique.
    id: str = ''
    read_ids: list[str] = field(default_factory=list)
    # Among the outputs, or among the tables.
    position: int = 0
    # The positions of those in the plan that do its work. None if that is not known.
    statements: list[int] | None = None


@deep_recursion()
def describe_views(
    sql: str,
    tables: Mapping[str, Table],
    functions: Sequence[PythonFunction],
    plan: Plan,
    outputs: Sequence[str],
    has_tables: bool = False,
) -> list[ShownView]:
    """The views, and then the outputs, which have the names in `outputs`. `plan` was compiled from the others.

    With `has_tables`, the tables follow. Otherwise the stores of each belong to its first reader.
    """
    noted = compile_with_notes(sql, tables, functions, plan)
    noted.plan.functions = plan.functions
    layout = _Layout(noted.query, outputs, has_tables)
    first = layout.views[output_name(0)]
    if noted.plan.fingerprint != plan.fingerprint:
        first.operators = _unnamed(plan)
        reason = f'an earlier release has planned it as part of {first.name}'
        return layout.explained(dict.fromkeys(layout.reads, reason))
    owners = [layout.owner(ctes) for ctes in noted.notes.owners]
    reasons = {}
    inlined: list[str] = []
    if plan.is_whole:
        reasons = dict.fromkeys(layout.reads, f'it is computed as part of {first.name}')
    elif inlined := [one for one in layout.reads if one not in noted.notes.results]:
        apart = compile_with_notes(sql, tables, functions, plan, keeps_views=True)
        hosts = {one: layout.host(one, inlined) for one in layout.reads}
        found = [(layout.owner(ctes), one) for ctes, one in zip(apart.notes.owners, apart.plan.operators)]
        owners = [
            _inlined_owner(operator, [one for one in found if hosts[one[0]] == owner]) or owner
            for owner, operator in zip(owners, plan.operators)
        ]
        stateful = inlined if apart.plan.is_whole else {key for key, one in found if not _is_table(one)}
        reasons = {one: f'it is inlined into {layout.views[hosts[one]].name}' for one in inlined if one in stateful}
    views = []  # of each operator
    for position, (owner, operator, stores) in enumerate(zip(owners, plan.operators, _stores_by_operator(noted))):
        table = operator.name.removeprefix('table ')
        view = layout.keeper_of(table) if _is_table(operator) else layout.views[owner]
        views.append(view)
        if operator.name != 'select':
            view.operators.append(ShownOperator(operator.name, operator.rule, operator.key, stores, position))
    _assign_statements(noted, layout, views, inlined)
    for number in range(len(outputs) if plan.order else 0):
        layout.views[output_name(number)].operators.append(_sorting(plan, number))
    return layout.explained(reasons)


@deep_recursion()
def uncompiled_views(sql: str, outputs: Sequence[str], has_tables: bool = False) -> list[ShownView]:
    """For a query that has no plan yet."""
    with closing(Database()) as database:
        layout = _Layout(Query(Syntax(database), sql), outputs, has_tables)
    return layout.explained(dict.fromkeys(layout.reads, 'the query is waiting for the first rows of its tables'))


class _Layout:
    """The definitions of a script, by the names of their CTEs. `reads` has only those that are used."""

    def __init__(self, query: Query, outputs: Sequence[str], has_tables: bool) -> None:
        names = {output_name(n): name for n, name in enumerate(outputs)}
        texts = query.script.texts
        self.views = {key: ShownView(key, 'view', text, id=key) for key, text in texts.items() if key not in names}
        for position, (key, name) in enumerate(names.items()):
            self.views[key] = ShownView(name, 'output', texts[key], id=key, position=position)
        ctes = query.node['cte_map']['map']
        trees: dict[str, Tree] = {one['key']: one for one in ctes if one['key'] in self.views}
        timed = {one['key']: one['value']['query_node']['from_table'] for one in ctes if TIMED_CTE in one['key']}
        timed = {key: table['table_name'] for key, table in timed.items() if table['table_name'] in trees}
        own = [one for one in ctes if one['key'] not in self.views and one['key'] not in timed]
        trees.setdefault(output_name(0), {**query.node, 'cte_map': {'map': own}})
        self._tables = {input_name(n): name for n, name in enumerate(query.references)}
        known = {one.lower(): one for one in (*trees, *self._tables)} | timed
        self.reads: dict[str, list[str]] = {}
        for key, tree in trees.items():
            named = (one['table_name'].lower() for one in walk(tree) if one.get('type') == 'BASE_TABLE')
            self.reads[key] = list(dict.fromkeys(known[one] for one in named if one in known))
            self.views[key].reads = [self._tables.get(one, one) for one in self.reads[key]]
            self.views[key].read_ids = [read for read in self.reads[key] if read != key]
        if has_tables:
            for position, (key, name) in enumerate(self._tables.items()):
                self.views[key] = ShownView(name, 'table', '', id=key, position=position)

    def owner(self, ctes: Sequence[str]) -> str:
        return ctes[0] if ctes and ctes[0] in self.reads else output_name(0)

    def host(self, key: str, inlined: Sequence[str]) -> str:
        """The view or output that computes the rows of one."""
        readers = [one for one, read in self.reads.items() if key in read and one != key]
        return self.host(readers[-1], inlined) if key in inlined and readers else key

    def keeper_of(self, table: str) -> ShownView:
        """The table itself if it is listed, and otherwise its first reader."""
        (name,) = (key for key, one in self._tables.items() if one == table)
        if name in self.views:
            return self.views[name]
        return self.views[next((key for key, read in self.reads.items() if name in read), output_name(0))]

    def explained(self, reasons: Mapping[str, str]) -> list[ShownView]:
        for key, view in self.views.items():
            if view.kind == 'table':
                view.note = '' if view.operators else 'its rows go straight to its readers'
            elif key not in self.reads:
                view.note = 'no output reads it'
            elif not any(one.stores for one in view.operators):
                passed = f'it only filters or converts the rows of {commas(view.reads)}' if view.reads else ''
                view.note = reasons.get(key) or (not view.operators and passed) or 'it needs no earlier rows'
        return list(self.views.values())


def _is_table(operator: Operator) -> bool:
    return operator.name.startswith('table ')


def _inlined_owner(operator: Operator, candidates: Sequence[tuple[str, Operator]]) -> str | None:
    """The sides of a join may have been swapped, which changes the label of its key."""
    alike = [(owner, one.key) for owner, one in candidates if one.name == operator.name]
    owners = {owner for owner, key in alike if key == operator.key} or {owner for owner, _ in alike}
    return owners.pop() if len(owners) == 1 else None


def _assign_statements(noted: NotedPlan, layout: _Layout, views: Sequence[ShownView], inlined: Sequence[str]) -> None:
    """A statement belongs to the operator whose store it fills. `views` has the view of each operator.

    An operator without a store for its output runs in the statement that reads it. If that adds results from the stores
    of an inlined view alone, it is the view's work.
    """
    plan = noted.plan
    owners = {name: views[number] for name, number in _operator_numbers(noted).items()}
    for view in layout.views.values():
        view.statements = []
    for position, statement in enumerate(plan.statements):
        sources = {owners[cause].id for cause in statement.causes if cause in owners}
        if statement.store != RESULT:
            owner = owners[statement.store]
        elif len(sources) == 1 and sources.issubset(inlined):
            owner = layout.views[sources.pop()]
        else:
            owner = layout.views[output_name(_output_number(plan, statement.query))]
        assert owner.statements is not None
        owner.statements.append(position)


def _output_number(plan: Plan, query: str) -> int:
    """The output to which a statement adds results. Its number is the last column (`outputs.py`)."""
    tag = re.search(rf'\b(\d+)::INTEGER AS c{len(plan.stores[-1].types) - 1}\b', query) if plan.outputs else None
    return int(tag[1]) if tag else 0


def _pending_stores(plan: Plan) -> set[str]:
    """Those that keep the changes of a table until the next flush."""
    return {store for table in plan.inputs if table.changing for store, _ in table.inserts}


def _operator_numbers(noted: NotedPlan) -> dict[str, int]:
    """By store. A table stores its changes before it is described."""
    pending = _pending_stores(noted.plan)
    return {name: note.operator + (name in pending) for name, note in noted.notes.stores.items() if name != RESULT}


def _stores_by_operator(noted: NotedPlan) -> list[list[ShownStore]]:
    plan, name_of = noted.plan, noted.notes.naming(noted.columns)
    pending = _pending_stores(plan)
    names: list[list[str]] = [[] for _ in plan.operators]
    for name, number in _operator_numbers(noted).items():
        if name not in noted.scratch:
            names[number].append(name)

    def shown(name: str, operator: Operator, siblings: list[str]) -> ShownStore:
        note = noted.notes.stores[name]
        inputs = [one for one in siblings if not noted.notes.stores[one].is_output]
        if _is_table(operator):
            title = 'pending changes' if name in pending else 'current rows'
        elif note.is_output or note.finals:
            title = 'results' if note.is_output else 'groups'
        else:
            title = f'{("left", "right")[inputs.index(name)]} rows' if len(inputs) == 2 else 'rows'
        columns = _columns(note, name_of, name in pending)
        return ShownStore(name, note.title or title, columns, note.key, note.finals, note.condition)

    return [[shown(name, operator, own) for name in own] for operator, own in zip(plan.operators, names)]


def _columns(note: StoreNote, name_of: Callable[[str], str], has_position: bool) -> dict[int, str]:
    labels = note.labels[:-1] if has_position else note.labels
    names = {n: name_of(one) or '(hidden)' for n, one in enumerate(labels) if n not in note.repeated}
    return dict(zip(names, distinct_names(names.values())))


def _sorting(plan: Plan, number: int) -> ShownOperator:
    if plan.outputs:
        output, tag = plan.outputs[number], len(plan.stores[-1].types) - 1
        store = ShownStore(RESULT, 'results', dict(zip(output.positions, output.names)), condition=f'c{tag} = {number}')
    else:
        store = ShownStore(RESULT, 'results', dict(enumerate(plan.columns)))
    return ShownOperator('order by', 'keeps the results until the input has ended', (), [store])


def _unnamed(plan: Plan) -> list[ShownOperator]:
    stores = [ShownStore(one.name, one.name, {n: f'c{n}' for n in range(len(one.types))}) for one in plan.stores[:-1]]
    described = [ShownOperator(one.name, one.rule, one.key, ()) for one in plan.operators]
    return [*described, ShownOperator('all operators', 'planned by an earlier release', (), stores)]
