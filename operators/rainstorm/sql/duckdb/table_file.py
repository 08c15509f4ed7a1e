"""Keeps tables in a scratch file with small row groups, so that a lookup in a sorted table reads little from disk.

DuckDB spills an in-memory table in blocks of 32,768 values, and writes a block again each time that it has read it. A
hundred keys touch half of the blocks of five million rows. In a database file, a scan skips each row group that has
none of its keys, and evicting a block costs nothing.

1. The file is never read after a restart, so it has no write-ahead log.
2. It is never checkpointed, because that would renumber rows and compress values. The space of a dropped table
   therefore returns only when the others move to the next file.
3. A transaction can write to only one database, so all tables move together, and new ones are created in the file.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence

from .text import literal

# Smaller row groups make a lookup of many keys cheaper, but every scan checks each of them.
_ROW_GROUP_ROWS = 4096
_BLOCK_BYTES = 8 * _ROW_GROUP_ROWS
# The tables move again once their file has tripled, and grown by this much more (2).
SLACK_BYTES = 64 << 20
_GROWTH_MAX = 3
_IN_MEMORY = 'memory'
_SETTINGS = (
    "SET checkpoint_threshold = '1000TB'",
    'PRAGMA disable_checkpoint_on_shutdown',
    "SET force_compression = 'uncompressed'",
)


class TableFile:
    """The scratch file of one database. `run` runs a statement there, and returns the number of rows that it wrote."""

    def __init__(self, folder: str, run: Callable[[str], int]) -> None:
        self._folder = folder
        self._run = run
        self._catalog = _IN_MEMORY
        self._bytes_after_move = 0

    @property
    def is_used(self) -> bool:
        return self._catalog != _IN_MEMORY

    @property
    def is_overgrown(self) -> bool:
        return self.is_used and self._bytes() > _GROWTH_MAX * self._bytes_after_move + SLACK_BYTES

    def move(self, tables: Sequence[str]) -> dict[str, int]:
        """Moves tables to a new file, and returns their row counts. Rows keep their order, but not their ids."""
        old = self._catalog
        new = f'tables_{os.urandom(8).hex()}'
        os.makedirs(self._folder, exist_ok=True)
        for setting in _SETTINGS:
            self._run(setting)
        options = f'ROW_GROUP_SIZE {_ROW_GROUP_ROWS}, BLOCK_SIZE {_BLOCK_BYTES}, RECOVERY_MODE no_wal_writes'
        self._run(f'ATTACH {literal(self._path(new))} AS {new} ({options})')
        counts = {}
        for table in tables:
            counts[table] = self._run(f'CREATE TABLE {new}.{table} AS FROM {old}.{table}')
            self._run(f'DROP TABLE {old}.{table}')
        self._run(f"SET search_path = '{new}.main,{_IN_MEMORY}.main'")
        if self.is_used:
            self._run(f'DETACH {old}')
            os.remove(self._path(old))
        self._catalog = new
        self._bytes_after_move = self._bytes()
        return counts

    def remove(self) -> None:
        """Removes the folder after the database has closed. DuckDB would do so only if it had created the folder."""
        if self.is_used and os.path.isdir(self._folder):
            import shutil

            shutil.rmtree(self._folder)

    def _bytes(self) -> int:
        return os.path.getsize(self._path(self._catalog))

    def _path(self, catalog: str) -> str:
        return os.path.join(self._folder, f'{catalog}.duckdb')
