"""Finds the columns that a query may read from its text alone, when it has no optimized plan (`whole_query.py`).

Such a query stores all its input. The only columns that are left out are those that it cannot read and that have a
*meaning*, a PostgreSQL type that DuckDB lacks. They are replaced by nulls, so that the table keeps its shape.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...formats.data_types import parse_type
from ..duckdb.syntax import Tree, walk
from ..duckdb.text import distinct_names
from ..duckdb.types import to_duck
from ..plan import Table


def readable_columns(query: Tree, table: Table) -> set[int]:
    """The positions of the columns that the query names, or that have no PostgreSQL meaning. There is at least one."""
    names: set[str] = set()
    bare_names = set()
    table_names = set()
    reads_all = False
    for node in walk(query):
        path = node.get('column_names', ())
        names.update(name.lower() for name in (*path, *node.get('using_columns', ())))
        if len(path) == 1:
            bare_names.add(path[0].lower())
        if node.get('type') == 'BASE_TABLE':
            table_names.add((node['alias'] or node['table_name']).lower())
        if _reads_without_names(node):
            reads_all = True
    if bare_names & table_names:  # the name of a table stands for its whole row
        reads_all = True

    positions = set()
    for position, (column, spelled) in enumerate(zip(table.columns, distinct_names(table.columns))):
        if reads_all or spelled.lower() in names or column not in table.meanings:
            positions.add(position)
    return positions or {0}


def _reads_without_names(node: Tree) -> bool:
    """Whether a node can read a column that it does not name, as `*`, `#1`, NATURAL JOIN and `t(a, b)` do."""
    if node.get('type') == 'BASE_TABLE':
        return bool(node.get('column_name_alias'))
    is_implicit = node.get('type') in ('PIVOT', 'SHOW_REF') or node.get('ref_type') == 'NATURAL'
    return is_implicit or node.get('class') in ('STAR', 'POSITIONAL_REFERENCE')


def with_unread_columns(table: Table, kept: Sequence[int]) -> list[str]:
    """An expression for each column, from rows that have only those at the positions `kept`."""
    expressions = []
    for position, kind in enumerate(table.columns.values()):
        if position in kept:
            expressions.append(f'c{kept.index(position)}')
        else:
            expressions.append(f'NULL::{to_duck(parse_type(kind))}')
    return expressions
