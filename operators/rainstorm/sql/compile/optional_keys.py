"""The keys that come from full joins, tagged unions and casts are optional: only a sink that needs a key gets one.

Earlier releases did not find them, and topics, files and steps must get the same records as they did then.
"""

from __future__ import annotations

from typing import TypeVar

from ..._dataclass import replace
from ..plan import Output, Plan

Results = TypeVar('Results', Plan, Output)


def with_optional_keys(plan: Plan, keyed: Plan) -> Plan:
    """`plan` was compiled without optional keys, and `keyed` with them."""
    return replace(_with_key(plan, keyed), outputs=list(map(_with_key, plan.outputs, keyed.outputs)))


def _with_key(results: Results, keyed: Results) -> Results:
    if results.key is not None or keyed.key is None:
        return results
    return replace(results, key=keyed.key, may_repeat_nulls=keyed.may_repeat_nulls, is_key_optional=True)
