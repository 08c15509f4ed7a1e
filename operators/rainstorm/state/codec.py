"""Serializes changes of the store. The engine treats the bytes as opaque.

An entry is a pickle of `{step: (signature, pickled tables, has patches)}`, so that each step loads on its own.
"""

from __future__ import annotations

from .errors import UnreadableStateError, UnserializableStateError
from .patches import Patches

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from .store import Changes, Store


class Codec:
    """One instance must decode all entries of a task, in order, because entries can patch earlier values."""

    def __init__(self) -> None:
        self._patches = Patches()

    def encode(self, changes: Changes) -> bytes:
        """An entry that stands alone. Empty if nothing has changed."""
        return _entry({name: (one, pickled(name, tables), False) for name, (one, tables) in changes.items()})

    def encode_logged(self, changes: Changes) -> bytes:
        """The next entry of the changelog. It takes `changes` over."""
        entry = {}
        for name, (signature, tables) in changes.items():
            entry[name] = signature, *self._patches.encode(name, tables, pickled)
        return _entry(entry)

    def encode_moved(self, changes: Changes) -> bytes:
        """State that goes to another task."""
        return self.encode(changes)

    def snapshot(self, store: Store) -> Iterator[bytes]:
        """The parts of a snapshot, on top of which later entries of the changelog can be decoded."""
        bases = self._patches.bases()
        yield from filter(None, map(self.encode, store.snapshot()))
        for name, tables in bases:
            if name in store.steps:
                yield _entry({name: (store.steps[name].signature, pickled(name, tables), True)})

    def decode(self, data: bytes, skip: Callable[[str, str], bool] | None = None) -> Changes:
        """Steps for which `skip(name, signature)` is true are left out, even if they cannot be loaded."""
        from .._pickled import loads

        changes: Changes = {}
        for name, (signature, stored, has_patches) in loads(data).items():
            if skip is None or not skip(name, signature):
                try:
                    tables = loads(stored)
                    self._patches.decode(name, tables, has_patches, loads)
                except Exception as error:
                    raise UnreadableStateError(name, error) from error
                changes[name] = signature, tables
        return changes

    def slot_of(self, key: Any) -> int:
        from .slots import slot_of

        return slot_of(key)


def pickled(step: str, value: Any) -> bytes:
    from .._pickled import dumps

    try:
        return dumps(value)
    except Exception as error:
        raise UnserializableStateError(step, str(error)) from None


def _entry(steps: dict[str, tuple[str, bytes, bool]]) -> bytes:
    return pickled('', steps) if steps else b''
