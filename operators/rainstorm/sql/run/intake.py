"""Chooses the number of threads for a batch of input, and inserts the batch directly where that is possible.

A batch is normally *staged*: parsed into a temporary table (`batch.py`), and copied from there to the *stores*, the
tables that hold the query's state. If it goes to a single store and nothing else needs its rows, one statement can
parse and insert it. That statement fails at any unusual value, and the batch is then staged after all.
"""

from __future__ import annotations

import json
from functools import cached_property

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.errors import DuckError
from ..duckdb.libc import reuse_freed_memory
from ..duckdb.optimizers import checking_every_row
from ..duckdb.syntax import walk
from ..duckdb.text import bind, commas
from ..duckdb.types import to_duck
from ..infer.check import TypeCheck
from ..infer.profile.batch import UNSTAGED_PROBES
from ..plan import COMMIT, RESULT, Input
from ..read.input_formats import Blocks, Format, Parquet, size_of, threads_for
from ..read.typed_rows import TypedRows
from .state import State

# If only parsing may use several threads, the batch must be staged. For a smaller one, that costs more than they save.
STAGED_BYTES_MIN = 8 << 20
# Such a batch and its results would get fresh pages from the kernel each time.
_LARGE_BATCH_BYTES = 2 << 20
# These operators treat each row by itself, and DuckDB inserts their rows in order on any number of threads.
_ROW_BY_ROW = frozenset(['SEQ_SCAN', 'FILTER', 'PROJECTION'])


class Intake:
    def __init__(self, database: Database, state: State, spec: Input, index: int) -> None:
        self._database = database
        self._state = state
        self._spec = spec
        self._index = index
        self.had_problems = False  # after a batch with rejected rows, the strict statement would probably fail

    def _parameters(self, rows: str) -> dict[str, str]:
        return {**self._state.progress.parameters(), f'batch{self._index}': rows}

    @cached_property
    def _operators(self) -> set[str]:
        """The names of the operators in DuckDB's plans for the insertions."""
        nulls = (f'NULL::{to_duck(parse_type(kind))} AS c{n}' for n, kind in enumerate(self._spec.columns.values()))
        others = f'0 AS n, true AS is_put, 0 AS {COMMIT}'
        self._database.run(f'CREATE OR REPLACE TEMP TABLE shape AS SELECT {commas(nulls, others)}')
        names: set[str] = set()
        for _, query in self._spec.inserts:
            for _, plan in self._database.texts(f'EXPLAIN (FORMAT json) {bind(query, self._parameters("shape"))}'):
                names.update(node['name'] for node in walk(json.loads(plan)) if 'children' in node)
        return names

    @cached_property
    def has_join(self) -> bool:
        """Whether an insertion joins, as for a long IN list. Several threads then insert its rows in any order."""
        return any('_JOIN' in name or name == 'CROSS_PRODUCT' for name in self._operators)

    @cached_property
    def _keeps_order(self) -> bool:
        """Whether several threads insert the same rows in the same order as one."""
        return self._operators <= _ROW_BY_ROW

    def prepare(self, blocks: Blocks, threads: int, may_reorder: bool) -> bool:
        """Sets the threads until the next batch. True if one statement can read this batch and insert it."""
        spec = self._spec
        if size_of(blocks) >= _LARGE_BATCH_BYTES:
            reuse_freed_memory()
        # Rows that go straight to the result must keep the order of the input, which a parallel join would lose.
        has_results = any(store == RESULT for store, _ in spec.inserts)
        is_parallel = threads > 1 and may_reorder and not (has_results and self.has_join)
        self._database.use_threads(threads if is_parallel else 1)

        is_checked = spec.checks or spec.guards
        reads_rows_once = len(spec.inserts) == 1 and not (spec.is_timed or is_checked or spec.other_changes)
        needs_row_numbers = spec.changing or spec.is_numbered
        if needs_row_numbers or not reads_rows_once:
            return False
        needs_one_thread = threads > 1 and not (is_parallel or self._keeps_order)
        is_staging_faster = needs_one_thread and size_of(blocks) >= STAGED_BYTES_MIN
        return not (is_staging_faster or self.has_join)

    def insert_directly(self, blocks: Blocks, input_format: Format, check: TypeCheck) -> tuple[str, int] | None:
        """Returns the store and the number of its new rows. None if a row is unusual; nothing is inserted then."""
        database = self._database
        ((store, query),) = self._spec.inserts
        unusual = [*check.conditions(input_format), *check.first_value_conditions()]
        try:
            rows = TypedRows(self._spec, input_format, is_strict=True, plain=check.table.plain)
            typed = rows.read(database, blocks, unusual)
            if not check.review(database, blocks, input_format, UNSTAGED_PROBES):
                return None
            if check.has_overwritten_input:
                typed = rows.read(database, blocks, unusual)
            statement = bind(query, self._parameters(f'(FROM ({typed}) WHERE problem IS NULL)'))
            threads = threads_for(database, blocks, input_format) if self._keeps_order else 1
            with checking_every_row(database), database.at_least(threads):
                count = self._state.stores[store].insert(statement, self._state.progress.step)
        except DuckError as error:
            if error.is_about_data or isinstance(input_format, Parquet):
                return None
            raise
        return store, count
