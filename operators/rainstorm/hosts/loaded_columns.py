"""Decides what `""` means in the CSV columns that a query only copies into tables, unless csv() declares it.

Databases write `""` for an empty string and nothing for a null, so a load keeps the two apart. An exporter that quotes
every field writes `""` for both. In such a file it is null, except for a column whose target forbids nulls.
If later rows show that the file does keep the two apart, the job fails (`runtime/query/quoted_nulls.py`).
"""

from __future__ import annotations

from ..formats.empty_strings import quotes_every_field
from ..graph.nodes import Source
from ..graph.query import ROWS
from ..sql.api import loaded_columns

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import Query
    from ..runtime.query.schema import Schema
    from .new_tables import NewTable

    # For each column, the sinks that get it, each with the name that it has there.
    Targets = dict[str, list[tuple[str, str]]]


def find_loaded_columns(graph: Graph, node: Query, schemas: Sequence[Schema]) -> list[Targets]:
    """Sets `Schema.loaded`, and returns the targets of each table's copied columns."""
    files = {}
    for table, schema in zip(node.tables, schemas):
        is_direct = isinstance(table.node, Source) and graph.sole_consumer(table.node) is node
        is_plain = schema.form == ROWS and not (table.key or table.time or table.clock)
        if schema.is_csv and is_direct and is_plain and table.allows_quoted_nulls is None:
            files[table.name] = list(schema.columns or ())
    outputs = node.result_readers.table_outputs() if files and node.result_readers else {}
    loaded = loaded_columns(node.text, files, outputs) if outputs else {}
    found = []
    for table, schema in zip(node.tables, schemas):
        targets = {}
        for column, names in loaded.get(table.name, {}).items():
            targets[column] = [(sink, name) for position, name in names.items() for sink in outputs[position]]
        schema.loaded = [column for column in targets if column not in schema.quoted_nulls]
        found.append(targets)
    return found


def decide_quoted_nulls(
    graph: Graph, node: Query, tables: Sequence[NewTable], samples: bytes, not_null: Mapping[str, Sequence[str]]
) -> None:
    """For a new job. `not_null` has the columns of each sink that forbid nulls, in lower case."""
    for new, targets in zip(tables, find_loaded_columns(graph, node, [new.schema for new in tables])):
        quotes_all = new.table.quotes_all
        if targets and quotes_all is None:
            quotes_all = is_fully_quoted(new.facts, samples)
        if not (targets and quotes_all):
            continue
        schema = new.schema
        schema.loaded = [
            column
            for column in targets
            if any(name.lower() in not_null.get(sink, ()) for sink, name in targets[column])
        ]
        schema.quoted_nulls = [column for column in schema.columns or () if column not in schema.loaded]


def is_fully_quoted(facts: Mapping[str, Any], samples: bytes) -> bool:
    """Whether a source is CSV, and has quotes around every field of its sampled rows."""
    texts = _sampled_texts(facts, samples)
    return bool(texts) and all(quotes_every_field(text, delimiter) for text, delimiter in texts)


def _sampled_texts(facts: Mapping[str, Any], samples: bytes) -> list[tuple[str, str]]:
    """The rows and the delimiter of each sampled file that has rows."""
    texts = []
    for file in (facts, *facts.get('further', ())):
        if 'csv' in file and (text := samples[slice(*file['sample'])].decode(errors='replace')):
            texts.append((text, file['csv']['delimiter']))
    return texts
