"""timed() with a history counts each record once, in Python and in SQL, however the two inputs interleave."""

import json
import tempfile
import unittest
from collections import Counter
from random import Random
from unittest import mock

import rainstorm
from local_process import LocalProcess
from rainstorm.runtime import history_clock
from rainstorm.runtime.context import UnsupportedError
from rainstorm.state import cold_queue, disk, history_buffer, queue_table
from soak import scaled
from timed_job import DAY, YEAR, TimedJob, seconds_of, text_of

HISTORY = "late := '10s', history := 'history.jsonl', key := ID"
WINDOWS = 'SELECT window_start AS start, count(*) AS n FROM tumble({}, ts, INTERVAL 1 MINUTE) GROUP BY 1'


def python(steps='', options=''):
    timed = f"timed('ts', late='10s', history='old/', key='id'{options})"
    return f"import rainstorm\nrainstorm.jsonl('in/*', follow=True, name='live').{timed}{steps}.to('out')"


def sql(query):
    options = "types={'ts': 'TIMESTAMPTZ', 'id': 'INT'}, t=rainstorm.jsonl('in/*', follow=True, name='live')"
    return f"import rainstorm\nrainstorm.sql({query!r}, {options}).to('out')"


COUNTS = {
    'python': python(".aggregate({'n': rainstorm.agg.count()}, every='1min')"),
    'sql': sql(WINDOWS.format(f"timed(t, 'ts', {HISTORY})")),
    'view': sql('WITH v AS (SELECT ts FROM t WHERE id >= 0) ' + WINDOWS.format(f"timed(v, 'ts', {HISTORY})")),
}


def event(number, time):
    return {'id': number, 'ts': text_of(time)}


class HistoryJob(TimedJob):
    """Input 1 is the history."""

    def __init__(self, script):
        self._script = script
        super().__init__(script)
        self.wall = DAY

    def _open(self, script, has_splits, opened):
        self.restart()

    def restart(self):
        self._process = process = LocalProcess(self._script)
        process.has_batch = lambda *_: False
        plan = {'parallel': False, 'splitSources': ['live']}
        [part] = process.ask({'kind': 'plan', **plan})[0][0]['parts']
        opening = {
            'part': {**part, 'plan': plan},
            'inputs': [{'source': name, 'name': name} for name in ('live', 'history')],
            'spill': {'memory': 1 << 40, 'folder': tempfile.gettempdir()},
        }
        process.ask({'kind': 'open', 'followed': ['live'], 'dataFormat': 4, 'state': True, **opening})
        for piece in self.state:
            process.ask({'kind': 'restore'}, piece)
        process.worker.finish_restore()
        self.mark(restored=True)

    @property
    def answer(self):
        return self._process.answers[-1][0]

    def mark(self, **head):
        self._take({'kind': 'batch', 'records': 1, 'marker': True, **head}, b'\n')

    def send_history(self, *records):
        data = ''.join(f'{json.dumps(record)}\n' for record in records).encode()
        self._take({'kind': 'batch', 'input': 1, 'records': len(records), 'receivedAt': self._now}, data)

    def end_history(self):
        self.mark(input=1, ended=True)

    def ids(self):
        while self.answer.get('postponed'):
            self.mark(restored=True)
        return [record['id'] for record in self.results]


def random_run(script, seed):
    """Each partition has lost its oldest events, and its newest are not in the history. Returns the job and all."""
    random = Random(seed)
    events = [event(number, number // 3 * 10 + random.choice((0, 0, 10))) for number in range(90)]
    events[45] = event(45, YEAR)
    job = HistoryJob(script)
    job.notify(opened=['a', 'b'])
    unsent = {'history': []}
    for name, own in (('a', events[::2]), ('b', events[1::2])):
        unsent[name] = own[random.randrange(10, 20) :]
        unsent['history'] += own[: random.randrange(25, 40)]
    random.shuffle(unsent['history'])
    while names := [name for name in unsent if unsent[name]]:
        name = random.choice(names)
        size = random.randrange(15, 30) if name == 'history' else random.randrange(4, 12)
        batch, unsent[name] = unsent[name][:size], unsent[name][size:]
        if name != 'history':
            job.send(name, *batch)
        else:
            job.send_history(*batch)
            if not unsent[name]:
                job.end_history()
        if random.random() < 0.25:
            job.restart()
    job.end()
    return job, events


class History(unittest.TestCase):
    def setUp(self):
        for patch in (
            mock.patch.object(history_clock, 'PORTION_ENTRIES', 11),
            mock.patch.object(queue_table, 'RUN_ENTRIES', 20),
            mock.patch.object(cold_queue, 'BLOCK_ENTRIES', 4),
            mock.patch.multiple(disk, BLOCK_ENTRIES=4, BUCKETS=4),
        ):
            patch.start()
            self.addCleanup(patch.stop)

    def check_windows(self, script, seed):
        job, events = random_run(script, seed)
        expected = Counter(seconds_of(record['ts']) // 60 * 60 for record in events)
        found = sorted((seconds_of(window['start']), window['n']) for window in job.results)
        self.assertEqual((found, sum(job.late.values()), job.failed), (sorted(expected.items()), 0, []))

    def test_each_window_counts_each_event_once_across_restarts(self):
        for kind, script in COUNTS.items():
            for seed in range(scaled(2, 30)):
                with self.subTest(kind, seed=seed):
                    self.check_windows(script, seed)

    def test_planted_bug_without_claims_no_overlap_is_found(self):
        with mock.patch.object(history_buffer.HistoryBuffer, 'claim'), self.assertRaises(UnsupportedError):
            self.check_windows(COUNTS['python'], 0)

    def test_python_steps_get_all_records_in_time_order(self):
        for seed in range(scaled(20, 500)):
            job, events = random_run(python(), seed)
            self.assertEqual([record['ts'] for record in job.results], sorted(record['ts'] for record in events))
            self.assertEqual(sorted(job.ids()), list(range(len(events))))

    def test_the_history_waits_on_disk_with_the_source_paused_and_leaves_in_portions(self):
        job = HistoryJob(python())
        job.send_history(*(event(number, number) for number in reversed(range(50))))
        [clock] = job._process.worker.built.histories
        self.assertEqual((job.answer['paused'], clock.state.tables['history'].data), ([0], {}))
        job.end_history()
        job.send('a', event(49, 49), event(50, 100))
        self.assertEqual((len(job.results), job.answer.get('paused')), (11, None))
        self.assertEqual(job.ids(), list(range(50)))

    def test_a_query_gets_the_rows_of_the_source_without_waiting_for_the_watermark(self):
        job = HistoryJob(sql(f"SELECT id FROM timed(t, 'ts', {HISTORY})"))
        job.send_history(event(2, 100), event(1, 0))
        job.end_history()
        job.send('a', event(2, 100), event(3, 101))
        self.assertEqual(sorted(job.ids()), [1, 2, 3])

    def test_a_record_that_is_late_in_the_source_counts_from_the_history(self):
        job = HistoryJob(python())
        job.send('a', event(2, 50), event(1, 0), event(3, 100))
        job.send_history(event(1, 0), event(2, 50))
        job.end_history()
        self.assertEqual((job.ids(), sum(job.late.values())), ([1, 2], 1))

    def test_with_skip_idle_an_empty_source_does_not_hold_the_history(self):
        job = HistoryJob(python(options=", skip_idle='30s'"))
        job.notify(opened=['a'], drained=['a'])
        job.send_history(event(1, 0), event(2, 100), event(3, YEAR))
        job.end_history()
        self.assertEqual(job.ids(), [])
        job.wall += 30
        job.notify()
        self.assertEqual(job.ids(), [1])

    def test_a_history_without_an_overlap_fails_before_its_first_result_unless_the_key_is_empty(self):
        def after_a_gap(script):
            job = HistoryJob(script)
            job.send_history(*(event(number, number) for number in range(30)))
            job.end_history()
            job.send('a', event(30, 100))
            return job

        for script in python(), sql(f"SELECT id FROM timed(t, 'ts', {HISTORY})"):
            job = after_a_gap(script.replace("key='id'", 'key=[]').replace('key := ID', 'key := []'))
            job.end()
            self.assertEqual(sorted(job.ids()), list(range(31)))
        with self.assertRaisesRegex(UnsupportedError, r'ends at 2026-03-01T10:00:29Z.* write key=\[\]'):
            after_a_gap(python())

    def test_a_history_whose_keys_match_none_of_the_source_fails(self):
        job = HistoryJob(python())
        job.send_history(event(1, 0))
        job.end_history()
        with self.assertRaisesRegex(UnsupportedError, 'found no record of its source in the history'):
            job.send('a', event('one', 0), event(3, 100))

    def test_an_archived_record_that_may_be_one_of_the_source_without_a_key_is_a_dead_letter(self):
        job = HistoryJob(python())
        job.send_history(event(None, 0), event(None, 1), event(2, 2))
        job.end_history()
        job.send('a', event(None, 1), event(2, 2), event(3, 100))
        self.assertEqual(job.ids(), [None, None, 2])
        self.assertEqual([json.loads(letter['value']) for letter in job.failed], [event(None, 1)])

    def test_without_late_a_late_record_of_the_source_is_a_dead_letter_because_the_history_may_have_it(self):
        for script in COUNTS['python'].replace("late='10s', ", ''), COUNTS['sql'].replace("late := '10s', ", ''):
            job = HistoryJob(script)
            job.send_history(event(1, 0), event(2, 5))
            job.end_history()
            job.send('a', event(2, 5), event(3, 10))
            job.send('a', event(1, 0))
            job.end()
            self.assertEqual(([window['n'] for window in job.results], len(job.failed)), ([3], 1))

    def test_a_stream_can_be_its_own_history_or_that_of_another(self):
        records = [event(2, 100), event(1, 0)]
        self.assertEqual(rainstorm.jsonl().timed('ts', history=True).test(*records), records[::-1])
        both = rainstorm.jsonl(name='live').timed('ts', history=rainstorm.jsonl('old/', name='old'), key='id')
        self.assertEqual(both.test(live=records[:1], old=records), records[::-1])
        self.assertEqual(both.test(live=records[:1], old=records, until=text_of(50)), records[1:])

    def test_mistakes_are_refused_with_a_remedy(self):
        timed = "import rainstorm\nrainstorm.jsonl('in/*', follow=True).timed({}).to('out')".format
        for script, message in (
            (timed("'ts', history='old/'"), 'history and key= need each other'),
            (timed("'ts', history=True"), 'is followed, so it would never end'),
            (timed("'ts', history='./out/', key='id'"), 'into the same archive again'),
            (timed("'ts', history='out/*/*.parquet', key='id'"), 'run the new metric as a second job'),
            (timed("rainstorm.ARRIVAL, history='old/', key='id'"), 'has no arrival times'),
            (timed("'ts', history=rainstorm.csv('old/'), key='id'"), 'read both in the same way'),
            (sql("FROM timed(t, 'ts', history := 'old/')"), 'needs a key'),
            (sql("FROM timed(t, 'ts', key := id)"), 'applies only to a history'),
            (sql("FROM timed(t, 'ts', history := 1)"), 'must be a path'),
            (sql("FROM timed(t, 'ts', history := 'old/', key := a.b)"), 'must be a column'),
            (sql("FROM timed(t, 'ts', history := true)"), 'is followed, so it would never end'),
            (sql("FROM t, timed(source('a.jsonl', key := 'id'), 'ts', history := true)"), 'has rows that change'),
        ):
            with self.subTest(script), self.assertRaisesRegex(ValueError, message):
                LocalProcess(script)


if __name__ == '__main__':
    unittest.main()
