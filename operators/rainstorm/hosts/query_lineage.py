"""Finds out which outputs and tables of an edited query continue those of the stored one.

The engine knows which sinks and sources the job has had. The member `edit` of its `compile` frame says so:

    sinks     for each sink that the job already has, the name that it had
    sources   the names of the new sources
    queries   for each stored query, the names of its `outputs` if it has several, and of its tables' `clocks` or null
"""

from __future__ import annotations

from .._dataclass import replace
from ..graph.graph import reachable
from ..graph.nodes import Sink, Source
from ..graph.query import ROWS, QueryOutput
from ..sql.api import SqlError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..graph.query import Query
    from ..runtime.query.binding import Binding, Lineage


def next_lineage(graph: Graph, node: Query, stored: Binding, edit: Mapping[str, Any]) -> Lineage:
    """The lineage after this edit. Raises SqlError."""
    lineage = _with_tables(graph, node, stored, edit)
    ids = []
    for number, output in enumerate(_outputs(graph, node)):
        previous = _previous_number(graph, output, edit['queries'][graph.names[node]]['outputs'], edit['sinks'])
        ids.append(f'{stored.revision + 1}.{number}' if previous is None else stored.lineage.output_id(previous))
    are_numbers = ids == [str(number) for number in range(len(ids))]
    return replace(lineage, outputs=[] if are_numbers else ids)


def check_new_readers(graph: Graph, node: Query, binding: Binding, edit: Mapping[str, Any]) -> None:
    """Refuses a new query or sink that would get changes, but not the earlier rows that they refer to."""
    for table, schema in zip(node.tables, binding.schemas):
        is_old_source = isinstance(table.origin, Source) and graph.names[table.origin] not in edit['sources']
        if graph.names[node] not in edit['queries'] and is_old_source and schema.form != ROWS:
            raise SqlError(f'the new query would lack the earlier rows of {table.name}. Update without --from-now.')
    for output, plan in zip(_outputs(graph, node), binding.plan.each_output() if binding.plan else ()):
        sinks = _sinks_after(graph, output)
        new = [sink for sink in sinks if sink not in edit['sinks']]
        if new and new != sinks and not plan.append_only:
            problem = f'the new output {new[0]} would get changes of {graph.names[node]} without the earlier rows.'
            raise SqlError(f'{problem} Give it a query of its own, with name=.')


def _outputs(graph: Graph, node: Query) -> list[Node]:
    several: list[Node] = [output for output, _ in graph.consumers[node] if isinstance(output, QueryOutput)]
    return several or [node]


def _sinks_after(graph: Graph, output: Node) -> list[str]:
    after = reachable([output], lambda step: [consumer for consumer, _ in graph.consumers[step]])
    return [graph.names[step] for step in after if isinstance(step, Sink)]


def _previous_number(graph: Graph, output: Node, names: list[str], kept: Mapping[str, str]) -> int | None:
    """An output is new if all of its sinks are. The stored ones go by the `names` of their first sinks or steps."""
    if not any(sink in kept for sink in _sinks_after(graph, output)):
        return None
    if not names:
        return 0
    for consumer, _ in graph.consumers[output]:
        name = graph.names[consumer]
        before = kept.get(name) if isinstance(consumer, Sink) else name
        if before in names:
            return names.index(before)
    raise SqlError(f'the results that go to {name} went to another step before. Keep the name of that step.')


def _with_tables(graph: Graph, node: Query, stored: Binding, edit: Mapping[str, Any]) -> Lineage:
    lineage = stored.lineage
    before = stored.table_names
    for table in node.tables:
        is_known = stored.plan is None or table.name in before
        if is_known and graph.names[table.origin] in edit['sources']:
            remedy = 'Give that table another name.' if stored.plan else 'Start the job again.'
            raise SqlError(f'the table {table.name} would be read from another source. {remedy}')
    newly_timed = [table for table in node.tables if table.has_own_clock and table.name in stored.untimed_tables]
    for table in newly_timed:
        if table.has_history:
            raise SqlError(f'the history of {table.name} would repeat the rows read so far. Read it in a new job.')
    if stored.plan is None or (before == node.table_names and not newly_timed):
        return lineage

    # Clocks are named by their order, so each must now keep the name under which it has stored its state.
    revision = stored.revision + 1
    steps = dict(zip(before, edit['queries'][graph.names[node]]['clocks']))
    old_clocks = {name: lineage.clocks.get(name, step) for name, step in steps.items() if step is not None}
    clocks = {}
    for side, table in enumerate(node.tables):
        if table.has_own_clock:
            clocks[table.name] = old_clocks.pop(table.name, f'timed {revision}.{side}')
    added = {table.name: revision for table in node.tables if table.name not in before}
    removed_clocks = [*lineage.removed_clocks, *old_clocks.values()]
    known = lineage.tables or dict.fromkeys(before, 0)
    return replace(lineage, tables={**known, **added}, clocks=clocks, removed_clocks=removed_clocks)
