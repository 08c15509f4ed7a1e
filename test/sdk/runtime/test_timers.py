"""Timers at the end of a key's life, and timers that would never fire or never stop."""

import unittest
from unittest import mock

import rainstorm
from rainstorm._errors import UnsupportedError
from rainstorm.runtime import process

START = 1_800_000_000
CANCEL = rainstorm.timer(None)


def due(timer, count):
    yield timer.key, count
    return 0


def results_of(fn, *times, on_timer=due, **options):
    stream = rainstorm.jsonl().timed('at')
    stream.process(fn, key='key', on_timer=on_timer, **options)
    return stream.test(*({'key': 'a', 'at': START + at} for at in times))


class Timers(unittest.TestCase):
    def test_a_timer_at_the_ttl_fires_before_the_key_expires(self):
        def counted(record, count=0):
            yield rainstorm.timer('1min')
            return count + 1

        for second, counts in (59, [2]), (60, [1, 1]), (61, [1, 1]):
            self.assertEqual([count for _, count in results_of(counted, 0, second, ttl='1min')], counts)

    def test_a_timer_has_the_key_that_set_it_after_its_queue_is_rebuilt(self):
        def armed(record, count=0):
            yield rainstorm.timer('1min', name=record['name'])
            return count + 1

        setters = [(1, 'a'), (1.0, 'b'), (True, 'c'), (2.0, 'a'), (2, 'a'), ((3,), 'a'), ((3.0,), 'a')]
        replaced = [('busy', 'a')] * 1100  # so many stale entries cause a rebuild, as a restore does
        stream = rainstorm.jsonl().timed('at')
        stream.transform(lambda record: {**record, 'name': (setters + replaced)[record['n']][1]})
        stream.process(armed, key=lambda record: (setters + replaced)[record['n']][0], on_timer=due)
        with mock.patch.object(process, 'STALE_TIMERS', 1024):
            results = stream.test(*({'n': n, 'at': START} for n in range(len(setters + replaced))))
        self.assertEqual([repr(key) for key, _ in results], ['1', '1.0', 'True', '2', '(3.0,)', "'busy'"])

    def test_a_timer_that_is_not_yielded_ends_the_run_and_names_its_line(self):
        def arm():
            rainstorm.timer('1min')

        def discarded(record, count=0):
            rainstorm.timer('1min')
            yield record

        def assigned(record, count=0):
            timer = rainstorm.timer('1min')  # noqa: F841
            yield record

        def delegated(record, count=0):
            yield arm()

        def returned(record, count=0):
            return rainstorm.timer('1min')

        for fn, blamed, offset in (discarded, discarded, 1), (assigned, assigned, 1), (delegated, arm, 1):
            line = blamed.__code__.co_firstlineno + offset
            with self.assertRaisesRegex(UnsupportedError, f'line {line}: {blamed.__name__} creates a timer but'):
                results_of(fn, 0)
        with self.assertRaisesRegex(UnsupportedError, 'returned creates a timer but does not yield it'):
            results_of(returned, 0)

    def test_a_number_that_looks_like_a_delay_fails_its_record(self):
        def delayed(record, count=0):
            yield rainstorm.timer(3_600_000)
            return 1

        with self.assertRaisesRegex(ValueError, 'is a Unix time long past; for a delay, pass a duration'):
            results_of(delayed, 0)

    def test_a_timer_may_be_created_early_and_yielded_only_sometimes(self):
        def sometimes(record, count=0):
            timer = rainstorm.timer('1min')
            yield CANCEL if count else timer
            return count + 1

        self.assertEqual((len(results_of(sometimes, 0)), len(results_of(sometimes, 0, 1))), (1, 0))

    @mock.patch.object(process, 'STALLED_TIMERS_MAX', 50)
    def test_a_timer_may_set_itself_for_the_same_time_but_not_for_ever(self):
        def again(timer, count):
            if count:
                yield rainstorm.timer('0s')
            else:
                yield 'done'
            return count - 1

        def starting_at(first):
            def start(record, count=0):
                yield rainstorm.timer('1s' if record['at'] == START else None)
                return first

            return start

        self.assertEqual(results_of(starting_at(120), 0, 5, on_timer=again), ['done'])
        with self.assertRaisesRegex(UnsupportedError, r'line \d+: again has set a timer for .* cannot advance'):
            results_of(starting_at(-1), 0, 5, on_timer=again)


if __name__ == '__main__':
    unittest.main()
