"""Inserts a staged batch into the tables that hold a query's state, and rejects the rows that fail an expression.

The inserts evaluate the query's row-by-row expressions, such as `CAST(code AS INTEGER)`. One bad row fails the whole
statement, and DuckDB does not say which. So after a failure:

1. The plan's `suspects` queries list the rows that probably fail. Each is tried alone, to get its message.
2. The rest is inserted. If that fails too, it is halved again and again until single rows are to blame.

The plan's *guards* do the same for the expressions that only a flush evaluates (`compile/guards.py`).
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cached_property

from ..._patterns import lazy_pattern
from ..duckdb.database import Database
from ..duckdb.errors import DataError, DuckError
from ..duckdb.text import bind, variable
from ..infer.profiles import OVERFLOW, Profiles, Value, seen
from ..plan import Input, Statement, deferred_store
from ..read.postgres_values import with_spare_places
from .batch import Batch
from .deferred_rows import WaitingRows
from .late_rows import times_of
from .state import State

# Finding out why a row fails takes a statement, so further rows of a batch get a general message.
EXPLAINED_ROWS_MAX = 100
# DuckDB's errors for a number that exceeds its largest decimal type.
_OVERFLOW = lazy_pattern(r'(Overflow in \w+ of|Could not cast value .* to|Casting value .* to type) DECIMAL\(38\b')


class Insertion:
    def __init__(self, database: Database, state: State, spec: Input, index: int, batch: Batch | WaitingRows) -> None:
        self._database = database
        self._state = state
        self._spec = spec
        self._batch = batch
        self._parameter = f'batch{index}'
        self._deferred = deferred_store(index)
        self._values = state.progress.parameters()
        self._explained_rows = 0
        self.overflow: Profiles = {}  # if it is set, nothing has been inserted
        if isinstance(batch, WaitingRows):  # their numbers include the earlier rows
            self._values['arrived'] = variable(0)

    def run(self) -> dict[str, int]:
        """Inserts the batch, and returns the number of rows added to each store."""
        counts: dict[str, int] = {}
        if self._attempt(None, counts) is not None and not self.overflow:
            self._reject_suspects(self._spec.suspects)
            later = [query for guard in self._spec.guards for query in guard.suspects]
            # In place of a rejected row, the next one of its key passes a deduplication.
            while any(self._reject_later_suspects(query) for query in later):
                pass
            self._halve(self._batch.numbers, counts)
        return counts

    @cached_property
    def times(self) -> str:
        """A query for the number and event time of each row. A row whose computed time is null is rejected."""
        assert isinstance(self._batch, Batch)
        times = times_of(self._spec, self._batch)
        computed = self._spec.computed_time
        if computed is None:
            return times
        self._database.run(f'CREATE OR REPLACE TEMP TABLE times AS {times}')
        numbers = [n for (n,) in self._database.rows('SELECT n FROM times WHERE time IS NULL ORDER BY n')]
        explained = self._explain(numbers)
        self._batch.reject({n: explained.get(n) or f'{computed.label} has no finite value' for n in numbers})
        return 'FROM times WHERE time IS NOT NULL'

    def _reject_later_suspects(self, query: str) -> bool:
        try:
            return self._reject_suspects([query])
        except DuckError as error:
            if not error.is_about_data:
                raise
            return False  # a row fails an earlier step that try() cannot contain, and halving will find it

    def _reject_suspects(self, queries: list[str]) -> bool:
        """Returns whether it has rejected a row."""
        values = {**self._values, self._parameter: self._batch.rows}
        suspects: set[int] = set()
        for query in queries:
            suspects.update(n for (n,) in self._database.rows(bind(query, values)))
        numbers = sorted(suspects)
        explained = self._explain(numbers)
        problems = {n: problem for n, problem in explained.items() if problem}
        if problems and len(problems) == len(explained):  # every tried suspect has failed, so the rest would too
            general = f'an expression failed, as it did for an earlier row: {next(iter(problems.values()))}'
            problems.update(dict.fromkeys(numbers[len(explained) :], general))
        self._batch.reject(problems)
        return bool(problems)

    def _explain(self, numbers: list[int]) -> dict[int, str | None]:
        """Tries the first of these rows one by one, without keeping them. Gives None for a row that does not fail."""
        tried = numbers[: max(1, EXPLAINED_ROWS_MAX - self._explained_rows)]
        self._explained_rows += len(tried)
        return {n: self._attempt(range(n, n + 1), counts=None) for n in tried}

    def _halve(self, numbers: range, counts: dict[str, int]) -> None:
        problem = self._attempt(numbers, counts)
        if problem is None:
            return
        if len(numbers) > 1:
            middle = len(numbers) // 2
            self._halve(numbers[:middle], counts)
            self._halve(numbers[middle:], counts)
            return
        self._batch.reject(dict.fromkeys(numbers, problem))
        if self._spec.changing:  # the row is now a delete
            self._attempt(numbers, counts, is_checked=False)

    def _attempt(self, numbers: range | None, counts: dict[str, int] | None, is_checked: bool = True) -> str | None:
        """Inserts all of these rows, or none and returns the error. Without `numbers`, it takes the whole batch.

        It adds the new rows of each store to `counts`. Without `counts`, it is only a trial and is rolled back.
        """
        database = self._database
        rows = self._batch.rows
        if numbers is not None:
            # LIMIT keeps DuckDB from evaluating the query's own conditions before this one.
            rows = f'(FROM {rows} WHERE n >= {numbers.start} AND n < {numbers.stop} LIMIT {2 * len(numbers)})'
        values = {**self._values, self._parameter: rows}
        is_transaction = False
        try:
            for check in self._checks(values) if is_checked else ():
                database.rows(bind(check, values))
            if counts is None or len(self._spec.inserts) > 1:
                database.run('BEGIN')
                is_transaction = True
            step = self._state.progress.step
            added = [
                (name, self._state.stores[name].insert(bind(query, values), step)) for name, query in self._spec.inserts
            ]
        except DuckError as error:
            if is_transaction:
                database.run('ROLLBACK')
            if not error.is_about_data:
                raise
            # Only the first attempt at an untimed batch is sure to have had no effect. A flush is never repeated.
            is_first = numbers is None and isinstance(self._batch, Batch)
            self._check_overflow(error, can_repeat=is_first and not self._spec.is_timed)
            return re.sub(r' when casting from source column c\d+', '', error.summary)
        if is_transaction:
            database.run('ROLLBACK' if counts is None else 'COMMIT')
        if counts is not None:
            for name, count in added:
                counts[name] = counts.get(name, 0) + count
        return None

    def _checks(self, values: dict[str, str]) -> Iterator[str]:
        """Includes the exact query of each guard whose quick one fails. A bad row need not meet the later guards."""
        yield from self._spec.checks
        for guard in self._spec.guards:
            query = self._state.indexes.query_to_run(Statement('', guard.quick, [self._deferred]))
            try:
                self._database.rows(bind(query, values))
            except DuckError as error:
                if not error.is_about_data:
                    raise
                yield guard.exact

    def _check_overflow(self, error: DuckError, can_repeat: bool) -> None:
        """A row is valid even if arithmetic on PostgreSQL's numbers overflows, so that sets `overflow`, or raises."""
        has_postgres_numbers = any(meaning.is_number for meaning in self._spec.meanings.values())
        if not (has_postgres_numbers and _OVERFLOW.search(error.summary)):
            return
        problem = f'a result from {self._spec.name} has too many digits ({error.summary.partition(". ")[0]})'
        if can_repeat and (names := with_spare_places(self._spec.meanings)):
            self.overflow = dict.fromkeys(names, seen(OVERFLOW, [Value(OVERFLOW, problem=problem)]))
            return
        raise DataError(f'{problem}; cast an operand to DOUBLE, and start over with --restart', problem) from None
