"""Describes a plan to the engine."""

from __future__ import annotations

from ...sql.api import (
    Plan,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any


def summary_of(plan: Plan, names: Sequence[str] = ()) -> dict[str, Any]:
    """What the engine reads of a plan (`src/job/queries.ts`). `names` are those of its outputs, if it has several."""
    outputs = [
        {
            'name': name,
            'columns': list(one.columns),
            'types': list(one.columns.values()),
            'key': one.key,
            'appendOnly': one.append_only,
            **({'isKeyOptional': True} if one.is_key_optional else {}),
            **({'isMaintained': True} if one.is_maintained else {}),
        }
        for name, one in zip(names, plan.each_output())
    ]
    return {
        'version': plan.version,
        'fingerprint': plan.fingerprint,
        'columns': list(plan.columns),
        'types': list(plan.columns.values()),
        'key': plan.key,
        'appendOnly': plan.append_only,
        'operators': [vars(one) for one in plan.operators],
        'warnings': plan.warnings,
        **({'isKeyOptional': True} if plan.is_key_optional else {}),
        **({'isMaintained': True} if plan.is_maintained else {}),
        **({'hasNullKeys': True} if any(one.has_null_keys for one in plan.inputs) else {}),
        **({'mayRepeatNulls': True} if plan.may_repeat_nulls else {}),
        **({'outputs': outputs} if plan.outputs else {}),
    }
