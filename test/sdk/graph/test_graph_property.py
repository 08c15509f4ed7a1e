"""Random graphs give the results of a naive model, whatever the host, batches, tasks, faults and operations.

`npm run soak -- steps` runs thousands of seeds; see ../random_graphs/README.md.
"""

import random
import unittest

from fake_engine import FakeEngine
from random_graphs.trials import TRIALS, events
from soak import scaled

FAULTS = {'crash', 'crash with a snapshot', 'moved state'}
TWO_KEYS = """
import rainstorm

def first(line, state=None):
    yield line

def second(line, state=None):
    yield line

lines = rainstorm.lines('in.txt')
lines.process(first, key=len)
lines.process(second, key=str)
lines.to('out.txt')
rainstorm.run()
"""


class RandomGraphs(unittest.TestCase):
    def passes(self, name, seeds, needed_events=()):
        """Runs further seeds if some of the events have not happened yet."""
        events.clear()
        trial = TRIALS[name]
        for seed in range(1, 5 * seeds):
            if seed > scaled(3, seeds) and events.keys() >= set(needed_events):
                break
            with self.subTest(f'python3 -m random_graphs show {name} {seed}'):
                self.assertEqual(trial.problems(trial.job(seed), random.Random(seed)), [])
        self.assertEqual(set(needed_events) - set(events), set(), 'these never happened')

    def test_workers_equal_the_model(self):
        self.passes('workers', 25, {*FAULTS, 'pause', 'incremental snapshot', 'rollback'})

    def test_updates_savepoints_and_retries_change_no_result(self):
        self.passes('operations', 20, {*FAULTS, 'update', 'exhausted source', 'pending records'})

    def test_processes_that_take_turns_equal_the_model(self):
        self.passes('replicas', 15, {'crash', 'update', 'turn of a replica'})

    def test_states_with_shared_objects_give_the_results_of_one_task(self):
        self.passes('shared', 15, {'continued alone'})

    def test_several_readers_give_the_results_of_one(self):
        self.passes('readers', 20, {'crash', 'bundle of a further reader'})
        self.passes('operations-readers', 20, {'update', 'bundle of a further reader'})
        self.passes('retry-readers', 20, {'retried record', 'bundle of a further reader'})

    def test_no_watermark_follows_a_record_that_one_of_several_readers_retries(self):
        reader = FakeEngine(TWO_KEYS, {'in.txt': 'a\n'}, 2, random.Random(1), readers=2).tasks[0]

        def messages(**tags):
            answers = reader.ask({'kind': 'batch', 'records': 1, 'input': 0, 'position': 0, **tags}, b'a\n')
            return sum(answer['results'] for answer, _ in answers)

        self.assertEqual(messages(retried=True), 1)
        self.assertEqual(messages(), 3)  # with a watermark for each of the two tasks

    def test_a_retried_record_counts_once_or_stays_in_the_queue(self):
        self.passes('retry', 20, {'crash', 'retried record', 'retry that came too late'})

    def test_a_retry_cannot_reopen_a_window_in_a_task_that_has_just_received_its_keys(self):
        trial = TRIALS['retry']
        self.assertEqual(trial.problems(trial.job(81057), random.Random(81057)), [])

    def test_plain_python_equals_the_model(self):
        self.passes('plain', 20)

    def test_spark_equals_the_model(self):
        self.passes('spark', 20)


if __name__ == '__main__':
    unittest.main()
