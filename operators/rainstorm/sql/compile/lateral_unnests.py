"""Chooses between DuckDB's two plans for `FROM t CROSS JOIN UNNEST(t.items)` over followed input.

DuckDB can *flatten* it into an `unnest` in the select list, which works row by row. Otherwise it numbers all rows of
`t` and joins them with their items, so a change costs as much as the table, and the results count as retractable.

Released programs rely on getting changes from such a query. So the flat plan is used only if its results have the same
form, as those of an aggregate do, or if the joined plan is refused, as before a lookup.
"""

from __future__ import annotations

from collections.abc import Callable

from ..duckdb.errors import DuckError, SqlError, UnreadablePlan
from ..plan import Plan
from .builder import Builder
from .lookups import ChangingStream

Compile = Callable[[], tuple[Plan, Builder]]
_ADVICE = (
    'with UNNEST in its FROM clause, this query gives changes, and each costs as much as the whole table; '
    'to get plain rows at a constant cost, call unnest() in the select list of a subquery'
)


def cheaper_plan(joined: Compile, flat: Compile, has_lookups: bool) -> tuple[Plan, Builder]:
    try:
        released = joined()
    except SqlError:
        return flat()
    except UnreadablePlan:
        if has_lookups:  # any other query is recomputed whole, and so gives changes
            return flat()
        raise
    try:
        cheaper = flat()
    except (SqlError, UnreadablePlan, DuckError, ChangingStream):
        return released
    if _forms(cheaper[0]) == _forms(released[0]):
        return cheaper
    released[0].warnings.append(_ADVICE)
    return released


def _forms(plan: Plan) -> list[tuple[object, ...]]:
    return [(output.append_only, output.key, output.is_key_optional) for output in plan.each_output()]
