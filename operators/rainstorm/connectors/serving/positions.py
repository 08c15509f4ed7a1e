"""The text in which the engine stores a source's position.

It is JSON, unless a dictionary has a key that JSON would turn into a string, such as the number of a shard. Then it has
a prefix, and each dictionary is a list of pairs: `{0: 50}` is `pairs:{"items": [[0, 50]]}`.
"""

from __future__ import annotations

import json
from typing import Any

_PAIRS = 'pairs:'


def text_of(position: Any) -> str:
    """Raises TypeError for a value that JSON does not have."""
    text = json.dumps(position)
    return _PAIRS + json.dumps(_as_pairs(position)) if _has_other_keys(position) else text


def position_of(text: str) -> Any:
    if not text.startswith(_PAIRS):
        return json.loads(text)
    return json.loads(text.removeprefix(_PAIRS), object_hook=lambda found: dict(found['items']))


def _has_other_keys(value: Any) -> bool:
    if isinstance(value, dict):
        return any(not isinstance(key, str) or _has_other_keys(item) for key, item in value.items())
    return isinstance(value, (list, tuple)) and any(map(_has_other_keys, value))


def _as_pairs(value: Any) -> Any:
    if isinstance(value, dict):
        return {'items': [[key, _as_pairs(item)] for key, item in value.items()]}
    return list(map(_as_pairs, value)) if isinstance(value, (list, tuple)) else value
