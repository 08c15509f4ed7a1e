"""Reads a FROM clause of the optimized plan for `reader.py`: tables, subqueries, constant rows and joins.

Each item gives its rows and its *scope*, which has the names of their columns. Unused columns are dropped at once, so
that no join stores them. In `SELECT t.v FROM t JOIN u ON t.k = u.k`, the scope of `u` has only `u.k`.

`shows_order` means that the result depends on the order of the rows, as with `first(v)`. The rows then carry
*tiebreakers*: hidden columns, such as the position in the input, that make this order repeatable (`ties.py`).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from itertools import count
from typing import NamedTuple

from ..._dataclass import replace
from ..duckdb.errors import UnreadablePlan
from ..duckdb.syntax import Tree, walk
from ..duckdb.text import as_columns, columns, commas, identifier
from ..plan import Input
from ..script.lookups import is_lookup
from .builder import Builder
from .clock_pins import is_pin
from .join_base import MARKER, Join
from .join_order import Side, is_inner, is_lateral, join_chain
from .joins import join
from .lookups import Lookups
from .relation import Relation, Step
from .scopes import Name, Scope, resolved, scope_of
from .sorted_rows import Sorted
from .sources import numbered

# In a join, the name of a tiebreaker begins with this, and the rest sorts by precedence.
_TIEBREAKER = '\0'


class NamedRows(NamedTuple):
    """An input or a CTE. `positions` says which of its columns `rows` has."""

    rows: Sorted
    positions: list[int]


class FromReader:
    def __init__(
        self,
        builder: Builder,
        tables: Mapping[str, tuple[Relation, list[int]]],
        lookups: Lookups | None,
        read_query: Callable[[Tree, Tree | None, bool], Sorted],
    ) -> None:
        """`read_query` is `PlanReader.query`, which adds the CTEs in scope to `self.tables`."""
        self._builder = builder
        self._syntax = builder.syntax
        self._lookups = lookups
        self.is_static = all(relation.is_static for relation, _ in tables.values())
        self.tables = {name: NamedRows(Sorted(relation), kept) for name, (relation, kept) in tables.items()}
        self._sources = list(tables)
        self._tiebreaker_numbers = count()
        self._read_query = read_query

    def is_append_only_input(self, name: str) -> bool:
        return name in self._sources and self.tables[name].rows.relation.append_only

    def read(
        self, table: Tree, used: set[Name], where: Tree | None = None, shows_order: bool = False
    ) -> tuple[Sorted, Scope]:
        """The rows of a FROM clause, with only the `used` columns, and the names of these."""
        if table.get('sample'):
            raise UnreadablePlan('a sample')
        if table['type'] == 'JOIN':
            rows, scope = self._joined_rows(table, used, shows_order and not self.is_static)
        elif table['type'] == 'BASE_TABLE':
            rows, scope = self._named_rows(table, shows_order)
        elif table['type'] == 'SUBQUERY' and any(part.get('type') == 'BASE_TABLE' for part in walk(table)):
            scope = scope_of(table)
            rows = self._read_query(table['subquery']['node'], resolved(where, scope), shows_order)
        else:
            scope = scope_of(table)
            rows = self._constant_rows(table, scope)
        kept = [n for n, name in enumerate(scope) if name in used]
        relation = rows.relation.pick([*kept, *range(rows.width, rows.relation.width)])
        return replace(rows, relation=relation), [scope[n] for n in kept]

    def _joined_rows(self, table: Tree, used: set[Name], shows_order: bool) -> tuple[Sorted, Scope]:
        """Moves the tiebreakers of all sides behind the other columns."""
        relation, scope = self._join(table, used, shows_order)
        ties = sorted(name for name in scope if name[0] == _TIEBREAKER)
        shown = [n for n, name in enumerate(scope) if name not in ties]
        rows = Sorted(relation.pick([*shown, *map(scope.index, ties)]), ties=len(ties))
        return rows, [scope[n] for n in shown]

    def _named_rows(self, table: Tree, shows_order: bool) -> tuple[Sorted, Scope]:
        name = table['table_name']
        rows, positions = self.tables[name]
        if not shows_order:
            rows = rows.without_tiebreakers()
        elif name in self._sources and not self.is_static:
            rows = _with_tiebreakers(rows.relation, self._builder.inputs[self._sources.index(name)])
        names = scope_of(table)
        return rows, [names[n] for n in positions]

    def _constant_rows(self, table: Tree, scope: Scope) -> Sorted:
        """An item that reads no table, such as VALUES or range(3)."""
        # The scope may be empty, but a select list may not.
        selected = commas(as_columns([*map(_quoted, scope), 'true']))
        source = '' if table['type'] == 'EMPTY' else f' FROM {self._syntax.table(table)}'
        constant = self._builder.static(f'SELECT {selected}{source}', [name for _, name in scope] + [''])
        if is_pin(table):
            constant = replace(constant, keys=(frozenset(),))  # it has a single row
        return Sorted(constant.pick(range(len(scope))))

    def _side(self, table: Tree, used: set[Name], shows_order: bool) -> Side:
        """One side of a join. Its tiebreakers get names, so that they pass through the join like other columns."""
        rows, scope = self.read(table, used, shows_order=shows_order)
        names = [self._tiebreaker_name(rows.relation) for _ in rows.tiebreakers]
        return rows.relation.pick([*range(rows.width), *rows.tiebreakers]), [*scope, *names]

    def _tiebreaker_name(self, rows: Relation) -> tuple[str, str]:
        precedence = 'later' if rows.is_static else 'earlier'
        return _TIEBREAKER, f'{precedence}{next(self._tiebreaker_numbers):09}'

    def _lateral(self, left: Relation, left_scope: Scope, function: Tree, shows_order: bool) -> Side:
        """A lateral function, such as unnest, works on each change by itself. Its rows keep their order."""
        right_scope = scope_of(function)
        selected = list(map(_quoted, right_scope))
        if shows_order:
            if function['with_ordinality'] != 'WITH_ORDINALITY':
                aliases = [*function['column_name_alias'], 'ordinality']
                function = {**function, 'with_ordinality': 'WITH_ORDINALITY', 'column_name_alias': aliases}
            selected.append(_quoted(scope_of(function)[-1]))
            right_scope.append(self._tiebreaker_name(left))
        joined = f' CROSS JOIN {self._syntax.table(resolved(function, left_scope))}'
        step = Step((*columns(left.width), *selected), joined=joined)
        labels = list(left.labels) + ['item'] * len(right_scope)
        return replace(left.then(step, labels), keys=()), left_scope + right_scope

    def _join(self, table: Tree, used: set[Name], shows_order: bool) -> Side:
        if is_inner(table):
            return join_chain(self._builder, table, lambda side: self._side(side, used, shows_order))
        kind = table['join_type']
        other = table['right']
        if table['ref_type'] not in ('REGULAR', 'CROSS', 'ASOF') or table['using_columns']:
            raise UnreadablePlan(f'a {table["ref_type"].lower()} join')
        left, left_scope = self._side(table['left'], used, shows_order)
        if is_lateral(table):
            return self._lateral(left, left_scope, other, shows_order)
        repeats_left_rows = kind not in ('SEMI', 'ANTI', 'MARK', 'SINGLE')
        shows_order = shows_order and repeats_left_rows and not is_lookup(other)
        right, right_scope = self._side(other, used, shows_order)
        condition = resolved(table['condition'], left_scope + right_scope)
        spec = Join(left, right, 'FULL' if kind == 'OUTER' else kind, condition, table['ref_type'] == 'ASOF')
        joined = self._lookups.join(spec) if self._lookups and is_lookup(other) else join(self._builder, spec)
        if kind in ('SEMI', 'ANTI'):
            return joined, left_scope
        if kind == 'MARK':
            return joined, [*left_scope, (MARKER,)]
        return joined, left_scope + right_scope


def _with_tiebreakers(table: Relation, spec: Input) -> Sorted:
    """Orders the rows of a changing table by their key, and those of any other table by their arrival."""
    if spec.changing or spec.is_versioned:
        return Sorted(table.pick([*range(table.width), *spec.key]), ties=len(spec.key), is_total=bool(spec.key))
    return Sorted(numbered(table), ties=1, is_total=True)


def _quoted(name: Name) -> str:
    return '.'.join(map(identifier, name))
