"""The progress of each writer, in properties of the table, and whether a rollback has undone it.

A rollback changes no property, so the last batch counts only if the current snapshot descends from the batch's own.
Snapshots expire, and then these facts take the place of their parent links:

1. A *witness* is a later snapshot that is known to descend from the batch's. RainStorm names one whenever its upkeep
   removes the other evidence.
2. A current file has the sequence number of either snapshot. No other snapshot can have that number.
3. The earlier metadata files still list the expired snapshots.

If none of them decides, the job fails, because a gap would go unnoticed.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pyiceberg.serializers import FromInputFile
from pyiceberg.table.snapshots import ancestors_of

from .._lake.sink import UnknownHistory
from .contents import Contents

_BATCH = 'rainstorm.batch.'
# The sequence number of the snapshot that holds that batch.
_SEQUENCE = 'rainstorm.sequence.'
# `SEQUENCE:ID` of the witness, which at first is that snapshot itself.
_WITNESS = 'rainstorm.witness.'


class Progress:
    def __init__(self, writer: str) -> None:
        self.names = (_BATCH + writer, _SEQUENCE + writer, _WITNESS + writer)
        self._writer = writer

    def last_batch(self, table: Any) -> int:
        return int(table.properties.get(_BATCH + self._writer, 0))

    def properties(self, number: int, sequence: int, snapshot_id: int) -> dict[str, str]:
        """Those to commit with the snapshot that holds the batch."""
        return dict(zip(self.names, (str(number), str(sequence), f'{sequence}:{snapshot_id}')))

    def is_undone(self, table: Any, contents: Contents) -> bool:
        """Raises UnknownHistory if the table no longer shows it."""
        name = _SEQUENCE + self._writer
        if name not in table.properties or _is_in_lineage(table, self._writer):
            return False
        if table.current_snapshot() is None:
            return True
        sequences, _ = _proofs(table, self._writer)
        for entry in contents.files(table):
            if sequences & {entry.sequence_number, entry.file_sequence_number}:
                return False
        descends = _descends_from(table, int(table.properties[name]))
        if descends is None:
            raise UnknownHistory(
                'other programs have replaced the files of the last batch and removed the history since, so a rollback '
                f'may have undone it; if there was none, remove the property {name} of the table, and otherwise start '
                'over with --restart'
            )
        return not descends


def witnessed_by(table: Any, sequence: int, snapshot_id: int) -> dict[str, str]:
    """The properties that make the current snapshot, or its successor, the witness of each batch that it has (1)."""
    writers = [name.removeprefix(_SEQUENCE) for name in table.properties if name.startswith(_SEQUENCE)]
    return {_WITNESS + writer: f'{sequence}:{snapshot_id}' for writer in writers if _is_in_lineage(table, writer)}


def _proofs(table: Any, writer: str) -> tuple[set[int], int | None]:
    """The sequence numbers of the snapshots that have the writer's last batch, and the id of the witness."""
    own = int(table.properties[_SEQUENCE + writer])
    sequence, snapshot_id = map(int, table.properties.get(_WITNESS + writer, '0:0').split(':'))
    return ({own, sequence}, snapshot_id) if sequence >= own else ({own}, None)


def _is_in_lineage(table: Any, writer: str) -> bool:
    sequences, witness = _proofs(table, writer)
    for snapshot in _lineage(table.metadata, table.metadata.current_snapshot_id):
        if snapshot.sequence_number in sequences or (witness is not None and snapshot.parent_snapshot_id == witness):
            return True
    return False


def _descends_from(table: Any, sequence: int) -> bool | None:
    """Whether the current snapshot descends from the one with `sequence`, or None if the history is gone (3)."""
    oldest = table.current_snapshot()
    known: set[int] = set()
    for metadata in _versions(table):
        for oldest in _lineage(metadata, oldest.snapshot_id):  # noqa: B020
            if oldest.sequence_number <= sequence:
                return bool(oldest.sequence_number == sequence)
        known.update(snapshot.sequence_number for snapshot in metadata.snapshots)
        # Only an unknown snapshot in between could still connect the two.
        if known.issuperset(range(sequence, oldest.sequence_number)):
            return False
    return None


def _lineage(metadata: Any, snapshot_id: int | None) -> Iterator[Any]:
    yield from ancestors_of(metadata.snapshot_by_id(snapshot_id), metadata)


def _versions(table: Any) -> Iterator[Any]:
    """The table's metadata, from the newest to the oldest that is left."""
    metadata = table.metadata
    yield metadata
    while metadata.metadata_log:
        try:
            metadata = FromInputFile.table_metadata(table.io.new_input(metadata.metadata_log[-1].metadata_file))
        except FileNotFoundError:
            return
        yield metadata
