"""Assigns the column positions for an operator of `ordered_windows.py`, and finds which columns follow the watermark.

For `lag(v) OVER (PARTITION BY k % 10 ORDER BY ts)` over the columns (k, v, ts), the operator's queries have:

    c0, c1, c2   k, v, ts                                         the input
    c3           k % 10                                           computed keys and times, stored with the input
    c4           lag(c1) OVER (PARTITION BY c3 ORDER BY c2, c5)   the result of each call
    c5           row_number() OVER ()                             a serial number for the rows that are being emitted

The *floor* of a column is the lowest value that later rows can have in it. For ts, that is the watermark.
"""

from __future__ import annotations

from ..duckdb.syntax import Tree, column
from .builder import Builder
from .event_time import Floor, column_floor
from .relation import Relation, plain_column
from .ties import shows_ties, with_tiebreakers
from .window_functions import shared_partitions


class WindowLayout:
    """The columns of one operator.

    Attributes:
        stored: The input, followed by the computed keys and time (c0 to c3 above).
        time: The column by which rows are emitted (2), or None if they are emitted as they arrive.
        key: The columns that are in the PARTITION BY of every call ([3]).
        serial: The column of the serial number (5).
        tiebreakers: The columns that order rows with equal times. Empty if no result depends on that order.
        calls: Each call as an expression of these columns, by the column of its result (4).
    """

    def __init__(
        self, builder: Builder, relation: Relation, calls: list[Tree], tiebreakers: list[int], time: Tree | None
    ) -> None:
        self._syntax = builder.syntax
        self._time_expression = time
        expressions = self._expressions_to_store(relation, calls)
        self._positions = {text: position for position, text in enumerate(expressions)}

        self.stored = builder.project(relation, list(expressions.values()))
        self.time = None if time is None else self._position_of(time)
        self.key = self._shared_key(calls)
        self.serial = self.stored.width + len(calls)
        self.tiebreakers = [*tiebreakers, self.serial] if any(map(shows_ties, calls)) else []
        self.calls = {position: self._rewritten(call) for position, call in enumerate(calls, self.stored.width)}

    def _expressions_to_store(self, relation: Relation, calls: list[Tree]) -> dict[str, Tree]:
        """The input's columns, the partition keys and the time. They are keyed by their SQL to drop duplicates."""
        needed = [column(n) for n in range(relation.width)]
        for call in calls:
            needed += call['partitions']
        if self._time_expression is not None:
            needed.append(self._time_expression)
        return {self._syntax.text(expression): expression for expression in needed}

    def _position_of(self, expression: Tree) -> int:
        return self._positions[self._syntax.text(expression)]

    def _shared_key(self, calls: list[Tree]) -> list[int]:
        positions = map(self._position_of, shared_partitions(self._syntax, calls))
        return list(dict.fromkeys(positions))

    def _rewritten(self, call: Tree) -> Tree:
        """The call with its tiebreakers, reading its keys and its time from their columns instead of computing them."""

        def as_column(expression: Tree) -> Tree:
            position = self._positions.get(self._syntax.text(expression))
            return expression if position is None else column(position)

        partitions = [as_column(partition) for partition in call['partitions']]
        orders = [{**order, 'expression': as_column(order['expression'])} for order in call['orders']]
        return with_tiebreakers({**call, 'partitions': partitions, 'orders': orders}, self.tiebreakers)

    def due_floors(self) -> dict[int, Floor]:
        """A row can be emitted once any of these columns is below its floor.

        If its time is, no earlier row can still come. If a part of its key is, its whole partition is complete.
        """
        if self.time is None:
            return {}
        floors = self.stored.floors
        return {n: floors[n] for n in [self.time, *self.key] if n in floors}

    def output_floors(self) -> dict[int, Floor]:
        """The floors that hold for the emitted rows.

        While a row waits for its time, the floor of an unrelated column may pass it. So a column keeps its floor only
        if it ends the wait, or is computed from the time, or the time is computed from it.
        """
        stored = self.stored
        if self.time is None or self._time_expression is None:  # no row waits
            return dict(stored.floors)
        floors = {n: floor for n, floor in stored.floors.items() if _is_computed_from(stored, n, self.time)}
        # With ORDER BY date_trunc('hour', ts), a waiting ts is at least the start of the watermark's hour.
        if implied := column_floor(self._syntax, self._time_expression, stored.floors[self.time]):
            source, source_floor = implied
            floors.setdefault(source, source_floor.lowered_to(stored.floors[source]))
        return {**floors, **self.due_floors()}


def _is_computed_from(relation: Relation, derived: int, source: int) -> bool:
    """Whether the column `derived` depends on the column `source` alone, as date_trunc('day', ts) does on ts.

    Both are followed back through the projections (`steps`) that made the relation, until they meet.
    """
    inputs = {derived}
    for step, *parallel_steps in zip(*(reversed(term.steps) for term in relation.terms)):
        if inputs == {source}:
            return True
        if step.joined or any(other != step for other in parallel_steps):
            return False  # behind a join or a UNION ALL, a column may have several origins
        copied_from = plain_column(step.expressions[source])
        if copied_from is None:
            return False  # `source` is computed here, so nothing before this step can have read it
        inputs = step.inputs_of(inputs)
        source = copied_from
    return inputs == {source}
