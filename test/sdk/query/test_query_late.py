"""`late(view)` has exactly the rows that `timed()` leaves out, on every route."""

import random
import unittest
from collections import Counter
from unittest import mock

from rainstorm.sql.api import SqlError, Table, compile_query
from rainstorm.sql.run.view_input import ViewInput
from soak import covering
from timed_job import TimedJob, text_of
from timed_routes import on_route

TYPES = {'id': 'INTEGER', 'ts': 'TIMESTAMPTZ'}
TIMED = "timed({}, 'ts', late := '3s')"
VIEW = f'r AS (SELECT id * 2 AS twice, ts FROM {TIMED.format("t")} WHERE id % 5 > 0)'
BOTH = "SELECT 'on time' AS kind, twice FROM {} UNION ALL SELECT 'late', twice FROM late(r)"
QUERIES = {
    'a view of timed()': f'WITH {VIEW} {BOTH.format("r")}',
    'a view in timed()': f'WITH r(twice, ts) AS (SELECT id * 2, ts FROM t) {BOTH.format(TIMED.format("r"))}',
    'both': f'WITH e AS (FROM t), r AS (SELECT id * 2 AS twice FROM {TIMED.format("e")}) {BOTH.format("r")}',
}


def job_of(query, types=TYPES, **options):
    rows = "rainstorm.jsonl('in/*', follow=True)"
    return TimedJob(f"import rainstorm\nrainstorm.sql({query!r}, types={types!r}, t={rows}).to('out')", **options)


def run(query, route, types=TYPES):
    """The results, the late count and the warnings; and the kind that each id must have."""
    rng, kinds, highest = random.Random(1), {}, {}
    splits = 'a' if route == 'one file' else 'ab'
    with on_route(route if route in ('sorted', 'records') else 'text'):
        job = job_of(query, types, has_splits=route != 'one file')
        for number in range(6):
            split, rows = splits[number % len(splits)], []
            for time in [4 * number + rng.randrange(10) for _ in range(6)]:
                highest[split] = max(time, highest.get(split, time))
                kinds[len(kinds)] = 'late' if time < highest[split] - 3 else 'on time'
                rows.append({'id': len(kinds) - 1, 'ts': text_of(time)})
            job.send(split, *rows, **({'opened': list(splits)} if number == 0 else {}))
        job.end()
    return job, kinds


class LateRows(unittest.TestCase):
    def check(self, name, route, types=TYPES):
        job, kinds = run(QUERIES[name], route, types)
        shown = [(kind, 2 * n) for n, kind in kinds.items() if n % 5 or name != 'a view of timed()']
        self.assertEqual(sorted((row['kind'], row['twice']) for row in job.results), sorted(shown))
        late = Counter(kinds.values())['late']
        self.assertEqual((sum(job.late.values()), job.warnings, job.failed), (late, [], []))
        self.assertGreater(late, 5)

    def test_each_row_is_a_result_or_a_late_row(self):
        for name, route in covering(QUERIES, ('text', 'records', 'one file', 'sorted')):
            with self.subTest(name, route=route):
                self.check(name, route)

    def test_rows_that_wait_for_a_plan_stay_late(self):
        for route in ('text', 'sorted'):
            with self.subTest(route):
                self.check('a view of timed()', route, types={})

    def test_planted_bug_late_rows_that_are_only_dropped(self):
        with mock.patch.object(ViewInput, '_absorb_late', lambda *_: None), self.assertRaises(AssertionError):
            self.check('a view of timed()', 'text')

    def test_a_late_row_that_fails_an_expression_is_a_dead_letter(self):
        job = job_of(f'WITH r AS (FROM {TIMED.format("t")}) SELECT id::TINYINT AS id FROM late(r)')
        times = {1: 10, 2: 0, 300: 0, 400: 10, 5: 1}
        job.send('a', *({'id': number, 'ts': text_of(time)} for number, time in times.items()))
        self.assertEqual((job.results, len(job.failed)), ([{'id': 2}, {'id': 5}], 1))

    def test_counts_of_late_rows_survive_a_restart(self):
        query = f'WITH r AS (FROM {TIMED.format("t")}) SELECT count(*) AS n FROM late(r)'
        first = job_of(query)
        first.send('a', 10, 0, 1)
        job = job_of(query, state=first.state)
        job.send('a', 2, 9)
        self.assertEqual(job.results[-1]['after'], {'n': 3})

    def test_refusals_have_a_position(self):
        rows = Table({'id': 'int32', 'ts': 'timestamptz'}, followed=True)
        changes = Table(rows.columns, followed=True, key=('id',), changing=True)
        for query, table, message in (
            ('WITH r AS (FROM t) FROM late(r)', rows, 't has no late rows, because this query does not read it'),
            (f'WITH r AS (SELECT count(*) FROM {TIMED.format("t")}) FROM late(r)', rows, 'but r has count'),
            (f'WITH {VIEW} FROM late(r)', changes, 'a late change still updates its row'),
            ('FROM late(1, 2)', rows, 'takes the name of a timed view'),
        ):
            with self.assertRaisesRegex(SqlError, rf'(?s){message}.*\^'):
                compile_query(query, {'t': table})


if __name__ == '__main__':
    unittest.main()
