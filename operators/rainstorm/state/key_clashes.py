"""Warns about aggregate keys that differ in Python but look the same in results, such as a date and its ISO string."""

from __future__ import annotations

from .._results import json_writer
from .._warnings import warn
from .nan_keys import NEVER_NAN, canonical

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# Distinct keys that are compared. The limit keeps the memory of an endless stream bounded.
COMPARED_KEYS = 10_000


class KeyClashes:
    """Compares the first distinct keys of one aggregate.

    Keys of the types in `skipped`, and the keys in `known`, can bypass `add`.
    """

    def __init__(self, name: str) -> None:
        self.name = name
        self.skipped: set[type] = set()
        self.known: set[Any] = set()
        self.on_new: Callable[[Any], None] = self._compare
        self._by_text: dict[Any, Any] = {}

    def add(self, key: Any) -> Any:
        """Return the canonical form of `key`."""
        key = canonical(key)
        if self.skipped or key in self.known:
            return key
        self.known.add(key)
        self.on_new(key)
        if len(self.known) >= COMPARED_KEYS:
            self.skipped.update(NEVER_NAN)
            self.known.clear()
            self._by_text.clear()
        return key

    def _compare(self, key: Any) -> None:
        try:
            text = text_of(key)
        except (TypeError, ValueError):
            return  # A later step may convert it. If not, writing the result reports the error.
        other = self._by_text.setdefault(text, key)
        if other is not key:
            warn(f'key clash in {self.name}',
                 f'the keys {other!r} and {key!r} of {self.name} are separate groups but look the same in the output, '
                 'and `keep: last` keeps only one of them; convert the keys to one type')


def text_of(key: Any) -> Any:
    """The key as a CSV cell or `keep: last` has it, where 1 and '1' are the same."""
    if type(key) in (str, int):
        return str(key)
    if isinstance(key, tuple):
        return tuple(map(text_of, key))
    if key != key:
        return 'null'
    return json_writer().name(key)
