"""`late(view)`: the rows that `timed()` leaves out of a view because they are late.

They are a further input of the plan, which has the columns of the timed table, and no event time. The view is
copied with that input in the place of the table, so it filters and projects the late rows as it does the others:

    WITH readings AS (SELECT device, ts FROM timed('in.jsonl', 'ts')) FROM late(readings)
    WITH readings AS (SELECT device, ts FROM __input0) FROM (SELECT device, ts FROM __input1) AS readings

No source feeds that input. A running view moves the late rows of each batch there (`run/view_input.py`).
"""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy

from ..._dataclass import replace
from ..duckdb.errors import SqlError
from ..duckdb.syntax import Syntax, Tree
from ..plan import Table
from .timed_views import TimedViews, obstacle_in

LATE_USAGE = "write CREATE VIEW readings AS FROM timed('in.jsonl', 'ts'); COPY (FROM late(readings)) TO 'late.jsonl'"


def late_name(table: str) -> str:
    return f'late({table})'


def late_table(table: Table) -> Table:
    """The input for the late rows of a table. Only the table itself decides on types that are in doubt."""
    return replace(table, time=None, late=None, key=(), doubts={}, lists={}, is_open=False, other_changes='')


def obstacle_to_late_rows(name: str, table: Table) -> str:
    """Why late() cannot read a timed table, or '' if it can."""
    if table.changing:
        return f'the rows of {name} change, and a late change still updates its row. Remove late()'
    if table.meanings:
        column = next(iter(table.meanings))
        return f'late() cannot keep the type of the column {column} of {name}. Declare that as VARCHAR'
    return ''


class LateView:
    """Copies the chain of views behind one call of late(). `late_input` replaces the table at its end."""

    def __init__(
        self, syntax: Syntax, views: TimedViews, late_input: Callable[[Tree], Tree], error: Callable[[str], SqlError]
    ) -> None:
        self._syntax = syntax
        self._views = views
        self._late_input = late_input
        self._error = error

    def of(self, cte: Tree, place: Tree) -> Tree:
        """A subquery for the late rows of a view. It has the alias and the column names of the table `place`."""
        definition = self._query(cte['value']['query_node'], cte['key'])
        rows = self._subquery(definition, cte['key'], cte['value']['aliases'])
        query = {**self._syntax.parse('FROM t'), 'from_table': rows}
        return self._subquery(query, place.get('alias') or cte['key'], place.get('column_name_alias', []))

    def _query(self, node: Tree, view: str) -> Tree:
        """A copy of one SELECT of a view that reads the late rows."""
        if found := obstacle_in(node):
            problem = f'late() takes a view that only filters and projects a timed source, but {view} has {found}'
            raise self._error(f'{problem}. Put timed() into a view of its own, and pass that.')
        table = node['from_table']
        if (cte := self._views.cte_behind(table)) is not None:
            table = self.of(cte, table)
        elif table['type'] == 'SUBQUERY':
            inner = self._query(table['subquery']['node'], view)
            table = {**table, 'subquery': {**table['subquery'], 'node': inner}}
        else:
            table = self._late_input(table)
        # The copy is deep, because later steps change trees in place. Its CTEs are now inlined in the FROM clause.
        own = deepcopy({name: member for name, member in node.items() if name not in ('from_table', 'cte_map')})
        return {**own, 'from_table': table, 'cte_map': {'map': []}}

    def _subquery(self, query: Tree, alias: str, columns: list[str]) -> Tree:
        table = self._syntax.parse('FROM (SELECT 1)')['from_table']
        table['subquery']['node'] = query
        return {**table, 'alias': alias, 'column_name_alias': list(columns)}
