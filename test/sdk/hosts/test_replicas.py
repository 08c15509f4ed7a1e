"""The processes of a replicated part, behind a real socket, and the guess that chooses such a plan."""

import json
import os
import signal
import sys
import tempfile
import unittest
from itertools import count
from pathlib import Path

from engine import OPERATORS, Process
from local_process import LocalProcess

JOB = """
import os, rainstorm
numbers, CLASH, large = rainstorm.lines(), False, []

@numbers.transform
def parse(line):
    return int(line)

@numbers.process(key=lambda number: '7' if CLASH and 'REPLICA' in os.environ else 7)
def look_alike(number, state=None):
    if number >= 10**9:
        getattr(large, 'append')(number)
    yield number

numbers._node.keys[0].clashes.rejects = True  # as a sink with keep='last' does

@numbers.aggregate(key=lambda number: number % 3, emit='each')
def chain(number, seen=0):
    return (seen * 31 + number) % 1_000_003

numbers.transform(lambda result: [result.chain, os.getpid()])
{}
numbers.run()
"""
IS_REPLICA = "'REPLICA' in os.environ"
RECORDS = 10


def is_gone(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


class Engine:
    """Keeps several batches in flight, and knows the results of one process."""

    def __init__(self, test, processes=2, prelude=''):
        folder = tempfile.TemporaryDirectory()
        self.process = Process(JOB.format(prelude), folder.name)
        test.addCleanup(folder.cleanup)
        test.addCleanup(self.process.end)
        stream, _ = self.process.read()
        env = {'PYTHONPATH': str(OPERATORS), 'REPLICA': '1'}
        argv = [sys.executable, '-B', str(Path(folder.name) / 'stream.py')]
        plan = {'parallel': True, 'splitSources': [], 'replicated': True}
        source = {'source': stream['sources'][0]['name'], 'name': 'in', 'records': {'format': 'lines'}}
        self.process.send({
            'kind': 'open', 'state': True, 'dataFormat': 4, 'inputs': [source],
            'part': {'name': 'main', 'plan': plan, 'outputs': stream['plan'][0]['outputs']},
            'replicas': {'processes': processes, 'argv': argv, 'env': env, 'cwd': ''},
        })  # fmt: skip
        self.numbers, self.states = count(), [0, 0, 0]
        self.rollback = None
        self.refusal = ''
        self.expected, self.found, self.pids, self.warnings = [], [], [], {}

    def send(self, *lines):
        self.process.send({'kind': 'batch', 'records': len(lines)}, ''.join(f'{line}\n' for line in lines).encode())

    def round(self, batches=6):
        for batch in range(batches):
            numbers = [next(self.numbers) for _ in range(RECORDS)]
            for number in numbers:
                self.states[number % 3] = (self.states[number % 3] * 31 + number) % 1_000_003
                self.expected.append(self.states[number % 3])
            self.send(*numbers)
            if batch == 2:
                self.process.send({'kind': 'snapshot'})
        self.pids = []
        while len(self.found) < len(self.expected):
            head, data = self.process.read()
            if head['kind'] == 'rollback':
                self.rollback = head
                return
            if head['kind'] == 'refused':
                self.refusal = head['reason']
                return
            self.warnings.update(head.get('warnings', {}))
            for line in data[: len(data) - head.get('state', 0)].splitlines() if head['kind'] == 'results' else ():
                self.found.append(json.loads(line)[0])
                self.pids.append(json.loads(line)[1])

    def until(self, has_happened):
        for _ in range(20_000):
            self.round()
            if has_happened():
                return
        raise AssertionError('it never happened')

    def until_shared(self, processes=2):
        self.until(lambda: len(set(self.pids)) == processes)


# With ten records in a batch, replicas would never pay.
KEEP = 'from rainstorm.hosts import replicas; replicas.LOSS_SECONDS = 10**6\n'
NO_ROLLBACK = """
from rainstorm.hosts.worker import Worker
Worker.has_replicas = property(lambda _: False, lambda *_: None)
"""


class Turns(unittest.TestCase):
    def test_each_process_continues_from_the_state_of_the_others(self):
        engine = Engine(self, 3, KEEP)
        for _ in range(5):
            engine.until_shared(3)
        self.assertEqual(engine.found, engine.expected)
        engine.process.send({'kind': 'end'})
        while engine.process.read()[0]['kind'] != 'ended':
            pass
        self.assertEqual(engine.process.close(), ('', 0))

    def test_a_planted_bug_that_skips_the_changes_of_others_is_detected(self):
        engine = Engine(self, 2, KEEP + 'replicas.follow = lambda worker, entry: None')
        engine.until_shared()
        self.assertNotEqual(engine.found, engine.expected)

    def change_own_variable(self, plant=''):
        engine = Engine(self, 2, KEEP + plant)
        engine.until_shared()
        engine.numbers = count(10**9)
        engine.until(lambda: engine.rollback or len(set(engine.pids)) == 2)
        return engine

    def test_a_step_that_changes_its_own_variable_causes_a_rollback_before_any_result(self):
        engine = self.change_own_variable()
        self.assertTrue(engine.rollback['alone'])
        self.assertEqual(engine.found, engine.expected[: -6 * RECORDS])

    def test_a_planted_bug_that_continues_with_own_variables_is_detected(self):
        engine = self.change_own_variable(NO_ROLLBACK)
        self.assertIsNone(engine.rollback)
        self.assertNotEqual(engine.found, engine.expected)

    def test_the_first_process_dies_as_its_replica_has(self):
        engine = Engine(self, 2, KEEP)
        engine.until_shared()
        (replica,) = set(engine.pids) - {engine.process.child.pid}
        os.kill(replica, signal.SIGKILL)
        with self.assertRaises((EOFError, ConnectionError)):
            engine.round()
        self.assertEqual(engine.process.child.wait(100), -signal.SIGKILL)
        self.assertEqual(engine.found, engine.expected[: len(engine.found)])

    def test_a_replica_that_cannot_start_is_reported_and_left_out(self):
        engine = Engine(self, 2, f'assert not {IS_REPLICA}')
        engine.until(lambda: 'replica' in engine.warnings)
        engine.round()
        self.assertEqual((engine.found, set(engine.pids)), (engine.expected, {engine.process.child.pid}))

    def test_keys_that_look_the_same_fail_the_job_if_different_processes_meet_them(self):
        engine = Engine(self, 2, KEEP + 'CLASH = True')
        engine.until(lambda: engine.refusal)
        self.assertRegex(engine.refusal, "the keys 7 and '7' of look_alike")

    def test_replicas_end_when_following_them_costs_more_than_they_gain(self):
        slow = 'from itertools import count; from rainstorm.hosts import replicas\n'
        engine = Engine(self, 2, slow + 'replicas.thread_time = count(step=1000).__next__')
        engine.until_shared()
        (replica,) = set(engine.pids) - {engine.process.child.pid}
        engine.until(lambda: is_gone(replica))
        engine.round()
        self.assertEqual((engine.found, set(engine.pids)), (engine.expected, {engine.process.child.pid}))


class Choice(unittest.TestCase):
    def modes(self, body, before='', after=''):
        script = f"""
import collections, dataclasses, datetime, decimal, enum, hashlib, math, re, time, typing, rainstorm
from time import sleep
RATES = {{'EUR': 1}}
@dataclasses.dataclass
class Totals:
    size: int = 0
    def add(self, size):
        self.size += size
class Client:
    def ask(self):
        time.sleep(1)
client, NOTHING = Client(), object()
Color, WORD, IDLE = enum.Enum('Color', 'RED BLUE'), re.compile('[a-z]+'), 'idle'
FEES = {{'shop': [decimal.Decimal(1), Color.RED, Totals()]}}
@dataclasses.dataclass
class Basket:
    items: list = dataclasses.field(default_factory=list)
    @property
    def size(self):
        return len(self.items)
class Pair(typing.NamedTuple):
    low: int = 0
def start(phase=Totals(), counts=collections.defaultdict(int)):
    return phase
def double(size):
    return 2 * size
def fetch():
    return client.ask()
def fold(record, state=0):
    {body}
    return state
s = rainstorm.jsonl('in')
s.transform(lambda record: time.sleep(1) or record)
{before}
s.aggregate(fold, key='shop')
{after}
s.to('out')
"""
        plan = {'kind': 'plan', 'parallel': True, 'splitSources': [], 'mayReplicate': True}
        return [part['mode'] for part in LocalProcess(script).ask(plan)[0][0]['parts']]

    def test_cheap_steps_with_state_are_not_cut_off(self):
        for body in (
            "state += max(double(record['size']), math.floor(RATES['EUR']))",
            "state += sum(item['size'] for item in record['items'])",
            "try: state += int(record['size'])\n    except ValueError: state = time.gmtime(0)\n    state *= 2",
            'Totals().add(datetime.date.today().day)',
            "state = FEES['shop'], Basket().size, Pair(), start(), WORD.match('a')",
            'state = state is Color.RED, type(state) is int, state is not None, state is NOTHING',
        ):
            with self.subTest(body):
                self.assertEqual(self.modes(body), ['replicated'])

    def test_a_step_that_may_be_slow_or_compares_strings_by_identity_gets_tasks(self):
        for body in (
            'sleep(1)',
            'fetch()',
            "hashlib.scrypt(b'')",
            'import time',
            'state = IDLE if state is IDLE else 0',
            'state += sum(range(10**6))',
            'while state < 10**6: state += 1',
        ):
            with self.subTest(body):
                self.assertEqual(self.modes(body), ['ordered', 'keyed'])
        self.assertEqual(self.modes('pass', after='s.transform(lambda result: fetch())'), ['ordered', 'keyed'])

    def test_a_batch_step_keeps_the_cuts_and_a_second_source_does_not(self):
        self.assertIn('keyed', self.modes('pass', before='s.batch(list)'))
        self.assertEqual(self.modes('pass', before="s = rainstorm.union(s, rainstorm.jsonl('more'))"), ['replicated'])


if __name__ == '__main__':
    unittest.main()
