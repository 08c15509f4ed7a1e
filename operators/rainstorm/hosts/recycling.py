"""Keeps the memory of one batch for the next, which would otherwise spend a tenth of its time in page faults."""

from __future__ import annotations

from collections import deque

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

# Once glibc has freed a block of this size, it serves smaller ones from its heap and keeps twice as much free.
HEAP_BLOCK_BYTES = 6 * 1024 * 1024
# Python returns an arena to the system as soon as it is empty. One record in so many keeps each of them in use.
RECORDS_PER_ANCHOR = 512
ANCHORED_BATCHES = 4


class Recycler:
    def __init__(self) -> None:
        self._anchors: deque[Sequence[Any]] = deque(maxlen=ANCHORED_BATCHES)
        bytes(HEAP_BLOCK_BYTES)

    def keep(self, records: Sequence[Any]) -> None:
        self._anchors.append(records[RECORDS_PER_ANCHOR::RECORDS_PER_ANCHOR])
