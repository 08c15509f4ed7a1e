"""Rewrites `timed(view, ...)`, where the view or CTE filters and projects one source.

The source becomes a timed table whose time is computed (`timed_tables.py`), and the view is read through a CTE:

    WITH e AS (SELECT epoch_ms(ms) AS ts, k FROM __input0 WHERE k > 0),
         __timed0 AS MATERIALIZED (SELECT ts AS __time, * FROM e)
    FROM (SELECT * EXCLUDE (__time) REPLACE (__time AS ts) FROM __timed0 WHERE __time IS NOT NULL) AS e

DuckDB keeps that CTE in its plan, and the condition keeps the time as its first column, which gets the floor.
Late rows are dropped at the source, so nothing else may read the source or the views on the way.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from ..duckdb.errors import SqlError
from ..duckdb.functions import AGGREGATE_MACROS, AGGREGATES, VOLATILE
from ..duckdb.syntax import Syntax, Tree, function_name, walk
from ..duckdb.text import identifier

TIMED_CTE, TIME_COLUMN = '__timed', '__time'
ONLY_FILTERS = 'timed() takes a view that only filters and projects one source'
_CLAUSES = {'group_expressions': 'GROUP BY', 'having': 'HAVING', 'qualify': 'QUALIFY', 'sample': 'a sample'}
_MODIFIERS = {'DISTINCT_MODIFIER': 'DISTINCT', 'ORDER_MODIFIER': 'ORDER BY'}


@dataclass(eq=False)
class _Definition:
    cte: Tree
    # The CTEs of the same WITH clause.
    siblings: list[Tree]
    # How many tables name it. Calls of timed() do not count.
    readers: int = 0


class TimedViews:
    """Follows the CTEs while `references.py` rewrites a query. All trees that it gets have been rewritten."""

    def __init__(self, syntax: Syntax, error: Callable[[str, Tree], SqlError]) -> None:
        self._syntax = syntax
        self._error = error
        self._scope: dict[str, _Definition] = {}
        self._targets: dict[int, _Definition] = {}  # by the id of a table that names a CTE
        # By the number of a source: the views from the timed one to the source, and the call.
        self._chains: dict[int, tuple[list[_Definition], Tree]] = {}

    @contextmanager
    def scope(self) -> Iterator[None]:
        """The CTEs that are defined meanwhile are unknown afterwards."""
        outer = dict(self._scope)
        yield
        self._scope = outer

    def define(self, siblings: list[Tree]) -> None:
        """The last of these CTEs is known from now on."""
        self._scope[siblings[-1]['key'].lower()] = _Definition(siblings[-1], siblings)

    def note_reader(self, name: str, table: Tree) -> None:
        if definition := self._scope.get(name.lower()):
            definition.readers += 1
            self._targets[id(table)] = definition

    def cte_named(self, name: str) -> Tree | None:
        definition = self._scope.get(name.lower())
        return None if definition is None else definition.cte

    def cte_behind(self, table: Tree) -> Tree | None:
        """The view that a table names, or that it gives event time."""
        if id(table) in self._targets:
            return self._targets[id(table)].cte
        inner = table['subquery']['node'].get('from_table', {}) if table['type'] == 'SUBQUERY' else {}
        if (name := inner.get('table_name', '')).startswith(TIMED_CTE):
            chain, _ = self._chains[int(name.removeprefix(TIMED_CTE))]
            return chain[0].cte
        return None

    def source_of(self, name: str, call: Tree) -> str:
        """The name of the input that a view filters and projects. Raises SqlError if it does more."""
        return self._chain(name, call)[1]

    def _chain(self, name: str, call: Tree) -> tuple[list[_Definition], str]:
        def refusal(view: str, found: str) -> SqlError:
            return self._error(f'{ONLY_FILTERS}, but {view} has {found}. Do that after timed().', call)

        if name.lower() not in self._scope:
            raise refusal(name, 'a recursion')
        chain = [self._scope[name.lower()]]
        node = chain[0].cte['value']['query_node']
        while True:
            if found := obstacle_in(node):
                raise refusal(chain[-1].cte['key'], found)
            table = node['from_table']
            if table['type'] == 'SUBQUERY':
                node = table['subquery']['node']
            elif id(table) in self._targets:
                chain.append(self._targets[id(table)])
                node = chain[-1].cte['value']['query_node']
            elif table['table_name'].startswith(TIMED_CTE):
                raise self._error(f'{name} already has event time. Read it without timed().', call)
            else:
                return chain, table['table_name']

    def timed(self, name: str, column: str, source: int, call: Tree) -> Tree:
        """The table that takes the place of the call. `source` is the number of the view's input."""
        chain, _ = self._chain(name, call)
        cte = f'{TIMED_CTE}{source}'
        time = identifier(column)
        if source not in self._chains:
            self._chains[source] = chain, call
            body = f'SELECT {time} AS {TIME_COLUMN}, * FROM {identifier(chain[0].cte["key"])}'
            chain[0].siblings += self._parsed(f'WITH {cte} AS MATERIALIZED ({body}) SELECT 1', call)['cte_map']['map']
        elif self._chains[source][0] != chain:
            raise self._error(f'two views called {name} time the same source. Use one.', call)
        selected = f'* EXCLUDE ({TIME_COLUMN}) REPLACE ({TIME_COLUMN} AS {time})'
        table = self._parsed(f'FROM (SELECT {selected} FROM {cte} WHERE {TIME_COLUMN} IS NOT NULL)', call)['from_table']
        kept = {member: call[member] for member in ('sample', 'column_name_alias') if member in call}
        return {**table, **kept, 'alias': call.get('alias') or name}

    def _parsed(self, sql: str, call: Tree) -> Tree:
        """An error in it has the place of the call."""
        query = self._syntax.parse(sql)
        for node in walk(query):
            if 'query_location' in node:
                node['query_location'] = call['query_location']
        return query

    def check_readers(self, query: Tree, inputs: list[tuple[str, str]]) -> None:
        """`inputs` has the name of each source in the rewritten query, and in the user's."""
        for source, ((view, *earlier), call) in self._chains.items():
            name, written = inputs[source]
            # The chain itself reads the source and each earlier view once.
            shared = [definition.cte['key'] for definition in earlier if definition.readers > 1]
            if view.readers:
                shared.append(view.cte['key'])
            readers = sum(node.get('type') == 'BASE_TABLE' and node['table_name'] == name for node in walk(query))
            if readers > 1:
                shared.append(written)
            if shared:
                problem = f'{shared[0]} is read with and without timed(), but its late rows would be missing from both'
                raise self._error(f'{problem}. Put timed() into a view, and read only that.', call)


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
