"""What the engine and a query with `lookup()` tell each other about its sources."""

from __future__ import annotations

from ..graph.nodes import Source

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import Query, TableInput
    from ..runtime.query.binding import Binding
    from ..runtime.query.schema import Schema


def _sources_of(graph: Graph, tables: Iterable[TableInput]) -> list[str]:
    nodes = (one for table in tables for one in graph.upstream(table.node))
    return sorted({graph.names[one] for one in nodes if isinstance(one, Source)})


def add_lookup_facts(graph: Graph, node: Query, schemas: Sequence[Schema], sources: Mapping[str, Any]) -> None:
    if not any(table.is_looked_up for table in node.tables):
        return
    for table, schema in zip(node.tables, schemas):
        facts = [sources.get(name, {}) for name in _sources_of(graph, [table])]
        schema.database = next((one['database'] for one in facts if 'database' in one), None)
        schema.is_versioned = isinstance(table.node, Source) and facts[0].get('isReloaded', False)
        schema.followed = schema.followed or schema.is_versioned


def lookups_of(graph: Graph, node: Query, binding: Binding) -> dict[str, Any]:
    """The optional `lookups`, `inserts` and `migrations` of a compiled query (`src/job/queries.ts`)."""
    if not any(schema.followed for schema in binding.schemas):
        return {}
    implied = {one.name for one in binding.plan.inputs if one.other_changes} if binding.plan else set()
    found = {
        'lookups': _sources_of(graph, (one for one in node.tables if one.is_looked_up)),
        'inserts': _sources_of(graph, (one for one in node.tables if one.takes_inserts or one.name in implied)),
        'migrations': {
            name: one.migration for one in node.tables if one.migration for name in _sources_of(graph, [one])
        },
    }
    return {member: names for member, names in found.items() if names}
