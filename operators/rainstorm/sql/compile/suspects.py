"""Helps `bound_query.py` to retry a query that DuckDB rejects because a column's type was guessed wrongly.

A column without values in the sample is taken for text, so `sum(discount)` fails. The caller finds the *suspects* among
such doubtful columns (`Table.doubts`), and tries other types for them. A *path* names a column, or a member inside one.
"""

from __future__ import annotations

from ..._dataclass import replace
from ...formats.data_types import format_type, parse_type
from ..duckdb.syntax import Tree, walk
from ..plan import Table
from ..read.members import PATH_SEPARATOR, column_of_path, with_members


def is_about_text(message: str) -> bool:
    """Whether an error may be caused by text. The signatures that DuckDB lists after 'Candidate' do not count."""
    return message.startswith('Cannot extract field') or 'VARCHAR' in message.partition('Candidate')[0]


def with_owners(query: Tree) -> list[Tree]:
    """The query, and a reference to `o` for each `o.x` in it."""
    trees = [query]
    for node in walk(query):
        trees += [{**node, 'column_names': [name]} for name in node.get('column_names', ())]
    return trees


def with_type(table: Table, path: str, kind: str) -> Table:
    """The table with another type for one path, which is then no longer in doubt."""
    column = column_of_path(path)
    doubts = {name: example for name, example in table.doubts.items() if name != path}
    if (table.columns[column], kind) == ('string', 'list<string>'):
        doubts[path] = ''  # its items may need another type
    member = {tuple(path.split(PATH_SEPARATOR)): parse_type(kind)}
    whole = format_type(with_members(parse_type(table.columns[column]), member, (column,)))
    return replace(table, columns={**table.columns, column: whole}, doubts=doubts)
