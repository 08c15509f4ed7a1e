"""Moves the keys of a store to disk, and makes incremental snapshots of it.

1. A spill writes all keys that may spill. Those in use return at once, and the others stay on disk.
2. A snapshot begins with a spill. It then has the blocks that the previous one lacks, a manifest of each step, and the
   tables that stay in memory. A restore copies the blocks without loading their entries.
3. A manifest replaces all earlier state of its step, except the blocks that it names.
4. Indexing would take most of a restore, so a snapshot includes the index once enough entries are not in the last one.
"""

from __future__ import annotations

from array import array
from itertools import accumulate

from .cold import ColdTable
from .cold_queue import ColdQueue
from .disk import Disk, File
from .memory import MemoryLimit
from .queue_table import QueueTable
from .table import TASK, Operation

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from .cold import StoredBlock
    from .disk import Block
    from .store import Changes, StepState, Store
    from .table import Table

# The engine holds several copies of a part until its next garbage collection.
PART_BYTES = 1 << 19
# The limit of a process that was given none, because it only checks or exports state.
INSPECTION_BYTES = 128 << 20
# A snapshot is complete again when a restore would otherwise read this many times as much.
CHAIN_FACTOR = 1.5
# The share of all entries that a restore may have to index (4).
UNINDEXED_SHARE = 0.25
TO_DIGITS, FROM_DIGITS = bytes.maketrans(b'\0\1', b'01'), bytes.maketrans(b'01', b'\0\1')


class Blocks(Operation):
    def __init__(self, blocks: list[StoredBlock]) -> None:
        self.blocks = blocks

    def apply(self, step: StepState, name: Any) -> None:
        step.store.memory = step.store.memory or INSPECTION_BYTES
        cold = step.store.spiller().cold(step, name)
        for block in self.blocks:
            cold.restore(block)

    def serials(self) -> list[int]:
        return [block[0] for block in self.blocks]


class Manifest(Operation):
    """By table and serial, the live entries of each block as bits; None if they have not changed."""

    def __init__(self, tables: dict[Any, dict[int, int | None]]) -> None:
        self.tables = tables

    def apply(self, step: StepState, name: Any) -> None:
        for own, table in step.tables.items():
            table.data.clear()
            if (cold := table.cold) is None:
                continue
            cold.places.clear()
            named = self.tables.get(own, {})
            for serial, block in list(cold.blocks.items()):
                if serial not in named:
                    cold.remove(block)
                elif (bits := named[serial]) is not None:
                    block.alive[:] = format(bits, f'0{len(block.alive)}b').encode().translate(FROM_DIGITS)
                    cold.count -= block.count - block.alive.count(1)
                    block.count = block.alive.count(1)
        step.prune(list(step.tables))


class Buckets(Operation):
    """Consecutive buckets of the index. The last of them come with the `serials` of the blocks that they refer to."""

    def __init__(self, first: int, sizes: array[int], data: bytes, serials: list[int | None] | None) -> None:
        self.first, self.sizes, self.data, self.numbered = first, sizes, data, serials

    def apply(self, step: StepState, name: Any) -> None:
        disk = step.store.spiller().disk
        if disk is not None:
            ends = list(accumulate(self.sizes, initial=0))
            found = map(memoryview(self.data).__getitem__, map(slice, ends, ends[1:]))
            disk.buckets[self.first : self.first + len(self.sizes)] = map(bytearray, found)
            if self.numbered is not None:
                disk.adopt_numbers(self.numbered)


class Spiller:
    def __init__(self, store: Store) -> None:
        self._store = store
        self.limit = MemoryLimit(store.memory or 0)
        self.disk: Disk | None = None  # until the first spill
        self.closed: list[ColdTable] = []  # their values may be read until the end of the batch
        self.chain_bytes = 0  # of the last complete snapshot and its increments
        self._unindexed = 0  # entries in the snapshot's blocks that its index lacks
        self.resident_bytes = 0  # of the last snapshot, without its blocks

    def cold(self, step: StepState, name: Any) -> ColdTable:
        table, order = step.temporary(name), step.order_of(name)
        assert order is not None
        self.disk = self.disk or Disk(self._store.folder)
        if table.cold is None:
            kind = ColdQueue if isinstance(table, QueueTable) else ColdTable
            table.cold = kind(self.disk, step, name, table, order)
        return table.cold

    def _tables(self, steps: list[StepState]) -> list[tuple[StepState, Any, Table]]:
        return [(step, *named) for step in steps for named in step.tables.items() if step.order_of(named[0])]

    def drop_closed(self) -> None:
        while self.closed:
            self.closed.pop().drop()

    def relieve(self, steps: list[StepState]) -> None:
        if self.limit.is_exceeded([table for _, _, table in self._tables(steps)]):
            self.spill(steps)

    def spill(self, steps: list[StepState]) -> None:
        """Changes that have not been logged are not logged later."""
        for step, name, table in self._tables(steps):
            table.changes()
            if table.data:
                self.cold(step, name).spill()
        if self.disk is not None and self._store.may_compact and not self._store.has_ended:
            for blocks in self.disk.sparse_files():
                _rewrite(blocks)
            self.disk.trim_index()
        for step in steps:
            if step.on_spill is not None:
                step.on_spill()

    def may_extend(self) -> bool:
        assert self.disk is not None
        return 0 < self.chain_bytes <= CHAIN_FACTOR * (self.disk.size + self.resident_bytes)

    def snapshot(self, is_increment: bool) -> Iterator[tuple[Changes, bool]]:
        """The blocks and manifests as of now (2). Each part comes with whether it holds blocks."""
        steps = list(self._store.steps.values())
        self.drop_closed()
        self.spill(steps)
        unsaved: list[tuple[StepState, Any, list[Block]]] = []
        manifests: dict[StepState, dict[Any, dict[int, int | None]]] = {step: {} for step in steps}
        for step, name, table in self._tables(steps):
            blocks = [] if table.cold is None else list(table.cold.blocks.values())
            for block in () if is_increment else blocks:
                block.saved = None
            unsaved.append((step, name, [block for block in blocks if block.saved is None]))
            manifests[step][name] = {block.serial: _save(block) for block in blocks}
        added = sum(block.count for _, _, blocks in unsaved for block in blocks if block.hashing is not None)
        self._unindexed = added + (self._unindexed if is_increment else 0)
        index = self._copy_index()
        if not is_increment:  # parts from before the first spill may precede this
            yield {step.name: (step.signature, {TASK: ({}, [Manifest({})])}) for step in steps}, False
        part: Changes = {}
        size = 0
        for step, name, blocks in unsaved:
            for one in blocks:
                tables = part.setdefault(step.name, (step.signature, {}))[1]
                stored = one.serial, one.low, one.high, one.offsets, one.hashing, one.read()
                tables.setdefault(name, ({}, [Blocks([])]))[1][0].blocks.append(stored)
                self.chain_bytes += one.size
                if (size := size + one.size) >= PART_BYTES:
                    yield part, True
                    part, size = {}, 0
        if part:
            yield part, True
        yield {step.name: (step.signature, {TASK: ({}, [Manifest(manifests[step])])}) for step in steps}, False
        for buckets in index:
            self.chain_bytes += len(buckets.data)
            yield {steps[-1].name: (steps[-1].signature, {TASK: ({}, [buckets])})}, True

    def _copy_index(self) -> Iterator[Buckets]:
        """The index as of now, if it is due (4). It waits in a file of its own."""
        disk = self.disk
        assert disk is not None
        if self._unindexed <= max(len(disk.buckets), UNINDEXED_SHARE * sum(block.count for block in disk.blocks())):
            return iter(())
        self._unindexed = 0
        disk.index()
        file, parts = File(disk.folder), []
        serials = [block.serial if block else None for block in disk.numbered]
        step = max(1, len(disk.buckets) * PART_BYTES // max(1, sum(map(len, disk.buckets))))
        for first in range(0, len(disk.buckets), step):
            buckets = disk.buckets[first : first + step]
            last = serials if first + step >= len(disk.buckets) else None
            parts.append((first, array('I', map(len, buckets)), file.append(b''.join(buckets)), last))
        return (Buckets(first, sizes, file.read(start, sum(sizes)), last) for first, sizes, start, last in parts)


def _save(block: Block) -> int | None:
    saved, block.saved = block.saved or len(block.alive), block.count
    return None if saved == block.count else int(block.alive.translate(TO_DIGITS), 2)


def _rewrite(blocks: list[Block]) -> None:
    by_table: dict[ColdTable, list[Block]] = {}
    for block in blocks:
        by_table.setdefault(block.owner, []).append(block)
    for cold, own in by_table.items():
        cold.rewrite(own)
