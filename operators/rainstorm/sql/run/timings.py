"""Where a running query spends its time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic

from ..duckdb.database import Database


class Timings:
    """Seconds since the view was created."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._reported = 0.0
        self._outside_duckdb = 0.0  # of the charged time, such as that of Python functions
        # By position in `Plan.statements`.
        self.statements: dict[int, float] = defaultdict(float)
        # The time to absorb batches, by position in `Plan.inputs`.
        self.tables: dict[int, float] = defaultdict(float)

    @property
    def total(self) -> float:
        """It includes the changelog, compaction and reading the results."""
        return self._database.seconds + self._outside_duckdb

    def take_duckdb_seconds(self) -> float:
        """The time that DuckDB itself has taken since the last call."""
        before = self._reported
        self._reported = self._database.seconds
        return self._reported - before

    @contextmanager
    def charging(self, accounts: dict[int, float], position: int) -> Iterator[None]:
        began = monotonic()
        duckdb_before = self._database.seconds
        yield
        seconds = monotonic() - began
        accounts[position] += seconds
        self._outside_duckdb += seconds - (self._database.seconds - duckdb_before)
