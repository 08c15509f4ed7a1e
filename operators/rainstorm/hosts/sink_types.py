"""Lets a user's table declare the types of the sampled columns that a query only copies into it.

A guess would change their values: 1.10 would arrive in a text column as 1.1, and a JSON object with the members of
other rows.
"""

from __future__ import annotations

from ..graph.nodes import Sink, Source
from ..graph.query import ROWS
from ..runtime.query.schema import DIGITS
from ..sql.api import copied_columns, loaded_columns

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from ..graph.graph import Graph
    from ..graph.query import Query
    from ..runtime.query.schema import Schema


def apply_sink_types(graph: Graph, node: Query, schemas: Sequence[Schema], types: Mapping[str, str]) -> None:
    """`types` has what the job's only sink needs, by the name of a result column."""
    for column, result in _copies(graph, node, schemas).items() if types else ():
        (schema,) = schemas
        has_other_marks = column in (*schema.ambiguous, *(schema.commas or ()))
        if result in types and not (types[result] == DIGITS and has_other_marks):
            schema.copied[column] = types[result]


def find_loaded_columns(graph: Graph, node: Query, schemas: Sequence[Schema]) -> None:
    """Sets `Schema.loaded`, for `runtime/query/empty_strings.py`."""
    files = {}
    for table, schema in zip(node.tables, schemas):
        is_direct = isinstance(table.node, Source) and graph.sole_consumer(table.node) is node
        if schema.is_csv and schema.form == ROWS and is_direct and not (table.key or table.time or table.clock):
            files[table.name] = list(schema.columns or ())
    outputs = node.result_readers.table_outputs() if files and node.result_readers else ()
    loaded = loaded_columns(node.text, files, outputs) if outputs else {}
    for table, schema in zip(node.tables, schemas):
        schema.loaded = loaded.get(table.name, [])


def keep_sink_types(graph: Graph, node: Query, schemas: Sequence[Schema]) -> None:
    """A column that an edited query computes with returns to its guessed type, and has no empty strings."""
    if any(schema.loaded for schema in schemas):
        find_loaded_columns(graph, node, schemas)
    for schema in (one for one in schemas if one.copied):
        copies = _copies(graph, node, schemas)
        schema.copied = {column: kind for column, kind in schema.copied.items() if column in copies}


def _copies(graph: Graph, node: Query, schemas: Sequence[Schema]) -> dict[str, str]:
    if len(schemas) != 1 or not isinstance(graph.sole_consumer(node), Sink):
        return {}
    (table,), (schema,) = node.tables, schemas
    if not schema.is_inferred or schema.form != ROWS or table.key or table.time or table.clock:
        return {}
    return copied_columns(node.text, schema.columns or {})
