"""Parses a statement once, if it runs again with other values for its variables.

That saves a quarter of a small statement's time. DuckDB binds and plans a prepared statement again whenever it reads a
table or a file. So it also sees tables that were replaced, and the present optimizers. `kept_plans.py` avoids that.

A statement that has its rows in a `text_variable` reads neither, and keeps its plan until any table that is not
temporary is created or dropped. From then on DuckDB would plan it for every run, so it is prepared again.
"""

from __future__ import annotations

from ctypes import byref, c_void_p

from .kept_plans import KeptPlans
from .library import Result, load_library
from .text import split_variables, with_variables

# A statement is prepared once it has run so often. Preparing costs as much as parsing it three times.
RUNS_BEFORE_PREPARING = 3
_STATEMENTS_MAX = 2000
# After so many runs, the statements that were not among them are forgotten, such as those that searched for a bad row.
RUNS_PER_SWEEP = 10_000
# Longer texts are not kept, because they contain data, such as the numbers of rejected rows.
_LENGTH_MAX = 1 << 17
_BEGINNINGS = ('INSERT INTO ', 'SELECT ', 'COPY (', 'CREATE OR REPLACE TEMP TABLE ')
_CATALOG_CHANGES = ('CREATE TABLE ', 'CREATE OR REPLACE TABLE ', 'DROP TABLE ', 'CREATE INDEX ')


class PreparedStatements:
    """The statements of one connection, each known by the `texts` around its variables. Call `clear` before closing."""

    def __init__(self, connection: c_void_p) -> None:
        self._library = load_library()
        self._connection = connection
        self._runs: dict[tuple[str, ...], int] = {}
        self._recent: set[tuple[str, ...]] = set()  # those that have run since the last sweep
        self._runs_since_sweep = 0
        self._prepared: dict[tuple[str, ...], c_void_p] = {}
        # The statements with a `text_variable` that were prepared since the catalog last changed.
        self._planned: set[tuple[str, ...]] = set()
        # These wait for the open transaction to end, because a failure to prepare one would abort it.
        self._due: list[tuple[str, ...]] = []
        self._is_in_transaction = False
        self.kept = KeptPlans(connection)

    def run(self, sql: str, result: Result, keeps_plan: bool) -> bool:
        """Fills `result`, which the caller destroys. True if the statement has failed."""
        if sql in ('BEGIN', 'COMMIT', 'ROLLBACK'):
            self._prepare_due()
            self._is_in_transaction = sql == 'BEGIN'
        elif sql.startswith(_CATALOG_CHANGES):
            self._drop_plans()
        elif keeps_plan and not self._is_in_transaction:
            if (has_failed := self.kept.run(sql, result)) is not None:
                return has_failed
        texts, values = split_variables(sql)
        if any(isinstance(value, str) for value in values):
            statement = self._find_planned(texts)
        elif sql.startswith(_BEGINNINGS) and len(sql) <= _LENGTH_MAX:
            statement = self._find(texts)
        else:
            statement = None
        if statement is None:
            return bool(self._library.duckdb_query(self._connection, with_variables(sql).encode(), byref(result)))
        for number, value in enumerate(values, 1):
            if isinstance(value, str):
                self._library.duckdb_bind_varchar(statement, number, value.encode())
            else:
                self._library.duckdb_bind_int64(statement, number, value)
        return bool(self._library.duckdb_execute_prepared(statement, byref(result)))

    def _find(self, texts: tuple[str, ...]) -> c_void_p | None:
        """Counts a run, and returns the prepared statement once it has run often enough."""
        if texts not in self._runs and len(self._runs) >= _STATEMENTS_MAX:
            self.clear()
        runs = self._runs.get(texts, 0)
        self._runs[texts] = runs + 1
        if runs == RUNS_BEFORE_PREPARING:
            self._due.append(texts)
        self._prepare_due()
        self._recent.add(texts)
        self._runs_since_sweep += 1
        if self._runs_since_sweep >= RUNS_PER_SWEEP and not self._due:
            self._sweep()
        return self._prepared.get(texts)

    def _sweep(self) -> None:
        for texts in self._runs.keys() - self._recent:
            del self._runs[texts]
            if texts in self._prepared:
                self._library.duckdb_destroy_prepare(byref(self._prepared.pop(texts)))
        self._recent.clear()
        self._runs_since_sweep = 0

    def _find_planned(self, texts: tuple[str, ...]) -> c_void_p | None:
        """A statement with a `text_variable`, which is prepared on its first run."""
        if texts not in self._planned:
            self._planned.add(texts)
            self._prepare(texts)
        return self._prepared.get(texts)

    def _drop_plans(self) -> None:
        for texts in self._planned & self._prepared.keys():
            self._library.duckdb_destroy_prepare(byref(self._prepared.pop(texts)))
        self._planned.clear()
        self.kept.drop_all()

    def _prepare_due(self) -> None:
        while self._due and not self._is_in_transaction:
            self._prepare(self._due.pop())

    def _prepare(self, texts: tuple[str, ...]) -> None:
        """A text that cannot be prepared, such as several statements, keeps running as a query and fails as one."""
        statement = c_void_p()
        sql = texts[0] + ''.join(f'${number}{text}' for number, text in enumerate(texts[1:], 1))
        if self._library.duckdb_prepare(self._connection, sql.encode(), byref(statement)):
            self._library.duckdb_destroy_prepare(byref(statement))
        else:
            self._prepared[texts] = statement

    def clear(self) -> None:
        for statement in self._prepared.values():
            self._library.duckdb_destroy_prepare(byref(statement))
        self._prepared.clear()
        self._planned.clear()
        self._runs.clear()
        self._recent.clear()
        self._due.clear()
        self.kept.drop_all()
