"""Loads the stored state of a job, one task at a time, to show it or to convert it for another job.

Each task is loaded by a worker of its own that runs the whole graph as one part, and so has every step.
The engine sends these actions, and each frame gets the next piece of the current answer:

    begin
    for each task: task, load (repeatedly), and then show, views, outline, rows or convert
    finish, after a conversion
"""

from __future__ import annotations

from ..graph.description import describe_outputs
from ..graph.planner import plan
from ..runtime.exchange import INLET_SIGNATURE, inlet_name

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from ..graph.graph import Graph
    from .conversion import Conversion
    from .protocols import Answers, Connection, Head, OpenTask
    from .query_inspection import QueryInspection


class StoredState:
    """Answers `stored` frames. `open_worker` returns a new worker for an `open` frame."""

    _task: OpenTask
    _is_restored: bool

    def __init__(self, graph: Graph, connection: Connection, open_worker: Callable[[Head], OpenTask]) -> None:
        self._graph = graph
        self._connection = connection
        self._open_worker = open_worker
        self._answers: Answers = iter(())
        self._inspections: dict[str, QueryInspection] = {}
        self._skips_rows = False

    def handle(self, head: Head, data: bytes) -> None:
        action = head['action']
        if action == 'begin':
            self._begin(head)
        elif action == 'task':
            self._begin_task(head)
        elif action == 'load':
            self._task.on_restore(head, data)
        elif action == 'show':
            from .inspection import show

            self._task.finish_restore()
            self._answers = ((lines, {}) for lines in show(self._task.built, head['step'], head.get('key')))
        elif action in ('views', 'outline', 'rows'):
            self._answers = ((data, {}) for data in self._inspect_query(head))
        elif action == 'convert':
            from .missing_fields import check_fields

            self._task.finish_restore()
            check_fields(self._task.built.operators)
            self._answers = self._conversion.convert(self._task.context.store, self._origin)
        elif action == 'finish':
            self._answers = self._conversion.finish()
        data, members = next(self._answers, (b'', {}))
        self._connection.write('stored', data, **members)

    def _inspect_query(self, head: Head) -> Iterator[bytes]:
        from .query_inspection import QueryInspection

        if not self._is_restored and not self._skips_rows:
            self._task.finish_restore()
            self._is_restored = True
        (query,) = (query for query in self._task.built.queries if query.name == head['step'])
        if query.name not in self._inspections:
            self._inspections[query.name] = QueryInspection(query, has_tables=head['action'] == 'outline')
        inspection = self._inspections[query.name]
        if head['action'] == 'rows':
            return inspection.rows(query, head.get('view'), head.get('key'))
        return inspection.listing(query, head.get('first'))

    def _begin(self, head: Head) -> None:
        graph = self._graph
        self._skips_rows = head.get('skipsRows', False)
        whole = plan(graph)[0]
        request = {'parallel': False, 'splitSources': []}
        part = {'name': whole.name, 'plan': request, 'outputs': describe_outputs(graph, whole)}
        self._opening = {**head['opening'], 'part': part, 'inputs': head['inputs']}
        if 'target' in head:
            self._opening['dropped'] = head['dropped']
            from .conversion import Conversion

            self._opening['inputs'] = _as_saved(head['inputs'], head['target']['origins'])
            target = {**head['target'], 'dropped': head['dropped'], 'inputs': head['inputs']}
            self._conversion: Conversion = Conversion(graph, target, self._open_worker)

    def _begin_task(self, head: Head) -> None:
        self._origin = head
        self._is_restored = False
        self._task = self._open_worker(self._opening)
        for query in self._task.built.queries:  # the parts of a partitioned query are named after their roles
            query.state.role = None if head['part'] == self._opening['part']['name'] else head['part']
            query.state.skips_rows = self._skips_rows
        for side in range(head['sides']):
            self._task.context.store.step(inlet_name(f'{head["part"]}/{side}'), INLET_SIGNATURE)


def _as_saved(inputs: list[Any], origins: list[int]) -> list[Any]:
    """The inputs of the new job at the numbers that they had in the saved one, followed by those that are new."""
    if origins == list(range(len(origins))):
        return inputs
    kept = [inputs[origins.index(number)] if number in origins else None for number in range(max(origins) + 1)]
    return kept + [new_input for new_input, origin in zip(inputs, origins) if origin < 0]
