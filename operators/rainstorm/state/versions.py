"""Replaces the rows of a lookup table by a staged version, with one small change in the log however large they are.

The id of a row begins with its version. The change can be repeated on a newer snapshot, provided that snapshots copy
the table 'staged' before 'records', so that they miss no row that moves in between.
"""

from __future__ import annotations

from .table import Operation

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from .cold import Entry
    from .store import StepState
    from .table import Table


class SwitchVersion(Operation):
    """Deletes the rows of earlier versions, and moves the staged rows of `version` to 'records'."""

    def __init__(self, version: int) -> None:
        self.version = version

    def perform(self, step: StepState) -> None:
        """Apply and log the change. It comes first in its entry, so it cannot move the rows that are logged with it."""
        records, staged = step.table('records'), step.table('staged')
        self.apply(step, 'staged')
        if step.is_logged:
            records.fresh = {key: row for key, row in records.fresh.items() if key[0] >= self.version}
            records.fresh.update(item for item in staged.fresh.items() if item[0][0] == self.version)
            staged.fresh = {key: row for key, row in staged.fresh.items() if key[0] > self.version}
            staged.gone = [self]  # it includes the effect of an earlier switch

    def apply(self, step: StepState, name: Any) -> None:
        records, staged, version = step.table('records'), step.table('staged'), self.version
        _take_resident(records, version)
        for block in list(records.cold.blocks.values()) if records.cold else ():
            if block.high[0] < version:
                block.owner.remove(block)
        for _ in _take_spilled(records, version):
            pass
        may_repeat = not records.is_empty()
        rows = {key: row for key, row in _take_resident(staged, version + 1).items() if key[0] == version}
        records.fetch(rows)
        records.data.update(rows)
        for taken in _take_spilled(staged, version + 1):
            entries = [entry for entry in taken if entry[1][0] == version]
            for _, key, _ in entries if may_repeat else ():
                records.fetch([key])
                records.data.pop(key, None)
            step.store.spiller().cold(step, 'records').write(entries)


def _take_resident(table: Table, end: int) -> dict[Any, Any]:
    """Remove and return the rows in memory whose version is below `end`."""
    return {key: table.data.pop(key) for key in [key for key in table.data if key[0] < end]}


def _take_spilled(table: Table, end: int) -> Iterator[list[Entry]]:
    """Likewise for those on disk, block by block."""
    if (cold := table.cold) is not None:
        for block in [one for one in cold.blocks.values() if one.low[0] < end]:
            entries = cold.entries(block)
            cold.remove(block)
            cold.write([entry for entry in entries if entry[1][0] >= end])
            yield [entry for entry in entries if entry[1][0] < end]
