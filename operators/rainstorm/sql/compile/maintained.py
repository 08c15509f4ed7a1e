"""Compiles a followed query again without its later rules, because its sinks must hold what they held before those.

Some results are plain rows only because of `ordered_windows.py`. Earlier releases gave changes for them, so a table or
a topic held the current rows by their key, and a new run replaced those. Such results are *maintained*: these sinks
still do so, instead of getting the rows appended. `optional_keys.py` has the other later rules.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from ..duckdb.errors import SqlError, UnreadablePlan
from ..plan import Plan
from .builder import Builder
from .lookups import ChangingStream
from .optional_keys import Results, with_optional_keys


class LaterRules(NamedTuple):
    allows_optional_keys: bool
    allows_final_rows: bool


ALL_RULES = LaterRules(True, True)
Read = Callable[[LaterRules], tuple[Plan, Builder]]


def with_kept_sinks(read: Read, like: Plan | None, prefers_changes: bool) -> tuple[Plan, Builder]:
    """The plan, and the builder of its statements. `read` compiles the query with some of the later rules.

    If an earlier release has compiled the running plan `like`, the new one has its rules, and so can take its state.
    """
    if prefers_changes and (earlier := _without_final_rows(read)):
        return earlier
    plan, builder = _with_keys(read, allows_final_rows=True)
    if like and _rules_of(plan) != _rules_of(like):
        earlier = _without_final_rows(read)
        if earlier and _rules_of(earlier[0]) == _rules_of(like):
            return earlier
    if builder.has_final_rows and any(output.append_only for output in plan.each_output()):
        changing, _ = _without_final_rows(read) or (_as_changes(plan), builder)
        plan = replace(_marked(plan, changing), outputs=list(map(_marked, plan.outputs, changing.outputs)))
    return plan, builder


def _rules_of(plan: Plan) -> list[tuple[str, str]]:
    return [(operator.name, operator.rule) for operator in plan.operators]


def _without_final_rows(read: Read) -> tuple[Plan, Builder] | None:
    try:
        return _with_keys(read, allows_final_rows=False)
    except (SqlError, UnreadablePlan, ChangingStream):  # an operator such as a lookup needs the plain rows
        return None


def _as_changes(plan: Plan) -> Plan:
    outputs = [replace(output, append_only=False) for output in plan.outputs]
    return replace(plan, append_only=False, outputs=outputs)


def _with_keys(read: Read, allows_final_rows: bool) -> tuple[Plan, Builder]:
    keyed, builder = read(LaterRules(True, allows_final_rows))
    if not builder.has_optional_keys or keyed.append_only:
        return keyed, builder
    plan, builder = read(LaterRules(False, allows_final_rows))
    return with_optional_keys(plan, keyed), builder


def _marked(results: Results, changing: Results) -> Results:
    if changing.append_only or not results.append_only:
        return results
    return replace(results, is_maintained=True, key=changing.key, is_key_optional=changing.is_key_optional)
