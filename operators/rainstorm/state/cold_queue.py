"""The entries of a `QueueTable` that have spilled. They are read only by the block, which is a single pickle."""

from __future__ import annotations

from array import array

from .._pickled import dumps_referring
from . import disk as limits
from .codec import pickled
from .cold import ColdTable, value_in, with_shared
from .disk import Block

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import Any

    from .cold import Entry, StoredBlock

# A block takes about 800 bytes of memory, whatever it holds.
BLOCK_ENTRIES = 4096
# A block begins with the number of its entries.
_HEADER_BYTES = 4


class ColdQueue(ColdTable):
    _fitting = 16  # how many entries the next block should have, going by the size of the last

    def write(self, entries: list[Entry]) -> None:
        done = 0
        while part := entries[done : done + min(self._fitting, BLOCK_ENTRIES)]:
            values = list(map(value_in, part))
            data = pickled(self.step.name, values)
            self._fitting = max(1, limits.BLOCK_BYTES * len(part) // len(data))
            if len(data) > 2 * limits.BLOCK_BYTES and len(part) > 1:
                continue
            needed: dict[int, Any] = {}
            if shared := self.step.shared_in(self.name, values, 1, False):
                data = with_shared(data, dumps_referring(values, shared, needed))
            data = len(part).to_bytes(_HEADER_BYTES, 'little') + data
            block = Block(self.disk.serial + 1, part[0][0], part[-1][0], array('I', (_HEADER_BYTES, len(data))), None)
            block.shared = needed or None
            self._add(block, data)
            done += len(part)

    @property
    def _indexes(self) -> int:
        return 0

    def _count_in(self, block: Block) -> int:
        return int.from_bytes(block.file.read(block.start, _HEADER_BYTES), 'little')

    def entries(self, block: Block, alive: Iterable[int] | None = None) -> list[Entry]:
        (values,) = super().entries(block)
        keys = list(map(self.order, values))
        return list(zip(keys, keys, values))

    def items(self) -> Iterator[tuple[Any, Any]]:
        """In any order, so that only one block is in memory."""
        blocks = list(self.blocks.values())
        yield from list(self.table.data.items())
        for block in blocks:
            for _, key, value in self.entries(block):
                yield key, value

    def rewrite(self, blocks: list[Block]) -> None:
        for block in blocks:  # none has dead entries
            self.disk.store(block, block.read())
            self.step.store.beats += 1

    def restore(self, stored: StoredBlock) -> None:
        """Loads only the first block, which shows early whether the classes in the state still exist."""
        serial, low, high, offsets, _, data = stored
        if not self.blocks:
            self._unpickled(data, offsets, (1,))
        self._add(Block(serial, low, high, offsets, None), data)
