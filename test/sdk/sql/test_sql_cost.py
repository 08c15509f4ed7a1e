"""A flush reads as many stored rows at any size of state, unless the plan says that its cost grows.

SQL_SEEDS=FROM:UNTIL runs other seeds.
"""

import os
import random
import unittest
from unittest import mock

from halves import long, scaled
from rainstorm.sql.api import FIRST_EDITION
from rainstorm.sql.compile import tiers
from sql_model.cost_trial import LARGE, CostTrial
from sql_model.queries import random_ranked_query

SEEDS = os.environ.get('SQL_SEEDS')
TOP = 'SELECT id, v FROM a ORDER BY v DESC LIMIT 10'
MAXIMUM = 'SELECT k, max(v), count(*) FROM a GROUP BY k'
DISTINCT = 'SELECT k, count(DISTINCT v) FROM a GROUP BY k'
RISING = {'k': '0', 'v': 'n'}


def deleting_leaders(count):
    """With `RISING`, each flush deletes so many of the highest rows."""
    return lambda size, number: ('a', [{'id': size - 1 - count * number - n} for n in range(count)])


class LevelCost(unittest.TestCase):
    def test_top_n_extremes_and_distinct_aggregates(self):
        for seed in range(*map(int, (SEEDS or scaled('0:1', '0:12')).split(':'))):
            rng = random.Random(seed)
            sql, mode = random_ranked_query(rng), rng.choice(['changing', 'changing', 'appending'])
            with self.subTest(seed=seed, mode=mode, sql=sql):
                CostTrial(sql, mode).run()

    @mock.patch.multiple(tiers, SLACK=4, GROWTH=16)
    def test_deleting_the_leaders_until_the_head_has_been_refilled(self):
        for sql in scaled([MAXIMUM], [MAXIMUM, TOP]):
            with self.subTest(sql):
                CostTrial(sql, values=RISING).run(deleting_leaders(3), flushes=scaled(4, 12))

    @long
    def test_flushes_of_hundreds_of_keys(self):
        def scattered(_size, number):
            ids = random.Random(number).sample(range(1000), 300)
            return 'a', [{'id': n, 'k': n % 3, 'v': n * 104729 % 500000, 'ts': None} for n in ids]

        for sql in (TOP, MAXIMUM, DISTINCT):
            with self.subTest(sql), mock.patch.multiple(tiers, SLACK=8, GROWTH=8):
                CostTrial(sql).run(scattered)

    @long
    @mock.patch.multiple(tiers, SLACK=4, GROWTH=8)
    def test_rows_that_each_took_the_lead_are_not_left_for_one_delete_to_sort(self):
        def appending(size, number):
            ids = range(size + 100 * number, size + 100 * (number + 1))
            return 'a', [{'id': n, 'k': 0, 'v': n, 'ts': None} for n in ids]

        trial, appended = CostTrial(MAXIMUM, values=RISING), 4000

        def then_deleting(size, number):
            return appending(size, number) if number < appended // 100 else deleting_leaders(9)(size + appended, 0)

        self.assertLess(trial.rows_read(100, then_deleting, appended // 100 + 1, counted=1), appended)


class PlantedBugs(unittest.TestCase):
    def test_the_rules_of_the_first_edition_read_all_rows(self):
        for sql in scaled([TOP], [TOP, MAXIMUM, DISTINCT]):
            with self.subTest(sql), self.assertRaisesRegex(AssertionError, rf'and \d+ of {LARGE}'):
                CostTrial(sql, edition=FIRST_EDITION).run()


if __name__ == '__main__':
    unittest.main()
