"""Rewrites stored state so that it fits any plan of its graph, in a job whose positions start again.

1. Every rank becomes a `SavedRank`, so old records keep their order and precede new ones.
2. Where a step does not need event time, its times and watermarks may be positions in the old job. They are reset.
3. Records that waited between two parts go to the table `PENDING`. Their step gets them before any new input.
"""

from __future__ import annotations

from ..graph.nodes import Union
from ..graph.time import Late, Timed
from ..state.block_sort import without_origins
from ..state.ranks import SavedRank
from ..state.sessions import flatten, sessions_in
from ..state.table import ENTRY_TABLES, SORTING
from .chunk import FOREVER, NEVER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node


def has_event_times(graph: Graph, node: Node, side: int) -> bool:
    """Whether input `side` of `node` carries event times in every plan."""

    def needs_times(consumer: Node) -> bool:
        later = (one for one, _ in graph.consumers[consumer] if not isinstance(one, (Timed, Late)))
        return consumer.uses_time or consumer.is_timed and any(map(needs_times, later))

    is_lookup_table = node.kind == 'join' and not node.uses_time and side == 0
    return node.inputs[side].is_timed and not isinstance(node, Timed) and not is_lookup_table and needs_times(node)


class Portable:
    """Converts the values of one step. `generation` is that of the savepoint."""

    def __init__(self, graph: Graph, node: Node, generation: int) -> None:
        self._generation = generation
        self._is_timed = [has_event_times(graph, node, side) for side in range(len(node.inputs))]
        self._is_serial = isinstance(node, (Timed, Union))  # it numbers its records itself, in every plan
        self._is_process = node.kind == 'process'

    def rank(self, rank: Any) -> SavedRank:
        return rank if isinstance(rank, SavedRank) else SavedRank(self._generation, rank)

    def stamp(self, time: int, rank: Any, side: int = 0) -> tuple[int, SavedRank]:
        """The time and rank of a record of input `side`."""
        return (time, self.rank(rank)) if self._is_timed[side] else self.order(time, rank)

    def order(self, time: int, rank: Any) -> tuple[int, SavedRank]:
        """For a time and rank that only serve to order results."""
        return NEVER, rank if time == NEVER and isinstance(rank, SavedRank) else self.rank((time, rank))

    def entry(self, table: Any, key: Any, value: Any) -> tuple[Any, Any]:
        """One key and value of a table."""
        if table == 'waiting':
            value = (*value[:5], None, *value[6:])  # a failure can no longer name its source record
        if table == SORTING:
            value = without_origins(value)
        if self._is_serial:
            return key, value
        if table in ENTRY_TABLES:
            time, side, rank, *rest = value
            time, rank = self.stamp(time, rank, side)
            return (time, side, rank), type(value)((time, side, rank, *rest))
        if table == 'sessions':
            return key, flatten([*session[:3], self.stamp(*session[3])] for session in sessions_in(value))
        if table == 'changed':
            return key, {self._window(window): self.stamp(*cause) for window, cause in value.items()}
        if table == 'windows':
            return key, [*value[:2], self.order(*value[2])]
        if table == 'keys' and self._is_process:
            state, timers, *rest = value
            return key, [state, {name: self._timer(*timer) for name, timer in timers.items()}, *rest]
        return key, self.order(*value) if isinstance(table, tuple) else value  # when the key entered a window

    def _window(self, window: Any) -> Any:
        """A session is known by the record that opened it."""
        return self.stamp(*window) if isinstance(window, tuple) else window

    def _timer(self, at: int, cause: tuple[Any, ...]) -> tuple[int, tuple[Any, ...]]:
        set_at, depth, root, number = cause
        return at, (set_at, depth, self.stamp(*root), number)

    def merge(self, merged: dict[str, Any], values: dict[str, Any]) -> None:
        """Add what one task knows of the stream as a whole to what other tasks knew."""
        for name, value in values.items():
            if name == 'marks':
                marks, highest = value
                before, highest_before = merged.get(name, (marks, NEVER))
                marks = tuple(self._watermark(max(pair), side) for side, pair in enumerate(zip(marks, before)))
                merged[name] = marks, self._watermark(max(highest, highest_before), -1)
            elif name == 'watermark':
                merged[name] = self._watermark(max(value, merged.get(name, NEVER)), -1)
            elif name != 'table version':  # the new job reads the table again
                merged[name] = max(value, merged.get(name, 0)) if name == 'numbered' else value

    def _watermark(self, watermark: int, side: int) -> int:
        return watermark if self._is_serial or self._is_timed[side] or watermark == FOREVER else NEVER
