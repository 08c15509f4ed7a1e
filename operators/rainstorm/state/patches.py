"""Logs a large value as the difference between its pickle and the previous one.

A list that grows by one item then costs a few bytes of changelog. Only bytes are compared, so this is exact for any
value and any kind of change.

1. Each logged version has a random token, and a patch names the token of its base.
2. A snapshot ends with the bases as of its start. The changelog on top of it may begin a little earlier. A patch whose
   base is unknown is therefore older than the snapshot, and is skipped.
3. Whenever a key is deleted or logged without a patch, its base is forgotten. So the patches that are skipped precede
   all other entries of their key.
"""

from __future__ import annotations

from os import urandom

from .table import ENTRY_TABLES, SORTING, DeleteAll

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from .store import TableChanges

    Tables = dict[Any, TableChanges]
    Edit = bytes | tuple[int, int]  # new bytes, or a range of the base

LARGE_BYTES = 16 * 1024
# A restore loads the value after each patch, so a value is logged whole again after this many.
PATCHES_MAX = 64
# Beyond this, the bases of all values that did not just change are forgotten.
BASES_BYTES_MAX = 32 * 1024 * 1024
# Fewer records are not worth storing by column.
COLUMN_RECORDS_MIN = 64
PROBE_BYTES = 32
SEARCH_BYTES = 64 * 1024


class Patch:
    """Without a `base`, its only edit is the whole value. With `is_base`, it sets no value (2)."""

    def __init__(self, token: bytes, base: bytes | None, edits: list[Edit], is_base: bool = False) -> None:
        self.token, self.base, self.edits, self.is_base = token, base, edits, is_base


class Base:
    __slots__ = ('data', 'patches', 'token')

    def __init__(self, token: bytes, data: bytes, patches: int) -> None:
        self.token, self.data, self.patches = token, data, patches


class Patches:
    def __init__(self) -> None:
        self._bases: dict[str, dict[Any, dict[Any, Base]]] = {}  # by step, table and key
        self._mostly_large: set[str] = set()  # steps whose values were in their last entry
        self.whole_bytes = 0  # of the values that were pickled one by one; the caller resets it

    def encode(self, step: str, tables: Tables, pickled: Callable[[str, Any], bytes]) -> tuple[bytes, bool]:
        """Pickle `tables`, with patches in place of large values. Also return whether there are any."""
        old = self._take_bases(step, tables)
        count = sum(len(values) for values, _ in tables.values())
        if not old and step not in self._mostly_large:
            data = pickled(step, {name: _compact(name, changes) for name, changes in tables.items()})
            if len(data) < LARGE_BYTES * max(count, 1) or SORTING in tables:
                return data, False
        size = 0
        new: dict[Any, dict[Any, Base]] = {}
        for name, (values, _) in tables.items():
            bases = old.get(name, {})
            is_searched = name not in ENTRY_TABLES and (not old or step in self._mostly_large)
            for key in list(values if is_searched else bases):
                data = pickled(step, values[key])
                size += len(data)
                if len(data) >= LARGE_BYTES:
                    values[key], new.setdefault(name, {})[key] = _patch(bases.get(key), data)
        self.whole_bytes += size
        (self._mostly_large.add if size >= LARGE_BYTES * max(count, 1) else self._mostly_large.discard)(step)
        kept = self._bases.setdefault(step, {})
        if sum(len(base.data) for bases in kept.values() for base in bases.values()) > BASES_BYTES_MAX:
            kept.clear()
        for name, bases in new.items():
            kept.setdefault(name, {}).update(bases)
        return pickled(step, tables), bool(new)

    def decode(self, step: str, tables: Tables, has_patches: bool, loads: Callable[[bytes], Any]) -> None:
        """Replace the patches in `tables` by values."""
        old = self._take_bases(step, tables)
        for name, (values, _) in tables.items() if has_patches else ():
            for key, patch in [item for item in values.items() if type(item[1]) is Patch]:
                base = old.get(name, {}).get(key)
                is_skipped = patch.base is not None and (base is None or base.token != patch.base)
                if not is_skipped:
                    base = _patched(base, patch)
                if base is not None:
                    self._bases.setdefault(step, {}).setdefault(name, {})[key] = base
                if base is None or is_skipped or patch.is_base:
                    del values[key]
                else:
                    values[key] = loads(base.data)

    def bases(self) -> list[tuple[str, Tables]]:
        """Each present base, with its step (2)."""
        return [
            (step, {name: ({key: Patch(base.token, None, [base.data], True)}, [])})
            for step, tables in self._bases.items()
            for name, bases in tables.items()
            for key, base in bases.items()
        ]

    def _take_bases(self, step: str, tables: Tables) -> dict[Any, dict[Any, Base]]:
        """Forget the bases of all keys in `tables` (3). Return those that a patch may refer to."""
        kept, taken = self._bases.get(step), {}
        for name, (values, gone) in tables.items() if kept else ():
            if kept and gone and type(gone[0]) is DeleteAll:
                kept.pop(name, None)
            if kept and (bases := kept.get(name)):
                for key in bases.keys() & gone:
                    del bases[key]
                if found := {key: bases.pop(key) for key in bases.keys() & values.keys()}:
                    taken[name] = found
                if not bases:
                    del kept[name]
        return taken


def _compact(name: Any, changes: TableChanges) -> TableChanges:
    values, gone = changes
    if name not in ENTRY_TABLES or len(values) < COLUMN_RECORDS_MIN:
        return changes
    from .entry_columns import in_columns

    return in_columns(values), gone


def _patch(base: Base | None, data: bytes) -> tuple[Patch, Base]:
    token = urandom(8)
    if base is None or base.patches >= PATCHES_MAX:
        return Patch(token, None, [data]), Base(token, data, 0)
    return Patch(token, base.token, difference(base.data, data)), Base(token, data, base.patches + 1)


def _patched(base: Base | None, patch: Patch) -> Base:
    old = b'' if base is None else base.data
    data = b''.join(edit if isinstance(edit, bytes) else old[edit[0] : edit[1]] for edit in patch.edits)
    return Base(patch.token, data, 0 if base is None or patch.base is None else base.patches + 1)


def difference(old: bytes, new: bytes) -> list[Edit]:
    """Edits that make `new`. The effort is limited, so many scattered changes leave the rest as new bytes."""
    edits: list[Edit] = []
    done, shift, step = 0, 0, PROBE_BYTES
    for _ in range(16 + len(new) // 1024):
        probe, expected = new[done : done + PROBE_BYTES], done + shift
        if len(probe) < PROBE_BYTES:
            break
        start = expected if old.startswith(probe, expected) else _search(old, probe, expected)
        if start < 0:
            edits.append(new[done : done + step])
            done, step = done + step, 2 * step
        else:
            size = _common_length(old, start, memoryview(new)[done:])
            edits.append((start, start + size))
            done, shift, step = done + size, start - done, PROBE_BYTES
    return [*edits, new[done:]]


def _search(old: bytes, probe: bytes, near: int) -> int:
    for distance in (256, SEARCH_BYTES):
        if (found := old.find(probe, max(0, near - distance), near + distance)) >= 0:
            break
    return found


def _common_length(old: bytes, start: int, new: memoryview) -> int:
    """Rounded down to a multiple of `PROBE_BYTES`, unless `new` ends first."""
    size, step = 0, 1024 * PROBE_BYTES
    while step >= PROBE_BYTES and size < len(new):
        if old.startswith(new[size : size + step], start + size):
            size += step
        else:
            step //= 4
    return min(size, len(new))
