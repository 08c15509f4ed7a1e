"""Random graphs give the results of the naive model when they move between plans through savepoints.

RAINSTORM_SOAK_RUNS=N tries 100 N seeds from RAINSTORM_SOAK_SEED.
"""
import json
import os
import random
import unittest
from collections import Counter, deque
from types import SimpleNamespace

from fake_engine import END, SLOTS, FakeEngine
from local_process import LocalProcess, small_limits
from random_graphs import PRELUDE, Job

FIRST = int(os.environ.get('RAINSTORM_SOAK_SEED', 1))
RUNS = int(os.environ.get('RAINSTORM_SOAK_RUNS', 0))
SEEDS = range(FIRST, FIRST + (100 * RUNS or 6))


class Engine(FakeEngine):
    """As in the real engine, a source has the same input number in every plan."""

    def __init__(self, job, tasks, random):
        super().__init__(job.script, job.files, tasks, random, (None, 1))
        self.tasks = [task for each in self.parts.values() for task in each]
        self.sources = [source['name'] for source in LocalProcess(job.script).stream['sources']]
        self.feeds = {}
        for task in self.tasks:
            if not task.part['sources']:
                continue
            own = {one['source']: (one, channel) for one, channel in zip(task.inputs, task.channels)}
            task.inputs = [own.get(name, (None,))[0] for name in self.sources]
            task.channels = [own[name][1] if name in own else deque() for name in self.sources]
            task.live, task.lines_taken = set(map(self.sources.index, own)), [0] * len(self.sources)
            self.feeds.update({name: (task, self.sources.index(name)) for name in own})
            task.start()

    def run_to_cut(self):
        """Reads some input, and then empties the channels between the parts."""
        for _ in range(self.random.choice((1, 5, 15, 40))):
            if ready := [(task, number) for task in self.tasks for number in task.ready()]:
                task, number = self.random.choice(ready)
                task.step(number)
        later = [task for task in self.tasks if not task.part['sources']]
        while ready := [(task, number) for task in later for number in sorted(task.live) if task.channels[number]]:
            task, number = ready[0]
            task.step(number)

    def opening(self, task):
        part = {'name': task.part['name'], 'plan': self.plan, 'outputs': task.part['outputs']}
        return {'state': True, 'anyOrder': False, 'part': part, 'inputs': task.inputs}

    def restore(self, old, generation, **dropped):
        self.sinks, self.failures = old.sinks, old.failures
        exhausted = []
        for name, (task, number) in self.feeds.items():
            before, _ = old.feeds[name]
            exhausted += [] if number in before.live else [name]
            task.channels[number] = before.channels[number] if number in before.live else deque([END])
        stages = list(self.parts.values())
        parts = [{'stage': stage, 'opening': self.opening(tasks[0]), 'tasks': len(tasks),
                  'table': self.tables.get(tasks[0].part['name'], [0] * SLOTS)} for stage, tasks in enumerate(stages)]
        process = LocalProcess(self.script)

        def ask(action, data=b'', **members):
            (head, data), = process.ask({'kind': 'stored', 'action': action, **members}, data)
            while data:
                stages[head['stage']][head['task']].log.append(data)
                self.events['pending records'] += b' pending' in data
                (head, data), = process.ask({'kind': 'stored', 'action': 'next'})

        inputs = [task.inputs[number] for task, number in map(self.feeds.get, self.sources)]
        target = {'parts': parts, 'renamed': [], 'generation': generation, 'exhausted': exhausted,
                  'origins': list(range(len(inputs)))}
        ask('begin', opening=parts[0]['opening'], inputs=inputs, dropped=dropped, target=target)
        for task in old.tasks:
            if task.live and task.log:
                ask('task', part=task.part['name'], sides=4)
                for entry in task.log:
                    ask('load', entry)
                ask('convert')
        ask('finish')
        for task in self.tasks:
            task.start()
        self.events['exhausted source'] += bool(exhausted)


class Chain(Job):
    """Several keyed steps in a row, between which records wait when the graph runs in parts."""

    def build(self):
        self.files, self.blocks, self.streams, self.unordered, self.names = {}, [], [], set(), 0
        self.source()
        stream, = self.streams
        self.timed(stream)
        self.process(stream)
        for _ in range(2):
            self.pick(self.stateless, self.unique, self.process)(stream)
            self.pick(self.aggregate, self.process, self.join, self.shorthand)(stream)
        for each in self.streams:
            self.sink(each)
        self.script = PRELUDE + '\n' + '\n'.join(self.blocks) + '\nrainstorm.run()\n'


class Savepoints(unittest.TestCase):
    def test_restored_jobs_equal_the_model(self):
        events = Counter()
        for seed in SEEDS:
            job, chance = (Chain if seed % 2 else Job)(seed), random.Random(seed)
            for counts in (1, 3, 1), (2, 1, 3, 2):
                with self.subTest(seed=seed, tasks=counts), small_limits(chance):
                    engine = Engine(job, counts[0], chance)
                    for generation, tasks in enumerate(counts[1:], 1):
                        engine.run_to_cut()
                        old, engine = engine, Engine(job, tasks, chance)
                        engine.restore(old, generation)
                        events += engine.events
                    engine.run()
                    self.assertEqual(list(job.differences(engine.sinks, True)), [])
        self.assertEqual(set(events), {'pending records', 'exhausted source'})

    def test_waiting_records_never_count_under_the_old_key_of_a_dropped_step(self):
        def job(key):
            script = (
                "import rainstorm\ns = rainstorm.jsonl('in').timed('t', late='0s').unique('t')\n"
                f"s.aggregate({{'n': rainstorm.agg.count()}}, key='{key}', name='n', every='1d').to('out')"
            )
            lines = (json.dumps({'t': 10**9 + t, 'old': 'old', 'new': 'other'}) for t in range(20))
            return SimpleNamespace(script=script, files={'in': '\n'.join(lines)})

        chance = random.Random(1)
        with small_limits(chance):
            old, engine = Engine(job('old'), 3, chance), Engine(job('new'), 1, chance)
            (reader, number), = old.feeds.values()
            reader.channels[number].pop()  # the input does not end
            while ready := [(task, side) for task in old.tasks for side in sorted(task.live) if task.channels[side]]:
                ready[0][0].step(ready[0][1])
            self.assertTrue(any(map(waiting_records, old.tasks)))
            reader.channels[number] += (b'{"t": 1000000020, "new": "new"}', None), END
            engine.restore(old, 1, n=2)
            engine.run()
        self.assertEqual([(one['new'], one['n']) for one in engine.sinks['out']], [('new', 1)])


def waiting_records(task):
    return sum(inlet.buffer.size for inlet in task.process.worker.built.inlets.values())


if __name__ == '__main__':
    unittest.main()
