"""Random graphs give the results of a naive model, whatever the batches, tasks, crashes and slot moves.

RAINSTORM_SOAK_RUNS=N tries 100 N seeds from RAINSTORM_SOAK_SEED. `python3 random_graphs.py SEED FOLDER` writes the
files of a seed that failed.
"""
import os
import random
import subprocess
import sys
import tempfile
import unittest
from collections import Counter

from fake_engine import run_job
from random_graphs import Job

FIRST = int(os.environ.get('RAINSTORM_SOAK_SEED', 1))
RUNS = int(os.environ.get('RAINSTORM_SOAK_RUNS', 0))
SEEDS = range(FIRST, FIRST + (100 * RUNS or 21))
FAULTS = {'crash', 'crash with a snapshot', 'moved state', 'pause'}


class RandomGraphs(unittest.TestCase):
    def test_workers_equal_the_model(self):
        self.assertEqual(self.events(SEEDS, [None]), FAULTS)

    def test_workers_that_spill_to_disk_equal_the_model(self):
        self.assertEqual(self.events(SEEDS, [1, 1, 1, 2000, None]), {*FAULTS, 'incremental snapshot'})

    def events(self, seeds, memories):
        events = Counter()
        for seed in seeds:
            job = Job(seed)
            for tasks in 1, 2 + seed % 3:
                with self.subTest(seed=seed, tasks=tasks):
                    engine = run_job(job.script, job.files, tasks, random.Random(seed), memories)
                    self.assertEqual(list(job.differences(engine.sinks, tasks > 1)), [])
                    # The failures of one input record are merged.
                    self.assertIn(len(engine.failures), range(min(1, job.failures), job.failures + 1))
                    events += engine.events
        return set(events)

    def test_plain_python_equals_the_model(self):
        for seed in SEEDS[::10]:
            with self.subTest(seed=seed), tempfile.TemporaryDirectory() as folder:
                job = Job(seed)
                job.write(folder)
                ended = subprocess.run([sys.executable, '-B', 'job.py'], cwd=folder, capture_output=True, text=True)
                self.assertEqual(ended.returncode, 0, ended.stderr)
                self.assertEqual(list(job.differences(job.sinks_in(folder), False)), [])


if __name__ == '__main__':
    unittest.main()
