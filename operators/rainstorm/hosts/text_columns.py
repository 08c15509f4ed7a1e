"""Tells the engine in which CSV columns it must not convert decimal commas (`text-columns.ts`)."""

from __future__ import annotations

from ..graph.nodes import Source

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from ..graph.graph import Graph
    from ..graph.query import Query
    from ..runtime.query.binding import Binding


def text_columns_of(graph: Graph, node: Query, binding: Binding) -> Mapping[str, Sequence[str]]:
    """By source, the columns that the user or the target table declares as text, in lower case."""
    found = {}
    for table, schema in zip(node.tables, binding.schemas):
        source = table.origin
        if not (isinstance(source, Source) and source.form.dialect and source.form.dialect.chooses_decimals):
            continue
        texts = set(source.form.dialect.declared_texts)
        if schema.is_csv and 'string' in schema.copied.values():
            from ..graph.column_uses import unparsed

            copied = {name.lower() for name, kind in schema.copied.items() if kind == 'string'}
            texts |= unparsed(graph, source, copied)
        texts.difference_update(schema.sink_numbers)
        if texts and (schema.is_csv or schema.columns is None):
            found[graph.names[source]] = sorted(texts)
    return found


def sink_numbers_of(graph: Graph, node: Query, binding: Binding) -> Mapping[str, Sequence[str]]:
    """By CSV source, the columns that are no text even if they have mostly words."""
    return {
        graph.names[table.origin]: schema.sink_numbers
        for table, schema in zip(node.tables, binding.schemas)
        if isinstance(table.origin, Source) and schema.is_csv and schema.sink_numbers
    }
