"""Counts the start value of an aggregate once when a record joins two sessions.

If both sessions have been folded from the start value, `merge` counts it twice. That is harmless
for a neutral start value, such as 0 for addition. For any other, only one open session of a key is
folded, and the others hold their records until they are joined to it or take its place.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class Held(list):  # type: ignore[type-arg]
    """The state of a session whose records have not been folded yet: (time, record) pairs."""


def are_equal(one: Any, other: Any) -> bool:
    """Compare two states by content, also if they are arrays or their class does not define `==`."""
    if isinstance(one, dict) and isinstance(other, dict):
        return one.keys() == other.keys() and all(are_equal(one[key], other[key]) for key in one)
    if isinstance(one, (list, tuple)) and isinstance(other, (list, tuple)):
        return len(one) == len(other) and all(map(are_equal, one, other))
    if hasattr(one, 'tolist') and hasattr(other, 'tolist') and hasattr(one, '__len__'):
        return are_equal(one.tolist(), other.tolist())
    kind: Any = type(one)
    if one is not other and kind is type(other) and kind.__eq__ is object.__eq__:
        return are_equal(one.__reduce_ex__(2)[1:3], other.__reduce_ex__(2)[1:3])
    return bool(one == other or one != one and other != other)
