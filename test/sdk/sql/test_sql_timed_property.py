"""timed() over a view of a topic closes the windows of a plain model, with idle partitions, changes and kills."""

import unittest
from dataclasses import replace
from unittest import mock

from rainstorm.runtime.query import table_clock
from rainstorm.sql.compile import timed_tables
from rainstorm.sql.run import late_rows, view, view_input
from soak import scaled
from sql_model.topic_trial import TopicTrial

FRAMES = 30
TIMES, FIND_LATE = timed_tables._times, late_rows.find_late


def without_filters(steps, *others):
    return TIMES(tuple(replace(one, condition=None) for one in steps), *others)


def dropping_changes(database, batch, spec, *others):
    return FIND_LATE(database, batch, replace(spec, keeps_late=False), *others)


def without_split(clock, split_id, give):
    give()


ALWAYS = property(lambda _: True, lambda *_: None)
BUGS = {
    'a filtered row moves the watermark': (timed_tables, '_times', without_filters, {}),
    'a filtered row keeps its partition active': (late_rows.Split, 'has_times', ALWAYS, {}),
    'an update is judged by the time of its row': (view_input, 'find_late', dropping_changes, {'is_changing': True}),
    'an ignored change is not counted': (view.View, 'take_late_changes', lambda _: 0, {'is_changing': True}),
    'the first rows belong to no split': (table_clock.QueryClock, 'absorb_held', without_split, {'is_declared': False}),
}


class TimedTopics(unittest.TestCase):
    def test_windows_equal_those_of_the_model(self):
        for seed in range(scaled(3, 12)):
            options = {'is_changing': seed % 2 == 1, 'is_declared': seed % 3 != 1, 'tasks': 1 + (seed % 3 == 2)}
            with self.subTest(seed=seed, **options):
                self.assertGreater(TopicTrial(seed, **options).run(FRAMES).events['window'], 0)

    def test_the_state_stays_level_while_a_partition_is_silent(self):
        trial = TopicTrial(0, is_changing=False).run(scaled(5, 10) * FRAMES)
        self.assertTrue(trial.events['kill'] and trial.events['late'], trial.events)
        self.assertLessEqual(max(trial.sizes[-FRAMES:]), 2 * max(trial.sizes[:FRAMES]))

    def test_planted_bugs_are_found(self):
        for name, (owner, member, bug, options) in BUGS.items():
            with self.subTest(name), mock.patch.object(owner, member, bug), self.assertRaises(AssertionError):
                for seed in range(12):
                    TopicTrial(seed, **{'is_changing': False, **options}).run(FRAMES)


if __name__ == '__main__':
    unittest.main()
