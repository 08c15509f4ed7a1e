"""The results of a batch step have the event times of their records, whatever the function does to the list."""

import asyncio
import contextlib
import io
import json
import random
import unittest
from unittest import mock

import rainstorm
from harness import Pipeline, opens_many_workers
from rainstorm import _warnings, agg
from rainstorm._batch import lines_in
from rainstorm.runtime.attribution import FIRST_CALLS
from rainstorm.runtime.context import UnsupportedError

START = 1_800_000_000
# Each maps one reading to its results.
FUNCTIONS = {
    'the record': lambda one: [one],
    'some records': lambda one: [one] * (one['n'] % 3 > 0),
    'a copy': lambda one: [{**one, 'more': 1}],
    'some copies': lambda one: [{**one}] * (one['n'] % 3 > 0),
    'several copies': lambda one: [{**one, 'copy': copy} for copy in range(one['n'] % 3)],
    'the time as text': lambda one: [{'at': str(one['at']), 'n': one['n']}],
    'no time': lambda one: [{'n': one['n']}],
    'a rounded time': lambda one: [{**one, 'at': one['at'] // 20 * 20}],
    'a shifted time': lambda one: [{**one, 'at': one['at'] + 10}] * (one['n'] % 2),
    'a time that changes later': lambda one: [{**one, 'at': one['at'] - 15 * (one['n'] > 50)}],
    'a filter that begins later': lambda one: [{'at': one['at'], 'n': -one['n']}] * (one['n'] % 40 < 35),
    'an extra result with a later time': lambda one: [
        {'at': at, 'n': -one['n']} for at in (one['at'], one['at'] + 20)[: 1 + (one['n'] == 30)]
    ],
    'records, and later new values': lambda one: [one if one['n'] < 50 else {'n': one['n']}],
}
KEEP_LARGE_CALLS = list(FUNCTIONS)[:6]


def readings(count, per_second=1):
    return [{'at': START + n // per_second, 'n': n} for n in range(count)]


def windows(add_step, records, time='at', piece=1000):
    stream = rainstorm.jsonl().timed(time)
    add_step(stream)
    stream.aggregate({'all': agg.collect('n')}, every='10s')
    failures = []
    pipeline, results = Pipeline(stream, failures.append), []
    for start in range(0, len(records), piece):
        results += pipeline.take(lines_in(''.join(json.dumps(one) + '\n' for one in records[start : start + piece])))
    assert not failures, failures[0].error
    return [(result['start'], result['all']) for result in results + pipeline.finish()]


def one_by_one(each):
    def results(record):
        yield from each(record)

    return lambda stream: stream.transform(results)


def batched(each, sizes, is_shuffled=True, is_async=False, **options):
    def results(batch):
        sizes.append(len(batch))
        if is_shuffled:
            random.Random(len(batch)).shuffle(batch)
        return [result for record in batch for result in each(record)]

    async def later(batch):
        await asyncio.sleep(0)
        return results(batch)

    return lambda stream: stream.batch(**options)(later if is_async else results)


def unordered(found):
    return [(start, sorted(values)) for start, values in found]


@opens_many_workers
class BatchTimes(unittest.TestCase):
    def setUp(self):
        self.stderr = io.StringIO()
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(contextlib.redirect_stderr(self.stderr))
        stack.enter_context(mock.patch.object(_warnings, '_reported', set()))

    def test_windows_equal_those_of_a_transform(self):
        kinds = {}, {'size': 7}, {'is_async': True, 'concurrency': 3}, {'concurrency': 2, 'size': 30}
        for name, each in FUNCTIONS.items():
            for per_second in (1, 3):
                records = readings(120, per_second)
                expected = windows(one_by_one(each), records)
                for options in kinds:
                    with self.subTest(name, per_second=per_second, **options):
                        self.assertEqual(windows(batched(each, [], False, **options), records, piece=50), expected)
                        self.assertEqual(unordered(windows(batched(each, [], **options), records)), unordered(expected))

    def test_results_that_show_their_time_get_large_calls_and_no_record_is_repeated(self):
        for name in KEEP_LARGE_CALLS:
            for time in 'at', lambda one: one['at']:
                with self.subTest(name, time=time):
                    sizes = []
                    windows(batched(FUNCTIONS[name], sizes), readings(300), time)
                    self.assertEqual(sizes, [1] * FIRST_CALLS + [300 - FIRST_CALLS])
        self.assertEqual(self.stderr.getvalue(), '')

    def test_ties_keep_the_order_of_their_records(self):
        for name in 'some records', 'a copy', 'several copies':
            for piece in 10, 1000:
                with self.subTest(name, piece=piece):
                    each, records = FUNCTIONS[name], readings(120, 4)
                    found = windows(batched(each, []), records, piece=piece)
                    self.assertEqual(found, windows(one_by_one(each), records))

    def test_other_results_get_one_call_for_each_time_and_one_warning(self):
        sizes = []
        windows(batched(FUNCTIONS['no time'], sizes), readings(600, 2))
        self.assertEqual(sizes, [2] * 300)
        (warning,) = self.stderr.getvalue().splitlines()
        self.assertIn("return the records themselves, keep 'at' in each result", warning)

    def test_an_earlier_step_may_change_the_time_field(self):
        def steps(stream):
            stream.transform(lambda one: {**one, 'at': 2 * START + 99 - one['at']})
            batched(FUNCTIONS['a copy'], [])(stream)

        self.assertEqual(windows(steps, readings(100)), windows(lambda stream: None, readings(100)))

    def test_merged_records_do_not_move_to_another_window(self):
        def total(batch):
            return [{'at': max(one['at'] for one in batch), 'n': sum(one['n'] for one in batch)}]

        records = readings(40)
        self.assertEqual(windows(lambda stream: stream.batch(total), records), windows(lambda stream: None, records))

    def test_one_object_that_stands_for_several_records_keeps_each_time(self):
        shared = [{'n': 0}, {'n': 1}]

        def steps(stream):
            stream.transform(lambda one: shared[one['n'] % 2])
            stream.batch(lambda batch: batch[::-1])

        self.assertEqual([values for _, values in windows(steps, readings(30))], [[0, 1] * 5] * 3)

    def test_the_results_of_windows_keep_their_times(self):
        def steps(stream):
            stream.aggregate({'n': agg.sum('n')}, every='2s')
            batched(FUNCTIONS['a copy'], [])(stream)

        sums = [value for _, values in windows(steps, readings(60)) for value in values]
        self.assertEqual(sums, list(range(1, 120, 4)))

    def test_a_discarded_call_leaves_no_trace_in_variables(self):
        seen = set()

        def first_of_each(batch):
            new = [one for one in batch if one['n'] % 25 not in seen and not seen.add(one['n'] % 25)]
            return [{'at': one['at'], 'n': -one['n']} for one in new]

        found = windows(lambda stream: stream.batch(first_of_each), readings(40))
        self.assertEqual([value for _, values in found for value in values], [-n for n in range(25)])

    def test_a_call_that_cannot_be_repeated_fails_the_run_with_the_remedy(self):
        each = FUNCTIONS['records, and later new values']
        for options in {}, {'concurrency': 1}:
            with self.subTest(**options), self.assertRaisesRegex(UnsupportedError, 'return the records themselves'):
                windows(batched(each, mock.Mock(), stateful=True, **options), readings(100))

    def test_a_stream_whose_times_are_not_needed_is_not_split(self):
        stream = rainstorm.jsonl().timed('at')
        stream.batch(lambda batch: [len(batch)])
        self.assertEqual(stream.test(*readings(20)), [20])

    def test_a_later_failure_names_a_line_only_if_it_is_certain(self):
        for options in {}, {'concurrency': 2}:
            for copy, line in (lambda one: one, 1), (dict, None):
                with self.subTest(line=line, **options):
                    stream, failures = rainstorm.jsonl(), []
                    stream.batch(**options)(lambda batch, copy=copy: list(map(copy, batch[::-1])))
                    stream.transform(lambda one: 1 / one['n'])
                    Pipeline(stream, failures.append).take(lines_in('{"n": 1}\n{"n": 0}\n{"n": 2}\n{"n": 3}\n'))
                    self.assertEqual([failure.line for failure in failures], [line])


if __name__ == '__main__':
    unittest.main()
