"""Adds the truncations of a table to its history, and the rises of its watermark (`compile/history.py`)."""

from __future__ import annotations

from ..duckdb.text import commas, hashed, variable
from ..plan import COMMIT, Input
from ..read.typed_rows import TRUNCATIONS
from .late_rows import TIME_MAX, Split, counted_times
from .progress import TableProgress


def truncations_query(spec: Input, position: int) -> str:
    """The rows of `spec.history` for the truncations in the staged batch, which begins at `position`."""
    key_hash = hashed(['NULL'] * len(spec.key))  # `recasting.py` must be able to compute it again
    commit = COMMIT if spec.has_commits else '0'
    values = commas(key_hash, ['NULL'] * len(spec.columns), f'{position} + 2 * rowid', commit, '0')
    return f'SELECT {values} FROM staged WHERE problem IS NULL AND op IN {TRUNCATIONS}'


def rises_query(times: str, progress: TableProgress, split: Split | None, has_snapshot: bool) -> str:
    """The rows of `Input.rises` for a batch with these `times`: each watermark, after the first position it judges."""
    position = variable(progress.position)
    before = 'NULL' if progress.watermark is None else variable(progress.watermark)
    first = f'SELECT 0, {position}, {before}, 1'
    if split is None or split.ceiling < -TIME_MAX:
        return first
    watermark = f'least(newest - {split.late}, {variable(min(split.ceiling, TIME_MAX))})'
    counted = counted_times(times, split, has_snapshot)
    marks = f'SELECT n, {watermark} AS watermark FROM ({counted}) WHERE newest IS NOT NULL'
    return f'{first} UNION ALL SELECT 0, {position} + 2 * min(n) + 2, watermark, 1 FROM ({marks}) GROUP BY watermark'
