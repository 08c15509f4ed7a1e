"""A clock that readers feed, shared or not, gives the results of one task."""

import json
import random
import unittest
from collections import Counter
from contextlib import redirect_stderr
from io import StringIO

from fake_engine import END, FakeEngine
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
SORTED = "lambda event, seen=(): sorted([*seen, event['v']])"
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

# A followed folder stands for a topic. The script fails on the records whose divisor is 0.
FOLLOWED = """
import rainstorm

events = rainstorm.jsonl('in-*.jsonl', follow=True)
events.transform(lambda event: {{**event, 'v': str(event['v'] + 0 // ({divisor}))}})
{steps}
events.to('out.jsonl')
events.run()
"""
SILENCES = ("skip_idle='5s'", "idle='5s'")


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


def live_input(chance):
    """Lines and notices of partitions that are added, fall silent and return, some with a wrong clock."""
    now, partitions, sent = START, [], []
    for number in range(chance.randint(30, 90)):
        if not partitions or chance.random() < 0.05:
            partitions.append(f'in-{len(partitions)}.jsonl')
            sent.append((None, {'opened': partitions[-1:], 'now': now * 1000}))
        if chance.random() < 0.2:
            drained = chance.sample(partitions, chance.randint(1, len(partitions)))
            sent.append((None, {'drained': drained, 'now': now * 1000}))
            now += chance.choice((1, 6, 20))
            sent.append((None, {'now': now * 1000}))
        now += chance.choice((0, 0, 1, 2))
        time = YEAR_2099 if number > 1 and chance.random() < 0.03 else now - chance.choice((0, 0, 0, 2, 12))
        line = json.dumps({'k': chance.choice('abcdef'), 't': time, 'v': number}).encode()
        sent.append((line, {'split': chance.choice(partitions), 'now': now * 1000}))
    return sent


def run_live(steps, divisor, sent, tasks, chance):
    """Fixes the script and retries its dead letters when half of the input has been processed."""
    failing, fixed = (FOLLOWED.format(steps=steps, divisor=each) for each in (divisor, 1))
    engine = FakeEngine(failing, {}, tasks, chance, (None, 1), readers=tasks)
    (channel,) = engine.tasks[0].channels
    half = len(sent) // 2
    channel.clear()
    channel.extend(sent[:half])
    engine.open_files = ('in-*.jsonl',)
    engine.run()
    engine.update(fixed)
    engine.retry()
    channel.extend((*sent[half:], END))
    engine.open_files = ()
    engine.run()
    return engine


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
                engine = FakeEngine(script, files, 3, chance, (None, 1), readers=3)
                engine.run()
                events.update(+engine.events)
                self.assertEqual(outcome(engine), expected)
        self.assertLessEqual({'crash', 'moved state', 'relayed notice', 'times for a shared clock'}, set(events))

    def compare_live(self, scripts, divisor):
        """Returns what has happened with several tasks."""
        events = Counter()
        for seed in range(scaled(len(scripts), 400)):
            chance = random.Random(seed)
            steps = scripts[seed % len(scripts)].replace('late=', f'{chance.choice(SILENCES)}, late=', 1)
            sent = live_input(chance)
            with self.subTest(seed=seed), small_limits(chance):
                alone, engine = (run_live(steps, divisor, sent, tasks, chance) for tasks in (1, 3))
                events.update(+engine.events + Counter(late=engine.late_records))
                self.assertEqual(outcome(engine), outcome(alone))
        return set(events)

    def test_idle_and_added_partitions_change_no_result(self):
        needed = {'crash', 'moved state', 'late', 'relayed notice', 'bundle of a further reader'}
        self.assertLessEqual(needed, self.compare_live(SHARED + RELAYED, divisor=1))

    def test_a_retried_record_counts_in_the_windows_of_one_task(self):
        """Its place among other records is unspecified, so these results do not show it."""
        scripts = [steps.replace(JOINED, SORTED) for steps in SHARED[: len(WINDOWS)] + RELAYED if 'each' not in steps]
        self.assertIn('retried record', self.compare_live(scripts, divisor="event['v'] % 7"))

    def test_a_savepoint_of_any_plan_continues_in_any_other(self):
        for seed, script, files, chance, expected in self.cases(scaled(18, 400)):
            with self.subTest(seed=seed), small_limits(chance):
                engine = SavepointEngine(script, files, chance.choice((1, 2, 3)), chance)
                for generation, tasks in enumerate((3, chance.choice((1, 2, 4))), 1):
                    engine.run(chance.choice((5, 15, 30)))
                    engine.drain()
                    old, engine = engine, SavepointEngine(script, files, tasks, chance, readers=tasks)
                    engine.restore(old, generation)
                engine.run()
                self.assertEqual(outcome(engine), expected)


if __name__ == '__main__':
    unittest.main()
