"""Values by key, with the changes since the last changelog entry."""

from __future__ import annotations

from collections import deque
from itertools import filterfalse, repeat

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from typing import Any

    from .cold import ColdTable
    from .store import StepState, TableChanges

    Order = Callable[[Any], Any]  # from a value to what spilled keys are sorted by

MISSING: Any = object()
# The table of values that belong to a task and stay there when keys move.
TASK = 'task'
# Tables of records, each stored under a unique id, with the record's key at `ENTRY_KEY`.
ENTRY_TABLES = ('waiting', 'records', 'staged')
ENTRY_KEY = 3
# The table of `block_sort.py`, whose large values never change.
SORTING = 'sorting'


def ARRIVAL(value: Any) -> Any:
    """The order in which keys were added. It is not a function of the value, so this is never called."""
    raise NotImplementedError


class Operation:
    """A change of a whole table. It stands first in the list of deleted keys."""

    def apply(self, step: StepState, name: Any) -> None:
        raise NotImplementedError

    def serials(self) -> list[int]:
        """The spilled blocks that it adds."""
        return []


class DeleteAll(Operation):
    def apply(self, step: StepState, name: Any) -> None:
        step.temporary(name).reset()


class Table:
    """`fresh` holds the values that are newer than the last changelog entry, and `gone` the keys deleted since.

    Once keys have spilled, `data` has only those in memory, and `cold` the others. Fetch a key before changing it.
    """

    __slots__ = ('cold', 'data', 'fresh', 'gone', 'is_logged', 'is_write_only')

    def __init__(self, is_logged: bool) -> None:
        self.data: dict[Any, Any] = {}
        self.fresh: dict[Any, Any] = {}
        self.gone: list[Any] = []
        self.cold: ColdTable | None = None
        self.is_logged = is_logged
        self.is_write_only = False  # with `log`, new values reach `data` only with the changelog entry

    def size(self) -> int:
        return len(self.data) + (0 if self.cold is None else self.cold.count)

    def is_empty(self) -> bool:
        return not self.data and (self.cold is None or not self.cold.count)

    def get(self, key: Any, default: Any = None) -> Any:
        value = self.data.get(key, MISSING)
        if value is not MISSING:
            return value
        return default if self.cold is None else self.cold.load(key, default)

    def fetch(self, keys: Iterable[Any]) -> None:
        """Bring those of `keys` that have spilled back into `data`."""
        if self.cold is not None and self.cold.count:
            for key in filterfalse(self.data.__contains__, keys):
                self.cold.load(key)

    def first_spilled(self) -> Any:
        """A lower bound for the order of the keys on disk; None if there are none."""
        block = None if self.cold is None else self.cold.first_block()
        return None if block is None else block.low

    def expire(self, order: Any) -> None:
        """Delete spilled keys up to `order`. Only whole blocks go, so readers must also check for expiry."""
        cold = self.cold
        while cold and not cold.step.store.has_ended and (block := cold.first_block()) and block.high <= order:
            for key in cold.load_block(block):
                self.delete(key)

    def items(self) -> Iterator[tuple[Any, Any]]:
        """All keys and values as of now, including those on disk."""
        return zip(list(self.data), list(self.data.values())) if self.cold is None else self.cold.items()

    def put(self, key: Any, value: Any) -> None:
        """Also call this for a value that is changed in place, before the next changelog entry."""
        self.data[key] = value
        if self.is_logged:
            self.fresh[key] = value

    def log(self, entries: Iterable[tuple[Any, Any]]) -> None:
        """Store values that the caller reads only after a restore. Those deleted before the next entry cost nothing."""
        if self.is_logged:
            self.is_write_only = True
            self.fresh.update(entries)

    def unlogged(self) -> dict[Any, Any]:
        """A dictionary for the current batch. Adding values to it is like `log`."""
        self.is_write_only = self.is_logged
        return self.fresh if self.is_logged else {}

    def delete_all(self, keys: list[Any]) -> None:
        """Like `delete` for each key, in a table whose order is not `ARRIVAL`."""
        if self.fresh:
            deque(map(self.fresh.pop, keys, repeat(None)), 0)
        stored = list(filter(self.data.__contains__, keys)) if self.data else []
        deque(map(self.data.pop, stored), 0)
        if self.is_logged:
            self.gone += stored

    def delete(self, key: Any) -> None:
        self.fresh.pop(key, None)
        if key in self.data:
            del self.data[key]
            if self.is_logged:
                self.gone.append(key)
            if self.cold is not None:
                self.cold.places.pop(key, None)

    def clear(self) -> dict[Any, Any]:
        """Delete and return the values in memory, in the order in which their keys were added."""
        values, self.data = self.data, {}
        if self.is_logged:
            self.gone += values
            values.update(self.fresh)
            self.fresh = {}
        return values

    def discard(self, keys: list[Any]) -> None:
        """Repeat the deletions of a changelog entry, without logging them."""
        cold = self.cold
        for key in keys:
            if cold is not None:
                if cold.count and key not in self.data:  # one at a time, because together they may not fit in memory
                    cold.load(key)
                cold.places.pop(key, None)
            self.data.pop(key, None)

    def reset(self) -> None:
        """Forget all values without logging that."""
        self.data.clear()
        if self.cold is not None:
            self.cold.drop()
            self.cold = None

    def changes(self) -> TableChanges:
        changes = self.fresh, self.gone
        if self.is_write_only:
            self.data.update(self.fresh)
        self.fresh, self.gone = {}, []
        return changes
