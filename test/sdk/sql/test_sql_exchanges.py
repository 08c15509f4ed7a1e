"""Queries whose operators share no key: their parts, and their results under kills, moves and savepoints."""

import os
import random
import unittest

from soak import scaled
from sql_model.queries import random_query
from sql_model.tasks_trial import TasksTrial
from sql_model.trial import MODES

SEEDS = os.environ.get('SQL_SEEDS')


class Property(unittest.TestCase):
    def test_results_equal_the_batch_answer_after_a_transaction(self):
        for seed in range(*map(int, (SEEDS or scaled('0:4', '0:40')).split(':'))):
            rng, trial = random.Random(seed), None
            while trial is None or trial.plan.exchanges is None:
                hint = rng.choice(['', '', '/*+ BROADCAST(a) */ ', '/*+ BROADCAST(b) */ '])
                sql, modes = hint + random_query(rng, rng.choice([1, 2, 2])), rng.choices(MODES, k=2)
                trial = TasksTrial(sql, modes if seed % 2 else [modes[0]] * 2, seed)
            with self.subTest(seed=seed, modes=trial.modes, sql=sql):
                trial.run()
