"""The keys of one table that have spilled to disk.

1. A key is either in its table's `data` or alive in one block, never both. Reading it moves it to memory.
2. Each entry has an order: its next deadline, or else its place among the keys of the table. Blocks are sorted by it,
   so timers fire and windows close by reading whole blocks, and results do not depend on what has spilled.
3. Keys are found by Python's own `hash` and `==`. A restore keeps the stored hashes only if they are certain to be the
   same in this process; otherwise it loads the keys and computes them again.
4. The records of a join are also indexed by their group, which many of them may share (`grouped.py`).
5. Objects that a pickle would not preserve (`variables/shared.py`) stay in memory, with their block. Each of its
   entries is followed by a second pickle that refers to them, and by its size. Other processes read only the first.
"""

from __future__ import annotations

import sys
from array import array
from bisect import bisect_right
from functools import partial
from heapq import heapify, heappop, heappush
from itertools import accumulate, chain, compress, count, repeat
from operator import itemgetter
from struct import Struct
from zlib import crc32

from .._pickled import dumps_each, dumps_referring, loads, loads_referring
from . import disk as limits
from .codec import pickled
from .disk import INDEX_ENTRY, POSITION_BITS, POSITION_MASK, Block, packed_hashes
from .errors import UnreadableStateError, UnserializableStateError
from .table import ARRIVAL, MISSING

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from typing import Any

    from .disk import Disk
    from .store import StepState
    from .table import Order, Table

    Entry = tuple[Any, Any, Any]  # order, key and value
    StoredBlock = tuple[int, Any, Any, array[int], 'int | None', bytes]

# Differs between versions of Python and between hash seeds.
HASHING = hash((sys.version_info[:2], 'text', b'bytes', 0.1))
# Types whose hash does not depend on an address.
HASHED_BY_VALUE = {'builtins': ('str', 'int', 'float', 'bool', 'bytes'), 'datetime': ('date', 'datetime', 'timedelta'),
                   'decimal': ('Decimal',), 'uuid': ('UUID',)}  # fmt: skip
order_in, key_in, value_in = itemgetter(0), itemgetter(1), itemgetter(2)
pack_hash, read_index_entry, TAG = Struct('<q').pack, INDEX_ENTRY.unpack_from, slice(2, 4)
_SIZE = Struct('<I')


class ColdTable:
    def __init__(self, disk: Disk, step: StepState, name: Any, table: Table, order: Order) -> None:
        self.disk, self.step, self.name, self.table, self.order = disk, step, name, table, order
        self.group_of = step.group_of(name)
        self.blocks: dict[int, Block] = {}
        self.count = 0
        self.places: dict[Any, int] = {}  # with `ARRIVAL`, the order of keys that have returned to memory
        self._next_place = 0
        self._salt = crc32(repr(name).encode())
        self._by_low: list[tuple[Any, int]] | None = None  # a heap of blocks, some of which may be gone

    # Single keys.

    def load(self, key: Any, default: Any = None) -> Any:
        """Move a key that is not in memory there, and return its value. This runs for each record, so it is flat."""
        disk = self.disk
        if disk.unindexed:
            disk.index()
        bits = hash((key, self._salt))
        bucket, tag = disk.buckets[bits & disk.mask], pack_hash(bits)[TAG]
        at = bucket.find(tag)
        while at >= 0:
            if not at % 6 and (entry := self._read(read_index_entry(bucket, at)[1])):
                block, position, (order, found, value) = entry
                if found == key or (found,) == (key,):  # a tuple also finds NaN by identity
                    break
            at = bucket.find(tag, at + 1)
        else:
            return default
        del bucket[at : at + 6]
        block.alive[position] = 0
        block.count -= 1
        self.count -= 1
        if not block.count:
            self.remove(block)
        self.table.data[found] = value
        if self.order is ARRIVAL:
            self.places[found] = order
        elif self.step.on_load is not None:
            self.step.on_load(found, value)
        return value

    def _read(self, number: int) -> tuple[Block, int, tuple[Any, Any, Any]] | None:
        """The block, position and content of an entry of the index; None if it is dead or another table's."""
        block, position = self.disk.numbered[number >> POSITION_BITS], number & POSITION_MASK
        if block is None or block.owner is not self or not block.alive[position]:
            return None
        start = block.offsets[position]
        data = block.file.read(block.start + start, block.offsets[position + 1] - start)
        try:
            return block, position, _load_shared(block.shared, data) if block.shared else loads(data)
        except Exception as error:
            raise UnreadableStateError(self.step.name, error) from error

    def pop(self, key: Any) -> Any:
        """For a closed table, whose keys are read once."""
        if key not in self.table.data:
            self.load(key)
            self.places.pop(key, None)
        return self.table.data.pop(key)

    def read_group(self, group: Any) -> tuple[list[Any], int]:
        """Copies of the values of a group (4), in any order, and their size on disk."""
        disk, group_of = self.disk, self.group_of
        assert group_of is not None
        if disk.unindexed:
            disk.index()
        bits = hash((group, self._salt))
        bucket, tag = disk.buckets[bits & disk.mask], pack_hash(bits)[TAG]
        found, size, at = {}, 0, bucket.find(tag)
        while at >= 0:
            if not at % 6 and (entry := self._read(read_index_entry(bucket, at)[1])):
                block, position, (_, _, value) = entry
                if group_of(value) == group:
                    found[id(block), position] = value
                    size += block.offsets[position + 1] - block.offsets[position]
            at = bucket.find(tag, at + 1)
        return list(found.values()), size

    # Whole blocks.

    def remove(self, block: Block) -> None:
        self.count -= self._count_in(block)
        del self.blocks[block.serial]
        self.disk.remove(block)

    def entries(self, block: Block, alive: Iterable[int] | None = None) -> list[Entry]:
        self.step.store.beats += 1
        return self._unpickled(block.read(), block.offsets, block.alive if alive is None else alive, block.shared)

    def _unpickled(
        self, data: bytes, offsets: Sequence[int], alive: Iterable[int], shared: dict[int, Any] | None = None
    ) -> list[Entry]:
        load = partial(_load_shared, shared) if shared else loads
        try:
            return list(map(load, map(data.__getitem__, compress(map(slice, offsets, offsets[1:]), alive))))
        except Exception as error:
            raise UnreadableStateError(self.step.name, error) from error

    def load_block(self, block: Block) -> list[Any]:
        """Move the keys of a block to memory, and return them."""
        entries, data, on_load = self.entries(block), self.table.data, self.step.on_load
        self.remove(block)
        for order, key, value in entries:
            data[key] = value
            if self.order is ARRIVAL:
                self.places[key] = order
            elif on_load is not None:
                on_load(key, value)
        return list(map(key_in, entries))

    def load_first(self) -> list[Any]:
        """`load_block` for a caller that deletes all keys in order. Once the input has ended, that is not logged."""
        block = self.first_block()
        assert block is not None
        if self.step.store.has_ended:
            self.table.gone.clear()
        return self.load_block(block)

    def first_block(self) -> Block | None:
        """The one with the lowest order."""
        if self._by_low is None:
            self._by_low = [(block.low, serial) for serial, block in self.blocks.items()]
            heapify(self._by_low)
        while self._by_low and self._by_low[0][1] not in self.blocks:
            heappop(self._by_low)
        return self.blocks[self._by_low[0][1]] if self._by_low else None

    def items(self) -> Iterator[tuple[Any, Any]]:
        """All keys and values of the table as of now, in order, without moving any."""
        resident, size = self._resident(), limits.BLOCK_ENTRIES
        parts: list[tuple[Any, Any, Any]] = [(one.low, one, bytes(one.alive)) for one in self.blocks.values()]
        parts += [(resident[at][0], resident[at : at + size], None) for at in range(0, len(resident), size)]
        parts.sort(key=order_in)
        runs = (part if alive is None else self.entries(part, alive) for _, part, alive in parts)
        return map(itemgetter(1, 2), chain.from_iterable(_merged(runs, [low for low, _, _ in parts[1:]])))

    def _resident(self) -> list[Entry]:
        data = self.table.data
        if self.order is ARRIVAL:
            orders: Iterable[Any] = map(self.places.get, data, count(self._next_place))
        else:
            orders = map(self.order, data.values())
        return sorted(zip(orders, data, data.values()), key=order_in)

    def spill(self) -> None:
        entries = self._resident()
        self.table.data.clear()
        self.places.clear()
        self.write(entries)

    def write(self, entries: list[Entry]) -> None:
        """`entries` are sorted by order."""
        done, size = 0, min(16, limits.BLOCK_ENTRIES)
        while part := entries[done : done + size]:
            try:
                pickles = dumps_each(part)
            except Exception:
                pickles = [pickled(self.step.name, entry) for entry in part]
            needed: dict[int, Any] = {}
            if shared := self.step.shared_in(self.name, list(map(value_in, part)), 1, False):
                extra = [dumps_referring(entry, shared, needed) for entry in part]
                pickles = list(map(with_shared, pickles, extra))
            offsets = list(accumulate(map(len, pickles), initial=0))
            fitting = max(1, bisect_right(offsets, 2 * limits.BLOCK_BYTES) - 1)
            del part[fitting:], pickles[fitting:], offsets[fitting + 1 :]
            keys = self._indexed(part)
            hashing = HASHING if self._is_hashed_by_value(keys) else None
            data = b''.join(pickles) + self._hashes(keys)
            block = Block(self.disk.serial + 1, part[0][0], part[-1][0], array('I', offsets), hashing)
            block.shared = needed or None
            self._add(block, data)
            done += len(part)
            size = max(1, min(limits.BLOCK_ENTRIES, limits.BLOCK_BYTES * len(part) // offsets[-1]))

    def rewrite(self, blocks: list[Block]) -> None:
        """Move the live entries of these blocks to the newest file."""
        entries: list[Entry] = []
        for block in blocks:
            entries += self.entries(block)
            self.remove(block)
        self.write(sorted(entries, key=order_in))

    @property
    def _indexes(self) -> int:
        return 1 if self.group_of is None else 2

    def _count_in(self, block: Block) -> int:
        return block.count

    def _add(self, block: Block, data: bytes) -> None:
        block.indexes = self._indexes
        self.disk.add(block, data)
        block.owner, self.blocks[block.serial] = self, block
        self.count += self._count_in(block)
        self._by_low = None
        self.step.store.beats += 1
        if self.order is ARRIVAL:
            self._next_place = max(self._next_place, block.high + 1)

    def _indexed(self, entries: list[Entry]) -> list[Any]:
        """What the entries are found by: their keys, and then any groups."""
        groups = () if self.group_of is None else map(self.group_of, map(value_in, entries))
        return [*map(key_in, entries), *groups]

    def _hashes(self, keys: Iterable[Any]) -> bytes:
        return packed_hashes(map(hash, zip(keys, repeat(self._salt))))

    def _is_hashed_by_value(self, keys: list[Any]) -> bool:
        """Also refuses a kind of key that could never be found again."""
        is_certain = True
        samples: dict[Any, Any] = dict(zip(map(type, keys), keys))
        for kind, sample in samples.items():
            if kind.__hash__ is tuple.__hash__:
                tuples: Any = (key for key in keys if type(key) is kind)
                is_certain &= self._is_hashed_by_value(list(chain.from_iterable(map(tuple.__iter__, tuples))))
            elif kind.__name__ not in HASHED_BY_VALUE.get(kind.__module__, ()):
                is_certain = False
                if (loads(pickled(self.step.name, sample)),) != (sample,):
                    raise UnserializableStateError(self.step.name, f'a copy of the key {sample!r} is not equal to it')
        return is_certain

    # Snapshots.

    def restore(self, stored: StoredBlock) -> None:
        """Loads only the first entry, which shows early whether the classes in the state still exist."""
        serial, low, high, offsets, hashing, data = stored
        ((_, key, _),) = self._unpickled(data, offsets[:2], (1,))
        if hashing != HASHING or not data.startswith(self._hashes([key]), offsets[-1]):
            keys = self._indexed(self._unpickled(data, offsets, repeat(1)))
            data, hashing = data[: offsets[-1]] + self._hashes(keys), hashing and HASHING
            self.disk.rehashed.add(serial)
        self._add(Block(serial, low, high, offsets, hashing), data)

    def drop(self) -> None:
        for block in list(self.blocks.values()):
            self.remove(block)


def with_shared(plain: bytes, referring: bytes) -> bytes:
    """Join the two pickles of an entry (5)."""
    return plain + referring + _SIZE.pack(len(referring))


def _load_shared(shared: dict[int, Any], data: bytes) -> Any:
    """Load the second pickle of an entry (5)."""
    end = len(data) - _SIZE.size
    return loads_referring(data[end - _SIZE.unpack_from(data, end)[0] : end], shared)


def _merged(runs: Iterator[list[Entry]], next_lows: list[Any]) -> Iterator[list[Entry]]:
    """Merge sorted runs, reading each only when its turn may have come."""
    waiting: list[tuple[Any, int, list[Any], list[Entry]]] = []
    for number, (run, bound) in enumerate(zip(runs, [*next_lows, MISSING])):
        heappush(waiting, (run[0][0], number, list(map(order_in, run)), run))
        ready: list[Entry] = []
        while waiting and (bound is MISSING or not bound < waiting[0][0]):
            _, age, orders, entries = heappop(waiting)
            cut = len(orders) if bound is MISSING else bisect_right(orders, bound)
            ready += entries[:cut]
            if cut < len(orders):
                heappush(waiting, (orders[cut], age, orders[cut:], entries[cut:]))
        yield sorted(ready, key=order_in)
