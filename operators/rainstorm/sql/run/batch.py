"""Stages a batch of input: reads it into the temporary table `staged`, and keeps track of its rejected rows.

Staging takes up to three attempts, each slower than the one before:

1. The strict query, which fails at any unusual value (`read/typed_rows.py`).
2. The lenient query, which gives each bad row a `problem`.
3. The lenient query again, after Python has removed the rows that DuckDB cannot parse.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import nullcontext
from copy import copy

from ..._dataclass import replace
from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.errors import DuckError, MalformedError, SqlError
from ..duckdb.optimizers import keeping_order
from ..duckdb.text import columns, commas, literal
from ..infer.check import TypeCheck
from ..infer.profile.raw_batch import Staged
from ..plan import COMMIT, FAIL, Input
from ..read.conversion import Path, is_nested
from ..read.input_formats import Blocks, Changes, CommittedChanges, Format, Parquet, RelayedChanges, threads_for
from ..read.rejections import Rejection
from ..read.row_groups import RowGroups
from ..read.typed_rows import DELETES, INSERTS, SNAPSHOT_ROWS, TRUNCATIONS, TypedRows
from ..read.watched_values import Watch, null_conditions

SNAPSHOT_NUMBERS = f'SELECT rowid FROM staged WHERE op IN {SNAPSHOT_ROWS}'


class Batch:
    """A staged batch, without the rows that do not fit. With `is_unusual`, the strict query is not tried.

    A rejected row of a changing table becomes a delete, because the row that it should have replaced is outdated.
    If the `check` is stopped afterwards, the batch must not be absorbed.

    Attributes:
        rows: A subquery with the typed columns `c0, c1, ...`, the row number `n`, and `is_put` (false for a delete).
        count: The number of staged rows, including those that were then rejected.
        last_truncation: The number of the last change that empties the table, if any does.
        respelled: The columns with a value such as +7, whose text cannot be restored from its typed value.
        has_snapshot: Whether it has rows of a table's snapshot, which may go on after the next flush.
    """

    def __init__(
        self,
        database: Database,
        spec: Input,
        blocks: Blocks,
        input_format: Format,
        repairs: bool,
        check: TypeCheck,
        is_unusual: bool = False,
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
        self.check = check
        self._rejections: dict[int, Rejection] = {}
        self._odd_columns: dict[str, str] = {}

        strict_count = None if is_unusual else self._stage_strictly()
        is_lenient = strict_count is None
        self.count = self._stage_leniently(repairs) if strict_count is None else strict_count
        if self._may_have_odd_members():
            self._stage(self._staged_blocks, has_odd_members=True)
        triggered = self._triggered_watches() if is_lenient else []
        self.respelled = [watch.column for watch in triggered]
        if is_lenient and check.filled:
            check.with_nulls = self._paths_with_nulls()
        staged = Staged(is_lenient, self._rejections, self._odd_columns, triggered)
        if not check.review(database, self._staged_blocks, self._format, staged=staged):
            return
        if check.rejected and not is_lenient:
            self._stage(self._staged_blocks)  # only this query keeps the order of the rows
        self._problems = {n: rejection.message(spec) for n, rejection in self._rejections.items()}
        self._reject_problems(check.rejected)

        # The table behind `rows`, and its column of row numbers.
        self._table = 'staged'
        self._number = 'rowid'
        is_put = 'problem IS NULL' if spec.changing else 'true'
        self.rows = f'(SELECT rowid AS n, *, {is_put} AS is_put FROM staged)'
        if spec.other_changes:
            self._keep_inserts()
        elif isinstance(input_format, Changes):
            self.is_truncating = self.last_truncation is not None
            self.rows = split_changes(spec, self.last_truncation)
        may_have_snapshot = spec.is_timed and isinstance(input_format, RelayedChanges)
        self.has_snapshot = may_have_snapshot and bool(database.rows(f'{SNAPSHOT_NUMBERS} LIMIT 1'))

    def _triggered_watches(self) -> list[Watch]:
        if not self.check.watches:
            return []
        positions: set[int] = set()
        for (listed,) in self._database.texts('SELECT DISTINCT unusual FROM staged'):
            positions.update(map(int, listed.split()))
        return [self.check.watches[n] for n in sorted(positions)]

    def _paths_with_nulls(self) -> list[Path]:
        conditions = null_conditions(self._spec, self.check.filled)
        counts = commas(f'count(CASE WHEN {condition} THEN 1 END)' for condition in conditions)
        (nulls,) = self._database.rows(f'SELECT {counts} FROM staged')
        return [path for path, count in zip(self.check.filled, nulls) if count]

    def _may_have_odd_members(self) -> bool:
        """Whether a nested value may have been refused only for the spelling of a member, such as +49."""
        unfit = self.check.table.plain & {found.column for found in self._rejections.values() if found.is_misfit}
        return any(is_nested(parse_type(kind)) for name, kind in self._spec.columns.items() if name in unfit)

    def _stage_strictly(self) -> int | None:
        """Returns the number of rows, or None if the batch needs the lenient query."""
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
            is_bad_encoding = 'Invalid string encoding' in error.summary
            if is_bad_encoding and isinstance(self._format, RowGroups) and not self._format.has_invalid_text:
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
        """The batch without its malformed rows, which are noted as rejected."""
        assert not isinstance(self._format, Parquet)
        rows = list(enumerate(self._format.repair(b''.join(self._blocks), self._spec.columns)))
        self._malformed = [(n, str(row)) for n, row in rows if isinstance(row, ValueError)]
        self._positions = [n for n, row in rows if isinstance(row, bytes)]
        return b''.join(row + b'\n' for _, row in rows if isinstance(row, bytes))

    def _stage(self, blocks: Blocks, is_strict: bool = False, has_odd_members: bool = False) -> int:
        database = self._database
        threads = threads_for(database, blocks, self._format)
        if is_strict:
            unusual = self.check.conditions(self._format)
        else:
            unusual = [watch.condition for watch in self.check.watches]
        typed = TypedRows(self._spec, self._format, is_strict, self.check.table.plain, has_odd_members)
        rows = typed.read(database, blocks, unusual)
        self._odd_columns = typed.odd_columns
        has_rows_to_find = not is_strict or isinstance(self._format, Changes)  # problems or truncations
        ordering = keeping_order(database) if has_rows_to_find else nullcontext()
        with ordering, database.at_least(threads):
            count = database.run(f'CREATE OR REPLACE TEMP TABLE staged AS {rows}')
        if has_rows_to_find:
            truncation = f'problem IS NULL AND op IN {TRUNCATIONS}' if isinstance(self._format, Changes) else 'false'
            found = database.rows(f'SELECT rowid, problem FROM staged WHERE problem IS NOT NULL OR {truncation}')
            self._rejections = {n: Rejection.decode(problem) for n, problem in found if problem is not None}
            self.last_truncation = max((n for n, problem in found if problem is None), default=None)
        return count

    def _keep_inserts(self) -> None:
        """For a table that takes only inserts, drops all other changes, or fails at the first."""
        others = f'FROM staged WHERE op NOT IN {INSERTS}'
        if self._spec.other_changes == FAIL and (found := self._database.texts(f'SELECT op {others} LIMIT 1')):
            (op,) = found[0]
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

    def _reject_problems(self, refused: dict[int, str]) -> None:
        """`refused` has the problems that staging could not find."""
        if refused:
            self._problems = refused | self._problems
            numbers = f'SELECT unnest([{commas(map(str, refused))}])'
            self._database.run(f"UPDATE staged SET problem = 'rejected' WHERE rowid IN ({numbers})")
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

    @property
    def numbers(self) -> range:
        return range(self.count)

    def positions(self) -> Sequence[int]:
        """The position in the data of each staged row. Blank lines have a position too."""
        if self._positions is None and not isinstance(self._format, Parquet):
            data = b''.join(self._blocks)
            line_count = data.count(b'\n') + (0 if data.endswith(b'\n') else 1)
            if line_count != self.count:  # DuckDB may have skipped blank lines
                rows = self._format.repair(data, self._spec.columns)
                self._positions = [n for n, row in enumerate(rows) if row is not None]
        return self.numbers if self._positions is None else self._positions

    def rejected(self) -> list[tuple[int, str]]:
        """The position in the data and the problem of each rejected row."""
        positions = self.positions() if self._problems else ()
        found = [(positions[n], text) for n, text in self._problems.items()]
        return sorted(found + self._malformed)


def split_changes(spec: Input, last: int | None = None, has_unchanged: bool = False) -> str:
    """A subquery that turns each change in `staged` into a put of its new row, a delete of its old key, or both.

    The old key is in `k0, k1, ...`. Changes before the `last` truncation are dropped unless the table keeps a history.
    The column `unchanged` lists the positions of the columns that an update has omitted. It is slow to plan, so it
    stays empty without `has_unchanged`.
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
    has_new_key = ' OR '.join(f'k{n} IS DISTINCT FROM c{n}' for n in key)
    old_key_and_commit = commas((f'k{n}' for n in key), [COMMIT] if spec.has_commits else [])
    deleted = commas(f'k{n}' if n in key else 'NULL' for n in range(len(spec.columns)))
    unchanged = '[]'
    if has_unchanged:
        names = commas(map(literal, spec.columns))
        positions = f'list_transform(unchanged, lambda one: list_position([{names}], one) - 1)'
        unchanged = f'coalesce(list_filter({positions}, lambda one: one IS NOT NULL AND problem IS NULL), [])'
    puts = (
        f'SELECT rowid AS n, {commas(columns(len(spec.columns)))}, '
        f'problem IS NULL AS is_put, {unchanged} AS unchanged, {old_key_and_commit} {rows} AND NOT {is_delete}'
    )
    deletes = f'SELECT rowid, {deleted}, false, [], {old_key_and_commit} {rows} AND ({is_delete} OR {has_new_key})'
    return f'({puts} UNION ALL {deletes})'
