"""Gives each store and output a signature, which is equal in two plans only if it gets the same rows in both.

A *store* is a table of a query's state, and its *writers* are the statements that fill it. After an edit, a store keeps
its rows if the old plan has one with the same signature, which is a hash of what its writers compute.

The text of a statement changes when another output reads a further column or gets another filter, because the outputs
are planned together. So a column is identified by how it is computed from the tables, and rows by their conditions:

    SELECT c1 AS c0, w FROM (SELECT c0, c1, w FROM batch(t) WHERE c1 > 5 OR c0 = 'a') WHERE c1 > 5
    SELECT c0, w FROM batch(t) WHERE c0 > 5

These are equal if c1 in the first and c0 in the second are the same column of t. Whatever is not understood counts with
its whole syntax tree. A doubt therefore makes two stores differ, which at worst refuses an edit.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from ..._dataclass import dataclass, replace
from ..duckdb.functions import AGGREGATES
from ..duckdb.syntax import Syntax, Tree, conjuncts, function_name, walk
from ..duckdb.text import columns, identifier, with_retractions
from ..plan import Plan
from .store_graph import Session, StoreGraph, Writer, output_store

# Stands for the columns whose names are unknown.
_OTHERS = '*'
_IGNORED_MEMBERS = ('query_location', 'query_location_length', 'alias')
_GROUPING_CLAUSES = ('group_expressions', 'group_sets', 'having', 'qualify', 'modifiers', 'sample')
_UNNESTING = ('unnest', 'unlist')

# An OR of ANDs of signatures.
Condition = frozenset[frozenset[str]]


def digest(*parts: Any) -> str:
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:32]


class Column(NamedTuple):
    """A column in scope, as `table.name`. `value` is the signature of how it is computed."""

    table: str
    name: str
    value: str


@dataclass(frozen=True)
class Rows:
    """What a query gives: the rows with the signature `source` that meet all `conditions`."""

    source: str
    columns: tuple[Column, ...]
    conditions: frozenset[Condition] = frozenset()

    @staticmethod
    def opaque(source: str, names: Sequence[str] = (_OTHERS,)) -> Rows:
        """Rows that are known only as a whole, so that each column is identified by its position."""
        return Rows(source, tuple(Column('', name, digest(source, place)) for place, name in enumerate(names)))

    @property
    def selection(self) -> str:
        """The signature of which rows there are, whatever their columns.

        DuckDB filters a view by the OR of its readers' conditions, so an OR that the other conditions imply does not
        count.
        """
        certain: set[str] = set()  # the tests that every row has passed
        for condition in self.conditions:
            if len(condition) == 1:
                certain.update(*condition)
        open_choices = []
        for condition in self.conditions:
            is_implied = any(tests <= certain for tests in condition)
            if not is_implied:
                open_choices.append(sorted(map(sorted, condition)))
        return digest(self.source, sorted(certain), sorted(open_choices))

    @property
    def whole(self) -> str:
        """The signature of the rows and all their columns."""
        return digest(self.selection, [(column.name, column.value) for column in self.columns])

    def value(self, *path: str) -> str:
        """The signature of a reference such as `t.c0.field` or `c0.field`."""
        for column in self.columns:
            if (column.table, column.name) == path[:2]:
                return digest(column.value, path[2:]) if path[2:] else column.value
        for column in self.columns:
            if column.name == path[0]:
                return digest(column.value, path[1:]) if path[1:] else column.value
        if path[0].startswith('$'):  # a parameter depends on no column
            return digest(path, [])
        return digest(path, [column.value for column in self.columns if column.name == _OTHERS])


_NO_COLUMNS = Rows('', ())


class Signatures:
    """Besides its columns c0, c1, ..., a store has the hash `h` of its key, the weight `w`, and the `step` of a row."""

    def __init__(self, syntax: Syntax, plan: Plan, graph: StoreGraph) -> None:
        self._syntax = syntax
        self._plan = plan
        self._graph = graph
        self._trees: dict[str, Tree] = {}
        self._written: dict[str, list[Rows]] = {}  # the results of `_writes`, by store
        # The same for a store in a cycle, by the path to it, and with the `_cycle_start` that it has caused.
        self._written_in_cycle: dict[tuple[str, ...], tuple[list[Rows], int]] = {}
        self._path: list[str] = []  # the stack of stores whose writers are being read
        self._cycle_start = 0  # the lowest index in that stack to which a writer has referred back
        self._netting = self._value(syntax.expression('sum(w) <> 0'), _NO_COLUMNS)

    def of_store(self, store: str) -> str:
        layout = self._graph.stores[store]
        return digest(layout.types, layout.merge, layout.dead, [rows.whole for rows in self._writes(store)])

    def of_output(self, number: int) -> str:
        described = self._plan.each_output()[number]
        positions = self._plan.outputs[number].positions if self._plan.outputs else range(len(described.columns))
        shown = [f'c{position}' for position, _ in zip(positions, described.columns)]
        written = []
        for rows in self._writes(output_store(number)):
            values = [rows.value(name) for name in (*shown, 'w')]
            written.append([rows.selection, *values])
        return digest(list(described.columns.items()), written)

    def of_session(self, session: Session) -> str:
        """Equal if the sessions have the same bounds, whatever else is stored about their rows."""
        inputs = self._writes(session.held)
        if not self._graph.is_transient(session.held):
            inputs = inputs[:-1]  # the last writer frees the rows
        return digest(session.gap, [(rows.selection, rows.value('h'), rows.value(session.time)) for rows in inputs])

    def of_event_time(self, table: int) -> str:
        spec = self._plan.inputs[table]
        if spec.computed_time is None:
            return digest(None if spec.time is None else list(spec.columns.items())[spec.time])
        query = spec.computed_time.query.replace('\0batch\0', f'\0batch{table}\0')
        return self._query(self._tree(query)).whole

    def _tree(self, query: str) -> Tree:
        """Parses a statement. Each parameter becomes a name that begins with $."""
        if query not in self._trees:
            # A parameter's name stands between two NUL characters, so every second part is one.
            parts = with_retractions(query, are_possible=True).split('\0')
            parts[1::2] = [identifier(f'${name}') for name in parts[1::2]]
            self._trees[query] = self._syntax.parse(''.join(parts))
        return self._trees[query]

    def _writes(self, store: str) -> list[Rows]:
        """The rows that each writer adds to a store.

        Stores can read each other in a cycle. The result then depends on where the cycle was entered, so it is cached
        by the whole path.
        """
        if store in self._written:
            return self._written[store]
        depth = len(self._path)
        outer_start = self._cycle_start
        path = (*self._path, store)
        if path in self._written_in_cycle:
            written, start = self._written_in_cycle[path]
            self._cycle_start = min(outer_start, start)
            return written
        self._path.append(store)
        self._cycle_start = depth + 1
        written = [self._query(self._tree(writer.query)) for writer in self._graph.writers_to(store)]
        self._path.pop()
        others = self._graph.upstream(store) - {store}
        is_in_cycle = any(store in self._graph.upstream(other) for other in others)
        if not is_in_cycle and self._cycle_start >= depth:
            self._written[store] = written
        else:
            self._written_in_cycle[path] = written, self._cycle_start
        self._cycle_start = min(outer_start, self._cycle_start)
        return written

    def _store(self, store: str) -> Rows:
        """The rows that a reader of a store gets."""
        layout = self._graph.stores[store]
        writers = self._graph.writers_to(store)
        names = ['h', *columns(len(layout.types)), 'w', 'step']
        tables = self._graph.tables(store)
        # A looked-up file can be sent again, so its readers do not depend on which other columns were stored.
        is_reloaded = bool(tables) and all(self._plan.inputs[table].is_versioned for table in tables)
        if is_reloaded and self._holds_version(store, writers):
            *shown, _ = self._batch(min(tables)).columns
            return Rows(digest('version', min(tables)), (*shown, Column('', 'w', 'w'), Column('', 'step', 'step')))
        if store in self._path:  # a cycle, which is identified by its length
            self._cycle_start = min(self._cycle_start, self._path.index(store))
            return Rows.opaque(digest('cycle', len(self._path) - self._path.index(store)), names)
        # A store that only passes rows on is transparent, so adding or removing one changes no signature.
        only_passes = self._graph.is_transient(store) or (is_reloaded and layout.dead is None)
        if only_passes and len(writers) == 1 and store not in writers[0].reads:
            (rows,) = self._writes(store)
            passed = [column._replace(name=name) for column, name in zip(rows.columns, names)]
            return replace(rows, columns=(*passed, Column('', 'step', 'step')))
        return Rows.opaque(self.of_store(store), names)

    @staticmethod
    def _holds_version(store: str, writers: Sequence[Writer]) -> bool:
        """Whether it has the current version of a looked-up file, which its writer replaces at each `cut`."""
        return any(store in writer.reads and '\0cut' in writer.query for writer in writers)

    def _batch(self, table: int) -> Rows:
        """The rows of an input. A column is identified by its name and type, and not by its position."""
        spec = self._plan.inputs[table]
        names = list(spec.columns)
        key = [names[position] for position in spec.key] if spec.changing else []
        source = digest(spec.name, key, spec.changing, spec.has_null_keys, bool(spec.other_changes))
        typed = [Column('', f'c{place}', digest(source, *item)) for place, item in enumerate(spec.columns.items())]
        return Rows(source, (*typed, Column('', _OTHERS, source)))

    def _query(self, node: Tree) -> Rows:
        if node['cte_map']['map'] or node['type'] not in ('SELECT_NODE', 'SET_OPERATION_NODE'):
            return Rows.opaque(self._literally(node))
        if node['type'] == 'SELECT_NODE':
            return self._select(node)
        parts = [self._query(child) for child in node['children']]
        source = digest(self._literally({**node, 'children': []}), [part.whole for part in parts])
        return Rows.opaque(source, [column.name for column in parts[0].columns])

    def _select(self, node: Tree) -> Rows:
        rows = self._table(node['from_table'], _NO_COLUMNS)
        tests = [self._condition(test, rows) for test in conjuncts(node['where_clause'])]
        rows = replace(rows, conditions=rows.conditions.union(tests))
        selected = []
        for item in node['select_list']:
            selected += self._selected(item, rows)
        if self._only_nets(node):
            kept = [Column('', column.name, rows.value(column.name)) for column in selected]
            return replace(rows, columns=tuple(kept))
        if not _changes_rows(node):
            return replace(rows, columns=tuple(selected))
        clauses = [node[name] for name in (*_GROUPING_CLAUSES, 'aggregate_handling')]
        source = digest(rows.selection, selected, self._value(clauses, rows))
        return Rows.opaque(source, [column.name for column in selected])

    def _only_nets(self, node: Tree) -> bool:
        """Whether a SELECT only merges equal rows (`text.consolidated`), which does not change what they mean."""
        *kept, weight = node['select_list']
        if not node['having'] or self._value(node['having'], _NO_COLUMNS) != self._netting:
            return False
        return weight['alias'] == 'w' and all(item['class'] == 'COLUMN_REF' and not item['alias'] for item in kept)

    def _condition(self, test: Tree, rows: Rows) -> Condition:
        choices = test['children'] if test['type'] == 'CONJUNCTION_OR' else [test]
        alternatives = set()
        for choice in choices:
            tests = frozenset(self._value(part, rows) for part in conjuncts(choice))
            alternatives.add(tests)
        return frozenset(alternatives)

    def _selected(self, item: Tree, rows: Rows) -> list[Column]:
        """The columns that one item of a select list gives."""
        if item['class'] != 'STAR':
            name = item['alias'] or item.get('column_names', [''])[-1]
            return [Column('', name, self._value(item, rows))]
        if any(item[name] for name in ('relation_name', 'columns', 'qualified_exclude_list', 'rename_list')):
            return [Column('', _OTHERS, digest(self._literally(item), rows.whole))]
        replacements = {entry['key']: self._value(entry['value'], rows) for entry in item['replace_list']}
        found = []
        for _, name, value in rows.columns:
            if name == _OTHERS and (replacements or item['exclude_list']):
                value = digest(value, replacements, item['exclude_list'])
            if name not in item['exclude_list']:
                found.append(Column('', name, replacements.get(name, value)))
        return found

    def _table(self, table: Tree, outer: Rows) -> Rows:
        """The rows of an item of a FROM clause. `outer` has the columns that a lateral function may read."""
        if table['type'] == 'JOIN':
            return self._join(table)
        if table['type'] == 'SUBQUERY' and not table['sample']:
            rows = self._query(table['subquery']['node'])
        elif table['type'] == 'BASE_TABLE' and not table['sample']:
            rows = self._named(table['table_name'])
        else:
            rows = Rows.opaque(self._value({**table, 'column_name_alias': []}, outer))
        aliases = table.get('column_name_alias', [])
        renames_unknown_columns = any(column.name == _OTHERS for column in rows.columns[: len(aliases)])
        if renames_unknown_columns:
            rows = Rows.opaque(rows.whole, [*aliases, _OTHERS])
        renamed = []
        for position, column in enumerate(rows.columns):
            name = aliases[position] if position < len(aliases) else column.name
            renamed.append(Column(table['alias'], name, column.value))
        return replace(rows, columns=tuple(renamed))

    def _named(self, name: str) -> Rows:
        if name.startswith('$batch'):
            return self._batch(int(name.removeprefix('$batch')))
        return self._store(name) if name in self._graph.stores else Rows.opaque(name)

    def _join(self, table: Tree) -> Rows:
        """The rows of a join. Left columns keep their signatures, and right ones depend on both sides."""
        kind = table['join_type']
        left = self._table(table['left'], _NO_COLUMNS)
        if kind == 'SEMI' and table['using_columns'] == ['h']:  # `text.with_keys_of` only saves work
            return left
        right = self._table(table['right'], left)
        if table['using_columns']:
            return Rows.opaque(digest(kind, table['ref_type'], table['using_columns'], left.whole, right.whole))
        if kind not in ('INNER', 'LEFT', 'SEMI', 'ANTI'):  # only these allow a filter before or after the join
            left = Rows(left.selection, left.columns)
        sides = digest(left.source, right.selection)
        added = [column._replace(value=digest(sides, column.value)) for column in right.columns]
        both = replace(left, columns=(*left.columns, *added))
        source = digest(sides, kind, table['ref_type'], self._value(table['condition'], both))
        return replace(left if kind in ('SEMI', 'ANTI') else both, source=source)

    def _value(self, tree: Any, rows: Rows) -> str:
        """The signature of an expression over `rows`, whatever names it uses for their columns."""
        if isinstance(tree, list):
            return digest([self._value(item, rows) for item in tree])
        if not isinstance(tree, dict):
            return digest(tree)
        if tree.get('class') == 'COLUMN_REF':
            return rows.value(*tree['column_names'])
        if tree.get('class') in ('SUBQUERY', 'STAR', 'POSITIONAL_REFERENCE') or 'cte_map' in tree:
            return digest(self._literally(tree), rows.whole)
        members = {name: self._value(member, rows) for name, member in tree.items() if name not in _IGNORED_MEMBERS}
        return digest(members, self._code_of(tree))

    def _literally(self, tree: Any) -> str:
        """The signature of a tree that is not understood. Only its tables are resolved."""
        if isinstance(tree, list):
            return digest([self._literally(item) for item in tree])
        if not isinstance(tree, dict):
            return digest(tree)
        if tree.get('type') == 'BASE_TABLE':
            return digest(self._named(tree['table_name']).whole, tree['alias'], tree['column_name_alias'])
        members = {name: self._literally(member) for name, member in tree.items() if 'query_location' not in name}
        return digest(members, self._code_of(tree))

    def _code_of(self, call: Tree) -> str | None:
        """The digest of a Python function."""
        called = function_name(call)
        for name, code in self._plan.functions.items():
            if name.lower() == called:
                return code
        return None


def _changes_rows(select: Tree) -> bool:
    """Whether a SELECT does more than filter and project. The `copy` of `text.expanded` only spells out a weight."""
    if any(select[name] for name in _GROUPING_CLAUSES) or select['aggregate_handling'] != 'STANDARD_HANDLING':
        return True
    items = [item for item in select['select_list'] if item['alias'] != 'copy']
    for node in walk(items):
        name = function_name(node)
        if node.get('class') == 'WINDOW' or name in AGGREGATES or name in _UNNESTING:
            return True
    return False
