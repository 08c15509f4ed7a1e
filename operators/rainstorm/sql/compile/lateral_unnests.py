"""Chooses between DuckDB's two plans for `FROM t CROSS JOIN UNNEST(t.items)`.

DuckDB can *flatten* it into an `unnest` in the select list, which works row by row. Otherwise it numbers all rows of
`t` and joins them with their items, so a change costs as much as the table, and the results count as retractable.

Over followed input, the flat plan hands out its results in the form of the joined one, which stored jobs have and must
keep when a type widens. Only where it would also hand them out later, once the watermark has passed, does the joined
plan stay. A bounded query takes the flat plan if that stores nothing, so a scheduled run has no state to keep.
"""

from __future__ import annotations

from collections.abc import Callable

from ..._dataclass import replace
from ..._warnings import warning
from ..duckdb.errors import DuckError, SqlError, UnreadablePlan
from ..duckdb.text import parameter
from ..plan import Output, Plan
from .builder import Builder
from .event_time import NOW
from .lookups import ChangingStream

Compile = Callable[[], tuple[Plan, Builder]]


def cheaper_plan(joined: Compile, flat: Compile, has_lookups: bool) -> tuple[Plan, Builder]:
    """`joined` and `flat` each compile one of the plans, and may fail."""
    try:
        joined_plan, joined_builder = joined()
    except SqlError:
        return flat()
    except UnreadablePlan:
        if has_lookups:  # any other query is recomputed whole, and so gives changes
            return flat()
        raise
    try:
        flat_plan, flat_builder = flat()
    except (SqlError, UnreadablePlan, DuckError, ChangingStream):
        return joined_plan, joined_builder
    if _forms(flat_plan) == _forms(joined_plan):
        return flat_plan, flat_builder
    if _waits_for_watermark(flat_plan):
        joined_plan.warnings.append(warning('UNNEST_GIVES_CHANGES'))
        return joined_plan, joined_builder
    outputs = list(map(_in_form_of, flat_plan.outputs, joined_plan.outputs))
    return replace(_in_form_of(flat_plan, joined_plan), outputs=outputs), flat_builder


def stateless_plan(flat: Callable[[], Plan], like: Plan | None) -> Plan | None:
    """The flat plan of a bounded query. None if it has state, or must continue the state of the plan `like`."""
    if like is not None and _has_state(like):
        return None
    try:
        plan = flat()
    except (SqlError, UnreadablePlan, DuckError):
        return None
    return None if _has_state(plan) else plan


def _has_state(plan: Plan) -> bool:
    return any(operator.state != 'none' for operator in plan.operators)


def _waits_for_watermark(plan: Plan) -> bool:
    for table in range(len(plan.inputs)):
        watermark = parameter(f'{NOW}.watermark{table}')
        if any(watermark in statement.query for statement in plan.statements):
            return True
    return False


def _in_form_of[Results: (Plan, Output)](results: Results, joined: Results) -> Results:
    """Both have the same rows at all times, so what the rules have proved of `joined` holds for `results` too."""
    return replace(
        results,
        append_only=joined.append_only,
        is_maintained=joined.is_maintained,
        key=joined.key,
        is_key_optional=joined.is_key_optional,
        may_repeat_nulls=joined.may_repeat_nulls,
    )


def _forms(plan: Plan) -> list[tuple[object, ...]]:
    return [(output.append_only, output.key, output.is_key_optional) for output in plan.each_output()]
