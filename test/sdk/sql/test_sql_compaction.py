"""A compaction in the background changes no result, and the changelog keeps extreme values."""

import json
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import JSON_LINES, Csv, Table, View, compile_query
from rainstorm.sql.duckdb.background import BackgroundStatement
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.run import state, stores
from rainstorm.sql.run import view as view_module
from sql_model.trial import Trial

SUMS = 'SELECT k, count(*) AS n, sum(v) AS total FROM a GROUP BY 1'


def rows_of(view, form='upserts'):
    view.flush()
    return [json.loads(line) for lines in view.results(form) for line in lines.data.splitlines()]


class HotKeys(unittest.TestCase):
    @mock.patch.object(state, 'MERGE_STEPS', 8)
    def test_their_old_versions_are_merged_long_before_the_slack_is_used_up(self):
        plan = compile_query(SUMS, {'a': Table({'k': 'int64', 'v': 'int64'}, True, ('k',), True)})
        with closing(View(plan)) as view:
            for value in range(20):
                view.absorb('a', b''.join(b'%d,%d\n' % (key, value) for key in range(100)), Csv(['k', 'v']))
                self.assertEqual([row['total'] for row in rows_of(view)], [value] * 100)
                view.checkpoint()
            self.assertLess(view._state.stores['store1'].count, 1000)


@mock.patch.object(stores, 'BACKGROUND_ROWS_MIN', 0)
class Background(unittest.TestCase):
    def test_results_equal_the_batch_answer_whether_it_ends_early_or_late(self):
        for is_done in (True, False):
            with mock.patch.object(BackgroundStatement, 'is_done', is_done):
                Trial(SUMS, ['changing'], 1).run()

    def totals(self, batches=4, **limits):
        """The result after rows have come during a compaction, and the number of stored rows."""
        plan = compile_query(SUMS, {'a': Table({'k': 'int64', 'v': 'int64'}, followed=True)})
        with closing(View(plan, slack=0, **limits)) as view, mock.patch.object(BackgroundStatement, 'is_done', True):
            for _ in range(batches):
                view.absorb('a', b'1,20\n', Csv(['k', 'v']))
            return rows_of(view), view._state.stores['store0'].count

    def test_rows_that_come_meanwhile_are_kept(self):
        self.assertEqual(self.totals(), ([{'k': 1, 'n': 4, 'total': 80}], 2))

    def test_planted_bug_forgetting_the_rows_that_came_meanwhile(self):
        switch = stores.StoredRows._switch_to_copy
        with mock.patch.object(stores.StoredRows, '_switch_to_copy', lambda own, copy, _: switch(own, copy, own.count)):
            self.assertEqual(self.totals()[0], [{'k': 1, 'n': 3, 'total': 60}])

    def test_it_runs_in_the_foreground_when_memory_is_short(self):
        hungry = 'SELECT len(list(n)) FROM range(100000000) t(n)'
        with mock.patch.object(stores, 'BackgroundStatement', lambda one, _: BackgroundStatement(one, hungry)):
            self.assertEqual(self.totals(memory_limit=64 << 20), ([{'k': 1, 'n': 4, 'total': 80}], 1))

    def test_it_is_not_planned_while_a_first_flush_has_all_optimizers(self):
        events = []
        wait = mock.patch.object(BackgroundStatement, 'wait', lambda own: events.append(own._thread.join() or 'waited'))
        with wait, mock.patch.object(view_module, 'allow_optimizers', lambda _, names: events.append(names or 'all')):
            self.totals(batches=1)
        self.assertEqual(events[1:3], ['waited', 'all'])

    def test_a_snapshot_keeps_its_rows_while_a_copy_is_made(self):
        plan = compile_query(SUMS, {'a': Table({'k': 'int64', 'v': 'int64'}, followed=True)})
        with closing(View(plan, slack=0)) as first, closing(View(plan)) as second:
            with mock.patch.object(BackgroundStatement, 'is_done', True):
                for _ in range(3):
                    first.absorb('a', b'1,20\n', Csv(['k', 'v']))
                first.checkpoint()
                pieces = first.snapshot()
                first.absorb('a', b'1,5\n', Csv(['k', 'v']))
            second.restore(b''.join(pieces) + first.checkpoint())
            self.assertEqual(rows_of(second), [{'k': 1, 'n': 4, 'total': 65}])

    def test_replaced_rows_are_dropped_once_their_flush_is_logged(self):
        table = Table({'k': 'int64', 'v': 'int64'}, followed=True, key=('k',), changing=True)
        with closing(View(compile_query('FROM a', {'a': table}), slack=1)) as view:
            view.checkpoint()
            with mock.patch.object(stores, 'BACKGROUND_ROWS_MIN', 100):
                for data in (b'1,20\n', b'1,30\n'):
                    view.absorb('a', data, Csv(['k', 'v']))
                    rows_of(view)
                    view.checkpoint()
            self.assertEqual(view._state.stores['store1'].count, 1)

    def test_cancelling_ends_a_long_statement(self):
        with closing(Database()) as database:
            endless = f'CREATE TABLE never AS SELECT max(hash(n)) FROM range({1 << 60}) t(n)'
            BackgroundStatement(database, endless).cancel()
            self.assertEqual(database.value('SELECT count(*) FROM duckdb_tables()'), 0)


class Loading(unittest.TestCase):
    def compactions(self, query, keys):
        """The rows that each compaction reads while 30 batches of one row are loaded."""
        sizes, compacted = [], stores.StoredRows._compacted
        spy = mock.patch.object(stores.StoredRows, '_compacted', lambda *a: sizes.append(a[0].count) or compacted(*a))
        with closing(View(compile_query(query, {'a': Table({'k': 'int64', 'v': 'int64'})}), slack=0)) as view, spy:
            for n in range(30):
                view.absorb('a', b'%d,1\n' % (n % keys), Csv(['k', 'v']))
        return sizes

    def test_rows_that_cannot_merge_are_not_copied_before_the_first_flush(self):
        self.assertEqual(self.compactions('SELECT k, sum(v) OVER (ORDER BY k) FROM a', 30), [])

    @mock.patch.object(stores, 'LOADING_ROWS_MIN', 0)
    def test_rows_that_have_hardly_merged_are_compacted_less_often(self):
        self.assertEqual(self.compactions(SUMS, 30), [1, 9])
        self.assertEqual(self.compactions(SUMS, 1)[:4], [1, 9, 3, 3])

    @mock.patch.object(stores, 'BACKGROUND_ROWS_MIN', 0)
    def test_a_load_is_compacted_only_if_it_is_very_large_or_memory_is_short(self):
        plan = compile_query(SUMS, {'a': Table({'k': 'int64', 'v': 'int64'})})
        for rows, is_ample, compacted in ((300, True, 0), (300, False, 300), (500, True, 500)):
            with closing(View(plan, slack=1)) as view, mock.patch.object(Database, 'has_ample_memory', is_ample):
                view.absorb('a', b''.join(b'%d,1\n' % n for n in range(rows)), Csv(['k', 'v']))
                self.assertEqual(view._state.stores['store0']._compacted_rows, compacted)


class Sorting(unittest.TestCase):
    @mock.patch.multiple(stores, UNSORTED_ROWS_MIN=0, FEW_ROWS=100)
    def test_only_the_newer_rows_are_sorted_until_the_store_has_doubled(self):
        plan = compile_query(SUMS, {'a': Table({'k': 'int64', 'v': 'int64'}, followed=True)})
        with closing(View(plan, slack=0)) as view:
            found = []
            for keys in (range(100), range(30), range(30), range(80)):
                view.absorb('a', b''.join(b'%d,1\n' % key for key in keys), Csv(['k', 'v']))
                totals = {row['k']: row['total'] for row in rows_of(view)}
                view.checkpoint()
                found.append((totals[0], view._state.stores['store0'].count))
        self.assertEqual(found, [(1, 100), (2, 130), (3, 160), (4, 180)])

    def test_the_rows_of_a_key_keep_their_order(self):
        sql = 'SELECT k, first(v), last(v), list(v) = list(v ORDER BY v) FROM a GROUP BY 1'
        plan = compile_query(sql, {'a': Table({'k': 'int64', 'v': 'int64'}, followed=True)})
        with closing(View(plan, slack=0)) as view:
            for start in range(0, 3000, 1000):
                data = b''.join(b'%d,%d\n' % (v % 10, v) for v in range(start, start + 1000))
                view.absorb('a', data, Csv(['k', 'v']))
                rows = sorted(tuple(row.values()) for row in rows_of(view))
                self.assertEqual(rows, [(k, k, start + 990 + k, True) for k in range(10)])


class ExtremeValues(unittest.TestCase):
    def test_they_are_restored_and_written_exactly(self):
        types = {'n': 'int64', 'small': 'int32', 'x': 'double', 'cost': 'decimal(30,3)', 'seen': 'timestamptz'}
        values = [
            (2**63 - 1, -(2**31), 5e-324, '999999999999999.000', '1970-01-01T00:00:00Z'),
            (-(2**63), 2**31 - 1, -1.5e308, '1000000000000000.001', '1969-12-31T23:59:59.999999Z'),
            (0, 0, 0.25, '-999999999999999.999', '9999-12-31T23:59:59.5Z'),
            (-1, -1, 1.5, '-0.001', '2026-03-01T17:00:00.04Z'),
            (None,) * 5,
        ] * 100
        plan = compile_query('FROM t', {'t': Table(types, followed=True)})
        with closing(View(plan)) as first, closing(View(plan)) as second:
            first.absorb('t', ''.join(json.dumps(dict(zip(types, row))) + '\n' for row in values).encode(), JSON_LINES)
            second.restore(first.checkpoint())
            second.flush()
            lines = b''.join(one.data for one in second.results('rows')).splitlines()
        found = [tuple(json.loads(line, parse_float=str).values()) for line in lines]
        self.assertEqual(found, [(n, small, x and repr(x), *rest) for n, small, x, *rest in values])


if __name__ == '__main__':
    unittest.main()
