"""A fast path that inserts a small batch of JSON Lines with statements that are planned only once.

For a few rows, planning takes longer than running. DuckDB keeps the plan of a statement that reads neither a table nor
a file, so these statements get the lines in a variable. They fail at any row that needs more than inserting, such as
one that must be rejected. The batch then takes the usual route (`batch.py`).
"""

from __future__ import annotations

from contextlib import nullcontext

from ..duckdb.database import Database
from ..duckdb.errors import DuckError
from ..duckdb.text import bind
from ..infer.check import TypeCheck
from ..infer.profile.batch import UNSTAGED_PROBES
from ..plan import Plan
from ..read.input_formats import Blocks, Changes, CommittedChanges, Format, JsonLines, size_of
from ..read.typed_rows import TRUNCATIONS, TypedRows
from .batch import split_changes
from .intake import Intake
from .state import State

# Python checks the shape of each line. For more input, that takes longer than planning.
LINES_MAX = 256
_BYTES_MAX = 48 << 10
# Each statement parses the lines again.
_STATEMENTS_MAX = 4
# Planning these statements pays off only for a table that keeps getting small batches.
BATCHES_BEFORE_PLANNING = 3


class FewRows:
    def __init__(self, database: Database, state: State, plan: Plan, index: int) -> None:
        spec = plan.inputs[index]
        self._database = database
        self._state = state
        self._spec = spec
        self._index = index
        self._checks = [*spec.checks, *(guard.quick for guard in spec.guards)]
        statement_count = len(spec.inserts) + len(self._checks)
        needs_table = spec.is_timed or spec.other_changes or statement_count > _STATEMENTS_MAX
        self._is_possible = bool(spec.inserts) and not needs_table and not plan.functions
        self._small_batches = 0

    def _accepts(self, intake: Intake, blocks: Blocks, input_format: Format) -> bool:
        """Whether to try the fast path. A statement with a join cannot, since it might skip rows and their checks."""
        if intake.had_problems or not (self._is_possible and isinstance(input_format, JsonLines)):
            return False
        if size_of(blocks) > _BYTES_MAX or sum(block.count(b'\n') for block in blocks) > LINES_MAX:
            return False
        self._small_batches += 1
        return self._small_batches > BATCHES_BEFORE_PLANNING and not intake.has_join

    def insert(self, intake: Intake, blocks: Blocks, input_format: Format, check: TypeCheck) -> list[tuple[str, int]]:
        """Returns how many rows each store has gained. If that list is empty, the batch needs the usual route."""
        if not self._accepts(intake, blocks, input_format):
            return []
        database = self._database
        spec = self._spec
        progress = self._state.progress
        input_format = CommittedChanges() if spec.has_commits else input_format
        assert isinstance(input_format, JsonLines)
        typed = TypedRows(spec, input_format, is_strict=True, plain=check.table.plain)
        if (inlined := typed.inline(blocks)) is None:
            return []
        count, raw = inlined
        database.write_lines(blocks, 2 * _BYTES_MAX)  # new fields are looked for in the file
        rows = typed.query(raw, check.conditions(input_format))
        try:
            if not check.review(database, blocks, input_format, UNSTAGED_PROBES):
                return []
            added = self._fill_stores(self._staged(rows, input_format, check))
        except DuckError:  # the usual route reports it
            return []
        if spec.changing:
            progress.tables[self._index].position += 2 * count  # a change has an old and a new row
        elif spec.is_numbered:
            progress.tables[self._index].position += count
        return added

    def _fill_stores(self, rows: str) -> list[tuple[str, int]]:
        """Runs the table's checks, and then all of its inserts or none."""
        progress = self._state.progress
        values = {**progress.parameters(), f'batch{self._index}': rows}
        for check in self._checks:
            self._database.rows(bind(check, values))
        added = []
        with self._database.transaction() if len(self._spec.inserts) > 1 else nullcontext():
            for name, query in self._spec.inserts:
                count = self._state.stores[name].insert(bind(query, values), progress.step)
                added.append((name, count))
        return added

    def _staged(self, typed: str, input_format: Format, check: TypeCheck) -> str:
        """A subquery with the columns of `Batch.rows`, which fails at an unusual row.

        DuckDB cannot push a filter of the user's query below the numbering, so every row is checked.
        """
        unusual = ['problem IS NOT NULL', *check.first_value_conditions()]
        if isinstance(input_format, Changes):
            unusual += [f'op IN {TRUNCATIONS}', 'len(unchanged) > 0']
        is_usual = f"CASE WHEN {' OR '.join(unusual)} THEN error('unusual row') ELSE true END"
        checked = f'FROM ({typed}) WHERE {is_usual}'
        if not isinstance(input_format, Changes):
            return f'(SELECT row_number() OVER () - 1 AS n, *, true AS is_put {checked})'
        staged = f'SELECT row_number() OVER () - 1 AS rowid, * {checked}'
        return f'(WITH staged AS MATERIALIZED ({staged}) FROM {split_changes(self._spec)})'
