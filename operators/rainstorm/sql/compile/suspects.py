"""Finds the columns that may have caused a binding error whose place names none, and gives them other types."""

from __future__ import annotations

from dataclasses import replace

from ...formats.data_types import format_type, parse_type
from ..duckdb.syntax import Tree, walk
from ..plan import Table
from ..read.members import PATH_SEPARATOR, column_of_path, with_members


def is_about_text(message: str) -> bool:
    return message.startswith('Cannot extract field') or 'VARCHAR' in message.partition('Candidate')[0]


def with_owners(query: Tree) -> list[Tree]:
    """The query, and a reference to `o` for each `o.x` in it."""
    trees = [query]
    for node in walk(query):
        trees += [{**node, 'column_names': [name]} for name in node.get('column_names', ())]
    return trees


def with_type(table: Table, path: str, kind: str) -> Table:
    column = column_of_path(path)
    doubts = {name: example for name, example in table.doubts.items() if name != path}
    if (table.columns[column], kind) == ('string', 'list<string>'):
        doubts[path] = ''  # its items may need another type
    member = {tuple(path.split(PATH_SEPARATOR)): parse_type(kind)}
    whole = format_type(with_members(parse_type(table.columns[column]), member, (column,)))
    return replace(table, columns={**table.columns, column: whole}, doubts=doubts)
