"""Tells the columns of a table that the job writes from those that belong to the user.

A new copy must reset a column of the job in each row that lacks its field, even if only a later part of the copy has
that field, or none. So `prepare` collects the fields of all parts, and the progress table has those of earlier batches.

If only the job before `--restart` has written a column, its values may be outdated, or the user may have taken it over.
So the new job fails, and asks.

Each job name has its own list. A column that a job of another name has written may be the user's by now, or still be
written by that job.
"""

from __future__ import annotations

from collections.abc import Callable

from rainstorm.connectors import Batch, ConnectorError

from ..address import quote
from ..catalog import Column
from .progress import Progress
from .schema import is_own
from .target import Target


class WrittenColumns:
    """Its names are in lower case."""

    def __init__(self) -> None:
        self._number = 0
        # The list in the progress table, if it is known.
        self._stored: set[str] | None = None
        # The fields after the last truncation of the batch `_number`, if it has one.
        self._copied: set[str] | None = None
        self._has_copied_rows = False

    def prepare(self, target: Target | None, batch: Batch) -> None:
        if batch.number == self._number:  # its transaction may have been rolled back
            self._stored = None
        else:
            self._number, self._copied = batch.number, None
        if batch.truncates:
            self._copied, self._has_copied_rows = set(), False
        if self._copied is not None and target is not None:
            self._copied |= _among_fields(_tracked(target), batch)
            self._has_copied_rows |= bool(batch.rows)

    def store(self, progress: Progress, target: Target, batch: Batch, has_rows: Callable[[str], bool]) -> set[Column]:
        """Call it in the transaction, for each part. Returns the job's columns, which a truncation must reset.

        `has_rows` tests whether any row of the table meets a condition.
        """
        tracked = _tracked(target)
        if not tracked:
            return set(target.table.columns)
        is_holder = batch.is_maintained or self._copied is not None
        before = progress.columns() if self._stored is None else self._stored
        is_inherited = is_holder and batch.number == 1 and self._stored is None and bool(before)
        # The user may have created the table again, and given its columns another purpose.
        if batch.truncates or (is_inherited and not has_rows('TRUE')):
            after = set(self._copied or _among_fields(tracked, batch))
        else:
            after = before | _among_fields(tracked - before, batch)
        # A load replaces whole rows.
        unwritten = {
            name
            for name in tracked - after
            if batch.is_maintained or target.details[target.columns[name].name].has_default
        }
        abandoned = unwritten & before if batch.number == 1 and batch.truncates and self._has_copied_rows else set()
        for column in (target.columns[name].name for name in sorted(abandoned)):
            if has_rows(f'{quote(column)} IS NOT NULL'):
                raise ConnectorError(
                    f"the previous job wrote the column '{column}', and no row of this one has it; to clear it, set "
                    "it to null in the table or in the job's results; to keep its values, "
                    f'run {progress.forgetting_columns()}'
                )
        if after != before:
            progress.set_columns(after)
        self._stored = after
        return {column for name, column in target.columns.items() if name not in unwritten - before}


def _tracked(target: Target) -> set[str]:
    """The columns that may be the user's unless a job writes them."""
    is_of_user = not is_own(target.table)
    names = set()
    for name, column in target.columns.items():
        details = target.details[column.name]
        is_never_reset = column in target.key.values() or column.is_generated or details.is_auto_increment
        if not is_never_reset and (details.has_default or is_of_user):
            names.add(name)
    return names


def _among_fields(names: set[str], batch: Batch) -> set[str]:
    if not names:
        return set()
    shapes = {tuple(row) for row in batch.rows if isinstance(row, dict)}
    return names.intersection(field.lower() for shape in shapes for field in shape)
