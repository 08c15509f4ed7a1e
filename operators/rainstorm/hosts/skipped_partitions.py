"""Tells the engine which Hive partitions of a folder have no row that its query keeps.

The engine lists each folder with its values, as in `['day=mon/', {'day': 'mon'}]`. The query still has its filter, so
reading a partition is always safe. Skipping one is safe only if the filtered rows have no other effect:

1. Nothing else reads the source.
2. A row does not replace another one by its key, and is not reported by `late()`.
3. The table has no followed event time, whose windows other partitions close. Each file judges its own rows as late.
4. The values come from the folder's name, and not from a column of that name in its files.
"""

from __future__ import annotations

from copy import copy

from ..graph.nodes import Source
from ..graph.query import ROWS
from .new_tables import NewTable
from .source_tables import tables_reading

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import Query, TableInput
    from ..runtime.query.binding import Binding
    from ..runtime.query.schema import Schema
    from ..sql.api import Input, Plan

    Facts = dict[str, Any]


def skipped_partitions(
    graph: Graph, bindings: Mapping[Query, Binding], sources: Mapping[str, Facts], samples: bytes
) -> dict[str, list[str]]:
    """The folders to skip, by the name of their source."""
    skipped = {}
    for node, binding in bindings.items():
        for table, schema, source in _sources_of(node, binding):
            name = graph.names[source]
            facts = sources.get(name, {})
            if not (binding.plan and facts.get('partitionFolders')):
                continue
            is_alone = facts['isSole'] and len(tables_reading(graph, source, sources) or ()) == 1  # (1)
            has_fields = schema.form == ROWS and not (table.has_lines or schema.has_values)
            spec = next(spec for spec in binding.plan.inputs if spec.name == table.name)
            if not (is_alone and has_fields and _only_filters(binding.plan, spec, facts)):
                continue
            names = [column['name'] for column in facts['partitions'] if column['name'] in spec.columns]
            if not _unused_folders(binding.plan, spec, names, facts):  # usually so, which saves reading the samples
                continue
            only_files = {**sources, graph.names[table.origin]: {**facts, 'partitions': []}}
            in_files = NewTable(graph, node, copy(table), only_files, samples).schema
            stored = set(map(str.lower, in_files.columns or ()))
            names = [column for column in names if column.lower() not in stored]  # (4)
            if folders := _unused_folders(binding.plan, spec, names, facts):
                skipped[name] = folders
    return skipped


def _sources_of(node: Query, binding: Binding) -> Iterator[tuple[TableInput, Schema, Source]]:
    """Each table with its source, and again with its history, whose rows pass through the same filters."""
    for table, schema in zip(node.tables, binding.schemas):
        history = table.clock.history if table.clock else None
        for source in dict.fromkeys([table.origin, history]):
            if isinstance(source, Source):
                yield table, schema, source


def _only_filters(plan: Plan, spec: Input, facts: Facts) -> bool:
    if spec.changing or spec.is_versioned or any(other.late_of == spec.name for other in plan.inputs):  # (2)
        return False
    has_own_spelling = spec.spelling.get('thousands') or spec.spelling.get('date_formats')
    return not (has_own_spelling or (spec.is_timed and facts['follow']))  # (3)


def _unused_folders(plan: Plan, spec: Input, names: list[str], facts: Facts) -> list[str]:
    """Whether an empty value is null depends on the format, so the partitions for both are always read."""
    from ..sql.api import unused_values

    folders = [(folder, values) for folder, values in facts['partitionFolders'] if all(map(values.get, names))]
    if not (names and folders):
        return []
    rows = [[values[name] for name in names] for _, values in folders]
    return [folders[position][0] for position in unused_values(plan, spec, names, rows)]
