"""Holds the rows that a keyed task gets straight from scanning tasks (`scanner.py`), until they belong to a round.

    scan --rows of a delivery--> keyed
      `--its id--> read --admits the id--^

A *delivery* is all rows of one answer of a scanning task. The reading part orders deliveries as it would order their
rows, among the source's transactions and the ends of rounds.

1. The reading part hears of a delivery only when all receivers have logged it (`src/worker/channels/scan-reports.ts`).
   So the rows are here before their admission, and no round has to wait for a scanning task.
2. A task treats an admission as if the reading part had sent the rows in its place.
3. Rows that wait move with their slots. They are entries that can be added twice, because a move may be repeated.
4. The rows of a table for whose end the first round waits are *due* at once, unless their order matters.
   They need no admission.
"""

from __future__ import annotations

import json
from functools import reduce
from operator import or_

from ..._dataclass import dataclass
from ...sql.api import SLOTS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from typing import Any

    from ...state.table import Table

# The kind of message (native-proto/batch.md), and the name of the task's table.
ADMISSION = 11
ROUTED = 'routed rows'
# A set of slots is an integer with a bit for each.
ALL_SLOTS = (1 << SLOTS) - 1


def slot_bits(slots: Iterable[int]) -> int:
    return sum(1 << slot for slot in slots)


def slots_in(bits: int) -> set[int]:
    return {slot for slot in range(SLOTS) if bits >> slot & 1}


def slots_by_task(owners: Sequence[int]) -> dict[int, int]:
    slots: dict[int, int] = {}
    for slot, task in enumerate(owners):
        slots[task] = slots.get(task, 0) | 1 << slot
    return slots


@dataclass(frozen=True)
class RoutedBlock:
    """The block with this `number` in its delivery. Only its rows in `slots` count."""

    delivery: str
    number: int
    slots: int
    data: bytes
    is_due: bool = False

    def encode(self) -> bytes:
        head = {'delivery': self.delivery, 'number': self.number, 'slots': f'{self.slots:x}', 'isDue': self.is_due}
        return json.dumps(head).encode() + b'\n' + self.data

    @staticmethod
    def decode(payload: bytes) -> RoutedBlock:
        text, _, data = payload.partition(b'\n')
        head = json.loads(text)
        return RoutedBlock(head['delivery'], head['number'], int(head['slots'], 16), data, head['isDue'])


class RoutedRows:
    def __init__(self, table: Table) -> None:
        self._table = table  # by delivery, number and slots: the data

    def add(self, block: RoutedBlock) -> None:
        self._table.put((block.delivery, block.number, block.slots), block.data)

    def admit(self, deliveries: Sequence[str]) -> Iterator[RoutedBlock]:
        """Removes the blocks of these deliveries, and yields them in order (2)."""
        places = {delivery: place for place, delivery in enumerate(deliveries)}
        keys = [key for key in self._table.data if key[0] in places]
        for key in sorted(keys, key=lambda key: (places[key[0]], key[1])):
            delivery, number, slots = key
            block = RoutedBlock(delivery, number, slots, self._table.data[key])
            self._table.delete(key)
            yield block

    @property
    def slots(self) -> int:
        """Those that may have rows here."""
        return reduce(or_, (slots for _, _, slots in self._table.data), 0)

    def entries_in(self, wanted: int) -> dict[Any, bytes]:
        """What an owner of these slots needs (3)."""
        entries = {}
        for (delivery, number, slots), data in self._table.data.items():
            if slots & wanted:
                entries[delivery, number, slots & wanted] = data
        return entries

    def remove(self, slots: int) -> None:
        kept = self.entries_in(ALL_SLOTS & ~slots)
        for key in self._table.data.keys() - kept.keys():
            self._table.delete(key)
        for key in kept.keys() - self._table.data.keys():
            self._table.put(key, kept[key])
