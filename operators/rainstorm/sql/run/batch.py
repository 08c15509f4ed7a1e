"""Stages a batch in a temporary table: its typed columns `c0, c1, ...`, the number `n` of each row, and `is_put`."""

from __future__ import annotations

from contextlib import nullcontext
from copy import copy
from dataclasses import replace

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.errors import DuckError, MalformedError, SqlError
from ..duckdb.optimizers import keeping_order
from ..duckdb.text import columns, commas, literal
from ..plan import COMMIT, FAIL, Input
from ..read.conversion import is_nested
from ..read.input_formats import Blocks, Changes, CommittedChanges, Format, Parquet, RelayedChanges, threads_for
from ..read.row_groups import RowGroups
from ..read.typed_rows import DELETES, INSERTS, SNAPSHOT_ROWS, TRUNCATIONS, TypedRows, misfit_column
from ..read.watched_values import strict_conditions, watches
from .guesses import NO_GUESSES, Guesses
from .misfits import Misfits
from .mixed_columns import MixedColumns

SNAPSHOT_NUMBERS = f'SELECT rowid FROM staged WHERE op IN {SNAPSHOT_ROWS}'


class Batch:
    """A staged batch, without the rows that do not fit. With `is_unusual`, the strict query is not tried.

    A rejected row of a changing table becomes a delete, because the row that it should have replaced is outdated.

    Raises:
        NarrowTypes: One of the `guesses` was wrong.
        FirstValues: A column that was empty has values.
    """

    def __init__(
        self,
        database: Database,
        spec: Input,
        blocks: Blocks,
        input_format: Format,
        repairs: bool,
        is_unusual: bool = False,
        guesses: Guesses = NO_GUESSES,
    ) -> None:
        input_format = CommittedChanges() if spec.has_commits else input_format
        self._database = database
        self._spec = spec
        self._blocks = blocks
        self._format = input_format
        self._problems: dict[int, str] = {}
        self._malformed: list[tuple[int, str]] = []
        # The position in the batch of each staged row, if that has been worked out.
        self._positions: list[int] | None = None
        self.last_truncation: int | None = None
        self.is_truncating = False
        self._staged_blocks = blocks
        self._watches = watches(spec, guesses.as_written)
        self._plain = guesses.plain
        self._mixed = MixedColumns(spec, input_format, guesses)
        self._odd_columns: dict[str, str] = {}
        count = None if is_unusual else self._stage_strictly()
        self.count = self._stage_leniently(repairs) if count is None else count
        if self._may_have_odd_members():
            self._stage(self._staged_blocks, has_odd_members=True)
        misfits = Misfits(database, spec, self._staged_blocks, self._format, guesses)
        misfits.check_fields()
        misfits.check_spellings()
        misfits.check_empty(self._problems.values())
        misfits.check_values(self._problems.values())
        misfits.check_odd_values(self._odd_columns)
        self._mixed.check_documents(database, self._staged_blocks)
        if count is None:
            self._mixed.check_staged(database, self._staged_blocks)
        self.respelled = misfits.check_watches(self._watches) if count is None else []
        self._reject_problems()
        self._table = 'staged'
        self._number = 'rowid'
        is_put = 'problem IS NULL' if spec.changing else 'true'
        self.rows = f'(SELECT rowid AS n, *, {is_put} AS is_put FROM staged)'
        if spec.other_changes:
            self._keep_inserts()
        elif isinstance(input_format, Changes):
            self.is_truncating = self.last_truncation is not None
            self.rows = split_changes(spec, self.last_truncation)
        # Whether it has rows of a snapshot that may go on after the next flush.
        may_have_snapshot = spec.is_timed and isinstance(input_format, RelayedChanges)
        self.has_snapshot = may_have_snapshot and bool(database.rows(f'{SNAPSHOT_NUMBERS} LIMIT 1'))

    def _may_have_odd_members(self) -> bool:
        unfit = {misfit_column(problem, self._plain) for problem in self._problems.values()}
        return any(is_nested(parse_type(kind)) for name, kind in self._spec.columns.items() if name in unfit)

    def _stage_strictly(self) -> int | None:
        try:
            return self._stage(self._blocks, is_strict=True)
        except DuckError as error:
            if not (error.is_about_data or isinstance(self._format, Parquet)):
                raise
            return None

    def _stage_leniently(self, repairs: bool) -> int:
        try:
            return self._stage(self._blocks)
        except DuckError as error:
            is_text = 'Invalid string encoding' in error.summary
            if is_text and isinstance(self._format, RowGroups) and not self._format.has_invalid_text:
                self._format = replace(self._format, has_invalid_text=True)
                return self._stage_leniently(repairs)
            if isinstance(self._format, Parquet):
                raise SqlError(f'cannot read the Parquet data of {self._spec.name}: {error.summary}') from None
            if not error.is_about_data:
                raise
            if not repairs:
                raise MalformedError from None
        self._staged_blocks = [self._repaired()]
        return self._stage(self._staged_blocks)

    def _repaired(self) -> bytes:
        assert not isinstance(self._format, Parquet)
        rows = list(enumerate(self._format.repair(b''.join(self._blocks), self._spec.columns)))
        self._malformed = [(n, str(row)) for n, row in rows if isinstance(row, ValueError)]
        self._positions = [n for n, row in rows if isinstance(row, bytes)]
        return b''.join(row + b'\n' for _, row in rows if isinstance(row, bytes))

    def _stage(self, blocks: Blocks, is_strict: bool = False, has_odd_members: bool = False) -> int:
        database = self._database
        threads = threads_for(blocks, self._format)
        if is_strict:
            unusual = [*strict_conditions(self._spec, self._watches), *self._mixed.conditions().values()]
        else:
            unusual = [watch.condition for watch in self._watches]
        typed = TypedRows(self._spec, self._format, is_strict, self._plain, has_odd_members)
        rows = typed.read(database, blocks, unusual)
        self._odd_columns = typed.odd_columns
        is_plain = is_strict and not isinstance(self._format, Changes)
        with nullcontext() if is_plain else keeping_order(database), database.at_least(threads):
            count = database.run(f'CREATE OR REPLACE TEMP TABLE staged AS {rows}')
        if not is_plain:
            truncation = f'problem IS NULL AND op IN {TRUNCATIONS}' if isinstance(self._format, Changes) else 'false'
            found = database.rows(f'SELECT rowid, problem FROM staged WHERE problem IS NOT NULL OR {truncation}')
            self._problems = {n: problem.decode() for n, problem in found if problem is not None}
            self.last_truncation = max((n for n, problem in found if problem is None), default=None)
        return count

    def _keep_inserts(self) -> None:
        others = f'FROM staged WHERE op NOT IN {INSERTS}'
        for (op,) in self._database.texts(f'SELECT op {others} LIMIT 1') if self._spec.other_changes == FAIL else ():
            raise SqlError(
                f'lookup() has emitted each row of {self._spec.name} for good, so it cannot apply the {op} that has '
                "arrived there. To ignore all changes but inserts, read the table with source('...', inserts := true), "
                'and resume the job.'
            )
        self._database.run(f'DELETE {others}')

    def store_changes(self) -> None:
        """Copies the rows to the table `changes`, in which they can be updated."""
        if not self._spec.other_changes:
            self.rows = split_changes(self._spec, self.last_truncation, has_unchanged=True)
        self._database.run(f'CREATE OR REPLACE TEMP TABLE changes AS FROM {self.rows}')
        self.rows = 'changes'
        self._table = 'changes'
        self._number = 'n'

    def _reject_problems(self) -> None:
        if self._problems and not self._spec.changing:
            self._database.run('DELETE FROM staged WHERE problem IS NOT NULL')

    def remove(self, numbers: str) -> None:
        """Removes the rows whose numbers a query selects."""
        self._database.run(f'DELETE FROM {self._table} WHERE {self._number} IN ({numbers})')

    def copy_of(self, numbers: str) -> Batch:
        """The rows whose numbers a query selects, in a table of their own. What it rejects counts for this batch."""
        self._database.run(f'CREATE OR REPLACE TEMP TABLE copied AS FROM {self.rows} WHERE n IN ({numbers}) ORDER BY n')
        other = copy(self)
        other.rows = 'copied'
        other._table = 'copied'
        other._number = 'n'
        return other

    def reject(self, problems: dict[int, str]) -> None:
        if not problems:
            return
        self._problems.update(problems)
        numbers = f'SELECT unnest([{commas(map(str, problems))}])'
        if self._spec.changing:
            as_delete = "problem = 'rejected'" if self._table == 'staged' else 'is_put = false'
            self._database.run(f'UPDATE {self._table} SET {as_delete} WHERE {self._number} IN ({numbers})')
        else:
            self.remove(numbers)

    def rejected(self) -> list[tuple[int, str]]:
        """The position in the data and the problem of each rejected row. Blank lines have a position too."""
        if self._problems and self._positions is None and not isinstance(self._format, Parquet):
            data = b''.join(self._blocks)
            if data.count(b'\n') + (not data.endswith(b'\n')) != self.count:
                rows = self._format.repair(data, self._spec.columns)
                self._positions = [n for n, row in enumerate(rows) if row is not None]
        found = [(n if self._positions is None else self._positions[n], text) for n, text in self._problems.items()]
        return sorted(found + self._malformed)


def split_changes(spec: Input, last: int | None = None, has_unchanged: bool = False) -> str:
    """Makes a delete of the old key and a put of each change in `staged`.

    Only a history needs what precedes the `last` truncation. The column `unchanged` is slow to plan, and stays empty
    without `has_unchanged`.
    """
    key = spec.key
    rows = f'FROM staged WHERE rowid > {-1 if last is None else last}'
    if spec.history:
        rows = f'FROM staged WHERE NOT coalesce(op IN {TRUNCATIONS}, false)'
    is_delete = f'coalesce(op IN {DELETES}, false)'
    if spec.is_keyless:
        new = columns(len(spec.columns))
        old = (f'k{n}' for n in range(len(spec.columns)))
        return (
            f'(SELECT rowid AS n, {commas(new)}, true AS is_put {rows} AND NOT {is_delete} AND problem IS NULL '
            f'UNION ALL SELECT rowid, {commas(old)}, false {rows} AND had_row)'
        )
    is_moved = ' OR '.join(f'k{n} IS DISTINCT FROM c{n}' for n in key)
    further = commas((f'k{n}' for n in key), [COMMIT] * spec.has_commits)
    deleted = commas(f'k{n}' if n in key else 'NULL' for n in range(len(spec.columns)))
    names = commas(map(literal, spec.columns))
    positions = f'list_transform(unchanged, lambda one: list_position([{names}], one) - 1)'
    unchanged = f'coalesce(list_filter({positions}, lambda one: one IS NOT NULL AND problem IS NULL), [])'
    unchanged = unchanged if has_unchanged else '[]'
    return (
        f'(SELECT rowid AS n, {commas(columns(len(spec.columns)))}, '
        f'problem IS NULL AS is_put, {unchanged} AS unchanged, {further} {rows} AND NOT {is_delete} UNION ALL '
        f'SELECT rowid, {deleted}, false, [], {further} {rows} AND ({is_delete} OR {is_moved}))'
    )
