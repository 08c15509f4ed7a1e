"""Resumes the records of a savepoint that had left one part of a job's graph, and were waiting to enter the next.

The restored job may be divided into other parts, so each such record is stored with the name of the step that it was
waiting for. An entry is `(time, side, rank, key, record, step, event)`, where `side` is the input of that step.
"""

from __future__ import annotations

from ..state.store import IncompatibleStateError
from .chunk import chunks_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    from .builder import Builder

# The name under which the state store holds the entries.
PENDING = ' pending'


def inject_pending(built: Builder, entries: Iterable[tuple[Any, ...]]) -> None:
    """Gives each record to its step. Raises IncompatibleStateError if the step is gone, unless it was dropped."""
    graph = built.context.graph
    by_step: dict[tuple[str, int], list[tuple[Any, ...]]] = {}
    for time, side, rank, key, record, name, event in entries:
        # In place of the name, `chunks_of` expects the record's position in its source, which is no longer known.
        by_step.setdefault((name, side), []).append((time, side, rank, key, record, None, event))
    # Later steps go first, because what waits for them is older than the results of earlier steps.
    for node in reversed(built.part.nodes):
        for side in range(len(node.inputs)):
            name = graph.state_names.get(node, graph.names[node])
            waiting = by_step.pop((name, side), [])
            for chunk, _ in chunks_of(sorted(waiting)):
                built.inject(node, side, chunk)
    missing_steps = {name for name, _ in by_step} - built.context.dropped.keys()
    for name in missing_steps:
        raise IncompatibleStateError(name, 'records of the savepoint are waiting for this step, which is gone')
