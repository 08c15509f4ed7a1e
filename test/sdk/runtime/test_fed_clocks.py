"""A clock that readers feed, shared or not, gives the results of one task."""

import json
import random
import unittest
from collections import Counter
from contextlib import redirect_stderr
from io import StringIO

from fake_engine import FakeEngine
from fake_savepoints import SavepointEngine
from local_process import LocalProcess, small_limits
from soak import scaled

START = 1_700_000_000
YEAR_2099 = 4_080_000_000
SCRIPT = """
import rainstorm

events = rainstorm.jsonl({path!r})
events.transform(lambda event: {{**event, 'v': str(event['v'])}})
{steps}
events.to('out.jsonl')
events.run()
"""
JOINED = "lambda event, seen='': seen + ' ' + event['v']"
WINDOWS = (
    "every='10s', late='3s'",
    "every='10s', late='1h', emit='4s'",
    "every='10s', late='0s'",
    "every='5s', last='15s', late='8s'",
    "gap='4s', late='3s'",
    "every='10s', late='3s', emit='each'",
)
SHARED = [f"events.aggregate({JOINED}, key='k', time='t', {window})" for window in WINDOWS]
# The second aggregate depends on the order in which the tasks of the first have emitted their results.
SHARED.append(f"{SHARED[0]}\nevents.aggregate(lambda row, seen='': seen + str(row), every='20s')")
RELAYED = [
    f"events.timed('t', late='3s')\nevents.aggregate({JOINED}, key='k', every='10s')",
    f"events.aggregate({JOINED}, time='t', every='10s', late='3s')",
]


def script_of(steps, path='in-*.jsonl'):
    return SCRIPT.format(path=path, steps=steps)


def files_of(chance, count, has_wrong_clocks):
    """Times are out of order and often equal. Some records have no key, no time or the time of a wrong clock."""
    files = {}
    for file in range(count):
        time = START
        lines = []
        for number in range(chance.randint(5, 40)):
            time += chance.choice((0, 0, 1, 2, 9))
            delay = chance.choice((0, 0, 0, 2, 12))
            event = {'k': chance.choice('abcdef'), 't': time - delay, 'v': 100 * file + number}
            oddity = chance.random()
            if oddity < 0.08:
                del event['k' if oddity < 0.06 else 't']
            elif oddity < 0.11 and number > 1 and has_wrong_clocks:
                event['t'] = YEAR_2099
            lines.append(json.dumps(event) + '\n')
        files[f'in-{file}.jsonl'] = ''.join(lines)
    return files


def outcome(engine):
    """The results of each key in their order, and the numbers of late and failed records."""
    by_key = {}
    for row in engine.sinks['out.jsonl']:
        by_key.setdefault(row.get('k'), []).append(row)
    return by_key, engine.late_records, len(engine.failures)


def modes_of(script, **request):
    ((answer, _),) = LocalProcess(script).ask({'kind': 'plan', 'parallel': True, 'perFile': True, **request})
    return [part['mode'] for part in answer['parts']]


class FedClocks(unittest.TestCase):
    def setUp(self):
        silence = redirect_stderr(StringIO())
        silence.__enter__()
        self.addCleanup(silence.__exit__, None, None, None)

    def cases(self, seeds):
        """Each script in turn, over several files or over one."""
        scripts = SHARED + RELAYED
        for seed in range(seeds):
            chance = random.Random(seed)
            count = chance.choice((1, 3, 3))
            script = script_of(scripts[seed % len(scripts)], 'in-0.jsonl' if count == 1 else 'in-*.jsonl')
            # A running result for a wrong clock comes at once, so its place depends on how the files are read.
            files = files_of(chance, count, count == 1 or 'each' not in script)
            alone = FakeEngine(script, files, 1, chance)
            alone.fault_rate = 0
            alone.run()
            yield seed, script, files, chance, outcome(alone)

    def test_only_the_clock_of_a_keyed_aggregate_is_shared(self):
        request = {'splitSources': ['events'], 'relayedSources': ['events']}
        self.assertEqual(modes_of(script_of(SHARED[0]), **request), ['ordered', 'keyed'])
        self.assertEqual(modes_of(script_of(RELAYED[0]), **request), ['ordered', 'serial', 'keyed'])
        self.assertEqual(modes_of(script_of(SHARED[0]), splitSources=['events']), ['serial', 'keyed'])
        after_state = script_of(f"events.unique('v')\n{SHARED[0]}")
        self.assertEqual(modes_of(after_state, **request), ['serial', 'keyed'])

    def test_crashes_and_rescaling_change_no_result(self):
        events = Counter()
        for seed, script, files, chance, expected in self.cases(scaled(18, 400)):
            with self.subTest(seed=seed), small_limits(chance):
                engine = FakeEngine(script, files, 3, chance, (None, 1))
                engine.run()
                events.update(+engine.events)
                self.assertEqual(outcome(engine), expected)
        self.assertLessEqual({'crash', 'moved state', 'relayed notice', 'times for a shared clock'}, set(events))

    def test_a_savepoint_of_any_plan_continues_in_any_other(self):
        for seed, script, files, chance, expected in self.cases(scaled(18, 400)):
            with self.subTest(seed=seed), small_limits(chance):
                engine = SavepointEngine(script, files, chance.choice((1, 2, 3)), chance)
                for generation, tasks in enumerate((3, chance.choice((1, 2, 4))), 1):
                    engine.run(chance.choice((5, 15, 30)))
                    engine.drain()
                    old, engine = engine, SavepointEngine(script, files, tasks, chance)
                    engine.restore(old, generation)
                engine.run()
                self.assertEqual(outcome(engine), expected)


if __name__ == '__main__':
    unittest.main()
