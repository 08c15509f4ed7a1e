"""Rejects aggregate keys that differ in Python but look the same in results, such as a date and its ISO string.

That matters only before a sink with `keep='last'`, where one group would replace the other.
"""

from __future__ import annotations

from itertools import islice

from .._results import json_writer
from .nan_keys import NEVER_NAN, canonical

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Any

# Distinct keys that are compared. The limit keeps the memory of an endless stream bounded.
COMPARED_KEYS = 10_000


class KeyClashes:
    """Compares the first distinct keys of one aggregate.

    Keys of the types in `skipped`, and the keys in `known`, can bypass `add`.
    """

    def __init__(self, name: str) -> None:
        self.name = name
        self.rejects = False
        self.skipped: set[type] = set()
        self.known: set[Any] = set()
        self.on_new: Callable[[Any], None] = self._compare
        self._by_text: dict[Any, Any] = {}

    def add(self, key: Any) -> Any:
        """Return the canonical form of `key`. Raises ValueError if it looks like another."""
        key = canonical(key)
        if self.skipped or key in self.known:
            return key
        self.on_new(key)
        self.known.add(key)
        if len(self.known) >= COMPARED_KEYS:
            self.skipped.update(NEVER_NAN)
            self.known.clear()
            self._by_text.clear()
        return key

    def restore(self, keys: Iterable[Any]) -> None:
        """Notes the keys of a restored state, which an earlier process has accepted."""
        if self.rejects and not self.skipped:
            for key in islice(keys, max(0, COMPARED_KEYS - len(self._by_text))):
                self._first_alike(key)

    def _first_alike(self, key: Any) -> Any:
        try:
            return self._by_text.setdefault(text_of(key), key)
        except (TypeError, ValueError):
            return key  # writing the result reports the error

    def _compare(self, key: Any) -> None:
        other = self._first_alike(key) if self.rejects else key
        if other is not key and other != key:
            raise ValueError(
                f'the keys {other!r} and {key!r} of {self.name} are separate groups but look the same in the output, '
                'so `keep: last` would keep only one of them; convert the keys to one type'
            )


def text_of(key: Any) -> Any:
    """The key as a CSV cell or `keep: last` has it, where 1 and '1' are the same."""
    if type(key) in (str, int):
        return str(key)
    if isinstance(key, tuple):
        return tuple(map(text_of, key))
    if key != key:
        return 'null'
    return json_writer().name(key)
