"""Several tasks scan a table. `test_sql_property.py` runs random queries in that way."""

import unittest
from unittest import mock

from local_process import LocalProcess
from rainstorm._errors import NarrowTypesError, UnsupportedError
from rainstorm.runtime.query.routed_rows import RoutedRows
from rainstorm.runtime.query.scanner import Scanner
from rainstorm.state.store import IncompatibleStateError
from sql_model.job import MARKER
from sql_model.shared_query import SharedQuery, as_lines, compiled

TYPES = "types := {k: 'BIGINT', v: 'BIGINT', ts: 'TIMESTAMP'}"
BOUNDED, FOLLOWED = f"source('a', {TYPES})", f"source('a', follow := true, {TYPES})"
GUESSED, FOLLOWED_GUESSED = "source('a')", "source('a', follow := true)"
SUMS = 'SELECT /*+ EXCHANGE */ k, sum(v) AS s FROM {} GROUP BY k'
TOTAL = 'SELECT /*+ EXCHANGE */ sum(v) AS s FROM {}'
SIZES = 'SELECT /*+ EXCHANGE */ s, count(*) AS n FROM (SELECT k, sum(v) AS s FROM {} GROUP BY k) GROUP BY s'
SAMPLE = {'a': [{'k': 1, 'v': 1, 'ts': '2026-01-01 00:00:00', 'name': 'ann', 'note': None}]}


def row(k, v):
    return {'k': k, 'v': v}


def obstacle(sql):
    return compiled(sql, SAMPLE)[2]['scans'][0].get('obstacle', '')


class Obstacles(unittest.TestCase):
    def test_a_bounded_query_needs_no_hint_unless_one_task_could_widen_its_types(self):
        self.assertEqual(obstacle(f'SELECT v FROM {BOUNDED} WHERE k > 1'), '')
        self.assertEqual(obstacle("SELECT k, sum(v) FROM 'a' GROUP BY k"), '')
        self.assertRegex(obstacle("SELECT sum(v) FROM 'a'"), 'type of v is guessed.*lacks the hint')

    def test_a_table_is_not_scanned_if_its_batches_depend_on_each_other(self):
        cases = {
            f'SELECT k, sum(v) FROM {FOLLOWED} GROUP BY k': 'followed, and the query lacks the hint',
            SUMS.format(f"timed({FOLLOWED}, 'ts')"): 'watermark',
            SUMS.format(f"source('a', follow := true, key := 'k', {TYPES})"): 'its rows change',
            f'SELECT /*+ EXCHANGE */ note FROM {GUESSED}': 'note has no declared type',
            TOTAL.format(FOLLOWED_GUESSED): 'followed, and the type of v is guessed',
            SIZES.format(FOLLOWED_GUESSED): 'followed, and the type of k is guessed',
            f'SELECT v FROM {BOUNDED} LIMIT 3': 'LIMIT',
            f'SELECT /*+ EXCHANGE */ DISTINCT ON (k) k, v FROM {FOLLOWED}': 'numbers its rows',
            f'/*+ BROADCAST(a) */ SELECT v FROM {BOUNDED}': 'small',
        }
        for sql, expected in cases.items():
            with self.subTest(sql):
                self.assertIn(expected, obstacle(sql))


class Scans(unittest.TestCase):
    def query(self, sql, tasks=1, samples=None):
        query = SharedQuery(sql, tasks, readers=2, samples=samples)
        self.addCleanup(query.__exit__)
        return query

    def scan(self, query, task, *rows):
        query.job.scans['a'].send({'kind': 'batch', 'records': len(rows)}, as_lines(rows), task)

    def test_rows_keep_their_order_and_bad_ones_their_position(self):
        query = self.query(f'SELECT /*+ EXCHANGE */ v FROM {FOLLOWED} WHERE k = 1')
        for task, rows in ((0, [row(1, 1), row(2, 2)]), (1, [row(1, 3), '{oops', row(1, 4)]), (0, [row(1, 5)])):
            self.scan(query, task, *rows)
        query.rows()
        self.assertEqual(query.lines, [{'v': value} for value in (1, 3, 4, 5)])
        self.assertEqual([letter['record'] for letter in query.job.scans['a'].failed], [1])

    def test_only_the_batches_of_one_bundle_share_an_answer(self):
        for bundling, answers in ((0, 4), (1, 2)):
            query = self.query(f'SELECT /*+ EXCHANGE */ v FROM {FOLLOWED}')
            scan = query.job.scans['a']
            scan.bundling = bundling
            self.scan(query, 0, row(1, 0))
            query.rows()
            for rows in ([row(1, 1)], [row(1, 2), '{oops'], [row(1, 3)]):
                self.scan(query, 0, *rows)
            query.rows()
            self.assertEqual(query.lines, [{'v': value} for value in range(4)])
            self.assertEqual(query.job.events['scan answers'], answers)
            self.assertEqual([letter['record'] for letter in scan.failed], [2 if bundling else 1])

    def half_a_transaction(self, tasks):
        query = self.query(SUMS.format(FOLLOWED), tasks)
        query.send('a', row(1, 1), notice={'transaction': 'open'})
        return query

    def test_no_result_shows_a_part_of_a_transaction(self):
        for tasks in (1, 2):
            query = self.half_a_transaction(tasks)
            self.assertEqual(query.rows(), [])
            query.send('a', row(1, 2), notice={'transaction': 'open'})
            query.notify('a', transaction='end')
            self.assertEqual((query.rows(), len(query.lines)), ([(1, 3)], 1))
        with mock.patch.object(Scanner, 'pass_notice', lambda *_: None):
            self.assertEqual(self.half_a_transaction(1).rows(), [(1, 1)])

    def test_values_that_parquet_has_no_type_for_reach_the_task_of_their_key(self):
        sql = f'SELECT /*+ EXCHANGE */ k::HUGEINT << 80 AS big, count(*) AS n FROM {FOLLOWED} GROUP BY 1'
        query = SharedQuery(sql, tasks=3)
        self.addCleanup(query.__exit__)
        query.send('a', *(row(k, 0) for k in range(20)))
        query.restore(tasks=3, readers=2)
        query.job.rescale([0, 1, 2, 0] * 256)
        query.send('a', *(row(k, 0) for k in range(20)))
        self.assertEqual([n for _, n in query.rows()], [2] * 20)

    def test_a_value_that_needs_a_wider_type_asks_for_a_rebuild(self):
        query = self.query(TOTAL.format(GUESSED), samples=SAMPLE)
        query.send('a', row(1, 2.5))
        with self.assertRaisesRegex(NarrowTypesError, 'the state cannot be converted'):
            query.rows()

    def test_state_that_one_task_has_widened_is_not_restored_with_scans(self):
        with SharedQuery(f'SELECT /*+ EXCHANGE */ max(v) AS v FROM {GUESSED}', samples=SAMPLE) as query:
            query.send('a', row(1, 2.5))
            with self.assertRaisesRegex(IncompatibleStateError, 'widened'):
                query.restore(tasks=1, readers=2)

    def test_numbers_of_different_lengths_in_a_text_fail_the_job_even_if_two_tasks_see_them(self):
        query = self.query(f'SELECT /*+ EXCHANGE */ max(name) AS name FROM {GUESSED}', samples=SAMPLE)
        self.scan(query, 0, {'name': 9})
        query.rows()
        self.scan(query, 1, {'name': 100})
        with self.assertRaisesRegex(UnsupportedError, 'alphabetically'):
            query.rows()

    def edited(self, query, sql):
        """Returns the report of the task after the scans."""
        job, step = query.job, query.query['step']
        request = {'stored': {step: query.query['binding']}, 'digests': {step: query.query['digest']}}
        queries = {step: {'outputs': [], 'clocks': [None]}}
        edit = {'dropped': [], 'sinks': {'out': 'out'}, 'sources': [], 'queries': queries}
        query.script, _, query.query = compiled(f"COPY ({sql}) TO 'out'", **request, edit=edit)
        job.close()
        job.script, job.members['queries'] = query.script, {step: query.query}
        log = job.reader.log
        check = {'open': job.reader.opening(), 'sizes': [*map(len, log)], 'last': True, 'reportsEdits': True}
        checked, _ = LocalProcess(job.script).ask({'kind': 'check', **check}, b''.join(log))[-1]
        return checked['edits'][0]

    def test_an_edit_waits_for_the_scanned_rows_only_if_it_changes_them(self):
        query = self.query(f"COPY ({TOTAL.format(FOLLOWED)}) TO 'out'")
        query.send('a', row(1, 2))
        query.rows()
        tenfold = TOTAL.format(FOLLOWED).replace('sum(v)', '10 * sum(v)')
        self.assertFalse(self.edited(query, tenfold)['followsOldRows'])
        query.send('a', row(1, 3))
        self.assertEqual(query.rows(), [(50,)])
        report = self.edited(query, tenfold.replace(' AS s', ' AS s, max(k) AS k'))
        self.assertEqual((report['followsOldRows'], report['obstacles'], 'hasRowsLeft' in report), (True, [], False))
        query.send('a', row(7, 1))
        self.assertEqual(query.rows(), [(60, 7)])

    def test_an_edit_waits_for_the_end_of_a_transaction(self):
        query = self.query(f"COPY ({TOTAL.format(FOLLOWED)}) TO 'out'")
        query.send('a', row(1, 2), notice={'transaction': 'open'})
        query.rows()
        report = self.edited(query, TOTAL.format(FOLLOWED).replace(' AS s', ' AS s, max(k) AS k'))
        self.assertTrue(report['hasRowsLeft'])


class RoutedTables(unittest.TestCase):
    """SUMS has three parts, and SIZES has exchanges."""

    ROWS = tuple(row(k, 1) for k in range(30))

    def query(self, sql):
        query = SharedQuery(sql, tasks=3, readers=2)
        self.addCleanup(query.__exit__)
        self.rescale(query, [0, 1, 2, 0] * 256)
        return query

    def rescale(self, query, table):
        query.job.rescale(*(('keyed', table) if 'exchanges' in query.query else (table,)))

    def deliver(self, query):
        """Lets the keyed tasks take the rows, of which the reading part does not hear yet."""
        query.job.scans['a'].finish_bundles()
        for task in query.job.stages[1]:
            task.settle()

    def test_only_a_table_whose_rows_each_belong_to_one_task_has_receivers(self):
        scalar = 'SELECT /*+ EXCHANGE */ k, count(*) FROM {0} WHERE v > (SELECT avg(v) FROM {0}) GROUP BY k'
        for sql, expected in {SUMS: ['keyed'], SIZES: ['keyed'], TOTAL: [], scalar: []}.items():
            with self.subTest(sql):
                self.assertEqual(compiled(sql.format(FOLLOWED))[2]['scans'][0]['receivers'], expected)

    def test_the_reading_part_gets_no_row(self):
        for sql in (SUMS, SIZES):
            query = self.query(sql.format(FOLLOWED))
            query.send('a', *self.ROWS)
            self.deliver(query)
            self.assertEqual([item.is_control for item in query.job.scans['a'].channel], [True])
            self.assertEqual(query.rows(), [(k, 1) for k in sorted(range(30), key=str)] if sql == SUMS else [(1, 30)])

    def test_rows_that_overtake_the_end_of_a_round_wait_for_the_next(self):
        for sql, expected in ((SUMS, [(1, 1)]), (SIZES, [(1, 1)])):
            query = self.query(sql.format(FOLLOWED))
            query.send('a', row(1, 1))
            self.deliver(query)
            query.send('a', row(1, 2), row(2, 2), notice={'transaction': 'open'})
            self.deliver(query)
            query.job.reader.step(size=1)
            self.assertEqual(query.rows(), expected)

    def moved_while_waiting(self, sql):
        query = self.query(sql.format(FOLLOWED))
        query.send('a', *self.ROWS)
        self.deliver(query)
        self.rescale(query, [1, 2, 2, 0] * 256)
        self.rescale(query, [0, 0, 1, 2] * 256)
        query.send('a', *self.ROWS)
        return query.rows()

    def test_rows_that_wait_move_with_their_slots(self):
        for sql, expected in ((SUMS, [(k, 2) for k in sorted(range(30), key=str)]), (SIZES, [(2, 30)])):
            self.assertEqual(self.moved_while_waiting(sql), expected)
            with mock.patch.object(RoutedRows, 'entries_in', lambda *_: {}):
                self.assertNotEqual(self.moved_while_waiting(sql), expected)

    def test_the_rows_of_a_bounded_table_do_not_wait_and_survive_a_savepoint(self):
        for sql, expected in ((SUMS, [(k, 2) for k in sorted(range(30), key=str)]), (SIZES, [(2, 30)])):
            query = self.query(sql.format(BOUNDED))
            with mock.patch.object(RoutedRows, 'add', side_effect=AssertionError):
                query.send('a', *self.ROWS)
                self.deliver(query)
                self.rescale(query, [1, 2, 2, 0] * 256)
                query.restore(tasks=2, readers=3)
                query.send('a', *self.ROWS)
                query.job.send('a', {**MARKER, 'ended': True})
                self.assertEqual(query.rows(), expected)


if __name__ == '__main__':
    unittest.main()
