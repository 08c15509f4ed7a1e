"""Plans a statement over stores once, and runs that plan in flush after flush. That halves its time for a few rows.

From one flush to the next, a statement differs only in its *variables*: the `step` that it gives to its rows, and
*bounds* such as `step > 41`, which select the new rows of a store. A kept plan reads those from sequences:

    WHERE step > 41   becomes   WHERE (step > 41 AND step > currval('bound0'))

DuckDB plans a prepared statement again in every run if it reads a table, because some optimizers build statistics into
the plan. It does not do so for one that was prepared under EXPLAIN ANALYZE.

1. Only the optimizers `FOR_CHANGES` may be enabled. They use no statistics.
2. DuckDB still plans again after a change to the catalog, so a plan never reads a table that has been replaced.
3. It also does if a scan's filter has a parameter. A bound on `step` is therefore read from a sequence. Its value when
   planning stays beside it as a constant, by which the scan skips older rows. So a bound must not fall.
4. A plan keeps the hash tables of its last run, so it is dropped after much work. Planning is cheap beside that.
5. Some physical operators, such as the as-of join, use up parts of their plan when they run, and a second run would
   invalidate the database. So a plan is kept only if it consists of `REUSABLE_OPERATORS`, each of which has a test.
6. Parsing EXECUTE and evaluating its arguments would take as long as a simple plan. So it has no arguments and is
   prepared itself, and an insertion reads the step of its rows from a sequence too.
"""

from __future__ import annotations

import json
from ctypes import byref, c_void_p
from time import thread_time

from ..._dataclass import dataclass, field
from ..._patterns import lazy_pattern
from .library import Result, load_library
from .result_rows import fetch_rows
from .text import commas, split_variables

# A statement is planned once it has run so often with the same constants.
RUNS_BEFORE_KEEPING = 3
# A run that takes more processor time than this has done much work (4).
LIGHT_SECONDS_MAX = 0.03
_STATEMENTS_MAX = 500
# One sequence for each distinct bound. A statement with more bounds is not kept.
_BOUND_SEQUENCES = ('bound0', 'bound1')
_STEP_SEQUENCE = 'inserted_step'
_SEQUENCES = (*_BOUND_SEQUENCES, _STEP_SEQUENCE)
# A database needs these first. They are not temporary, because that catalog changes with each staged batch (2).
CREATE_SEQUENCES = ';'.join(f'CREATE SEQUENCE IF NOT EXISTS {name} MINVALUE -1' for name in _SEQUENCES)
_SET_SEQUENCES = 'SELECT ' + commas(f"setval('{name}', ?::BIGINT)" for name in _SEQUENCES)
# The text before a variable shows its role. Any other variable is a constant of the plan.
_BOUND = lazy_pattern(r'(?<=[ (])step (>|<=) \($')
_INSERTED_STEP = lazy_pattern(r'INSERT INTO \w+ SELECT \*, \(')
_AFTER_VARIABLE = ')::BIGINT'
REUSABLE_OPERATORS = frozenset(
    {
        'BLOCKWISE_NL_JOIN',
        'COLUMN_DATA_SCAN',
        'CROSS_PRODUCT',
        'CTE',
        'CTE_SCAN',
        'DUMMY_SCAN',
        'EXECUTE',
        'EXPRESSION_SCAN',
        'FILTER',
        'HASH_GROUP_BY',
        'HASH_JOIN',
        'INOUT_FUNCTION',
        'INSERT',
        'NESTED_LOOP_JOIN',
        'ORDER_BY',
        'PROJECTION',
        'RANGE',
        'SEQ_SCAN',
        'STREAMING_LIMIT',
        'STREAMING_WINDOW',
        'TOP_N',
        'UNGROUPED_AGGREGATE',
        'UNION',
        'UNNEST',
        'WINDOW',
    }
)


@dataclass
class _Values:
    """The variables of one run."""

    bounds: list[int] = field(default_factory=list)  # each value once; its position is that of its sequence
    step: int | None = None  # of the rows that it inserts
    # What a plan depends on: the other variables, and the sequence of each bound.
    constants: list[int] = field(default_factory=list)


class _Statement:
    """One statement and its plan. `texts` are the pieces of SQL around its variables."""

    def __init__(self, name: str, texts: tuple[str, ...]) -> None:
        self.name = name
        self._texts = texts
        # For each variable, a match if it is a bound. Only the end of the text before it needs to be searched.
        self._comparisons = [_BOUND.search(text[-12:]) for text in texts[:-1]]
        self.planned: _Values | None = None
        self.execution = c_void_p()  # the prepared EXECUTE of that plan (6)
        self.constants: list[int] = []  # of the latest runs
        self.runs = 0  # with those constants
        self.is_reusable = True  # until its plan shows otherwise (5)

    def classify(self, variables: list[int]) -> _Values:
        values = _Values()
        for text, comparison, value in zip(self._texts, self._comparisons, variables):
            if comparison:
                if value not in values.bounds:
                    values.bounds.append(value)
                values.constants.append(values.bounds.index(value))
            elif _INSERTED_STEP.fullmatch(text):
                values.step = value
            else:
                values.constants.append(value)
        return values

    def fits(self, values: _Values) -> bool:
        """Whether the kept plan can run with these values.

        No bound may be below the one that it was planned for (3).
        """
        if self.planned is None or self.planned.constants != values.constants:
            return False
        return all(now >= planned for now, planned in zip(values.bounds, self.planned.bounds))

    def sql(self, variables: list[int], bounds: list[int]) -> str:
        """The text to plan, which reads its bounds and its step from sequences."""
        sql = self._texts[0]
        for comparison, value, following in zip(self._comparisons, variables, self._texts[1:]):
            if comparison:
                condition = _bounded(comparison[1], value, _BOUND_SEQUENCES[bounds.index(value)])
                sql = sql.removesuffix(comparison[0]) + condition + following.removeprefix(_AFTER_VARIABLE)
            elif _INSERTED_STEP.fullmatch(sql):
                sql += f"currval('{_STEP_SEQUENCE}'){following}"
            else:
                sql += f'{value}{following}'
        return sql


def _bounded(operator: str, least: int, sequence: str) -> str:
    """Equals `step OPERATOR bound` for each bound from `least` on (3). Only newer rows read the sequence."""
    exact = f"step {operator} currval('{sequence}')"
    if operator == '>':
        return f'(step > {least} AND {exact})'
    return f'CASE WHEN step <= {least} THEN true ELSE {exact} END'


def operators_of(explanation: str) -> set[str]:
    """The names of the physical operators in the output of EXPLAIN (FORMAT json)."""
    names: set[str] = set()
    pending = json.loads(explanation)
    while pending:
        operator = pending.pop()
        names.add(operator['name'].strip())
        pending += operator['children']
    return names


class KeptPlans:
    """The plans of a database's first connection. Do not use them in a transaction, which a failure would abort.

    Call `drop_all` before closing the connection.
    """

    def __init__(self, connection: c_void_p) -> None:
        self._library = load_library()
        self._connection = connection
        self._statements: dict[tuple[str, ...], _Statement] = {}
        self._sequences: dict[str, int] = {}  # their present values
        self._setter = c_void_p()  # `_SET_SEQUENCES`, once it is prepared

    def run(self, sql: str, result: Result) -> bool | None:
        """Fills `result`, and returns whether the statement has failed. None if the caller must run it instead."""
        texts, given = split_variables(sql)
        variables = [value for value in given if isinstance(value, int)]
        if len(variables) < len(given) or not sql.startswith(('INSERT INTO ', 'SELECT ')):
            return None
        statement = self._statement(texts)
        values = statement.classify(variables)
        if not (statement.fits(values) or self._plan_if_due(statement, variables, values)):
            return None
        if not self._set_sequences(values):
            return None
        began = thread_time()
        has_failed = bool(self._library.duckdb_execute_prepared(statement.execution, byref(result)))
        if has_failed or thread_time() - began > LIGHT_SECONDS_MAX:
            self._drop(statement)
            statement.runs = 0
        return has_failed

    def _statement(self, texts: tuple[str, ...]) -> _Statement:
        if texts not in self._statements:
            if len(self._statements) >= _STATEMENTS_MAX:
                self.drop_all()
                self._statements.clear()
            self._statements[texts] = _Statement(f'kept{len(self._statements)}', texts)
        return self._statements[texts]

    def _plan_if_due(self, statement: _Statement, variables: list[int], values: _Values) -> bool:
        """Counts a run, and plans the statement once it has run often enough. Returns whether it now has a plan."""
        if statement.constants != values.constants:
            statement.constants = values.constants
            statement.runs = 0
        statement.runs += 1
        has_many_bounds = len(values.bounds) > len(_BOUND_SEQUENCES)
        if not statement.is_reusable or statement.runs <= RUNS_BEFORE_KEEPING or has_many_bounds:
            return False
        self._drop(statement)
        if not self._succeeds(f'EXPLAIN ANALYZE PREPARE {statement.name} AS {statement.sql(variables, values.bounds)}'):
            statement.runs = 0  # if the statement is at fault, its usual route reports that
            return False
        statement.planned = values
        execution = f'EXECUTE {statement.name}'
        operators = operators_of(self._explain(execution))
        statement.is_reusable = bool(operators) and operators <= REUSABLE_OPERATORS
        if statement.is_reusable:
            has_failed = self._library.duckdb_prepare(self._connection, execution.encode(), byref(statement.execution))
            statement.is_reusable = not has_failed
        if not statement.is_reusable:
            self._drop(statement)
        return statement.is_reusable

    def _set_sequences(self, values: _Values) -> bool:
        """Gives the sequences the values of a run, unless they have them. Returns False if that fails."""
        wanted = dict(zip(_BOUND_SEQUENCES, values.bounds))
        if values.step is not None:
            wanted[_STEP_SEQUENCE] = values.step
        if wanted.items() <= self._sequences.items():
            return True
        library = self._library
        result = Result()
        if not self._setter and library.duckdb_prepare(self._connection, _SET_SEQUENCES.encode(), byref(self._setter)):
            library.duckdb_destroy_prepare(byref(self._setter))
            return False
        wanted = {**self._sequences, **wanted}
        for number, name in enumerate(_SEQUENCES, 1):
            library.duckdb_bind_int64(self._setter, number, wanted.get(name, 0))
        has_failed = library.duckdb_execute_prepared(self._setter, byref(result))
        library.duckdb_destroy_result(byref(result))
        self._sequences = {} if has_failed else wanted
        return not has_failed

    def drop_all(self) -> None:
        """Each statement is planned again in its next run, with its bounds as they are then."""
        self._library.duckdb_destroy_prepare(byref(self._setter))
        for statement in self._statements.values():
            self._drop(statement)

    def _drop(self, statement: _Statement) -> None:
        if statement.planned is not None:
            statement.planned = None
            self._library.duckdb_destroy_prepare(byref(statement.execution))
            self._succeeds(f'DEALLOCATE {statement.name}')  # If this fails, the next plan of that name replaces it.

    def _explain(self, sql: str) -> str:
        """The physical plan as JSON, or an empty list if DuckDB cannot give it."""
        result = Result()
        try:
            if self._library.duckdb_query(self._connection, f'EXPLAIN (FORMAT json) {sql}'.encode(), byref(result)):
                return '[]'
            return str(fetch_rows(result)[0][1].decode())
        finally:
            self._library.duckdb_destroy_result(byref(result))

    def _succeeds(self, sql: str) -> bool:
        result = Result()
        try:
            return not self._library.duckdb_query(self._connection, sql.encode(), byref(result))
        finally:
            self._library.duckdb_destroy_result(byref(result))
