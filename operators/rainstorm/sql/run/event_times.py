"""Reads the event times of JSON Lines without absorbing them, for a caller that keeps the watermarks."""

from __future__ import annotations

import atexit
from functools import cache
from itertools import count

from ..duckdb.database import Database
from ..infer.check import FixedTypes, TypeCheck
from ..plan import Input
from ..read.input_formats import CSV_OBJECTS, JSON_LINES
from .batch import Batch
from .late_rows import times_of


def event_times(database: Database, spec: Input, data: bytes, check: TypeCheck | None = None) -> list[tuple[int, int]]:
    """The number of each line that has a time, in order, and its time in microseconds. No line may be blank."""
    if not data:
        return []
    check = check or FixedTypes(spec)
    layout = CSV_OBJECTS if check.table.types.dialect.is_csv else JSON_LINES
    batch = Batch(database, spec, [data], layout, repairs=True, check=check)
    if check.is_stopped:
        return []
    rejected = {line for line, _ in batch.rejected()}
    rows = f'({times_of(spec, batch)})'
    rows = f'{batch.rows} LEFT JOIN {rows} USING (n)' if spec.computed_time else rows  # a view leaves some out
    times = database.rows(f'SELECT time FROM {rows} ORDER BY n')
    lines = (line for line in count() if line not in rejected)
    return [(line, time) for line, (time,) in zip(lines, times) if time is not None]


def undeclared_times(data: bytes, column: str) -> list[tuple[int, int]]:
    """The same while the columns of the table are unknown. Between them, these two types hold every time."""
    times: dict[int, int] = {}
    for kind in ('timestamptz', 'timestamptz_ns'):
        times.update(event_times(_database(), Input(column, {column: kind}, [], [], False, 0, None), data))
    return sorted(times.items())


@cache
def _database() -> Database:
    database = Database()
    atexit.register(database.close)
    return database
