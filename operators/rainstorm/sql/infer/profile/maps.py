"""Tells JSON objects whose keys are data, such as product codes, from objects whose keys name fields.

`{"name": "Ann", "age": 31}` should become a struct, with a field for each key. `{"p17": 2}` and `{"p903": 1}` should
become maps, because later rows will have other keys. The main evidence is how often the objects repeat their keys.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import chain
from typing import Any

from ..thresholds import CATALOG_KEYS_MIN, FIELDS_MAX, KEY_SHARE_MIN, KEY_SHARE_REPEATED, MANY_KEYS


def is_map(objects: Sequence[dict[str, Any]]) -> bool:
    """Whether the objects, which are the values of one column or field, are maps instead of structs."""
    keys = keys_of(objects)
    share = _share(objects)
    is_single = len(objects) == 1
    repeats_keys = share >= KEY_SHARE_REPEATED and not is_single
    if len(keys) > (FIELDS_MAX if repeats_keys else MANY_KEYS):
        return True

    # A struct is possible, so a map needs both keys that look like data and values of one type.
    are_numbers = all(key[:1].isdigit() for key in keys)
    is_sparse = share < KEY_SHARE_MIN
    has_varying_numbers = are_numbers and share < 1
    is_catalog = len(keys) >= CATALOG_KEYS_MIN and (are_numbers or is_single) and _size(objects) > MANY_KEYS
    keys_are_data = is_sparse or has_varying_numbers or is_catalog
    return keys_are_data and are_alike(values_of(objects))


def is_large_map(objects: Sequence[dict[str, Any]]) -> bool:
    """Whether whole rows are maps. Rows that repeat their fields have columns, however many."""
    has_rare_keys = len(objects) == 1 or _share(objects) < KEY_SHARE_MIN
    return has_rare_keys and _size(objects) > FIELDS_MAX and is_map(objects)


def has_known_keys(column: Sequence[Any], is_whole: bool) -> bool:
    """Whether the objects in a sampled column have few keys, and later rows are unlikely to add any.

    That is so if the sample `is_whole`, or has each key several times.
    """
    values = list(column)
    counts = Counter[str]()
    for value in values:  # nested values are appended, so that their keys count too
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
    if kinds == {dict}:
        return _share(values) >= KEY_SHARE_REPEATED or is_map(values)
    return len(kinds) <= 1


def _share(objects: Sequence[dict[str, Any]]) -> float:
    """The share of all keys that an object has on average. Empty objects do not count."""
    filled = [members for members in objects if members]
    if not filled:
        return 1
    return sum(map(len, filled)) / (len(filled) * len(keys_of(filled)))
