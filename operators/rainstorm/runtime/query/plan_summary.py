"""Describes a plan to the engine."""

from __future__ import annotations

from ...sql.api import Plan

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any


def summary_of(plan: Plan, names: Sequence[str] = (), views: Sequence[str | None] | None = None) -> dict[str, Any]:
    """What the engine reads of a plan (`src/job/queries.ts`).

    Args:
        plan: The plan.
        names: Those of its outputs, if it has several.
        views: If the query follows views: for each output, the path of the view that it copies.
    """
    outputs = [
        {
            'name': name,
            'columns': list(one.columns),
            'types': list(one.columns.values()),
            'key': one.key,
            'appendOnly': one.append_only,
            **({'isKeyOptional': True} if one.is_key_optional else {}),
            **({'isMaintained': True} if one.is_maintained else {}),
            **(_view_traits(one, views[number]) if views else {}),
            **_never_null(plan, number),
        }
        for number, (name, one) in enumerate(zip(names, plan.each_output()))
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
        **(_view_traits(plan, views[0]) if views and not plan.outputs else {}),
        **({} if plan.outputs else _never_null(plan, 0)),
    }


def _never_null(plan: Plan, output: int) -> dict[str, Any]:
    """A plan that has been read from a binding does not know them."""
    return {'neverNull': plan.never_null[output]} if plan.never_null else {}


def _view_traits(output: Plan, view: str | None) -> dict[str, Any]:
    lacks_key = output.key is None or output.may_repeat_nulls
    return {**({'isBag': True} if lacks_key and not output.append_only else {}), **({'view': view} if view else {})}
