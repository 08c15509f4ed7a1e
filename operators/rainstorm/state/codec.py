"""Serializes changes of the store. The engine treats the bytes as opaque."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from .store import Changes


class UnserializableStateError(Exception):
    def __init__(self, step: str, reason: str) -> None:
        super().__init__(f'the state of {step} cannot be serialized: {reason}')
        self.step = step
        self.reason = reason


class Codec:
    def encode(self, changes: Changes) -> bytes:
        """Empty if nothing has changed."""
        return self.pickled(changes, changes)

    def encode_moved(self, changes: Changes) -> bytes:
        """State that goes to another task."""
        return self.encode(changes)

    def pickled(self, stored: Any, changes: Changes) -> bytes:
        if not stored:
            return b''
        from .._pickled import dumps

        try:
            return dumps(stored)
        except Exception:
            for step, found in changes.items():
                try:
                    dumps(found)
                except Exception as error:
                    raise UnserializableStateError(step, str(error)) from None
            raise

    def decode(self, data: bytes) -> Changes:
        from .._pickled import loads

        changes: Changes = loads(data)
        return changes

    def slot_of(self, key: Any) -> int:
        from .slots import slot_of

        return slot_of(key)
