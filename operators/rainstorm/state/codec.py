"""Serializes changes of the store. The engine treats the bytes as opaque.

An entry is a pickle of `{step: (signature, pickled tables, has patches)}`, so that each step loads on its own.
"""

from __future__ import annotations

from itertools import chain, repeat

from .errors import UnreadableStateError, UnserializableStateError
from .patches import Patches

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from .store import Changes, Store

# A snapshot is postponed while a large state only grows. Until then, a restore reads at most this much for each key.
GROWING_KEYS = 50_000
VALUES_PER_KEY = 1.5
BYTES_PER_KEY = 1024
# It is also postponed until a restore would read this many values, which takes a second or two.
LEAST_VALUES = 1_000_000
# Reading an entry costs as much as this many values.
ENTRY_VALUES = 50


class Codec:
    """One instance must decode all entries of a task, in order, because entries can patch earlier values."""

    def __init__(self) -> None:
        self._patches = Patches()
        # What a restore would read. After a restore, that is unknown until the next snapshot.
        self._stored_values: float = 0
        self._stored_bytes = 0

    def encode(self, changes: Changes) -> bytes:
        """An entry that stands alone. Empty if nothing has changed."""
        return _entry({name: (one, pickled(name, tables), False) for name, (one, tables) in changes.items()})

    def encode_logged(self, changes: Changes) -> bytes:
        """The next entry of the changelog. It takes `changes` over."""
        entry = {}
        self._patches.whole_bytes = 0
        for name, (signature, tables) in changes.items():
            entry[name] = signature, *self._patches.encode(name, tables, pickled)
        data = _entry(entry)
        self._count(changes, data)
        return data

    def patched_bytes(self) -> int:
        """The whole size of the values that the last entry may have as patches."""
        return self._patches.whole_bytes

    def follow(self, data: bytes) -> Changes:
        """Decode the next entry of the changelog, which another process of the task has logged."""
        stored, changes = self._stored_values, self.decode(data)
        self._stored_values = stored
        self._count(changes, data)
        return changes

    def _count(self, changes: Changes, entry: bytes) -> None:
        for _, tables in changes.values():
            self._stored_values += ENTRY_VALUES + sum(len(values) + len(gone) for values, gone in tables.values())
        self._stored_bytes += len(entry)

    def is_compact(self, store: Store) -> bool:
        """Whether a restore would read little, or little more than a new snapshot, which is then not worth its time."""
        loading = [step for step in store.steps.values() if step.is_loading()]
        if loading and store.size() == sum(step.rows() for step in loading):
            return True
        if store.has_spilled() or any(step.rows() for step in store.steps.values()):
            return False
        keys = store.size()
        has_few_values = self._stored_values < max(VALUES_PER_KEY * keys, LEAST_VALUES)
        return keys >= GROWING_KEYS and has_few_values and self._stored_bytes < BYTES_PER_KEY * keys

    def encode_moved(self, changes: Changes) -> bytes:
        """State that goes to another task."""
        return self.encode(changes)

    def snapshot(self, store: Store, may_extend: bool = False) -> Iterator[tuple[bytes, dict[str, Any]]]:
        """The parts of a snapshot, each with the members of its frame. Later entries of the changelog apply on top.

        With `may_extend`, the engine has stored the previous one, and it may serve as the beginning of this one.
        """
        bases = self._patches.bases()
        self._stored_values, self._stored_bytes = store.size(), 0
        parts = store.snapshot()
        while not store.has_spilled() and (part := next(parts, None)) is not None:
            if data := self._encode_part(part):
                self._stored_bytes += len(data)
                yield data, {}
        if not store.has_spilled():
            yield from ((data, {}) for data in self._bases(store, bases))
            return
        spill, bases = store.spiller(), self._patches.bases()
        is_increment = may_extend and spill.may_extend()
        members = {'extends': True} if is_increment else {}
        spill.chain_bytes, spill.resident_bytes = spill.chain_bytes if is_increment else 0, 0
        spilled = ((self.encode(part), has_blocks) for part, has_blocks in spill.snapshot(is_increment))
        resident = chain(map(self.encode, store.snapshot(False)), self._bases(store, bases))
        for data, has_blocks in chain(spilled, zip(resident, repeat(False))):
            if not has_blocks:
                spill.chain_bytes += len(data)
                spill.resident_bytes += len(data)
            yield data, {**members, 'spilled': len(data) if has_blocks else 0}

    def _encode_part(self, part: Changes) -> bytes:
        """Empties the part. The snapshot holds it during the next batches, so its states would look shared."""
        data = self.encode(part)
        for _, tables in part.values():
            for values, _ in tables.values():
                values.clear()
        return data

    def _bases(self, store: Store, bases: list[tuple[str, Any]]) -> Iterator[bytes]:
        for name, tables in bases:
            if name in store.steps:
                yield _entry({name: (store.steps[name].signature, pickled(name, tables), True)})

    def decode(self, data: bytes, skip: Callable[[str, str], bool] | None = None) -> Changes:
        """Steps for which `skip(name, signature)` is true are left out, even if they cannot be loaded."""
        from .._pickled import loads

        changes: Changes = {}
        self._stored_values = float('inf')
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
