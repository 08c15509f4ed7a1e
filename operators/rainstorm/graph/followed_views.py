"""Replaces the source of each followed PostgreSQL view with its base tables.

Only the engine can tell a view from a table, so a query first declares `FROM 'postgres://db/shop/sales'` as one source.
The engine then sends the view's definition in our SQL, and the query becomes a script:

    CREATE FOLLOWED VIEW "postgres://db/shop/sales" AS SELECT ... FROM 'db/shop/public.orders' GROUP BY ...;
    FROM 'postgres://db/shop/sales'

The views of one query share their tables. A table that the query also names itself stays a separate input, because
the user's types, keys and event time for it must not change what a view returns.

A view that the server computes has a placeholder as its definition, which reads one source without records.
"""

from __future__ import annotations

from .._dataclass import dataclass
from .._files import Format
from ..sql.declaring import Place, SqlError, outline_of
from .nodes import Source
from .query import CHANGES, Query, TableInput
from .refusals import locating_in, place_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ..sql.declaring import Outline
    from .graph import Graph
    from .nodes import Node

    # The engine's `StoredView` (`src/job/queries.ts`).
    Definition = Mapping[str, Any]


@dataclass(frozen=True)
class Expansion:
    """The views that a query follows, by their names in it, and the query as it was written."""

    views: Mapping[str, Definition]
    text: str
    tables: Sequence[TableInput]
    inputs: Sequence[Node]

    def as_written(self, place: Place) -> Place:
        """A place in the definition of a view becomes the one at which the user names that view."""
        if view := self._view_at(place):
            return self._place_of(view)
        return Place(self.text, place.at - (len(place.sql) - len(self.text)))

    def blame(self, error: SqlError, place: Place) -> Place:
        """As `as_written`. The user cannot read a definition, so an error in one names its view."""
        if error.table is not None and error.table in self.views:
            return self._place_of(error.table)
        if readers := self.readers_of(error.table):
            error.refused_views = dict.fromkeys(readers, error.problem)
        elif error.place and (view := self._view_at(place)):
            error.refused_views = {view: error.problem}
            error.problem = f'cannot follow the view {self.views[view]["name"]}: {error.problem}'
            error.notes = ''
        return self.as_written(place)

    def readers_of(self, table: str | None) -> list[str]:
        """The views that have this base table."""
        return [name for name, view in self.views.items() if any(base['name'] == table for base in view['tables'])]

    def script_of(self, name: str) -> str:
        """A query for one of the views alone."""
        return f'{_statement(name, self.views[name])}FROM {_quoted(name)}'

    def _view_at(self, place: Place) -> str | None:
        end = 0
        for name, view in self.views.items():
            end += len(_statement(name, view))
            if place.at < end:
                return name
        return None

    def _place_of(self, view: str) -> Place:
        return Place.of_byte(self.text, outline_of(self.text).places[view]) or Place(self.text, 0)


def use_views(graph: Graph, definitions: Sequence[Definition]) -> None:
    """Expand the sources with the paths of these views, and no others. Raises SqlError."""
    by_path = {view['path']: view for view in definitions}
    if graph.fusions:
        graph.fusions.keep_apart(lambda query: bool(_views_of(query, by_path)))
    for query in [node for node in graph.nodes if isinstance(node, Query)]:
        views = _views_of(query, by_path)
        if views == (query.expansion.views if query.expansion else {}):
            continue
        _restore(query)
        try:
            if views:
                with locating_in(query.text, query.query_file):
                    _expand(query, views)
        finally:
            graph.reconnect()


def refused_paths(graph: Graph, error: SqlError) -> dict[str, str]:
    """By the path of each view that the error blames, the reason."""
    paths = {}
    for node in graph.nodes:
        if isinstance(node, Query):
            paths.update(_possible_views(node))
    return {paths[name]: reason for name, reason in error.refused_views.items()}


def _possible_views(query: Query) -> dict[str, str]:
    """By its name in the query as it was written, the path of each table that may be a view."""
    paths = {}
    written_tables = query.expansion.tables if query.expansion else query.tables
    for table in written_tables:
        source = table.origin
        if isinstance(source, Source) and source.may_be_view and source.path:
            paths[table.name] = source.path
    return paths


def _views_of(query: Query, by_path: Mapping[str, Definition]) -> dict[str, Definition]:
    return {name: by_path[path] for name, path in _possible_views(query).items() if path in by_path}


def _restore(query: Query) -> None:
    """Returns a query to the text and tables that the user wrote."""
    if (written := query.expansion) is not None:
        query.text = written.text
        query.tables = list(written.tables)
        query.inputs = list(written.inputs)
        query.expansion = None


def _statement(name: str, view: Definition) -> str:
    return f'CREATE FOLLOWED VIEW {_quoted(name)} AS {view["sql"]};\n'


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def _expand(query: Query, views: Mapping[str, Definition]) -> None:
    expansion = Expansion(views, query.text, query.tables, query.inputs)
    written = {table.name: table for table in query.tables}
    for name, view in views.items():
        _refuse_options(written[name], view)
    text = ''.join(_statement(name, view) for name, view in views.items()) + query.text
    try:
        outline = outline_of(text)
    except SqlError as error:
        if error.place is None:
            _blame_size(error, expansion)
        error.place = expansion.blame(error, place_of(error, text))
        raise

    tables = {name: table for name, table in written.items() if name not in views}
    for name, view in views.items():
        for position, base in enumerate(view['tables']):
            if base['name'] not in tables:
                table = _base_table(base, written[name], outline, is_server_view='server' in view)
                # Nodes are ordered by their numbers, and these take the place of the view's source.
                table.node.number = written[name].origin.number + position / len(view['tables'])
                tables[base['name']] = table
    query.tables = [tables[reference.name] for reference in outline.references]
    query.inputs = [table.node for table in query.tables]
    query.text = text
    query.reads_clock = outline.reads_clock
    query.expansion = expansion


def _blame_size(error: SqlError, expansion: Expansion) -> None:
    """Finds the views that take the script over a limit of its size. The largest go first."""
    from .conflicting_views import blame, succeeds, surplus

    views = expansion.views

    def fits(kept: Sequence[str]) -> bool:
        statements = [_statement(name, view if name in kept else {'sql': 'SELECT 1'}) for name, view in views.items()]
        return succeeds(outline_of, ''.join(statements) + expansion.text)

    in_engine = [name for name, view in views.items() if 'server' not in view]
    blame(error, surplus(sorted(in_engine, key=lambda name: len(views[name]['sql'])), fits))


def _refuse_options(table: TableInput, view: Definition) -> None:
    """These describe the changes of a table, and a view has none of its own."""
    options = {'types': table.types, 'a key': table.key, 'inserts': table.takes_inserts, 'an idle time': table.clock}
    for option, value in options.items():
        if value:
            problem = f'{view["name"]} is a view, so {option} cannot be declared for it'
            raise SqlError(f'{problem}. Remove the option.', table=table.name)


def _base_table(base: Mapping[str, str], view: TableInput, outline: Outline, is_server_view: bool) -> TableInput:
    form = Format('jsonl')
    form.is_log = False
    source = Source(form, base['path'], follow=True, name=base['table'], envelope=True)
    source.is_server_view = is_server_view
    table = TableInput(base['name'], source, {}, (), CHANGES)
    table.is_looked_up = table.name in outline.looked_up
    table.is_of_view = True
    table.migration = view.migration
    return table
