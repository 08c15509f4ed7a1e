"""Rewrites `timed(view, ...)`, where the view or CTE filters and projects one source.

The source becomes a timed table whose time is computed (`timed_tables.py`), and the view is read through a CTE.
For a view `e` that is timed by its column `ts`, the query becomes:

    WITH e AS (SELECT epoch_ms(ms) AS ts, k FROM __input0 WHERE k > 0),
         __timed0 AS MATERIALIZED (SELECT ts AS __time, * FROM e)
    FROM (SELECT * EXCLUDE (__time) REPLACE (__time AS ts) FROM __timed0 WHERE __time IS NOT NULL) AS e

DuckDB keeps that CTE in its plan, and the condition keeps the time as its first column, which gets the *floor*:
the lower bound that the watermark puts on the times of future rows.
Late rows are dropped at the source, so nothing else may read the source or the views on the way.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from ..._dataclass import dataclass
from ..duckdb.errors import SqlError
from ..duckdb.functions import AGGREGATE_MACROS, AGGREGATES, VOLATILE
from ..duckdb.syntax import Syntax, Tree, function_name, walk
from ..duckdb.text import identifier

TIMED_CTE = '__timed'
TIME_COLUMN = '__time'
ONLY_FILTERS = 'timed() takes a view that only filters and projects one source'
_CLAUSES = {'group_expressions': 'GROUP BY', 'having': 'HAVING', 'qualify': 'QUALIFY', 'sample': 'a sample'}
_MODIFIERS = {'DISTINCT_MODIFIER': 'DISTINCT', 'ORDER_MODIFIER': 'ORDER BY'}


@dataclass(eq=False)
class _Definition:
    """A CTE. The views of a script have become CTEs by now."""

    cte: Tree
    # The CTEs of the same WITH clause.
    siblings: list[Tree]
    # How many table references name it. Calls of timed() do not count.
    readers: int = 0

    @property
    def name(self) -> str:
        return str(self.cte['key'])

    @property
    def query(self) -> Tree:
        node: Tree = self.cte['value']['query_node']
        return node


class _Chain(NamedTuple):
    """The path from a call of timed() to its source: `view` reads the first of `inner_views`, and so on."""

    call: Tree
    view: _Definition
    inner_views: list[_Definition]
    input_name: str


class _Targets:
    """The CTE that each table reference names.

    References are told apart by identity, because two equal ones may name different CTEs in different scopes.
    """

    def __init__(self) -> None:
        self._by_identity: dict[int, _Definition] = {}

    def add(self, table: Tree, definition: _Definition) -> None:
        self._by_identity[id(table)] = definition

    def of(self, table: Tree) -> _Definition | None:
        return self._by_identity.get(id(table))


class TimedViews:
    """Follows the CTEs while `references.py` rewrites a query. All trees that it gets have been rewritten."""

    def __init__(self, syntax: Syntax, error: Callable[[str, Tree], SqlError]) -> None:
        self._syntax = syntax
        self._error = error
        self._scope: dict[str, _Definition] = {}
        self._targets = _Targets()
        self._chains: dict[int, _Chain] = {}  # by the number of the source

    @contextmanager
    def scope(self) -> Iterator[None]:
        """CTEs that are defined inside the `with` block go out of scope at its end."""
        outer = dict(self._scope)
        yield
        self._scope = outer

    def define(self, siblings: list[Tree]) -> None:
        """Brings the last of `siblings`, the CTEs of a WITH clause so far, into scope."""
        definition = _Definition(cte=siblings[-1], siblings=siblings)
        self._scope[definition.name.lower()] = definition

    def note_reader(self, name: str, table: Tree) -> None:
        """Records that the reference `table` reads the CTE `name`, if one is in scope."""
        if definition := self._scope.get(name.lower()):
            definition.readers += 1
            self._targets.add(table, definition)

    def cte_named(self, name: str) -> Tree | None:
        definition = self._scope.get(name.lower())
        return None if definition is None else definition.cte

    def cte_behind(self, table: Tree) -> Tree | None:
        """The view that a table reference reads, either by name or through a rewritten call of timed()."""
        if definition := self._targets.of(table):
            return definition.cte
        if table['type'] != 'SUBQUERY':
            return None
        inner_table = table['subquery']['node'].get('from_table', {})
        name = inner_table.get('table_name', '')
        if not name.startswith(TIMED_CTE):
            return None
        source = int(name.removeprefix(TIMED_CTE))
        return self._chains[source].view.cte

    def source_of(self, name: str, call: Tree) -> str:
        """The name of the input that a view filters and projects. Raises SqlError if it does more."""
        return self._chain(name, call).input_name

    def _chain(self, name: str, call: Tree) -> _Chain:
        """Follows the FROM clauses from the view `name` down to its source."""

        def refusal(view: str, found: str) -> SqlError:
            return self._error(f'{ONLY_FILTERS}, but {view} has {found}. Do that after timed().', call)

        if name.lower() not in self._scope:
            raise refusal(name, 'a recursion')
        views = [self._scope[name.lower()]]
        node = views[0].query
        while True:
            if found := obstacle_in(node):
                raise refusal(views[-1].name, found)
            table = node['from_table']
            if table['type'] == 'SUBQUERY':
                node = table['subquery']['node']
            elif definition := self._targets.of(table):
                views.append(definition)
                node = definition.query
            elif table['table_name'].startswith(TIMED_CTE):
                raise self._error(f'{name} already has event time. Read it without timed().', call)
            else:
                return _Chain(call, view=views[0], inner_views=views[1:], input_name=table['table_name'])

    def timed(self, name: str, column: str, source: int, call: Tree) -> Tree:
        """The table that takes the place of the call. `source` is the number of the view's input."""
        chain = self._chain(name, call)
        cte = f'{TIMED_CTE}{source}'
        time = identifier(column)
        known = self._chains.get(source)
        if known is None:
            self._chains[source] = chain
            body = f'SELECT {time} AS {TIME_COLUMN}, * FROM {identifier(chain.view.name)}'
            with_cte = self._parsed(f'WITH {cte} AS MATERIALIZED ({body}) SELECT 1', call)
            chain.view.siblings.extend(with_cte['cte_map']['map'])
        elif known.view is not chain.view or known.inner_views != chain.inner_views:
            raise self._error(f'two views called {name} time the same source. Use one.', call)
        selected = f'* EXCLUDE ({TIME_COLUMN}) REPLACE ({TIME_COLUMN} AS {time})'
        table = self._parsed(f'FROM (SELECT {selected} FROM {cte} WHERE {TIME_COLUMN} IS NOT NULL)', call)['from_table']
        kept = {member: call[member] for member in ('sample', 'column_name_alias') if member in call}
        return {**table, **kept, 'alias': call.get('alias') or name}

    def _parsed(self, sql: str, call: Tree) -> Tree:
        """Parses generated SQL, so that an error in it points at the user's call."""
        return self._syntax.parse_at(sql, call['query_location'])

    def check_readers(self, query: Tree, source_names: list[str]) -> None:
        """Refuses a query that also reads part of a chain without timed(). `source_names` are the user's names."""
        for source, chain in self._chains.items():
            # The chain itself reads the source and each inner view once.
            shared = [view.name for view in chain.inner_views if view.readers > 1]
            if chain.view.readers > 0:
                shared.append(chain.view.name)
            if _count_references(query, chain.input_name) > 1:
                shared.append(source_names[source])
            if shared:
                problem = f'{shared[0]} is read with and without timed(), but its late rows would be missing from both'
                raise self._error(f'{problem}. Put timed() into a view, and read only that.', chain.call)


def _count_references(query: Tree, table_name: str) -> int:
    return sum(node.get('type') == 'BASE_TABLE' and node['table_name'] == table_name for node in walk(query))


def obstacle_in(node: Tree) -> str:
    """What a query does beside filtering and projecting one table, or ''."""
    if node['type'] != 'SELECT_NODE':
        return 'a set operation'
    table = node['from_table']
    if table['type'] not in ('BASE_TABLE', 'SUBQUERY'):
        return 'a join' if table['type'] == 'JOIN' else 'no source'
    for clause, description in _CLAUSES.items():
        if node.get(clause) or table.get(clause):
            return description
    if node['modifiers']:
        return _MODIFIERS.get(node['modifiers'][0]['type'], 'LIMIT')
    if node['aggregate_handling'] != 'STANDARD_HANDLING':
        return 'GROUP BY'
    for expression in walk([node['select_list'], node['where_clause']]):
        if expression.get('class') == 'SUBQUERY':
            return 'a subquery'
        if expression.get('class') == 'WINDOW':
            return 'a window function'
        name = function_name(expression)
        if name in AGGREGATES or name in AGGREGATE_MACROS or name in VOLATILE:
            return f'{name}()'
    return ''
