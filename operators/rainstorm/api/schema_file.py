"""Applies a schema file to a graph, as if the program itself had declared its formats and types.

The engine parses the file (`src/job/schema-text.ts`), and passes its entries in a variable. An entry's options become
the `Format` of its source. Its columns become the declared `types` of each table that reads it, and *close* that table:
it has no other columns, so nothing is left to infer.
"""

from __future__ import annotations

import json
import sys
import zlib
from base64 import b64decode
from functools import cache

from ..graph.nodes import GraphError, Source
from ..graph.schema_entries import entry_names, tables_by_origin
from ..sql.declaring import LibraryError, SqlError
from .schema_formats import declare_format, written_options
from .table_options import overriding_type

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..graph.query import Query, TableInput

    Entry = Mapping[str, Any]
    Tables = Sequence[tuple[Query, TableInput]]

# The engine shows the message of this exit code as it is (src/operator/command/schema-variable.ts).
MISMATCH = 78
_WRITE_AGAIN = 'or write the file again with `rainstorm plan --write-schema`'


def use_schema(graph: Graph, variable: str) -> None:
    """Exits if the schema does not fit the graph. For `--write-schema`, it lists the entries that the graph needs."""
    schema = json.loads(zlib.decompress(b64decode(variable)))
    if schema == 'draft':
        names = entry_names(graph)
        graph.schema_entries = {origin: {'name': names[origin], 'options': written_options(origin)} for origin in names}
        return
    try:
        apply_schema(graph, schema)
    except GraphError as error:
        print(error, file=sys.stderr)
        sys.exit(MISMATCH)


def apply_schema(graph: Graph, schema: Sequence[Entry]) -> None:
    """Raises GraphError."""
    entries = {entry['name']: entry for entry in schema}
    names = entry_names(graph)
    _check_names(list(names.values()), list(entries))
    for origin, tables in tables_by_origin(graph).items():
        try:
            _apply_entry(entries[names[origin]], origin, tables)
        except ValueError as error:
            raise GraphError(f'the entry {names[origin]} of the schema file is wrong: {error}') from None
    graph.reconnect()  # the new formats must learn which columns the steps need


def _check_names(needed: Sequence[str], given: Sequence[str]) -> None:
    missing = ', '.join(name for name in needed if name not in given)
    surplus = ', '.join(name for name in given if name not in needed)
    if missing and surplus:
        raise GraphError(f'the schema file has {surplus}, but the job reads {missing}; rename it, {_WRITE_AGAIN}')
    if missing:
        raise GraphError(f'the schema file has no entry for {missing}; add one, {_WRITE_AGAIN}')
    if surplus:
        raise GraphError(f'the job does not need the entry {surplus} of the schema file; remove it, {_WRITE_AGAIN}')


def _apply_entry(entry: Entry, origin: Node, tables: Tables) -> None:
    """Raises ValueError."""
    kind = entry.get('format')
    columns = entry.get('columns')
    needs_columns = bool(tables) and kind not in ('lines', 'native')
    if needs_columns and columns is None:
        raise ValueError(f'a query reads it, but it has no columns; list them, {_WRITE_AGAIN}')
    if columns is not None and not needs_columns:
        reason = f'the format {kind} has its own columns' if tables else 'only a query uses columns, and none reads it'
        raise ValueError(f'{reason}; remove them')
    types = _parsed_columns(columns) if isinstance(columns, list) else {}
    if isinstance(origin, Source) and not origin.function:
        applied = {name: [_own_type(query, table, name) or types[name] for query, table in tables] for name in types}
        declare_format(origin, [table for _, table in tables], kind, entry['options'], applied)
    elif kind or entry['options']:
        raise ValueError('its records come from Python code, so they have no format; keep only its columns')
    for query, table in tables:
        table.listed_format = kind
        if types:
            _close(query, table, types)


def _own_type(query: Query, table: TableInput, column: str) -> str | None:
    """The type that the query declares itself. It wins, because two queries may read one column differently."""
    own = {name.lower(): kind for name, kind in table.types.items()}
    return own.get(column.lower()) or overriding_type(table.name, column, query.types)


def _close(query: Query, table: TableInput, types: dict[str, str]) -> None:
    listed = {name: kind for name, kind in types.items() if not _own_type(query, table, name)}
    table.types = {**listed, **table.types}
    table.listed_columns = types


def _parsed_columns(columns: Sequence[tuple[str, str]]) -> dict[str, str]:
    from ..sql.api import parse_sql_type

    parse = cache(parse_sql_type)  # a wide table has few different types
    types = {}
    for name, text in columns:
        try:
            types[name], problem = parse(text)
        except LibraryError:
            raise
        except SqlError as error:
            raise ValueError(f'for the column {name}, {error}') from None
        if problem:
            raise ValueError(f'for the column {name}, {problem}')
    return types
