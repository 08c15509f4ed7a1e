"""What the engine and a query tell each other about the changing tables in `timed()` (`sql/compile/stamps.py`)."""

from __future__ import annotations

from .._traits import traits_in
from ..graph.query import ROWS
from ..sql.api import find_tables

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.query import Query
    from ..runtime.query.schema import Schema


def add_order_facts(graph: Graph, node: Query, schemas: Sequence[Schema], sources: Mapping[str, Any]) -> None:
    """A step or an earlier stage hides the transactions and snapshots of a source."""
    for table, schema in zip(node.tables, schemas):
        facts = sources.get(graph.names[table.origin], {}) if table.clock or table.is_direct else {}
        if table.has_idle and table.key and facts.get('isSole'):
            schema.is_one_file = not (facts.get('isFolder') or facts.get('connector'))
        if not (table.is_direct and schema.followed and (schema.form != ROWS or table.key)):
            continue
        if not facts.get('isStage') and any(one.time and one.name == table.name for one in find_tables(node.text)):
            is_own = graph.sole_consumer(table.origin) in (node, table.node)  # another reader would see the commits
            if traits_in(facts).changes != 'events' or (is_own and facts['isSole'] and 'database' in facts):
                schema.is_sequential, schema.database = True, facts.get('database')


def timed_changes(graph: Graph, node: Query, schemas: Sequence[Schema]) -> dict[str, list[str]]:
    """The optional `timedChanges` of a compiled query (`src/job/queries.ts`)."""
    tables = (table for table, one in zip(node.tables, schemas) if one.is_sequential and one.database is not None)
    names = [graph.names[table.origin] for table in tables]
    return {'timedChanges': names} if names else {}
