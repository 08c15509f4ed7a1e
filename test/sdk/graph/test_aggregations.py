"""Built-in aggregations, calendar and count windows, and early results."""

import json
import random
import statistics
import unittest
from decimal import Decimal, localcontext
from unittest import mock

import rainstorm
from harness import Pipeline, graph_of
from rainstorm import agg
from rainstorm._batch import lines_in
from rainstorm.formats.decimal_check import DecimalCommaError
from rainstorm.state.codec import Codec
from soak import scaled


def of(aggregation, *values):
    return rainstorm.jsonl().aggregate({'x': aggregation}).test(*({'v': value} for value in values))[0].x


def piece(records):
    return lines_in(''.join(json.dumps(record) + '\n' for record in records))


class Values(unittest.TestCase):
    def test_the_median_equals_that_of_the_standard_library(self):
        dice = random.Random(1)
        self.assertIsNone(of(agg.median('v'), None, ''))
        for count in range(1, 12):
            values = [dice.randrange(-50, 500) / 4 for _ in range(count)]
            written = [dice.choice([value, str(value)]) for value in values]
            self.assertEqual(of(agg.median('v'), None, *written), statistics.median(values))

    def test_an_aggregation_given_as_an_option_is_refused(self):
        with self.assertRaisesRegex(TypeError, 'no option orders=.*go in a dictionary'):
            rainstorm.jsonl().aggregate(key='shop', orders=agg.count())

    def test_money_is_summed_exactly(self):
        with localcontext() as context:
            context.prec = 2
            self.assertEqual(of(agg.sum('v'), '0.1', 0.2, ' 1000 ', None, ''), 1000.3)
        self.assertIs(type(of(agg.sum('v'), '1', 2)), int)
        self.assertEqual(of(agg.sum('v'), '90071992547409930.01', '0.01'), Decimal('90071992547409930.02'))
        self.assertEqual([of(fn('v'), None) for fn in (agg.count, agg.sum, agg.mean, agg.max)], [0, 0, None, None])

    def test_numeric_text_is_compared_as_numbers_and_other_text_needs_a_function(self):
        self.assertEqual((of(agg.min('v'), '10', '9.5'), of(agg.max('v'), '10', '9.5')), (9.5, 10))
        self.assertEqual(of(agg.max('v'), '2026-01-02', '2025-12-31'), '2026-01-02')
        self.assertEqual(of(agg.min(lambda record: record['v']), 'pear', 'apple'), 'apple')
        for bad in 'n/a', 'nan':
            with self.assertRaises(ValueError):
                of(agg.max('v'), bad, '1')

    def test_text_that_a_number_would_change_is_kept(self):
        self.assertEqual(of(agg.collect('v'), '01234', '12', '1.50', 'x', ''), ['01234', 12, 1.5, 'x'])
        self.assertEqual(of(agg.distinct('v'), '007', '7', 7, 7.0), 2)

    def test_decimal_commas_fail_the_run(self):
        with self.assertRaises(DecimalCommaError):
            rainstorm.csv().aggregate({'x': agg.sum('v')}).test('k;v', 'a;1.234', 'a;2.500,50')

    def test_top_prefers_the_earlier_record_and_can_keep_ties(self):
        for seed in range(100):
            dice = random.Random(seed)
            records = [{'id': n, 'v': dice.randrange(5)} for n in range(dice.randrange(1, 12))]
            best = sorted(records, key=lambda record: -record['v'])
            (result,) = (
                rainstorm.jsonl().aggregate({'a': agg.top(3, 'v'), 'b': agg.top(3, 'v', ties=True)}).test(*records)
            )
            self.assertEqual((result.a, result.b), (best[:3], [one for one in best if one['v'] >= best[:3][-1]['v']]))

    def test_a_record_that_fails_counts_in_no_aggregation(self):
        for options in {}, {'size': 5}:
            stream, failures = rainstorm.jsonl().aggregate({'n': agg.count(), 'x': agg.sum('v')}, **options), []
            pipeline = Pipeline(stream, failures.append)
            pipeline.take(piece([{'v': 1}, {'v': 'bad'}, {'v': 2}]))
            self.assertEqual((pipeline.finish(), [one.line for one in failures]), ([{'n': 2, 'x': 3}], [1]))

    def test_inlined_steps_give_the_same_results(self):
        def shape(record):
            return {'k': record['v'] % 2, 'v': record['v']}

        def results():
            stream = rainstorm.jsonl()
            stream.transform(shape)
            large = agg.sum('v', where=lambda record: record['v'] > 2)
            stream.aggregate(
                {'a': agg.sum('v'), 'b': large, 'c': agg.top(1, 'v'), 'd': agg.first()}, key='k', emit='each'
            )
            stream.transform(lambda result: (result.k, result.a, result.b, result.c[0].v, result.d.v))
            return stream.test(*({'v': n} for n in range(5)))

        with mock.patch('rainstorm.runtime.runner.MANY_RECORDS', 0):
            self.assertEqual(results()[-2:], [(1, 4, 3, 3, 1), (0, 6, 4, 4, 0)])

    def test_sketches_stay_within_their_stated_error(self):
        dice = random.Random(1)
        values = [round(dice.lognormvariate(0, 3) * dice.choice([1, 1, -1]), 9) for _ in range(20_000)]
        for count in 1024, 1500, 20_000:
            exact = len(set(values[:count]))
            self.assertAlmostEqual(
                of(agg.approx_distinct('v'), *values[:count]), exact, delta=0.025 * exact * (count > 1024)
            )
        for fraction, rank in (0, 1), (0.1, 200), (0.5, 1000), (0.99, 1980), (1, 2000):
            exact = sorted(values[:2000])[rank - 1]
            self.assertAlmostEqual(
                of(agg.approx_quantile('v', fraction), *values[:2000]), exact, delta=abs(exact) * 0.010001
            )


class Changelog(unittest.TestCase):
    def stream(self, **options):
        stream = rainstorm.jsonl().timed('at', time_format='%s')
        return stream.aggregate({'all': agg.collect('v'), 'kinds': agg.distinct('v')}, key='k', **options)

    def test_a_growing_list_logs_only_its_new_items(self):
        pipeline = Pipeline(self.stream(), self.fail, is_logged=True)
        pipeline.take(piece({'k': 1, 'at': 0, 'v': n} for n in range(20_000)))
        self.assertGreater(len(Codec().encode(pipeline.context.store.changes())), 100_000)
        pipeline.take(piece([{'k': 1, 'at': 0, 'v': -1}]))
        self.assertLess(len(Codec().encode(pipeline.context.store.changes())), 1000)

    @mock.patch('rainstorm.state.store.SNAPSHOT_KEYS', 1)
    def test_results_survive_restores_from_snapshots_taken_in_parts(self):
        shapes = [{}, {'gap': '4s'}, {'every': '9s', 'emit': '2s'}, {'size': 4}, {'ttl': '5s', 'emit': '3s'}]
        for seed in range(scaled(10, 150)):
            dice, codec = random.Random(seed), Codec()
            stream = self.stream(**shapes[seed % len(shapes)])
            records = [{'k': dice.randrange(3), 'at': n, 'v': dice.randrange(9)} for n in range(40)]
            pipeline, results = Pipeline(stream, self.fail, is_logged=True), []
            log, parts, snapshot, mark = [], [], None, 0
            for record in records:
                results += pipeline.take(piece([record]))
                log.append(codec.encode(pipeline.context.store.changes()))
                if dice.random() < 0.2:
                    pipeline, snapshot = Pipeline(stream, self.fail, is_logged=True), None
                    for entry in filter(None, log):
                        pipeline.context.store.apply(codec.decode(entry))
                    continue
                if snapshot is None:
                    snapshot, parts, mark = pipeline.context.store.snapshot(), [], len(log)
                for _ in range(dice.randrange(8)):
                    parts.append(codec.encode(next(snapshot, {})))
                if parts and not parts[-1]:
                    log, snapshot = parts + log[mark:], None
            self.assertEqual(results + pipeline.finish(), stream.test(*records), seed)

    def test_other_aggregations_are_another_signature(self):
        signatures = {
            graph_of(rainstorm.jsonl().aggregate({'x': fn('v')})).steps[0].signature() for fn in (agg.min, agg.max)
        }
        self.assertEqual(len(signatures), 2)


def windows(times, **options):
    stream = rainstorm.jsonl().aggregate({'n': agg.count()}, time='at', **options)
    return [(result.start, result.end, result.n) for result in stream.test(*({'at': time} for time in times))]


class Windows(unittest.TestCase):
    def test_a_local_day_has_23_or_25_hours(self):
        for day, offsets, hours in ('03-29', ('+01:00', '+02:00'), 23), ('10-25', ('+02:00', '+01:00'), 25):
            first = rainstorm._time.TimeReader('').read(f'2026-{day}T00:00:00{offsets[0]}') // 10**6
            times = [first + 3600 * hour for hour in range(-1, 26)]
            start, end, count = windows(times, every='1d', zone='Europe/Berlin')[1]
            self.assertEqual(
                (start, end[10:], count), (f'2026-{day}T00:00:00{offsets[0]}', f'T00:00:00{offsets[1]}', hours)
            )
            self.assertEqual(len(windows(times, every='1h', zone='Europe/Berlin')), 27)
            self.assertEqual(windows(times, every='6h', zone='Europe/Berlin')[1][2], hours - 18)

    def test_a_day_whose_midnight_is_skipped_begins_at_one(self):
        found = windows(['2018-11-04T02:59:59Z', '2018-11-04T03:00:00Z'], every='1d', zone='America/Sao_Paulo')
        self.assertEqual([start for start, _, _ in found], ['2018-11-03T00:00:00-03:00', '2018-11-04T01:00:00-02:00'])

    def test_weeks_months_quarters_and_years(self):
        for every, start, end in (
            ('1w', '2024-02-26', '2024-03-04'),
            ('1mo', '2024-03-01', '2024-04-01'),
            ('3mo', '2024-01-01', '2024-04-01'),
            ('1y', '2024-01-01', '2025-01-01'),
        ):
            found = windows(['2024-02-29T20:00:00Z'], every=every, zone='Asia/Tokyo')
            self.assertEqual(found, [(f'{start}T00:00:00+09:00', f'{end}T00:00:00+09:00', 1)])
        found = windows(['2024-01-31', '2024-02-29'], every='1mo', last='2mo')
        self.assertEqual(
            [(start, n) for start, _, n in found],
            [('2023-12-01T00:00:00Z', 1), ('2024-01-01T00:00:00Z', 2), ('2024-02-01T00:00:00Z', 1)],
        )

    def test_a_surprise_about_midnight_gets_a_warning(self):
        for time, options, said in [
            ('2026-03-01T00:30:00+01:00', {}, 'days begin at midnight UTC'),
            ('2026-03-01T00:30:00+00:00', {}, None),
            ('2026-03-01', {}, None),
            ('2026-03-01 00:30', {'zone': 'America/New_York', 'time_zone': 'UTC'}, None),
            ('2026-03-01T00:30:00Z', {'zone': 'America/New_York'}, None),
        ]:
            with self.subTest(time), mock.patch('rainstorm._time.note') as note:
                windows([time], every='1d', **options)
                self.assertEqual([said in call.args[1] for call in note.call_args_list], [True] if said else [])

    def test_mistakes_are_refused_when_the_file_loads(self):
        for options, message in [
            ({'every': '1d', 'zone': 'Berlin'}, 'unknown time zone'),
            ({'every': '7h', 'zone': 'UTC'}, 'divide a day evenly'),
            ({'every': '1mo', 'last': '40d'}, 'must be a multiple'),
            ({'every': '1d', 'size': 3}, 'cannot be combined'),
            ({'every': '1d', 'emit': 'often'}, 'or a duration'),
        ]:
            with self.subTest(message), self.assertRaisesRegex(ValueError, message):
                windows([], **options)

    def test_count_windows_emit_the_remainder_at_the_end(self):
        stream = rainstorm.lines().aggregate({'all': agg.collect()}, key=len, size=2)
        self.assertEqual(
            [one.all for one in stream.test('aa', 'b', 'c', 'd', 'ee', 'ff')], [['b', 'c'], ['aa', 'ee'], ['d'], ['ff']]
        )

    def test_early_results_are_those_of_changed_states_and_one_is_final(self):
        stream = rainstorm.jsonl().timed('at', time_format='%s')
        stream.aggregate({'n': agg.count()}, key='k', every='30s', emit='10s')
        records = [{'k': k, 'at': at} for k, at in (('a', 1), ('b', 2), ('a', 10), ('b', 25), ('b', 31))]
        early = [('a', 1, False), ('b', 1, False), ('a', 2, False), ('a', 2, True), ('b', 2, True)]
        self.assertEqual([(one.k, one.n, one.final) for one in stream.test(*records)], [*early, ('b', 1, True)])
        self.assertEqual(
            [(one.k, one.n, one.final) for one in stream.test(*records, until=40)], [*early, ('b', 1, False)]
        )


if __name__ == '__main__':
    unittest.main()
