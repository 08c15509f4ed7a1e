"""The scalars of NumPy and pandas, as join keys, in built-in aggregations and as results."""

import json
import unittest

import numpy
import pandas
import polars

from graph.test_aggregated_values import of
from graph.test_join_keys import KINDS, matches
from rainstorm import agg
from rainstorm._results import typed_lines_of
from rainstorm.formats import frames

MISSING = [numpy.float32('nan'), numpy.float64('nan'), numpy.datetime64('NaT'), numpy.str_(''), pandas.NA, pandas.NaT]


class Scalars(unittest.TestCase):
    def test_numbers_match_their_text_and_missing_values_match_nothing(self):
        pairs = [(numpy.int8(7), '7'), (numpy.uint64(2**64 - 1), str(2**64 - 1)), (numpy.float32(2.5), '2.50')]
        for options in KINDS.values():
            self.assertEqual([matches(*pair, options) for pair in pairs], [True] * len(pairs))
            self.assertEqual([matches(key, key, options) for key in MISSING], [False] * len(MISSING))

    def test_aggregations_skip_missing_values(self):
        names = 'count sum mean min max distinct approx_distinct first last'.split()
        result = of({name: getattr(agg, name)('v') for name in names}, *MISSING, numpy.int64(2), 2.5, *MISSING)
        self.assertEqual([result[name] for name in names], [2, 4.5, 2.25, 2, 2.5, 2, 2, 2, 2.5])

    def test_times_are_compared_to_the_nanosecond(self):
        early, late = numpy.datetime64('2026-01-01T09:00'), pandas.Timestamp('2026-01-01T10:00:00.000000001+01:00')
        for values in (early, late), (late, early):
            result = of({'low': agg.min('v'), 'high': agg.max('v')}, *values)
            self.assertEqual(repr(result.low), repr(early))
            self.assertEqual(repr(result.high), repr(late))

    def test_times_and_bytes_are_reported_with_their_types(self):
        record = {
            'fine': numpy.datetime64(1, 'ns'),
            'days': numpy.array([1], 'datetime64[D]'),
            'wait': numpy.timedelta64(5, 'ms'),
            'raw': numpy.bytes_(b'a'),
            'at': pandas.Timestamp(1, tz='UTC'),
            'span': pandas.Timedelta(1),
            'count': numpy.int8(1),
        }
        [(_, _, types)] = typed_lines_of([record], False, self.fail)
        wanted = ['timestamp_ns', 'list<date>', 'duration', 'binary(utf8)', 'timestamptz', 'duration']
        self.assertEqual(json.loads(types), dict(zip(record, wanted)))

    def test_nanoseconds_that_polars_would_drop_fail_their_records(self):
        frame = polars.DataFrame({'whole': [1000], 'fine': [1001]}).cast(polars.Datetime('ns'))
        with self.assertRaisesRegex(ValueError, "'fine' has nanoseconds"):
            frames.records_of(frame)
        self.assertEqual(len(frames.records_of(frame.select('whole'))), 1)


if __name__ == '__main__':
    unittest.main()
