"""Tells JSON objects whose keys are data, such as product codes, from objects whose keys name fields."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from itertools import chain
from typing import Any

# No struct has more fields, because the time and memory for planning grow faster than their number.
FIELDS_MAX = 1000
# A struct has more fields than this only if its objects repeat them.
MANY_KEYS = 200
# On average, an object has at least this share of the fields of its struct.
_SHARE_MIN = 0.1
# So many keys whose values are alike objects are data, if those have many fields in all.
_ENTRIES_MIN = 20


def is_map(objects: Sequence[dict[str, Any]]) -> bool:
    """Whether the objects, which are the values of one column or field, are maps instead of structs."""
    keys = keys_of(objects)
    share = _share(objects)
    if len(keys) > FIELDS_MAX or (len(keys) > MANY_KEYS and (share < 0.5 or len(objects) == 1)):
        return True
    are_numbers = all(key[:1].isdigit() for key in keys)
    has_entries = len(keys) >= _ENTRIES_MIN and (are_numbers or len(objects) == 1) and _size(objects) > MANY_KEYS
    return (share < _SHARE_MIN or (share < 1 and are_numbers) or has_entries) and are_alike(values_of(objects))


def is_large_map(objects: Sequence[dict[str, Any]]) -> bool:
    """Whether whole rows are maps. Rows that repeat their fields have columns, however many."""
    return (len(objects) == 1 or _share(objects) < _SHARE_MIN) and _size(objects) > FIELDS_MAX and is_map(objects)


def has_known_keys(sample: bytes, column: str, is_whole: bool) -> bool:
    """Whether the objects in a column of some JSON Lines have few keys, and later rows are unlikely to add any.

    That is so if the sample `is_whole`, or has each key several times.
    """
    values = []
    for line in sample.split(b'\n'):
        with suppress(ValueError, RecursionError, AttributeError):  # the line fails again when the job reads it
            values.append(json.loads(line).get(column))
    counts = Counter[str]()
    for value in values:  # which grows by the members
        if isinstance(value, dict):
            counts.update(value.keys())
            values.extend(value.values())
        elif isinstance(value, list):
            values.extend(value)
    return len(counts) <= MANY_KEYS and (is_whole or 1 not in counts.values())


def _size(objects: Sequence[dict[str, Any]]) -> int:
    """The number of values in a struct for these objects, down to the second level."""
    fields: dict[str, set[str]] = {}
    for members in objects:
        for key, value in members.items():
            fields.setdefault(key, set()).update(value if isinstance(value, dict) else ())
    return sum(len(inner) or 1 for inner in fields.values())


def keys_of(objects: Sequence[dict[str, Any]]) -> set[str]:
    return set(chain.from_iterable(objects))


def values_of(objects: Sequence[dict[str, Any]]) -> list[Any]:
    values = chain.from_iterable(members.values() for members in objects)
    return [value for value in values if value is not None]


def are_alike(values: Sequence[Any]) -> bool:
    """Whether one type holds all values without turning some into text or giving them the fields of others."""
    kinds = {float if type(value) is int else type(value) for value in values}
    return len(kinds) <= 1 and (kinds != {dict} or _share(values) >= 0.5 or is_map(values))


def _share(objects: Sequence[dict[str, Any]]) -> float:
    """The share of all keys that an object has on average. Empty objects do not count."""
    filled = [members for members in objects if members]
    if not filled:
        return 1
    return sum(map(len, filled)) / (len(filled) * len(keys_of(filled)))
