"""Provides the virtual column `filename`, which a query can name, but which is part of `*` only on request.

The rows of a folder arrive with that column, and their `Table.filename` is empty. For a single file it is a constant:

    SELECT *, filename FROM 'a.csv' AS t
    SELECT * EXCLUDE (t.filename), filename FROM (SELECT *, 'a.csv' AS filename FROM 'a.csv') AS t
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from ..duckdb.errors import SqlError
from ..duckdb.syntax import Syntax, Tree, replaced, walk
from ..duckdb.text import literal
from ..plan import Table
from .references import Query, input_name

FILENAME = 'filename'


class MissingFilename(SqlError):
    """A table with `filename = true` lacks the column. The engine may still supply it, as if the query named it."""

    def __init__(self, table: str, columns: Collection[str]) -> None:
        reason = 'this job does not know the names of its files; remove filename = true'
        if not columns:
            reason = 'it has no rows yet; start the job once it has some, or remove filename = true'
        elif FILENAME in map(str.lower, columns):
            reason = 'it already has one; remove filename = true'
        super().__init__(f'the column filename cannot be added to {table}, because {reason}', table=table)

    @property
    def unknown_name(self) -> str:
        return FILENAME


def with_filenames(syntax: Syntax, query: Query, tables: Mapping[str, Table]) -> Tree:
    """Rewrites a query in that way. Its stars are changed in place."""
    paths = {input_name(n): table.filename for n, table in enumerate(tables.values()) if table.filename is not None}
    hidden = paths.keys() - _showing_inputs(query, tables)
    if not paths:
        return query.node
    selects = [node for node in walk(query.node) if node.get('type') == 'SELECT_NODE']
    for select in selects:
        aliases = [table['alias'] for table in _joined(select['from_table']) if _name_of(table) in hidden]
        for star in _stars(select['select_list']):
            _exclude_filenames(star, aliases)

    def with_constant(node: Tree) -> Tree | None:
        path = paths.get(_name_of(node))
        if not path:
            return None
        table = syntax.parse(f'FROM (SELECT *, {literal(path)} AS {FILENAME} FROM {_name_of(node)})')['from_table']
        kept = {name: node[name] for name in ('alias', 'column_name_alias', 'sample')}
        return {**table, **kept}

    return dict(replaced(query.node, with_constant))


def _showing_inputs(query: Query, tables: Mapping[str, Table]) -> set[str]:
    """The inputs that are read with `filename = true`. Raises SqlError if one of them cannot have the column."""
    inputs = set()
    for number, (name, table) in enumerate(tables.items()):
        source = query.references[name].late_of or name
        if not query.references[source].shows_filename:
            continue
        if table.filename is None:
            raise MissingFilename(source, table.columns)
        inputs.add(input_name(number))
    return inputs


def _exclude_filenames(star: Tree, aliases: list[str]) -> None:
    """Changes a star in place, so that it leaves out the column of the tables with these aliases."""
    if FILENAME in map(str.lower, star['exclude_list']):
        return
    for alias in aliases:
        if star['relation_name'].lower() in ('', alias.lower()):
            star['qualified_exclude_list'].append({'catalog': '', 'schema': '', 'table': alias, 'column': FILENAME})


def _name_of(table: Tree) -> str:
    return '.'.join(table['qualified_name']['path']) if table.get('type') == 'BASE_TABLE' else ''


def _joined(table: Tree) -> list[Tree]:
    """The tables of a FROM clause whose columns a star shows."""
    if table['type'] != 'JOIN':
        return [table]
    if table['join_type'] in ('SEMI', 'ANTI'):
        return _joined(table['left'])
    return _joined(table['left']) + _joined(table['right'])


def _stars(tree: Any) -> Iterator[Tree]:
    """The stars in a select list, without those of subqueries, which belong to other tables."""
    if isinstance(tree, list):
        for item in tree:
            yield from _stars(item)
    elif isinstance(tree, dict) and tree.get('class') == 'STAR':
        yield tree
    elif isinstance(tree, dict) and tree.get('class') != 'SUBQUERY':
        yield from _stars(list(tree.values()))
