"""Each file keeps its own watermark, whatever steps lie between its source and the step that assigns event times."""

import io
import json
import os
import random
import tempfile
import unittest
from collections import Counter
from contextlib import redirect_stderr
from pathlib import Path
from unittest import mock

import fake_engine
import fake_spark
from local_process import LocalProcess
from rainstorm.hosts.collecting import collect
from rainstorm.runtime import clock
from rainstorm.runtime.context import UnsupportedError
from soak import scaled

HEAD = """
import rainstorm
from rainstorm import agg
scans = rainstorm.jsonl('scans-*', name='scans')
depots = rainstorm.jsonl('depots')
def located(scan, depot=None):
    return {**scan, 'known': depot is not None}
def either(scan=None, depot=None):
    return scan or depot
def numbered(scan, seen=0):
    yield {**scan, 'id': f"{scan['id']} as number {seen}"}
    return seen + 1
def last(scan, before=None):
    return dict(scan)
def unchanged(scans):
    return scans
async def fetch(scan):
    return scan
def with_outlier(scan):
    yield {'t': 1000}
    yield scan
def is_odd(scan):
    return scan['t'] % 2
"""
LOOKUP = "scans.join(depots, key='depot')(located)"
UNWRAP = "transform(lambda one: one['last'])"
STEPS = {
    'lookup': LOOKUP,
    'two lookups': f"{LOOKUP}; scans.join(rainstorm.jsonl('depots2'), key='depot', name='again')(located)",
    'unique': "scans.unique('id')",
    'process': "scans.process(numbered, key='depot')",
    'running aggregate': f"scans.aggregate(last, key='depot', emit='each'); scans.{UNWRAP}",
    'lookup, async and batch': f'{LOOKUP}; scans.transform(fetch); scans.batch(unchanged)',
    'rate limit': 'scans.transform(fetch, rate=1e6)',
    'branches': (
        'odd = scans.branch(); odd.filter(is_odd); scans.filter(lambda one: not is_odd(one)); '
        'scans = rainstorm.union(odd, scans)'
    ),
    'union, then unique': "scans = rainstorm.union(scans, depots); scans.unique('id')",
    'shared union': (
        'scans = rainstorm.union(scans, depots); other = scans.branch(); other.filter(lambda one: False); '
        "other.to('nothing')"
    ),
    'late records': (
        "scans.transform(with_outlier); scans.timed(lambda one: one['t'], time_format='%s', late='0s', name='first'); "
        "late = scans.late(); scans.filter(lambda one: False); scans.to('nothing'); scans = late"
    ),
    'outer lookup': "scans.join(depots, key='depot')(either)",
    'union with totals': f"depots.aggregate(last, key='id'); depots.{UNWRAP}; scans = rainstorm.union(scans, depots)",
}
TIMED = (
    "scans.timed('t', time_format='%s', late='0s'); scans.transform(lambda one: [one['t'], one['id']]); scans.to('out')"
)
IDLE = TIMED.replace('time_format', "idle='1min', time_format")
WINDOWS = "scans.aggregate({'n': agg.count()}, time='t', time_format='%s', every='10s', late='0s'); scans.to('out')"

# Three files cover the same time, each in order, except for one record that is late in its own file.
SCANS = [[{'id': f'{f}.{t}', 't': t, 'depot': 'abc'[t % 3]} for t in range(f, 60, 3 + f)] for f in range(3)]
STRAGGLERS = [{'id': f'straggler {t}', 't': t, 'depot': 'a'} for t in (4, 5)]
DEPOTS = [{'id': 'depot a', 't': 7, 'depot': 'a'}, {'id': 'depot z', 't': 8, 'depot': 'z'}]


def text_of(records):
    return ''.join(json.dumps(record) + '\n' for record in records)


FILES = {
    'scans-0': text_of(SCANS[0]),
    'scans-1': text_of(SCANS[1] + STRAGGLERS),
    'scans-2': text_of(SCANS[2]),
    'depots': text_of(DEPOTS),
    'depots2': text_of(DEPOTS),
}


def expected_times(name):
    added = [7, 8] if 'union' in name else [8] if name == 'outer lookup' else []
    return sorted([scan['t'] for scans in SCANS for scan in scans] + added)


def plain(script, files=FILES):
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).write_text(text)
        before = os.getcwd()
        os.chdir(folder)
        try:
            return json.loads(json.dumps(collect(fake_spark.graph_of(script), [])))
        finally:
            os.chdir(before)


def feed(process, split, records, **notice):
    """The results of one batch from input 0, or of a marker if there are no records."""
    head = {'kind': 'batch', 'records': len(records) or 1, 'marker': not records, 'notice': {**split, **notice}}
    return results_of(process.ask(head, text_of(records).encode() or b'\n'))


def results_of(answers):
    return [json.loads(line) for _, data in answers for line in data.splitlines()]


def opened(script, sources, **plan):
    process = LocalProcess(HEAD + script)
    (part,) = process.stream['plan']
    inputs = [{'source': name, 'name': name, 'records': {'format': 'lines'}} for name in sources]
    part = {**part, 'plan': {'parallel': False, 'splitSources': [], **plan}}
    process.ask({'kind': 'open', 'part': part, 'inputs': inputs, 'unbounded': ['scans']})
    return process


class Quiet(unittest.TestCase):
    def setUp(self):
        quiet = redirect_stderr(io.StringIO())
        quiet.__enter__()
        self.addCleanup(quiet.__exit__, None, None, None)


class EveryHost(Quiet):
    def check(self, script, results):
        for seed, tasks in enumerate((1, 3) * scaled(1, 11)):
            ran = fake_engine.run_job(script, FILES, tasks, random.Random(seed))
            self.assertEqual(ran.sinks['out'], results, f'seed {seed}')
        ran = fake_spark.run_job(script, {name: text.encode() for name, text in FILES.items()}, random.Random(1), 4)
        self.assertCountEqual(ran.sinks['out'], results)

    def test_timed_rejects_only_what_is_late_in_its_own_file(self):
        for name, steps in STEPS.items():
            with self.subTest(name):
                script = f'{HEAD}{steps}\n{TIMED}'
                results = plain(script)
                times = expected_times(name)
                if name == 'branches':  # no odd time precedes this straggler in its file and branch
                    self.assertEqual([one for one in results if 'straggler' in one[1]], [[4, 'straggler 4']])
                    times = sorted([*times, 4])
                self.assertEqual([time for time, _ in results], times)
                self.check(script, results)

    def test_windows_with_their_own_time_do_the_same(self):
        for name, steps in STEPS.items():
            with self.subTest(name):
                script = f'{HEAD}{steps}\n{WINDOWS}'
                results = plain(script)
                counts = Counter(time // 10 for time in expected_times(name) + [4] * (name == 'branches'))
                self.assertEqual([window['n'] for window in results], list(counts.values()))
                self.check(script, results)

    def test_a_step_with_state_still_sees_one_file_after_the_other(self):
        results = plain(f"{HEAD}{STEPS['process']}\n{TIMED}")
        self.assertIn([0, '0.0 as number 0'], results)
        self.assertIn([9, f'1.9 as number {len(SCANS[0])}'], results)


class LongFilesInOrder(Quiet):
    SCRIPT = f"{HEAD}{STEPS['unique']}\n{TIMED}"

    def run_files(self, *ranges):
        files = {f'scans-{f}': text_of({'id': f'{f}.{t}', 't': t} for t in own) for f, own in enumerate(ranges)}
        with mock.patch.object(clock, 'WAITING_RECORDS', 1200):
            return plain(self.SCRIPT, files)

    def test_files_may_overlap_by_as_many_records_as_are_kept(self):
        ranges = range(4000), range(3500, 8000), range(7900, 8100)
        times = [time for time, _ in self.run_files(*ranges)]
        self.assertEqual(times, sorted(time for own in ranges for time in own))

    def test_a_longer_overlap_fails_the_job_instead_of_dropping_records(self):
        with self.assertRaisesRegex(UnsupportedError, r'call timed\(\) directly on each source'):
            self.run_files(range(4000), range(10))


class FollowedFiles(Quiet):
    SCRIPT = f"{LOOKUP}\n{IDLE}"

    def test_notices_wait_for_the_table_like_the_records_before_them(self):
        process = opened(self.SCRIPT, ['scans', 'depots'], perFile=True)
        a, b, c = ({'split': name, 'now': 100_000} for name in 'abc')
        feed(process, a, SCANS[0][-2:], opened=['a', 'b', 'c'])
        feed(process, b, SCANS[1][:2])
        feed(process, c, SCANS[2][:1])
        self.assertEqual(feed(process, {'now': 100_000}, [], drained=['a', 'b'], ended=['c']), [])
        ended = process.ask({'kind': 'batch', 'input': 1, 'records': 1, 'marker': True, 'ended': True}, b'\n')
        self.assertEqual(results_of(ended), [[1, '1.1'], [2, '2.2'], [5, '1.5']])
        self.assertEqual(feed(process, {'now': 159_000}, []), [])
        self.assertEqual(feed(process, {'now': 160_000}, []), [[54, '0.54'], [57, '0.57']])

    def test_records_that_arrive_in_one_millisecond_keep_the_order_of_reading(self):
        process = opened(TIMED.replace("'t', time_format='%s'", 'rainstorm.ARRIVAL'), ['scans'])
        results = feed(process, {'split': 'b', 'now': 100_000}, SCANS[1][:1], opened=['a', 'b'])
        results += feed(process, {'split': 'a', 'now': 100_000}, SCANS[0][-1:], drained=['a', 'b'])
        results += feed(process, {'now': 101_000}, [])
        self.assertEqual(results, [[1, '1.1'], [57, '0.57']])

    def test_silence_counts_only_until_the_source_last_checked(self):
        process = opened(IDLE, ['scans'])
        feed(process, {'split': 'a', 'now': 100_000}, SCANS[0][-1:], opened=['a', 'b'], drained=['a', 'b'])
        self.assertEqual(feed(process, {'now': 200_000, 'checkedAt': 159_000}, []), [])
        self.assertEqual(feed(process, {'now': 201_000, 'checkedAt': 160_000}, []), [[57, '0.57']])

    def test_the_ticks_of_one_source_do_not_make_another_idle(self):
        process = opened(f'scans = rainstorm.union(scans, depots)\n{IDLE}', ['scans', 'depots'], perFile=True)

        def tick_depots(**notice):
            head = {'kind': 'batch', 'input': 1, 'records': 1, 'marker': True, 'notice': notice}
            return results_of(process.ask(head, b'\n'))

        tick_depots(now=100_000, opened=['d'], drained=['d'])
        feed(process, {'split': 'a', 'now': 100_000}, SCANS[0][-1:], opened=['a'], drained=['a'])
        self.assertEqual(feed(process, {'now': 200_000}, []), [])
        self.assertEqual(tick_depots(now=200_000), [[57, '0.57']])

    def test_a_job_that_was_stored_without_the_rule_keeps_its_plan(self):
        process = LocalProcess(f'{HEAD}{LOOKUP}\n{TIMED}')
        scans = next(source for source in process.stream['sources'] if source['name'] == 'scans')
        self.assertEqual((scans['splits'], scans['direct']['splits']), ('always', None))
        for rule, names in (({}, ['read-scans', 'read-depots', 'located', 'timed']), ({'perFile': True}, None)):
            ((answer, _),) = process.ask({'kind': 'plan', 'parallel': True, 'splitSources': ['scans'], **rule})
            self.assertEqual([part['name'] for part in answer['parts']], names or ['read-scans'])


class Tables(Quiet):
    ROWS = ([{'id': 'c', 't': 25}, {'id': 'a', 't': 3}], [{'id': 'd', 't': 31}, {'id': 'b', 't': 14}])

    def snapshot(self, last_step):
        process = opened(last_step, ['scans'], perFile=True)
        for rows in self.ROWS:
            self.assertEqual(feed(process, {'split': 'table'}, rows, unordered=True), [])
        return process

    def test_no_row_of_a_snapshot_is_late_but_a_later_change_can_be(self):
        process = self.snapshot(TIMED)
        self.assertEqual(feed(process, {}, [], drained=['table']), [[3, 'a'], [14, 'b'], [25, 'c'], [31, 'd']])
        changes = [{'id': 'late', 't': 30}, {'id': 'e', 't': 32}]
        self.assertEqual(feed(process, {'split': 'table'}, changes), [[32, 'e']])

    def test_the_rows_of_a_large_snapshot_leave_in_several_commits(self):
        process = self.snapshot(TIMED)
        shares = [feed(process, {'split': 'table'}, [], releases=left) for left in (4, 3, 2, 1)]
        self.assertEqual(shares, [[[3, 'a'], [14, 'b']], [[25, 'c']], [[31, 'd']], []])

    def test_windows_stay_open_until_the_snapshot_ends(self):
        for windows in (WINDOWS, WINDOWS.replace(", late='0s'", '')):
            process = self.snapshot(windows)
            closed = feed(process, {'split': 'table'}, [{'id': 'e', 't': 32}])
            self.assertEqual([window['n'] for window in closed], [1, 1, 1])
            self.assertEqual([window['n'] for window in results_of(process.ask({'kind': 'end'}))], [2])


if __name__ == '__main__':
    unittest.main()
