"""The keyed store: for each step name, tables of values by key.

Changelog entries, snapshot parts and moved state have one form, `Changes`. Applying one sets and deletes values, so
it can be repeated. A snapshot may be taken in parts between batches: applying its parts and then every changelog entry
since the first part was requested gives the newest state.

Tables hold the state itself. Operators derive heaps and other indexes from them again after a restore.
"""

from __future__ import annotations

from itertools import islice

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from typing import Any

    from .growing import Deltas

    TableChanges = tuple[dict[Any, Any], list[Any]]  # new values, and keys that were deleted before
    Changes = dict[str, tuple[str, dict[Any, TableChanges]]]  # by step: its signature, and changes by table

SNAPSHOT_KEYS = 10_000
# The table of values that belong to a task and stay there when keys move.
TASK = 'task'
# Tables of records, each stored under a unique id, with the record's key at `ENTRY_KEY`.
ENTRY_TABLES = ('waiting', 'records')
ENTRY_KEY = 3


class IncompatibleStateError(Exception):
    """The stored state of `step` does not fit the present code."""

    def __init__(self, step: str, reason: str) -> None:
        super().__init__(f'{step}: {reason}')
        self.step = step
        self.reason = reason


class Table:
    """`fresh` holds the values that are newer than the last changelog entry, and `gone` the keys deleted since."""

    __slots__ = ('data', 'fresh', 'gone', 'is_logged')

    def __init__(self, is_logged: bool) -> None:
        self.data: dict[Any, Any] = {}
        self.fresh: dict[Any, Any] = {}
        self.gone: list[Any] = []
        self.is_logged = is_logged

    def put(self, key: Any, value: Any) -> None:
        """Also call this for a value that is changed in place, before the next changelog entry."""
        self.data[key] = value
        if self.is_logged:
            self.fresh[key] = value

    def log(self, entries: Iterable[tuple[Any, Any]]) -> None:
        """Store values that the caller reads only after a restore. Those deleted before the next entry cost nothing."""
        if self.is_logged:
            self.fresh.update(entries)

    def delete(self, key: Any) -> None:
        self.fresh.pop(key, None)
        if key in self.data:
            del self.data[key]
            if self.is_logged:
                self.gone.append(key)

    def clear(self) -> dict[Any, Any]:
        """Delete and return all values, in the order in which their keys were added."""
        values, self.data = self.data, {}
        if self.is_logged:
            self.gone += values
            values.update(self.fresh)
            self.fresh = {}
        return values

    def changes(self) -> TableChanges:
        changes = self.fresh, self.gone
        self.data.update(self.fresh)
        self.fresh, self.gone = {}, []
        return changes


class StepState:
    """The tables of one step. A table that was never asked for by `table` is removed when it is empty."""

    def __init__(self, name: str, signature: str, is_logged: bool) -> None:
        self.name = name
        self.signature = signature
        self.is_logged = is_logged
        self.tables: dict[Any, Table] = {}
        self.deltas: Deltas | None = None  # shortens values that only grow
        self._permanent: set[Any] = set()
        self.task = self.table(TASK)

    def table(self, name: Any) -> Table:
        self._permanent.add(name)
        return self.temporary(name)

    def temporary(self, name: Any) -> Table:
        """A table to which the caller keeps no reference between batches, such as that of a window."""
        table = self.tables.get(name)
        if table is None:
            table = self.tables[name] = Table(self.is_logged)
        return table

    def close(self, name: Any) -> dict[Any, Any]:
        """Delete a temporary table and return its values."""
        values = self.temporary(name).clear()
        if not self.is_logged:
            del self.tables[name]
        return values

    def changes(self) -> dict[Any, TableChanges]:
        changes = {name: table.changes() for name, table in self.tables.items() if table.fresh or table.gone}
        self._prune([name for name, table in self.tables.items() if not table.data])
        if self.deltas is not None:
            for values, _ in changes.values():
                values.update({key: self.deltas.shrink(value) for key, value in values.items()})
        return changes

    def apply(self, changes: dict[Any, TableChanges]) -> None:
        for name, (values, gone) in changes.items():
            data = self.temporary(name).data
            for key in gone:
                data.pop(key, None)
            if self.deltas is not None:
                values = {key: self.deltas.expand(value, data.get(key)) for key, value in values.items()}
            data.update(values)
        self._prune([name for name in changes if not self.tables[name].data])

    def _prune(self, names: Sequence[Any]) -> None:
        for name in names:
            if name not in self._permanent:
                del self.tables[name]


class Store:
    """Without `is_logged`, changes are not tracked. `is_stale` means that operators must rebuild their indexes."""

    def __init__(self, is_logged: bool = False) -> None:
        self.is_logged = is_logged
        self.is_stale = False
        self.steps: dict[str, StepState] = {}
        self._renamed: dict[str, str] = {}

    def step(self, name: str, signature: str, was: str | None = None) -> StepState:
        state = self.steps[name] = StepState(name, signature, self.is_logged)
        if was is not None:
            self._renamed[was] = name
        return state

    def size(self) -> int:
        """The number of entries at the last call of `changes`: keys, keys per window, and buffered records."""
        tables = (named for step in self.steps.values() for named in step.tables.items())
        return sum(len(table.data) for name, table in tables if name not in (TASK, 'splits'))

    def changes(self) -> Changes:
        """What has changed since the last call."""
        return {name: (step.signature, tables) for name, step in self.steps.items() if (tables := step.changes())}

    def apply(self, changes: Changes) -> None:
        """Raises IncompatibleStateError if a step is gone or groups its records differently."""
        for name, (signature, tables) in changes.items():
            step = self.steps.get(name) or self.steps.get(self._renamed.get(name, ''))
            if step is None:
                raise IncompatibleStateError(
                    name, f'the step has been removed; if it was renamed, add was={name!r} to it'
                )
            if signature != step.signature:
                raise IncompatibleStateError(name, f'it was stored with {signature}, and now has {step.signature}')
            step.apply(tables)
        self.is_stale = True

    def snapshot(self) -> Iterator[Changes]:
        """All state, in parts. Batches may be processed between two parts."""
        for step in self.steps.values():
            for name in list(step.tables):
                keys = iter(list(step.tables[name].data if name in step.tables else ()))
                while part := list(islice(keys, SNAPSHOT_KEYS)):
                    data = step.tables[name].data if name in step.tables else {}
                    yield {step.name: (step.signature, {name: ({key: data[key] for key in part if key in data}, [])})}

    def release(self, shares: Sequence[Sequence[int]], slot_of: Callable[[Any], int]) -> Iterator[tuple[int, Changes]]:
        """Delete the state of the keys in some slots, and yield it in parts, each with the index of its share."""
        share_of = {slot: share for share, slots in enumerate(shares) for slot in slots}
        leaving: dict[tuple[int, StepState, Any], list[Any]] = {}
        for step in self.steps.values():
            for name, table in step.tables.items():
                for key, value in table.data.items() if name != TASK else ():
                    share = share_of.get(slot_of(value[ENTRY_KEY] if name in ENTRY_TABLES else key))
                    if share is not None:
                        leaving.setdefault((share, step, name), []).append(key)
        for (share, step, name), keys in leaving.items():
            for start in range(0, len(keys), SNAPSHOT_KEYS):
                table = step.tables[name]
                values = {key: table.data[key] for key in keys[start : start + SNAPSHOT_KEYS]}
                for key in values:
                    table.delete(key)
                self.is_stale = True
                yield share, {step.name: (step.signature, {name: (values, [])})}
