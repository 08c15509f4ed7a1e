"""Estimates whether the keys in memory exceed their limit. Only the moment of a spill depends on it, never a result."""

from __future__ import annotations

from gc import get_referents
from itertools import chain, islice
from sys import getsizeof
from time import monotonic
from types import FunctionType, ModuleType

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from .table import Table

SAMPLED_KEYS = 32
SAMPLED_ITEMS = 16
DEPTH_MAX = 6
# A key's share of the dictionary and of the operator's timers, and what sorting it for a spill takes.
KEY_BYTES = 200
# Sampling takes at most this share of the time.
TIME_SHARE = 0.01


class MemoryLimit:
    def __init__(self, limit: int) -> None:
        self.bytes = limit
        self._batch_bytes: float | None = 0  # what the first batch after a spill loaded; None before that batch
        self._key_bytes = 0.0
        self._next_sample = 0.0
        self._samples = 0

    def is_exceeded(self, tables: Sequence[Table]) -> bool:
        """Never while the keys of a single batch take half of the memory: they would be loaded again at once."""
        keys = sum(len(table.data) for table in tables)
        if keys and (now := monotonic()) >= self._next_sample:
            self._samples += 1
            stride = max(1, keys // SAMPLED_KEYS)
            items = chain.from_iterable(table.data.items() for table in tables)
            sample = islice(items, self._samples * 7919 % stride, None, stride)
            seen: set[int] = set()
            sizes = [size_of(key, seen) + size_of(value, seen) for key, value in sample]
            self._key_bytes = KEY_BYTES + sum(sizes) / len(sizes)
            self._next_sample = now + (monotonic() - now) / TIME_SHARE
        if self._batch_bytes is None:
            self._batch_bytes = keys * self._key_bytes
        if keys * self._key_bytes <= max(self.bytes, 2 * self._batch_bytes):
            return False
        self._batch_bytes = None
        return True


def size_of(value: Any, seen: set[int], depth: int = 0) -> float:
    """Roughly the bytes of `value` and of what it refers to, without the objects in `seen`."""
    if id(value) in seen or isinstance(value, (type, ModuleType, FunctionType)):
        return 0
    seen.add(id(value))
    size = getsizeof(value, 64)
    inner = get_referents(value) if depth < DEPTH_MAX else []
    if isinstance(value, dict) and depth < DEPTH_MAX and len(inner) < 2 * dict.__len__(value):
        inner += dict.keys(value)  # the collector skips string keys
    sample = inner[:: max(1, len(inner) // max(2, SAMPLED_ITEMS >> depth)) | 1]
    return size + sum(size_of(one, seen, depth + 1) for one in sample) * len(inner) / max(1, len(sample))
