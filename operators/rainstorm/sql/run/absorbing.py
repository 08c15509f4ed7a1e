"""Adds a staged batch to the first stores, without its late rows and the rows that fail an expression."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Protocol

from ..compile.sources import microseconds_of
from ..duckdb.database import Database
from ..duckdb.errors import DuckError, SqlError
from ..duckdb.text import bind, commas, variable
from ..plan import Input
from ..read.postgres_values import requests_after_overflow
from .batch import SNAPSHOT_NUMBERS, Batch
from .guesses import NarrowTypes
from .state import State

# Finding out why a row fails takes a statement, so further rows of a batch get a general message.
EXPLAINED_ROWS_MAX = 100
TIME_MAX = 1 << 62  # microseconds
LATE_NUMBERS = 'FROM late'
_OVERFLOW = re.compile(r'(Overflow in \w+ of|Could not cast value .* to|Casting value .* to type) DECIMAL\(38\b')


class Horizon(Protocol):
    """Finds the times of a table or split that come from a wrong clock (`runtime/wrong_clocks.py`)."""

    def needs_check(self, highest: int, newest: int | None) -> bool: ...
    def check(self, times: Sequence[int], newest: int | None) -> tuple[list[int], int | None]: ...


@dataclass(frozen=True)
class Times:
    """A query for `n` and the `time` of the rows that may move the watermark, and the bounds of those times."""

    query: str
    lowest: int | None
    highest: int | None

    @staticmethod
    def of(database: Database, query: str) -> Times:
        ((lowest, highest),) = database.rows(f'SELECT min(time), max(time) FROM ({query})')
        return Times(query, lowest, highest)


@dataclass
class Split:
    """The clock of a file or partition, in microseconds. Absorbing its rows raises `newest`.

    A row is late if it is more than `late` behind `newest`, or behind an earlier row of the batch. The rows of a
    snapshot have no order, so their times count only from the next row that belongs to none.
    """

    late: int
    newest: int | None
    dropped: int = 0  # for the caller to count
    has_times: bool = False  # a row has had a time
    counted: int | None = None  # `newest` at the last row that was absorbed and belongs to no snapshot
    # The time of the first late row, and the newest time before it.
    first_late: tuple[int, int] | None = None
    ceiling: int = 1 << 63  # the other splits keep the watermark of a changing table at or below it

    @staticmethod
    def of_late_rows() -> Split:
        """A split in which every row is late."""
        return Split(0, (1 << 63) - 1)


def counted_times(times: str, split: Split, has_snapshot: bool) -> str:
    """A query for `n`, `time`, and the split's `newest` time with that row, which is null for a row of a snapshot."""
    earlier = 'NULL' if split.newest is None or split.newest < -TIME_MAX else variable(split.newest)
    newest = f'greatest(max(time) OVER (ORDER BY n), {earlier})'
    if has_snapshot:
        newest = f'CASE WHEN n NOT IN ({SNAPSHOT_NUMBERS}) THEN {newest} END'
    return f'SELECT n, time, {newest} AS newest FROM ({times}) WHERE time IS NOT NULL'


def times_of(spec: Input, batch: Batch) -> str:
    """A query for `n` and the `time` of each row, in microseconds. See `ComputedTime` for those of a view."""
    if spec.computed_time is not None:
        return bind(spec.computed_time.query, {'batch': batch.rows})
    assert spec.time is not None
    time = microseconds_of(f'c{spec.time}', list(spec.columns.values())[spec.time])
    return f'SELECT n, {time} AS time FROM {batch.rows} WHERE is_put'


def without_outliers(
    database: Database, times: Times, horizon: Horizon, split: Split | None, newest: int | None
) -> Times:
    """Leaves out the times of wrong clocks. Their rows stay in the batch. `newest` is the highest earlier time."""
    if times.highest is None or not horizon.needs_check(times.highest, newest):
        return times
    rows = database.rows(f'SELECT n, time FROM ({times.query}) WHERE time IS NOT NULL ORDER BY n')
    outliers, confirmed = horizon.check([time for _, time in rows], newest)
    if confirmed is not None and split is not None:
        split.newest = confirmed if split.newest is None else max(confirmed, split.newest)
    if not outliers:
        return times
    numbers = commas(str(rows[index][0]) for index in outliers)
    database.run(f'CREATE OR REPLACE TEMP TABLE outliers AS SELECT unnest([{numbers}]) AS n')
    return Times.of(database, f'FROM ({times.query}) WHERE n NOT IN (FROM outliers)')


def find_late(
    database: Database, batch: Batch, spec: Input, known: Times, watermark: int | None, split: Split | None
) -> tuple[int, int | None]:
    """Counts the rows below the watermark of their split or table, as `LATE_NUMBERS`. Also returns the highest time."""
    times = known.query
    lowest = known.lowest
    highest = known.highest
    if lowest is None or highest is None:
        return 0, None
    limits = [] if watermark is None else [watermark]
    conditions = []
    earlier = None if split is None else split.newest
    if split is not None and batch.has_snapshot:
        times = counted_times(times, split, has_snapshot=True)
        conditions.append(f'time < max(newest) OVER (ORDER BY n) - {split.late}')
    elif split is not None:
        limits += [] if split.newest is None else [split.newest - split.late]
        if lowest < highest - split.late:
            conditions.append(f'time < max(time) OVER (ORDER BY n ROWS UNBOUNDED PRECEDING) - {split.late}')
    if split is not None:
        split.newest = highest if split.newest is None else max(highest, split.newest)
        split.has_times = True
        split.counted = database.value(f'SELECT max(newest) FROM ({times})') if batch.has_snapshot else split.newest
    if limits and lowest < max(limits):
        conditions.append(f'time < {max(limits)}')
    if not conditions or spec.keeps_late:
        return 0, highest
    late = f'SELECT n FROM (SELECT n, {" OR ".join(conditions)} AS is_late FROM ({times})) WHERE is_late'
    count = database.run(f'CREATE OR REPLACE TEMP TABLE late AS {late}')
    if count and split is not None and spec.late is None:
        first = '(SELECT min(n) FROM late)'
        ((time, newest),) = database.rows(f'SELECT arg_max(time, n), max(time) FROM ({times}) WHERE n <= {first}')
        split.first_late = time, newest if earlier is None else max(newest, earlier)
    return count, highest


class Insertion:
    def __init__(self, database: Database, state: State, spec: Input, index: int, batch: Batch) -> None:
        self._database = database
        self._state = state
        self._spec = spec
        self._batch = batch
        self._parameter = f'batch{index}'
        self._values = state.progress.parameters()

    def run(self) -> dict[str, int]:
        """Inserts the batch, and returns the number of rows added to each store."""
        counts: dict[str, int] = {}
        if self._attempt(None, counts) is not None:
            self._reject_suspects()
            self._halve(range(self._batch.count), counts)
        return counts

    @cached_property
    def times(self) -> str:
        """As `times_of`. The rows to which a view gives no time are rejected."""
        times = times_of(self._spec, self._batch)
        computed = self._spec.computed_time
        if computed is None:
            return times
        self._database.run(f'CREATE OR REPLACE TEMP TABLE times AS {times}')
        numbers = [n for (n,) in self._database.rows('SELECT n FROM times WHERE time IS NULL ORDER BY n')]
        explained = {n: self._attempt(range(n, n + 1), None) for n in numbers[:EXPLAINED_ROWS_MAX]}
        self._batch.reject({n: explained.get(n) or f'{computed.label} has no finite value' for n in numbers})
        return 'FROM times WHERE time IS NOT NULL'

    def _reject_suspects(self) -> None:
        values = {**self._values, self._parameter: self._batch.rows}
        suspects: set[int] = set()
        for query in self._spec.suspects:
            suspects.update(n for (n,) in self._database.rows(bind(query, values)))
        numbers = sorted(suspects)
        explained = {n: self._attempt(range(n, n + 1), None) for n in numbers[:EXPLAINED_ROWS_MAX]}
        problems = {n: problem for n, problem in explained.items() if problem}
        if len(problems) == len(explained) and problems:
            general = f'an expression failed, as it did for an earlier row: {next(iter(problems.values()))}'
            problems.update(dict.fromkeys(numbers[EXPLAINED_ROWS_MAX:], general))
        self._batch.reject(problems)

    def _halve(self, numbers: range, counts: dict[str, int]) -> None:
        problem = self._attempt(numbers, counts)
        if problem is not None and len(numbers) <= 1:
            self._batch.reject(dict.fromkeys(numbers, problem))
            if self._spec.changing:  # the row is now a delete
                self._attempt(numbers, counts, is_checked=False)
        elif problem is not None:
            self._halve(numbers[: len(numbers) // 2], counts)
            self._halve(numbers[len(numbers) // 2 :], counts)

    def _attempt(self, numbers: range | None, counts: dict[str, int] | None, is_checked: bool = True) -> str | None:
        """Inserts all of these rows or none, and returns why not. Without `counts` it is only a trial."""
        database = self._database
        rows = self._batch.rows
        if numbers is not None:
            # LIMIT keeps DuckDB from evaluating the query's own conditions before this one.
            rows = f'(FROM {rows} WHERE n >= {numbers.start} AND n < {numbers.stop} LIMIT {2 * len(numbers)})'
        values = {**self._values, self._parameter: rows}
        is_transaction = counts is None or len(self._spec.inserts) > 1
        if is_transaction:
            database.run('BEGIN')
        try:
            for check in self._spec.checks if is_checked else ():
                database.rows(bind(check, values))
            step = self._state.progress.step
            added = [
                (name, self._state.stores[name].insert(bind(query, values), step)) for name, query in self._spec.inserts
            ]
        except DuckError as error:
            if is_transaction:
                database.run('ROLLBACK')
            if not error.is_about_data:
                raise
            if any(meaning.is_number for meaning in self._spec.meanings.values()) and _OVERFLOW.search(error.summary):
                # PostgreSQL has a result for this row, so leaving it out would be wrong.
                problem = f'a result from {self._spec.name} has too many digits ({error.summary.partition(". ")[0]})'
                can_repeat = numbers is None and not self._spec.is_timed  # the batch has had no effect yet
                if can_repeat and (requests := requests_after_overflow(self._spec.meanings)):
                    raise NarrowTypes(requests, problem) from None
                raise SqlError(f'{problem}; cast an operand to DOUBLE, and start over with --restart') from None
            return re.sub(r' when casting from source column c\d+', '', error.summary)
        if is_transaction:
            database.run('ROLLBACK' if counts is None else 'COMMIT')
        for name, count in added:
            if counts is not None:
                counts[name] = counts.get(name, 0) + count
        return None
