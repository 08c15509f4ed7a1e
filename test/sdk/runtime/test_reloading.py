"""Lookup tables that are reloaded: which ones can be, and that each record is joined to one whole version."""
import json
import os
import unittest
from collections import Counter
from random import Random
from unittest import mock

import rainstorm
from fake_engine import END, FakeEngine, Task
from local_process import LocalProcess, small_limits
from soak import scaled

SEEDS = int(os.environ.get('RELOAD_SEEDS', scaled(3, 8)))
FIRST_SEED = int(os.environ.get('RELOAD_FIRST_SEED', '0'))
ITEMS = 12

SCRIPT = '''import rainstorm
sales = rainstorm.jsonl('sales.jsonl').timed('at', late='0s')
prices = rainstorm.jsonl('prices.jsonl')
{before}
@prices.transform
def doubled(row):
    yield row
    yield dict(row)
@sales.join(prices, key='item', reload='1min')
def priced(sale, price=None):
    return {{**sale, 'version': price and price['version'], 'shop': sale['id'] % 3}}
sales.to('priced.jsonl')
@sales.aggregate(key='shop', every='2s')
def lines(sale, count=0):
    return count + 1
sales.to('lines.jsonl')
rainstorm.run()
'''


def rows_of(item, version):
    """Every version lacks another item."""
    return 0 if item == version % ITEMS else 2


class ReloadingTask(Task):
    def opening(self):
        return {**super().opening(), 'reloaded': ['prices']}

    def ask(self, head, data=b''):
        return super().ask({**head, 'generation': self.engine.generation}, data)


class ReloadingEngine(FakeEngine):
    """Sales and versions of the table arrive in rounds. `oldest` has, by sale, the first version that it may see."""

    generation = 0

    def __init__(self, script, tasks, random):
        with mock.patch('fake_engine.Task', ReloadingTask):
            super().__init__(script, {'sales.jsonl': '', 'prices.jsonl': ''}, tasks, random)
        self.fault_rate, self.open_files = 0.1, ('sales.jsonl', 'prices.jsonl')
        self.sources = {described['source']: channel for task in self.tasks
                        for described, channel in zip(task.inputs, task.channels) if 'source' in described}
        self.count, self.complete, self.oldest, self.awaited = 0, [], [], 1

    def send(self, source, items):
        channel = self.sources[source]
        assert channel.pop() is END
        channel += [*items, END]

    def send_version(self, is_complete=True):
        self.count += 1
        version = {'generation': self.generation, 'count': self.count}
        notice = {'table': version}
        items = [item for _ in range(2) for item in range(ITEMS) if rows_of(item, self.count)]
        rows = [(json.dumps({'item': item, 'version': self.count}).encode(), notice) for item in items]
        if is_complete:
            self.complete.append(self.count)
            self.send('prices', [*rows, (None, {'table': {**version, 'complete': True}})])
        else:
            self.send('prices', rows[:self.random.randrange(len(rows))])

    def play(self):
        for number in range(8):
            is_updated = number > 0 and self.random.random() < 0.5
            if is_updated:
                self.generation += 1
                self.update(self.script)
            if self.random.random() < 0.3:
                self.send_version(is_complete=False)
            if is_updated or number == 0:
                self.awaited = self.count + 1
            ids = range(len(self.oldest), len(self.oldest) + 20)
            self.oldest += [self.awaited] * len(ids)
            sales = ({'id': id, 'item': self.random.randrange(ITEMS), 'at': 1_700_000_000 + id // 3} for id in ids)
            self.send('sales', [(json.dumps(sale).encode(), None) for sale in sales])
            self.run(self.random.choice((0, 5, 20)))
            self.send_version()
            self.run(self.random.choice((5, 20, 60)))
        self.open_files = ()
        self.run()


class Versions(unittest.TestCase):
    def test_each_record_sees_one_whole_version_that_is_recent_enough(self):
        events = Counter()
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            random = Random(seed)
            script = SCRIPT.format(before=random.choice(('', "sales.unique(key='id')")))
            with self.subTest(seed=seed), small_limits(random):
                engine = ReloadingEngine(script, random.choice((1, 3, 3, 3)), random)
                engine.play()
                self.check(engine)
                events += engine.events
        self.assertTrue(all(events[event] for event in ('moved state', 'crash', 'update')), events)

    def check(self, engine):
        self.assertEqual((engine.failures, engine.late_records), ([], 0))
        results = engine.sinks['priced.jsonl']
        for id, oldest in enumerate(engine.oldest):
            own = [result for result in results if result['id'] == id]
            allowed = [[version] * 2 * rows_of(own[0]['item'], version) or [None]
                       for version in engine.complete if version >= oldest]
            self.assertIn([result['version'] for result in own], allowed)
        self.assertEqual(sum(window['lines'] for window in engine.sinks['lines.jsonl']), len(results))


class Declarations(unittest.TestCase):
    def described(self, steps, options="reload='90s'", parameters='sale, price'):
        return LocalProcess(f'''import rainstorm
sales, prices = rainstorm.jsonl('sales.jsonl'), rainstorm.jsonl('prices.jsonl')
{steps}
@sales.join(prices, key='item', {options})
def priced({parameters}):
    return sale
sales.to('out.jsonl')
''').stream['sources']

    def test_the_engine_learns_the_interval(self):
        sales, prices = self.described('prices.filter(lambda row: True)')
        self.assertNotIn('lookup', sales)
        self.assertEqual(prices['lookup'], {'shared': False, 'obstacle': None, 'reloadMs': 90_000})

    def test_a_table_that_cannot_be_replaced_is_refused_only_with_reload(self):
        for steps, parameters, obstacle in [
            ("prices.unique(key='item')", 'sale, price', 'unique keeps state'),
            ("prices.to('copy.jsonl')", 'sale, price', 'its source also feeds something other'),
            ('', 'sale=None, price=None', 'priced is an outer join'),
        ]:
            with self.subTest(obstacle):
                with self.assertRaisesRegex(ValueError, f'line 4: priced cannot reload its table: {obstacle}'):
                    self.described(steps, parameters=parameters)
                self.assertIn(obstacle, self.described(steps, '', parameters)[1]['lookup']['obstacle'])

    def test_a_join_by_time_has_no_table(self):
        with self.assertRaisesRegex(ValueError, 'reload= is for a lookup table'):
            self.described('', "reload='1s', latest=True")

    def test_a_source_says_where_the_option_goes(self):
        with self.assertRaisesRegex(TypeError, r"write stream.join\(table, key=..., reload='5min'\)"):
            rainstorm.csv('prices.csv', reload='5min')


if __name__ == '__main__':
    unittest.main()
