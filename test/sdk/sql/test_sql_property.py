"""Random queries equal DuckDB's batch answer. SQL_SEEDS=FROM:UNTIL runs other seeds, as `npm run soak -- sql` does."""

import os
import random
import sys
import unittest
from contextlib import contextmanager
from functools import partial
from threading import Timer
from unittest import mock

from rainstorm.runtime.query.step import QueryOperator
from rainstorm.sql.api import SqlError
from rainstorm.sql.compile import builder, event_time, join_rule
from rainstorm.sql.duckdb import kept_plans
from rainstorm.sql.duckdb.text import consolidated
from rainstorm.sql.run import few_rows, state
from rainstorm.sql.run.stores import StoredRows
from soak import scaled
from sql_model.compacted_trial import CompactedTrial
from sql_model.edit_trial import EditTrial
from sql_model.late_types_trial import LateTypesTrial
from sql_model.queries import ordered_tables, random_keyed_query, random_query, random_script
from sql_model.script_trial import ScriptTrial
from sql_model.tasks_trial import TasksTrial
from sql_model.trial import MODES, Trial

SEEDS = os.environ.get('SQL_SEEDS')
SLOW_SECONDS = 120
WINDOWS = 'SELECT epoch(ts)::BIGINT // 5, count(*) FROM a GROUP BY 1'
COUNTS = 'SELECT k, count(*) FROM a GROUP BY 1'


@contextmanager
def reported(trial):
    """unittest prints failures only at its end, which a long series or a stuck trial may never reach."""
    slow = Timer(SLOW_SECONDS, print, [f'still running: {trial}'], {'file': sys.stderr})
    slow.start()
    try:
        yield
    except Exception as error:
        print(f'FAILED {trial}\n  {error!r}', file=sys.stderr)
        raise
    finally:
        slow.cancel()


# Only the first batch of each view and table takes the usual route for certain.
@mock.patch.object(few_rows, 'BATCHES_BEFORE_PLANNING', 1)
@mock.patch.object(kept_plans, 'RUNS_BEFORE_KEEPING', 0)
class RandomQueries(unittest.TestCase):
    def test_results_equal_the_batch_answer(self):
        for seed in range(*map(int, (SEEDS or scaled('0:3', '0:6')).split(':'))):
            rng = random.Random(seed)
            sql = random_query(rng, rng.choice([1, 2, 2]))
            modes = rng.choices(MODES, k=2) if seed % 2 else [rng.choice(MODES[:3])] * 2
            with self.subTest(seed=seed, modes=modes, sql=sql), reported(f'seed {seed}, {modes}: {sql}'):
                trial = Trial(sql, modes, seed)
                trial.run()
                self.assertFalse(trial.plan.is_whole, trial.plan.warnings)

    def test_each_output_of_a_script_equals_its_batch_answer(self):
        for seed in range(*map(int, (SEEDS or scaled('0:1', '0:4')).split(':'))):
            rng = random.Random(seed)
            script, modes = random_script(rng), rng.choices(MODES, k=2) if seed % 2 else [rng.choice(MODES)] * 2
            with self.subTest(seed=seed, modes=modes, script=script), reported(f'seed {seed}, {modes}: {script}'):
                trial = ScriptTrial(script, modes, seed)
                trial.run()
                self.assertFalse(trial.plan.is_whole, trial.plan.warnings)

    def test_the_outputs_of_a_script_stay_whole_through_edits_and_kills(self):
        for seed in range(*map(int, (SEEDS or scaled('0:1', '0:2')).split(':'))):
            rng = random.Random(seed)
            script, modes = random_script(rng), rng.choices(MODES[:2], k=2)
            with self.subTest(seed=seed, modes=modes, script=script), reported(f'seed {seed}, {modes}: {script}'):
                EditTrial(script, modes, seed).run()

    def test_the_key_of_a_full_join_or_a_union_identifies_its_rows(self):
        for seed in range(*map(int, (SEEDS or scaled('0:1', '0:3')).split(':'))):
            rng = random.Random(seed)
            sql, modes = random_keyed_query(rng), rng.choices(MODES[:2], k=2)
            with self.subTest(seed=seed, modes=modes, sql=sql), reported(f'seed {seed}, {modes}: {sql}'):
                Trial(sql, modes, seed).run()

    def test_results_over_a_table_without_a_key_equal_the_batch_answer(self):
        for seed in range(*map(int, (SEEDS or scaled('0:1', '0:4')).split(':'))):
            rng = random.Random(seed)
            sql, modes = random_query(rng, rng.choice([1, 2])), ['keyless', rng.choice(['keyless', 'changing'])]
            with self.subTest(seed=seed, modes=modes, sql=sql), reported(f'seed {seed}, {modes}: {sql}'):
                Trial(sql, modes, seed).run()

    def test_results_of_several_tasks_equal_the_batch_answer_after_a_transaction(self):
        for seed in range(*map(int, (SEEDS or '0:1').split(':'))):
            rng, trial = random.Random(seed), None
            while trial is None or trial.plan.partitioning is None:
                sql, modes = random_query(rng, rng.choice([1, 2, 2])), rng.choices(MODES, k=2)
                trial = TasksTrial(sql, modes if seed % 2 else [modes[0]] * 2, seed)
            with self.subTest(seed=seed, modes=trial.modes, sql=sql), reported(f'seed {seed}, {trial.modes}: {sql}'):
                trial.run()

    def test_results_with_exchanges_equal_the_batch_answer_after_a_transaction(self):
        for seed in range(*map(int, (SEEDS or scaled('0:2', '0:12')).split(':'))):
            rng, trial = random.Random(seed), None
            while trial is None or trial.plan.exchanges is None:
                hint = rng.choice(['', '', '/*+ BROADCAST(a) */ ', '/*+ BROADCAST(b) */ '])
                hint += rng.choice(['', '', '/*+ PARTITION(a) */ ', '/*+ PARTITION(a, b) */ '])
                sql, modes = hint + random_query(rng, rng.choice([1, 2, 2])), rng.choices(MODES, k=2)
                trial = TasksTrial(sql, modes if seed % 2 else [modes[0]] * 2, seed)
            with self.subTest(seed=seed, modes=trial.modes, sql=sql), reported(f'seed {seed}, {trial.modes}: {sql}'):
                trial.run(tasks=rng.choice([2, 3, 4]))

    def test_results_with_any_readers_tasks_and_exchanges_equal_the_batch_answer_after_a_transaction(self):
        scans = 0
        for seed in range(*map(int, (SEEDS or scaled('0:3', '0:16')).split(':'))):
            rng = random.Random(seed)
            sql = random_query(rng, rng.choice([0, 1, 2, 2]))
            modes = [rng.choice(['appending', 'bounded']), rng.choice(MODES)]
            rng.shuffle(modes)
            with self.subTest(seed=seed, modes=modes, sql=sql), reported(f'seed {seed}, {modes}: {sql}'):
                trial = TasksTrial(sql, modes, seed)
                trial.reader_counts = (0, 1, 2, 3, 3)
                scans += trial.run(tasks=rng.choice([1, 2, 3, 4])).events['scan']
        self.assertGreater(scans, 0)

    def test_results_with_routed_tables_equal_the_batch_answer_after_a_transaction(self):
        for seed in range(*map(int, (SEEDS or scaled('0:2', '0:16')).split(':'))):
            rng, trial = random.Random(seed), None
            while trial is None or not trial.has_routed_table or (trial.plan.exchanges is None) == seed % 2:
                modes = [rng.choice(['appending', 'appending', 'bounded']), rng.choice(MODES)]
                trial = TasksTrial(random_query(rng, rng.choice([1, 2, 2])), modes, seed)
            trial.reader_counts = (1, 2, 3)
            with self.subTest(seed=seed, modes=modes, sql=trial.sql), reported(f'seed {seed}, {modes}: {trial.sql}'):
                trial.run(tasks=rng.choice([2, 3, 4]))

    def test_a_value_that_needs_a_wider_type_counts_in_any_readers_tasks_and_exchanges(self):
        for seed in range(*map(int, (SEEDS or scaled('0:4', '0:40')).split(':'))):
            trial = LateTypesTrial(seed)
            with self.subTest(seed=seed, sql=trial.sql), reported(f'seed {seed}: {trial.sql}'):
                self.assertEqual(trial.results(), trial.batch_answer())

    def test_compaction_changes_no_result_and_leaves_no_history(self):
        for seed in range(*map(int, (SEEDS or scaled('0:1', '0:4')).split(':'))):
            rng = random.Random(seed)
            sql, modes = random_query(rng, rng.choice([1, 2])), ['changing', rng.choice(MODES[:2])]
            with self.subTest(seed=seed, modes=modes, sql=sql), reported(f'seed {seed}, {modes}: {sql}'):
                CompactedTrial(sql, modes, seed).run()

    def test_compaction_changes_no_aggregate_that_depends_on_the_order(self):
        for seed in range(*map(int, (SEEDS or scaled('0:1', '0:4')).split(':'))):
            rng = random.Random(seed)
            sql, modes = random_query(rng, seed % 2, ordered_tables(rng)), ['appending', rng.choice(MODES[1:])]
            with self.subTest(seed=seed, modes=modes, sql=sql), reported(f'seed {seed}, {modes}: {sql}'):
                CompactedTrial(sql, modes, seed, rows_max=400).run()

    def test_a_script_with_a_recursive_view_is_recomputed(self):
        view = 'WITH RECURSIVE r(n) AS (SELECT 1::BIGINT UNION SELECT v FROM r JOIN a ON k = n) FROM r'
        trial = ScriptTrial(({'reached': view}, ['FROM reached', COUNTS]), ['changing'], 1)
        trial.run()
        self.assertTrue(trial.plan.is_whole)

    def test_a_recursive_query_is_recomputed_with_a_warning(self):
        sql = 'WITH RECURSIVE r(n) AS (SELECT 1::BIGINT UNION SELECT v FROM r JOIN a ON k = n) FROM r'
        trial = Trial(sql, ['changing'], 1)
        trial.run()
        self.assertIn('the whole query is recomputed', trial.plan.warnings[0])


class PlantedBugs(unittest.TestCase):
    def detects(self, bug, sql, mode, trial=Trial, exposing_seed=0):
        with bug, self.assertRaises((AssertionError, SqlError)):
            for seed in range(exposing_seed, 8):
                trial(sql, [mode] * 2, seed).run()

    def test_applying_an_entry_twice(self):
        self.detects(mock.patch.object(state.State, '_is_next', lambda *_: True), COUNTS, 'appending', exposing_seed=3)

    def test_flushing_before_the_input_has_been_read_again(self):
        script = {'counts': 'SELECT k, count(*) AS v, 0 AS t FROM a GROUP BY 1'}, ['FROM counts', 'FROM counts']
        with mock.patch.object(QueryOperator, '_loading', frozenset()), self.assertRaisesRegex(AssertionError, 'again'):
            for seed in range(8):
                EditTrial(script, ['appending'] * 2, seed).run()

    def test_closing_a_window_early(self):
        exceeds = event_time.Floor.exceeds
        early = mock.patch.object(event_time.Floor, 'exceeds', lambda *given: exceeds(*given).replace(' < ', ' <= '))
        self.detects(early, WINDOWS, 'timed', exposing_seed=3)

    def test_sorting_a_store_by_its_hash_alone(self):
        bug = mock.patch.object(state, 'StoredRows', lambda database, layout, _: StoredRows(database, layout, False))
        sql = 'SELECT k, list(id)[1] AS id FROM a GROUP BY 1'
        self.detects(bug, sql, 'appending', partial(CompactedTrial, rows_max=400))

    def test_keeping_groups_that_have_no_rows(self):
        bug = mock.patch.object(builder, 'consolidated', lambda *given: consolidated(*given).partition(' HAVING')[0])
        with bug, self.assertRaisesRegex(AssertionError, 'rows are stored'):
            CompactedTrial('SELECT k, v FROM a', ['changing'], 0).run()

    def test_ignoring_the_weights_of_a_right_side(self):
        bug = mock.patch.object(join_rule, 'expanded', lambda rows: rows)
        self.detects(bug, 'SELECT a.id, b.k FROM a LEFT JOIN b ON a.k = b.k AND a.v < b.k', 'changing')


if __name__ == '__main__':
    unittest.main()
