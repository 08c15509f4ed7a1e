"""Finds the ticks of the job's clock that cannot change a result, so that their flushes read no stored rows.

The clock ticks once a second, but a bound such as `current_date - 30` moves once a day. A tick only affects the rows
between a bound's previous and present value (`compile/clock.py`). The bounds are taken from that condition in the
plan's statements, where the plans of all releases have them.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from ..compile.event_time import BEFORE
from ..duckdb.database import Database
from ..duckdb.text import bind, parameter
from ..plan import CLOCK, Plan

_CROSSING = r' BETWEEN least\((.+?)\) AND greatest\(\1\)'


class ClockBounds:
    def __init__(self, database: Database, plan: Plan) -> None:
        self._database = database
        self._query = _query_for_moves(plan)

    def may_have_moved(self, values: Mapping[str, str]) -> bool:
        """`values` are the parameters of a flush that is not the first."""
        return self._query is None or bool(self._database.value(bind(self._query, values)))


def _query_for_moves(plan: Plan) -> str | None:
    """None unless all statements that react to a tick have bounds."""
    pairs: set[str] = set()
    for statement in plan.statements:
        if CLOCK in statement.causes:
            found = re.findall(_CROSSING, statement.query, re.DOTALL)
            bounds = [pair for pair in found if parameter(f'{BEFORE}.clock') in pair]
            if not bounds:
                return None
            pairs.update(bounds)
    differences = ' OR '.join(f'list_unique([{pair}]) > 1' for pair in sorted(pairs))
    return f'SELECT ({differences})::BIGINT' if pairs else None
