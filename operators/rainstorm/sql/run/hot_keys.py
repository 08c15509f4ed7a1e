"""Finds the keys of a large store whose rows should be merged before the store is compacted.

A flush reads all stored rows of each key that it changes, also those that have since been retracted. Compaction copies
the whole store, so it can come only after a share of all rows has been added. Until then, a key that changes in every
flush would collect versions in proportion to the state.

A key is *hot* if it has had several rows since the last check. Its rows are merged once they have grown by half since
the last attempt, so a key with many rows that all count costs only a constant factor.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ..duckdb.database import Database
from ..duckdb.text import commas, variable, with_keys_of

# A key is hot with so many new rows. Fewer superfluous ones are not worth a merge either.
HOT_ROWS_MIN = 16
_KEYS_MAX = 1000
# After a load, only the newest rows are checked.
_CHECKED_ROWS_MAX = 1 << 18


class HotKeys:
    """Those of one table, until it is replaced. A key is given by its hash `h`."""

    def __init__(self, database: Database, table: str, checked: int) -> None:
        self._database = database
        self._table = table
        self._checked = checked  # the first row id that no check has seen
        self._merged_rows: dict[int, int] = {}  # by key, at the last attempt

    def due(self, end: int) -> dict[int, int]:
        """The keys to merge, each with the number of its rows. `end` is the next row id."""
        start = max(self._checked, end - _CHECKED_ROWS_MAX)
        self._checked = end
        if end - start < HOT_ROWS_MIN:
            return {}
        recent = f'FROM {self._table} WHERE rowid >= {variable(start)}'
        hottest = f'SELECT h {recent} GROUP BY h HAVING count(*) >= {HOT_ROWS_MIN} ORDER BY count(*) DESC'
        due = {}
        for key, count in self.counts(with_keys_of(f'FROM {self._table}', f'{hottest} LIMIT {_KEYS_MAX}')).items():
            if count >= 1.5 * self._merged_rows.get(key, 0) + HOT_ROWS_MIN:
                due[key] = count
        return due

    def counts(self, rows: str) -> dict[int, int]:
        """How many rows of a query each key has."""
        found = self._database.rows(f'SELECT h::VARCHAR, count(*) FROM ({rows}) GROUP BY h')
        return {int(key): count for key, count in found}

    def shrinking(self, due: Mapping[int, int], merged: Mapping[int, int]) -> list[int]:
        """Notes an attempt, and returns the keys that lose at least a quarter of their rows by it."""
        keys = []
        for key, count in due.items():
            self._merged_rows[key] = merged.get(key, 0)
            if 4 * self._merged_rows[key] <= 3 * count:
                keys.append(key)
            else:
                self._merged_rows[key] = count
        return keys

    def skip_to(self, end: int) -> None:
        """The rows before `end` come from a merge, and make no key hot."""
        self._checked = end


def listed_keys(keys: Collection[int]) -> str:
    """A query for `with_keys_of`."""
    return f'SELECT unnest([{commas(map(str, keys))}]::UBIGINT[]) AS h'
