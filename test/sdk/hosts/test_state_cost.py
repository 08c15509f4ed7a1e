"""When a process answers a part of a batch, on a clock that only its step and the pickling of its state advance."""

import unittest
from unittest import mock

from harness import opens_many_workers
from local_process import LocalProcess
from rainstorm.hosts import answering, state_cost, worker
from rainstorm.state import codec

SCRIPT = """import rainstorm, time
lines = rainstorm.lines('in')
@lines.process(key=str)
def learn(line, model=None):
    time.sleep(1)
    yield line
    return bytearray(%d)
lines.to('out')
"""
RECORD_SECONDS = 1 / 128
MODEL_BYTES = 20_000


@opens_many_workers
class Parts(unittest.TestCase):
    def setUp(self):
        self.now = 0.0

        def work(_):
            self.now += RECORD_SECONDS

        def pickle_slowly(step, value, pickled=codec.pickled):
            self.now += 1 / 32
            return pickled(step, value)

        for patcher in (
            mock.patch('time.sleep', work),
            mock.patch.object(codec, 'pickled', pickle_slowly),
            *(mock.patch.object(module, 'monotonic', lambda: self.now) for module in (worker, answering)),
        ):
            patcher.start()
            self.addCleanup(patcher.stop)

    def answers(self, keys, model_bytes=1, **tags):
        process = LocalProcess(SCRIPT % model_bytes)
        process.ask({'kind': 'open', **self.part_of(process)})
        data = ''.join(f'{key}\n' for key in keys).encode()
        heads = [head for head, _ in process.ask({'kind': 'batch', 'records': len(keys), **tags}, data)]
        self.assertEqual(sum(head['records'] for head in heads), len(keys))
        return heads

    def part_of(self, process):
        [part] = process.stream['plan']
        wanted = {'name': part['name'], 'plan': {'parallel': False, 'splitSources': []}, 'outputs': part['outputs']}
        return {'part': wanted, 'inputs': [{'source': 0, 'name': 'in'}], 'dataFormat': 4, 'state': True}

    def sizes(self, keys, model_bytes=1, **tags):
        return [head['records'] for head in self.answers(keys, model_bytes, **tags)]

    def test_a_small_state_is_stored_often_however_long_that_takes(self):
        heads = self.answers([0] * 300)
        self.assertLess(max(head['records'] for head in heads), 40)
        self.assertFalse(any('overheadMs' in head for head in heads))

    def test_a_short_rest_gets_no_answer_of_its_own(self):
        self.assertEqual(self.sizes([0] * 34), [34])
        self.assertEqual(len(self.sizes([0] * 50)), 2)

    def test_a_part_takes_as_long_as_the_engine_has_planned(self):
        self.assertEqual(self.sizes([0] * 64, batchMs=500), [64])
        self.assertEqual(len(self.sizes([0] * 128, batchMs=500)), 2)

    def test_the_steps_outweigh_the_cost_of_a_large_state_even_if_its_patches_are_small(self):
        _, *later, _ = self.answers([n % 8 for n in range(1500)], MODEL_BYTES)
        self.assertGreater(len(later), 2)
        for head in later:
            self.assertLess(head['state'], state_cost.LARGE_BYTES)
            self.assertGreaterEqual(head['overheadMs'], 8000 / 32)
            self.assertGreaterEqual(head['records'] * RECORD_SECONDS, 8 * 8 / 32)

    @mock.patch.multiple(state_cost, CHANGED_BYTES_MAX=10 * MODEL_BYTES, SLICE_BYTES_MAX=MODEL_BYTES)
    def test_ever_new_keys_do_not_let_an_entry_grow(self):
        _, *later = self.sizes(range(100), MODEL_BYTES)
        self.assertLessEqual(max(later), 10)

    @mock.patch.multiple(state_cost, CHANGED_BYTES_MAX=MODEL_BYTES, SLICE_BYTES_MAX=MODEL_BYTES)
    def test_a_single_huge_value_is_not_stored_after_each_record(self):
        self.assertGreater(min(self.sizes([0] * 200, 5 * MODEL_BYTES)), 10)
