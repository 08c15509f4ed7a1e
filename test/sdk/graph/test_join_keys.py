"""Which join keys match, with any number of tasks, and in jobs that an earlier release started."""

import json
import random
import unittest
from collections import Counter
from datetime import datetime
from decimal import Decimal
from fractions import Fraction
from types import SimpleNamespace
from unittest import mock
from zoneinfo import ZoneInfo

import rainstorm
from fake_engine import run_job
from fake_savepoints import SavepointEngine
from local_process import small_limits
from rainstorm import agg
from rainstorm._errors import UnsupportedError
from rainstorm.graph.join_keys import Grouping
from rainstorm.hosts import part_setup
from soak import scaled

KINDS = {'lookup': {}, 'interval': {'before': '1h'}, 'window': {'every': '1h'}, 'latest': {'latest': True}}
NAN = float('nan')
ID = 12345678901234567891
TWICE = datetime(2026, 10, 25, 2, 15, tzinfo=ZoneInfo('Europe/Paris'))
MATCHING = [
    (TWICE, datetime.fromisoformat('2026-10-25T00:15:00+00:00')),
    (7, '7'), (7.0, '7'), (7, '7.0'), (-2.5, '-2.50'), (0.1, '0.1'), (1e-05, '0.00001'), (1e-05, '1e-05'),
    (0, '-0.0'), (ID, str(ID)), (Decimal(ID), str(ID)), (Decimal('19.90'), '19.90'), (Decimal('19.90'), 19.9),
    (Decimal('1E+3'), '1000'), (Decimal(f'{ID}.10'), f'{ID}.1'), (Fraction(1, 4), '0.25'), (0, 0), (' ', ' '),
    ((1, 'a'), ('1', 'a')), ((1, '2.50'), ('1', 2.5)), ((), ()),
]  # fmt: skip
DIFFERENT = [
    (TWICE, TWICE.replace(fold=1)),
    ('007', '7'), (7, '007'), (7, '+7'), (7, ' 7'), ('3.10', '3.1'), ('7', '7.0'), (ID, str(ID + 1)),
    (float(ID), str(ID)), (1000, '1e3'), ((1, '2.50'), (1, '2.5')), (None, None), ('', ''), (NAN, NAN), (NAN, 'nan'),
    (Decimal('NaN'), Decimal('NaN')), (None, 'None'), ((1, ''), (1, '')), ((1, NAN), (1, NAN)),
    ((1, (None, 2)), (1, (None, 2))),
]  # fmt: skip


def matches(main_key, other_key, options):
    main, other = (rainstorm.jsonl(name).timed('at') for name in ('main', 'other'))
    main.join(other, key=lambda _: main_key, other_key=lambda _: other_key, **options)(lambda a, b=None: b is not None)
    (found,) = main.test(main=[{'at': '2026-01-01'}], other=[{'at': '2026-01-01'}])
    return found


class Rules(unittest.TestCase):
    def test_every_kind_of_join_matches_the_same_keys(self):
        for kind, options in KINDS.items():
            for pairs, wanted in (MATCHING, True), (DIFFERENT, False):
                for pair in pairs:
                    with self.subTest(kind=kind, pair=pair):
                        self.assertEqual([matches(*pair, options), matches(*pair[::-1], options)], [wanted] * 2)

    def test_a_group_does_not_depend_on_the_keys_beside_it(self):
        keys, grouping = [key for pair in MATCHING + DIFFERENT for key in pair], Grouping('join')
        groups = list(map(grouping.group, keys))
        self.assertEqual([grouping.groups([key])[0] for key in keys], groups)
        self.assertEqual(grouping.groups(groups), groups)

    def test_aggregated_text_joins_as_that_text_and_as_its_number(self):
        for aggregation, key, wanted in (
            (agg.last('v'), 'v', ['a 3.1', 'b 3.10']),
            (agg.last('v'), lambda row: float(row.v), ['a 3.1', 'a 3.10', 'b 3.1', 'b 3.10']),
            (agg.max('v'), 'v', ['a 3.1', 'a 3.10', 'b 3.1', 'b 3.10']),
        ):
            apps, releases = rainstorm.csv('apps'), rainstorm.csv('releases')
            apps.aggregate({'v': aggregation}, key='app')
            apps.join(releases, key='v', other_key=key)(lambda app, release: f'{app.app} {release.v}')
            self.assertEqual(apps.test(apps=['app,v', 'a,3.1', 'b,3.10'], releases=['v', '3.1', '3.10']), wanted)


# Keys as JSON, each with the number that it is or spells. A list stands for a Decimal.
KEYS = [
    (1, 1), ('1', 1), ('1.0', 1), (1.0, 1), ('01', None), (3.1, 3.1), ('3.1', 3.1), ('3.10', 3.1), (['3.10'], 3.1),
    ('x', None), ('', None), (None, None), (NAN, None),
]  # fmt: skip


def is_match(one, other):
    (key, number), (other_key, other_number) = KEYS[one], KEYS[other]
    if isinstance(key, str) and isinstance(other_key, str):
        return key == other_key != ''
    return number is not None and number == other_number


def random_job(dice, kind, late='0s'):
    """An outer join, or a left one with `latest`, and its results."""
    mains, others = ([(2 * n + odd, dice.randrange(len(KEYS))) for n in range(25)] for odd in (1, 0))
    options = {**KINDS[kind], **({'after': '1h'} if kind == 'interval' else {})}
    script = f"""import decimal, rainstorm
main, other = (rainstorm.jsonl(name).timed('at', {late!r}, time_format='%s') for name in ('main', 'other'))
def key(record):
    key = decimal.Decimal(record['k'][0]) if isinstance(record['k'], list) else record['k']
    return {dice.choice(('key', '(key, 5)'))}
@main.join(other, key=key, **{options})
def pair(a{'' if kind == 'latest' else '=None'}, b=None):
    return [a and a['at'], b and b['at']]
main.to('out')"""
    files = {
        name: ''.join(json.dumps({'at': at, 'k': KEYS[key][0]}) + '\n' for at, key in records)
        for name, records in (('main', mains), ('other', others))
    }
    pairs = []
    for at, key in mains:
        found = [time for time, own in others if is_match(key, own) and (kind != 'latest' or time < at)]
        pairs += [(at, time) for time in (found[-1:] if kind == 'latest' else found) or [None]]
    if kind != 'latest':
        pairs += [(None, time) for time, _ in others if all(time != one for _, one in pairs)]
    return SimpleNamespace(script=script, files=files, pairs=Counter(pairs))


def started_by_an_earlier_release():
    open_part, by_key = part_setup.open_part, {'joinsByKey': True}
    return mock.patch.object(part_setup, 'open_part', lambda g, head, *rest: open_part(g, head | by_key, *rest))


def pairs_of(engine):
    return Counter(map(tuple, engine.sinks['out']))


class Tasks(unittest.TestCase):
    def test_results_do_not_depend_on_tasks_crashes_or_moved_keys(self):
        events = Counter()
        for seed in range(scaled(4, 16)):
            dice = random.Random(seed)
            job = random_job(dice, list(KINDS)[seed % 4])
            engine = run_job(job.script, job.files, dice.choice((1, 3, 3, 3)), dice, (None, 1))
            self.assertEqual(pairs_of(engine), job.pairs, seed)
            events += engine.events
        self.assertGreater(min(events['crash'], events['moved state']), 0)

    def test_a_savepoint_distributes_keys_by_group(self):
        for seed in range(scaled(4, 8)):
            dice = random.Random(seed)
            late = '0s' if seed % 3 == 2 else None  # without it, the savepoint has input that is being sorted
            job = random_job(dice, list(KINDS)[seed % 4], late=late)
            with small_limits(dice):
                old, new = (SavepointEngine(job.script, job.files, tasks, dice) for tasks in (dice.choice((1, 2)), 3))
                old.run(dice.choice((5, 15)))
                old.drain()
                new.restore(old, 1)
                new.run()
            self.assertEqual(pairs_of(new), job.pairs, seed)


class EarlierRelease(unittest.TestCase):
    def test_a_job_with_several_tasks_fails_at_a_key_whose_matches_are_in_another_task(self):
        dice = random.Random(0)
        job = random_job(dice, 'interval')
        with started_by_an_earlier_release():
            self.assertEqual(pairs_of(run_job(job.script, job.files, 1, dice)), job.pairs)
            with self.assertRaisesRegex(UnsupportedError, 'cannot match the key .*--restart.*savepoint'):
                run_job(job.script, job.files, 3, dice)

    def test_a_savepoint_of_such_a_job_widens_its_groups(self):
        dice = random.Random(1)
        job = random_job(dice, 'latest')
        job.files = {
            'other': '{"at": 0, "k": "3.1"}\n{"at": 1, "k": "3.10"}\n{"at": 9, "k": 0}\n',
            'main': '{"at": 2, "k": 0}\n{"at": 3, "k": 3.1}\n{"at": 4, "k": "3.1"}\n{"at": 5, "k": "3.10"}\n',
        }
        ungrouped = mock.patch.object(Grouping, 'groups', lambda _, keys: keys)  # as that release stored them
        with started_by_an_earlier_release(), ungrouped, small_limits(dice):
            old = SavepointEngine(job.script, job.files, 2, dice)
            task, number = old.feeds['main']
            later = [task.channels[number].pop() for _ in range(4)][::-1]
            while ready := [(one, side) for one in old.tasks for side in one.live if one.channels[side]]:
                ready[0][0].step(ready[0][1])
            task.channels[number] += later
        with small_limits(dice):
            new = SavepointEngine(job.script, job.files, 3, dice)
            new.restore(old, 1)
            new.run()
        self.assertEqual(new.sinks['out'], [[2, None], [3, 1], [4, 0], [5, 1]])


if __name__ == '__main__':
    unittest.main()
