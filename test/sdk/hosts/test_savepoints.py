"""A savepoint with records that wait between two parts. test_graph_property.py restores random graphs."""
import json
import random
import unittest

from fake_engine import END
from fake_savepoints import SavepointEngine
from local_process import small_limits


class Savepoints(unittest.TestCase):
    def test_waiting_records_never_count_under_the_old_key_of_a_dropped_step(self):
        def job(key):
            script = (
                "import rainstorm\ns = rainstorm.jsonl('in').timed('t', late='0s').unique('t')\n"
                f"s.aggregate({{'n': rainstorm.agg.count()}}, key='{key}', name='n', every='1d').to('out')"
            )
            lines = (json.dumps({'t': 10**9 + t, 'old': 'old', 'new': 'other'}) for t in range(20))
            return script, {'in': '\n'.join(lines)}

        chance = random.Random(1)
        with small_limits(chance):
            old, engine = SavepointEngine(*job('old'), 3, chance), SavepointEngine(*job('new'), 1, chance)
            (reader, number), = old.feeds.values()
            reader.channels[number].pop()  # the input does not end
            while ready := [(task, side) for task in old.tasks for side in sorted(task.live) if task.channels[side]]:
                ready[0][0].step(ready[0][1])
            self.assertTrue(any(map(waiting_records, old.tasks)))
            reader.channels[number] += (b'{"t": 1000000020, "new": "new"}', None), END
            engine.restore(old, 1, n=2)
            engine.run()
        self.assertEqual([(one['new'], one['n']) for one in engine.sinks['out']], [('new', 1)])

    def test_records_that_wait_for_timed_can_still_be_late(self):
        script = (
            "import rainstorm\ns = rainstorm.jsonl('in')\n"
            "s.join(rainstorm.jsonl('table'), key='k')(lambda record, row: record)\ns.timed('t', late='0s').to('out')"
        )
        lines = (json.dumps({'k': 1, 't': 10**9 + t}) for t in (50, 1, 2, 3, 4, 5, 6, 7, 60))
        files = {'in': '\n'.join(lines), 'table': '{"k": 1}'}
        for seed in range(8):
            chance = random.Random(seed)
            with self.subTest(seed=seed), small_limits(chance):
                old = SavepointEngine(script, files, 2, chance)
                old.run(chance.choice((3, 6, 10)))
                old.drain()
                engine = SavepointEngine(script, files, 1, chance)
                engine.restore(old, 1)
                engine.run()
                self.assertEqual([one['t'] - 10**9 for one in engine.sinks['out']], [50, 60])


def waiting_records(task):
    return sum(inlet.buffer.size for inlet in task.process.worker.built.inlets.values())


if __name__ == '__main__':
    unittest.main()
