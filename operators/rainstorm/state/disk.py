"""Immutable blocks of pickled entries in temporary files, and an index that finds an entry by the hash of its key.

1. The files have no name, so they vanish with the process, and no later process can read stale ones.
2. An entry is never changed. It dies when its key returns to memory, and a file closes with its last block.
3. The index is only a hint: the reader checks that the entry is alive and has the key. Each entry costs 11 bytes of
   memory, of which 6 are in the index, and 6 more if it is also found by its group.
"""

from __future__ import annotations

import os
from array import array
from collections import deque
from itertools import compress
from struct import Struct

from .._errors import SpillError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

POSITION_BITS = 10
POSITION_MASK = (1 << POSITION_BITS) - 1
BLOCK_ENTRIES = 1 << POSITION_BITS
BLOCK_BYTES = 1 << 20
FILE_BYTES = 8 << 20
# Files grow with the state, so that there are about this many at most.
FILES = 256
# The low bits of a hash choose a bucket. It holds bits 16 to 31, and the block's number with the position in it.
BUCKETS = 1 << 17
INDEX_ENTRY = Struct('<HI')


class File:
    def __init__(self, folder: str) -> None:
        self.folder, self.size, self.descriptor = folder, 0, -1
        path = os.path.join(folder, f'state-{os.urandom(8).hex()}')
        try:
            self.descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
            os.unlink(path)
        except OSError as error:
            raise SpillError(f'{folder}: {error.strerror}') from error

    def __del__(self, close: Any = os.close) -> None:
        if self.descriptor >= 0:
            close(self.descriptor)

    def append(self, data: bytes) -> int:
        start, left = self.size, memoryview(data)
        try:
            while left:
                written = os.pwrite(self.descriptor, left, self.size)
                left, self.size = left[written:], self.size + written
        except OSError as error:
            raise SpillError(f'{self.folder}: {error.strerror}') from error
        return start

    def read(self, start: int, size: int) -> bytes:
        try:
            return os.pread(self.descriptor, size, start)
        except OSError as error:
            raise SpillError(f'{self.folder}: {error.strerror}') from error


class Block:
    """Entries of one table, sorted by their order, which runs from `low` to `high`. Their hashes follow them on disk.

    `serial` names the block in snapshots, and `saved` is its `count` of live entries in the last one. `indexes` is 2 if
    the hashes of the entries' groups follow those of their keys, and 0 if there are no hashes (`cold_queue.py`).
    """

    __slots__ = ('alive', 'count', 'file', 'hashing', 'high', 'indexes', 'low', 'number', 'offsets', 'owner', 'saved',
                 'serial', 'shared', 'start')  # fmt: skip

    file: File
    start: int
    owner: Any

    def __init__(self, serial: int, low: Any, high: Any, offsets: array[int], hashing: int | None) -> None:
        self.serial, self.low, self.high, self.offsets, self.hashing = serial, low, high, offsets, hashing
        self.count = len(offsets) - 1
        self.alive = bytearray(b'\1') * self.count
        self.saved: int | None = None
        self.number = -1  # in the index
        self.indexes = 1
        self.shared: dict[int, Any] | None = None  # by id, the objects of its entries that stay in memory

    @property
    def size(self) -> int:
        return self.offsets[-1] + 4 * self.indexes * len(self.alive)

    def read(self) -> bytes:
        return self.file.read(self.start, self.size)


def packed_hashes(hashes: Iterable[int]) -> bytes:
    return memoryview(array('q', hashes)).cast('B').cast('I')[::2].tobytes()


class Disk:
    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.serial = 0  # of the newest block
        self.size = 0  # of all blocks
        self.buckets = [bytearray() for _ in range(BUCKETS)]
        self.mask = BUCKETS - 1
        self.numbered: list[Block | None] = []
        self.unindexed: dict[Block, None] = {}
        self.rehashed: set[int] = set()  # restored blocks whose hashes have changed, by serial
        self._file: File | None = None

    def store(self, block: Block, data: bytes) -> None:
        """Write a block to the newest file."""
        if self._file is None or self._file.size >= max(FILE_BYTES, self.size // FILES):
            self._file = File(self.folder)
        block.file, block.start = self._file, self._file.append(data)

    def add(self, block: Block, data: bytes) -> None:
        self.store(block, data)
        self.serial = max(self.serial, block.serial)
        self.size += block.size
        self.unindexed[block] = None

    def remove(self, block: Block) -> None:
        self.size -= block.size
        if block.number < 0:
            del self.unindexed[block]
        else:
            self.numbered[block.number] = None

    def blocks(self) -> list[Block]:
        return [*filter(None, self.numbered), *self.unindexed]

    def index(self) -> None:
        """Add the new blocks to the index. This waits for the first lookup, when most dead entries are known."""
        bucket_at, pack, mask = self.buckets.__getitem__, INDEX_ENTRY.pack, self.mask
        for block in self.unindexed:
            block.number, entries = len(self.numbered), len(block.alive)
            self.numbered.append(block)
            hashes = block.file.read(block.start + block.offsets[-1], 4 * block.indexes * entries)
            first = block.number << POSITION_BITS
            places = [bits & mask for bits in array('I', hashes)]
            columns: Any = places, array('H', hashes)[1::2], [*range(first, first + entries)] * block.indexes
            if block.count < entries:
                columns = [compress(column, block.alive * block.indexes) for column in columns]
            deque(map(bytearray.extend, map(bucket_at, columns[0]), map(pack, *columns[1:])), 0)
        self.unindexed.clear()

    def adopt_numbers(self, serials: list[int | None]) -> None:
        """The buckets have been restored. `serials` has the block of each number in them."""
        blocks = self.blocks()
        by_serial: dict[int | None, Block] = {one.serial: one for one in blocks if one.serial not in self.rehashed}
        self.numbered = [by_serial.get(serial) for serial in serials]
        for block in blocks:
            block.number = -1
        for number, found in enumerate(self.numbered):
            if found is not None:
                found.number = number
        self.unindexed = {block: None for block in blocks if block.number < 0}

    def trim_index(self) -> None:
        """Start the index again if a third of it is dead, or most block numbers are."""
        blocks = [*filter(None, self.numbered)]
        entries = sum(map(len, self.buckets)) // INDEX_ENTRY.size
        alive = sum(block.count * block.indexes for block in blocks)
        if entries > 1.5 * alive or len(self.numbered) > 8 * len(blocks):
            deque(map(bytearray.clear, self.buckets), 0)
            for block in blocks:
                block.number = -1
            self.numbered.clear()
            self.unindexed.update(dict.fromkeys(blocks))

    def sparse_files(self) -> list[list[Block]]:
        """The blocks of the files that must be rewritten so that at least half of all bytes are alive."""
        by_file: dict[File, list[Block]] = {}
        for block in self.blocks():
            by_file.setdefault(block.file, []).append(block)
        live = {file: sum(b.size * b.count // len(b.alive) for b in blocks) for file, blocks in by_file.items()}
        excess = sum(file.size for file in live) - 2 * sum(live.values()) - FILE_BYTES
        chosen = []
        for file in sorted(live, key=lambda file: live[file] / file.size):
            if excess > 0 and file is not self._file:
                chosen.append(by_file[file])
                excess -= file.size - live[file]
        return chosen
