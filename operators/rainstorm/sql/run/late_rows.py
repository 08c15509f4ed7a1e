"""Finds the late rows of a staged batch, and advances the clock of the file or partition (the *split*) that has them.

A row is late if its event time is below the table's watermark, or too far behind an earlier row of its split. With 5
seconds of allowed lateness and the times 10, 20, 17, 12, only the last row is late.

Times are in microseconds since 1970. In all queries, `n` is the number of a row in its batch.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from ..._dataclass import dataclass
from ..compile.event_time import WATERMARK
from ..compile.sources import microseconds_of
from ..duckdb.database import Database
from ..duckdb.text import bind, commas, variable
from ..plan import Input
from .batch import SNAPSHOT_NUMBERS, Batch

TIME_MAX = 1 << 62  # microseconds
# As the lateness of a split, it lets the rows come in any order.
ANY_ORDER = TIME_MAX
# A query for the numbers of the rows that `find_late` has found.
LATE_NUMBERS = 'FROM late'


class Strays(Protocol):
    """Finds the rows that are late because the input began in the future (`runtime/wrong_clocks.py`)."""

    def may_have_strays(self, lowest: int) -> bool: ...
    def find_strays(self, times: Sequence[int], newest: int | None, late: int) -> None: ...


class Horizon(Protocol):
    """Finds the times of a table or split that come from a wrong clock (`runtime/wrong_clocks.py`)."""

    @property
    def clocks(self) -> Strays: ...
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
    ceiling: int = 1 << 63  # the other splits keep the watermark of a changing table at or below it

    @staticmethod
    def of_late_rows() -> Split:
        """A split in which every row is late."""
        return Split(0, (1 << 63) - 1)


@dataclass(frozen=True)
class LateRule:
    """What becomes of the rows that are behind a watermark. By default they are counted and left out.

    Attributes:
        holds_watermark: The rows neither move the table's own watermark, nor make each other late.
        bounds: A row counts unless the watermark has passed it in one of these (`compile/closing_bounds.py`).
        problem: If set, a late row is rejected with it, unless the query reads it with late().
    """

    holds_watermark: bool = False
    bounds: Sequence[str] | None = None
    problem: str = ''


def is_closed(bounds: Sequence[str]) -> str:
    """SQL for whether the `watermark` has closed anything that a row with this `time` belongs to."""
    tests = []
    for bound in bounds:
        own, current = (bound.replace(WATERMARK, f'({name}::BIGINT)') for name in ('time', 'watermark'))
        tests.append(f'NOT coalesce(try(({own}) >= ({current})), false)')
    return ' OR '.join(tests) or 'false'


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
        split.newest = _latest(confirmed, split.newest)
    if not outliers:
        return times
    numbers = commas(str(rows[index][0]) for index in outliers)
    database.run(f'CREATE OR REPLACE TEMP TABLE outliers AS SELECT unnest([{numbers}]) AS n')
    return Times.of(database, f'FROM ({times.query}) WHERE n NOT IN (FROM outliers)')


def report_strays(database: Database, times: Times, clocks: Strays, split: Split, has_snapshot: bool) -> None:
    """Shows `clocks` the times of a batch, if it needs them. The rows of a snapshot are never late."""
    if times.lowest is None or not clocks.may_have_strays(times.lowest):
        return
    counted = counted_times(times.query, split, has_snapshot)
    rows = database.rows(f'SELECT time, newest FROM ({counted}) WHERE newest IS NOT NULL ORDER BY n')
    if rows:
        _, newest = rows[0]
        clocks.find_strays([time for time, _ in rows], newest, split.late)


def find_late(
    database: Database,
    batch: Batch,
    spec: Input,
    known: Times,
    watermark: int | None,
    split: Split | None,
    bounds: Sequence[str] | None,
) -> tuple[int, int | None]:
    """Returns the number of late rows and the highest time, and updates `split`. `LATE_NUMBERS` selects the rows."""
    times = known.query
    lowest = known.lowest
    highest = known.highest
    if lowest is None or highest is None:
        return 0, None

    limits = _limits(lowest, highest, watermark, split, batch.has_snapshot)
    if split is not None:
        if batch.has_snapshot:
            times = counted_times(times, split, has_snapshot=True)
        split.newest = _latest(highest, split.newest)
        split.has_times = True
        split.counted = database.value(f'SELECT max(newest) FROM ({times})') if batch.has_snapshot else split.newest
    if not limits or spec.keeps_late:
        return 0, highest

    rows = f'SELECT n, time, greatest({commas(limits)}) AS watermark FROM ({times})'
    is_late = 'time < watermark' if bounds is None else f'time < watermark AND ({is_closed(bounds)})'
    return database.run(f'CREATE OR REPLACE TEMP TABLE late AS SELECT n FROM ({rows}) WHERE {is_late}'), highest


def _limits(lowest: int, highest: int, watermark: int | None, split: Split | None, has_snapshot: bool) -> list[str]:
    """SQL for the times below which a row is late, without those that the `lowest` and `highest` time rule out."""
    limits = []
    constants = [] if watermark is None else [watermark]
    if split is not None and has_snapshot:
        limits.append(f'max(newest) OVER (ORDER BY n) - {split.late}')
    elif split is not None:
        if split.newest is not None:
            constants.append(split.newest - split.late)
        if lowest < highest - split.late:
            limits.append(f'max(time) OVER (ORDER BY n ROWS UNBOUNDED PRECEDING) - {split.late}')
    if constants and lowest < max(constants):
        limits.append(str(max(constants)))
    return limits


def _latest(time: int, other: int | None) -> int:
    return time if other is None else max(time, other)
