"""A fast path that gives a query the raw text of a folder or a topic in `timed(...)`.

    source -> clock -> query

The *clock* keeps a watermark for each *split*, which is a file or a partition. It would normally parse every record in
Python. Unless it must sort the records, DuckDB can parse the text instead, and report their times to the clock.
"""

from __future__ import annotations

from ..._json_lines import record
from ...sql.api import MalformedError
from .table_clock import QueryClock

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any

    from ..._pieces import Piece
    from ...graph.nodes import Source
    from ..builder import Builder


def take_timed_text(
    built: Builder, source: Source, data: bytes, count: int, form: Mapping[str, Any], read: Callable[[], Piece]
) -> bool:
    """Passes `count` records to the query. Returns False if they must go through the clock one by one."""
    graph = built.context.graph
    timed = graph.sole_consumer(source)
    clock = next((operator for operator in built.clocks if operator.node is timed), None)
    if not isinstance(clock, QueryClock):
        return False
    reader = graph.sole_consumer(clock.node)
    query = next((operator for operator in built.queries if operator.node is reader), None)
    # A user's function might see the results in another order in a replay. `record` is only the JSON parser.
    has_functions = any(step.fn is not record for step in graph.user_steps())
    if query is None or query.state.binding.plan is None or has_functions:
        return False
    if built.context.input not in clock.tracked or not clock.can_bypass(count):
        return False
    side = query.node.inputs.index(clock.node)
    try:
        return clock.bypass(count, lambda: query.take_text(side, data, count, form, read))
    except MalformedError:
        return False
