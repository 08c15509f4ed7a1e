"""Without the memory for an index, the stores move to a file in which a lookup skips most rows."""

import os
import random
import unittest
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock

from rainstorm._errors import SpillError
from rainstorm.sql.api import View
from rainstorm.sql.duckdb import kept_plans, table_file
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.run import few_rows, hot_keys, indexes, state, stores
from rainstorm.sql.run.failures import reported
from runner.database_pool import fresh_instances
from soak import scaled
from sql_model import trial
from sql_model.cost_trial import CostTrial
from sql_model.queries import random_query
from sql_model.rows_read import counting

JOINED = 'SELECT a.k, sum(b.v) FROM a JOIN b ON b.k = a.id GROUP BY 1'


@fresh_instances()
class TableFile(unittest.TestCase):
    def setUp(self):
        parent = TemporaryDirectory()
        self.addCleanup(parent.cleanup)
        self.folder = os.path.join(parent.name, "it's spilled")

    @mock.patch.multiple(state, MERGE_STEPS=1)
    @mock.patch.multiple(stores, HOT_KEYS_ROWS_MIN=0)
    @mock.patch.multiple(hot_keys, HOT_ROWS_MIN=1)
    @mock.patch.multiple(few_rows, BATCHES_BEFORE_PLANNING=1)
    @mock.patch.multiple(kept_plans, RUNS_BEFORE_KEEPING=0)
    def test_results_equal_the_batch_answer_while_the_stores_move(self):
        def short_of_memory(plan, **options):
            view = View(plan, spill_directory=self.folder, **options)
            view._state.indexes._lacks_memory = True
            views.append(view)
            return view

        for seed in range(*map(int, os.environ.get('SQL_SEEDS', scaled('0:1', '0:4')).split(':'))):
            rng, views = random.Random(seed), []
            sql = random_query(rng, 2) if seed else JOINED
            modes = rng.choices(trial.MODES, k=2) if seed else ['changing'] * 2
            sometimes = property(lambda _, rng=rng: rng.random() < 0.2)
            moves_again = mock.patch.object(table_file.TableFile, 'is_overgrown', sometimes)
            with self.subTest(sql), mock.patch.object(trial, 'View', short_of_memory), moves_again:
                trial.Trial(sql, modes, seed).run()
                self.assertTrue(any(view._database.table_file.is_used for view in views))
                self.assertFalse(os.path.exists(self.folder))

    def test_a_lack_of_disk_space_is_a_fault_of_the_node(self):
        with closing(Database(1, 8 << 20, self.folder)) as database:
            database.run("SET max_temp_directory_size = '1MB'")
            with self.assertRaisesRegex(SpillError, 'failed to offload'), reported():
                database.run('SELECT 1::BIGINT; CREATE TABLE t AS SELECT hash(range) FROM range(3000000)')

    def test_values_keep_their_exact_form(self):
        values = (
            "CASE n % 3 WHEN 0 THEN '-0.0' WHEN 1 THEN '0.0' ELSE 'nan' END::DOUBLE, '-0.0'::DOUBLE,"
            " CASE WHEN n < 9000 THEN '0.0' ELSE '-0.0' END::DOUBLE, CASE WHEN n = 9 THEN 'nan' ELSE '1' END::FLOAT,"
            " CASE WHEN n % 2 = 0 THEN INTERVAL 30 DAY ELSE INTERVAL 1 MONTH END, [{'n': n}, NULL],"
            " repeat('x', CASE WHEN n = 5 THEN 100000 ELSE n % 3 END)"
        )
        digest = 'SELECT md5(string_agg(t::VARCHAR ORDER BY rowid)) FROM t'
        with closing(Database(spill_directory=self.folder)) as database:
            database.run(f'CREATE TABLE t AS SELECT {values} FROM range(30000) r(n)')
            before = database.value(digest)
            self.assertEqual(database.move_to_file(['t']), {'t': 30000})
            self.assertEqual(database.value(digest), before)

    @mock.patch.object(table_file, 'SLACK_BYTES', 0)
    def test_the_space_of_replaced_tables_returns(self):
        sizes = []
        with closing(Database(spill_directory=self.folder)) as database:
            database.run('CREATE TABLE t AS SELECT hash(n) AS h FROM range(100000) r(n)')
            database.move_to_file(['t'])
            for _ in range(12):
                sizes.append(sum(file.stat().st_size for file in Path(self.folder).iterdir()))
                database.run('CREATE OR REPLACE TABLE t AS FROM t')
                if database.table_file.is_overgrown:
                    database.move_to_file(['t'])
        self.assertLessEqual(max(sizes), 3 * sizes[0])

    @mock.patch.multiple(indexes, INDEXED_ROWS_MIN=0, SCANS_BEFORE_INDEXING=1, _SKIPPING_KEYS_MAX=0)
    def scanned_by_ten_keys(self, folder):
        size = 300_000
        cost = CostTrial('SELECT id, v FROM a', values={'k': 'n', 'v': 'n'})
        with closing(View(cost.plan, memory_limit=100 << 20, spill_directory=folder)) as view:
            cost.load(view, size)
            for version in range(4):
                with counting(view) as count:
                    cost.apply(view, 'a', [{'id': key, 'k': 0, 'v': -version} for key in range(0, size, size // 10)])
        return count.scanned

    def test_a_lookup_scans_fewer_rows_than_in_memory(self):
        self.assertLess(3 * self.scanned_by_ten_keys(self.folder), self.scanned_by_ten_keys(None))


if __name__ == '__main__':
    unittest.main()
