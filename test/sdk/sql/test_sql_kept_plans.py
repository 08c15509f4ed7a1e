"""A kept plan gives the results of a statement that is planned each time."""

import json
import random
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import JSON_LINES, Table, View, compile_query
from rainstorm.sql.duckdb import kept_plans
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.errors import DuckError
from rainstorm.sql.duckdb.optimizers import FOR_CHANGES, allow_optimizers
from rainstorm.sql.duckdb.text import variable

# DuckDB reads the time zone while it plans, so the value shows when that was.
PLANNED_AT = 'hour(make_timestamptz(0))'
SCRIPT = """
COPY (SELECT id, v FROM t ORDER BY v DESC, id LIMIT 3) TO 'a.jsonl';
COPY (SELECT k, max(v) AS most, count(DISTINCT v) AS n FROM t GROUP BY 1) TO 'b.jsonl';
COPY (SELECT a.k, sum(b.v) AS total FROM t a JOIN t b ON a.v = b.id GROUP BY 1) TO 'c.jsonl';
COPY (SELECT id FROM t WHERE id NOT IN (SELECT v FROM t)) TO 'd.jsonl';"""


@mock.patch.object(kept_plans, 'RUNS_BEFORE_KEEPING', 0)
class Statements(unittest.TestCase):
    def setUp(self):
        self.database, self.runs = Database(), 0
        self.addCleanup(self.database.close)
        allow_optimizers(self.database, FOR_CHANGES)
        self.database.run(f'{kept_plans.CREATE_SEQUENCES}; CREATE TABLE t AS SELECT range AS step FROM range(10)')

    def count(self, condition, generation=0):
        """The number of rows, and the run in which the statement was planned."""
        self.runs += 1
        self.database.run(f"SET TimeZone = 'Etc/GMT-{self.runs}'")
        with self.database.keeping_plans(generation):
            return self.database.rows(f'SELECT count(*), {PLANNED_AT} FROM t WHERE {condition}')[0]

    def between(self, after, until, generation=0):
        return self.count(f'step > {variable(after)} AND step <= {variable(until)}', generation)

    def test_one_plan_serves_rising_bounds_and_new_rows(self):
        self.assertEqual([self.between(1, 3), self.between(2, 9), self.between(5, 6)], [(2, 1), (7, 1), (1, 1)])
        self.database.run('INSERT INTO t VALUES (500), (3)')
        self.assertEqual([self.between(9, 500), self.between(2, 3)], [(1, 1), (2, 1)])

    def test_a_statement_is_planned_again_when_its_plan_would_be_wrong(self):
        self.assertEqual([self.between(4, 8), self.between(2, 8), self.between(2, 5)], [(4, 1), (6, 2), (3, 3)])
        self.assertEqual([self.between(6, 6), self.between(6, 7)], [(0, 4), (1, 5)])
        self.database.run('CREATE OR REPLACE TABLE t AS FROM t WHERE step % 2 = 0')
        self.assertEqual([self.between(6, 9), self.between(7, 9), self.between(7, 9, 1)], [(1, 6), (1, 6), (1, 8)])

    def test_other_variables_are_constants_of_the_plan(self):
        counts = [self.count(f'2 * step < {variable(limit)}') for limit in (4, 4, 10, 10)]
        self.assertEqual(counts, [(2, 1), (2, 1), (5, 3), (5, 3)])

    def test_one_plan_inserts_rows_with_the_step_of_each_run(self):
        self.database.run('CREATE TABLE copies (planned_at BIGINT, step BIGINT)')
        for run, step in enumerate((7, 9, 8), 1):
            self.database.run(f"SET TimeZone = 'Etc/GMT-{run}'")
            with self.database.keeping_plans(0):
                rows = f'SELECT {PLANNED_AT} FROM t WHERE step > {variable(8)}'
                self.database.run(f'INSERT INTO copies SELECT *, {variable(step)} FROM ({rows})')
        self.assertEqual(self.database.rows('FROM copies'), [(1, 7), (1, 9), (1, 8)])

    def test_a_table_that_another_connection_replaces_is_not_read(self):
        self.between(1, 9)
        other = self.database.connect()
        other.run('CREATE OR REPLACE TABLE t AS FROM t WHERE step < 4')
        other.disconnect()
        self.assertEqual(self.between(2, 9)[0], 1)

    def test_a_plan_that_has_done_much_work_is_dropped(self):
        with mock.patch.object(kept_plans, 'LIGHT_SECONDS_MAX', -1):
            self.assertEqual([self.between(1, 3), self.between(1, 3)], [(2, 1), (2, 2)])

    def test_errors_are_reported(self):
        with self.assertRaisesRegex(DuckError, 'nowhere'):
            self.count('nowhere > 0')
        failing = "step > {} AND CASE WHEN step = 20 THEN error('twenty') ELSE true END"
        self.assertEqual(self.count(failing.format(variable(8)))[0], 1)
        self.database.run('INSERT INTO t VALUES (20)')
        with self.assertRaisesRegex(DuckError, 'twenty'):
            self.count(failing.format(variable(9)))


# Together, their plans have every operator that a kept plan may have.
QUERIES = [
    'SELECT k, count(DISTINCT v) FROM t WHERE k + v > 1 GROUP BY k ORDER BY k',
    'SELECT count(*), max(v) FROM t',
    'SELECT v FROM t ORDER BY v LIMIT 2',
    'SELECT v FROM t LIMIT 2',
    'SELECT a.v, b.v FROM t a JOIN t b ON a.k = b.v',
    'SELECT a.v, b.v FROM t a FULL JOIN t b ON a.k = b.v',
    'SELECT a.v, b.v FROM t a FULL JOIN t b ON a.k <> b.v',
    'SELECT a.v, b.v FROM t a FULL JOIN t b ON a.k < b.v',
    'SELECT a.v, b.v FROM t a FULL JOIN t b ON a.k + b.v = 4',
    'SELECT a.v, b.v FROM t a, t b',
    'SELECT v FROM t WHERE k NOT IN (SELECT v FROM t) OR v IN (1, 2, 3, 5, 8, 13, 21)',
    'SELECT v, (SELECT max(b.k) FROM t b WHERE b.v < a.v) FROM t a',
    'SELECT row_number() OVER (), v FROM t',
    'SELECT rank() OVER (PARTITION BY k ORDER BY v), sum(v) OVER (ORDER BY v)::BIGINT FROM t',
    'SELECT unnest([k, v]) FROM t UNION ALL SELECT 1 UNION ALL SELECT v FROM t WHERE false',
    'SELECT v, n FROM t, range(k) AS r(n)',
    'SELECT v, n FROM t, range(2) AS r(n)',
    'SELECT v, n FROM t, (VALUES (random()::BIGINT * 0), (1)) AS r(n)',
    'SELECT * FROM (WITH c AS MATERIALIZED (SELECT k FROM t) SELECT a.k FROM c a JOIN c b USING (k))',
    'INSERT INTO copies SELECT k, v FROM t',
    'INSERT INTO copies SELECT k, max(v) FROM t GROUP BY k',
]
CHANGES = [
    'INSERT INTO t VALUES (1, 2), (2, 3), (1, 1)',
    'INSERT INTO t VALUES (3, 9), (0, 0), (2, 7)',
    'DELETE FROM t WHERE v < 5',
    'DELETE FROM t',
    'INSERT INTO t VALUES (3, 21), (NULL, 22), (4, NULL)',
]


@mock.patch.multiple(kept_plans, RUNS_BEFORE_KEEPING=0, LIGHT_SECONDS_MAX=60)
class Operators(unittest.TestCase):
    def compare(self, queries):
        """Runs each query by both routes after each change. Returns the operators of each plan that was made."""
        database, plans = Database(), []
        self.addCleanup(database.close)
        allow_optimizers(database, FOR_CHANGES)
        database.run('CREATE TABLE t (k BIGINT, v BIGINT); CREATE TABLE copies AS FROM t')
        operators_of = kept_plans.operators_of

        def noted(explanation):
            plans.append(operators_of(explanation))
            return plans[-1]

        with mock.patch.object(kept_plans, 'operators_of', noted):
            for change in CHANGES:
                database.run(change)
                for query in queries:
                    with database.keeping_plans(0):
                        kept = database.rows(query)
                    self.assertCountEqual(kept, database.rows(f' {query}'), f'{query} after {change}')
        self.assertEqual(len(plans), len(queries))
        return plans

    def test_each_reusable_operator_gives_the_results_of_a_new_plan(self):
        self.assertCountEqual(set().union(*self.compare(QUERIES)), kept_plans.REUSABLE_OPERATORS)

    def test_a_plan_with_another_operator_is_not_kept(self):
        [operators] = self.compare(['SELECT a.v, b.v FROM t a ASOF JOIN t b ON a.k = b.k AND a.v > b.v'])
        self.assertIn('ASOF_JOIN', operators)


class Flushes(unittest.TestCase):
    def results(self, plan, runs_before_keeping):
        """Those of each flush, and how often a statement was planned."""
        rng, found = random.Random(1), []
        sql = mock.patch.object(kept_plans._Statement, 'sql', autospec=True, side_effect=kept_plans._Statement.sql)
        with (
            mock.patch.multiple(kept_plans, RUNS_BEFORE_KEEPING=runs_before_keeping, LIGHT_SECONDS_MAX=60),
            sql as planning,
            closing(View(plan)) as view,
        ):
            for _ in range(8):
                rows = [{'id': rng.randrange(9), 'k': rng.randrange(2), 'v': rng.randrange(9)} for _ in range(2)]
                view.absorb('t', ''.join(json.dumps(row) + '\n' for row in rows).encode(), JSON_LINES)
                view.flush()
                results = view.results('changes')
                found.append(sorted((lines.output, line) for lines in results for line in lines.data.splitlines()))
                view.checkpoint()
        return found, [call.args[0].name for call in planning.call_args_list]

    def test_both_routes_agree_and_no_statement_is_planned_twice(self):
        plan = compile_query(SCRIPT, {'t': Table(dict.fromkeys(['id', 'k', 'v'], 'int64'), True, ('id',), True)})
        (kept, planned), (usual, unplanned) = self.results(plan, 0), self.results(plan, 100)
        self.assertEqual(kept, usual)
        self.assertEqual(unplanned, [])
        self.assertGreaterEqual(len(planned), len(plan.statements) // 2)
        self.assertEqual(len(planned), len(set(planned)))


if __name__ == '__main__':
    unittest.main()
