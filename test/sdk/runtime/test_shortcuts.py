"""The faster ways to read, sort and exchange records give the results of the general ones."""

import json
import random
import unittest
from itertools import accumulate, product
from unittest import mock

import rainstorm
from fake_engine import run_job
from harness import Pipeline, form_of
from rainstorm._table import Dialect, TableReader
from rainstorm._time import TimeReader, iso
from rainstorm.formats.time_parts import TimeParts

SECONDS = ['2026-03-01T10:00:00', '2026-03-01 23:59:60', '2026-02-30T10:00:00', '2026-03-01t24:00:00',
           '0001-01-01T00:00:00', '9999-12-31T23:59:59', '2026-03-01T10:00+01', '2026-03-01T10:61:00',
           '2026-03-01T10:00:07', '2026-03-01T10:00:61', '2026-03-01T10:00:0x', '2026-03-01t24:00:01', '',
           '01/Mar/2026:10:00:0', '01/Mar/2026:10:00:5', '01/Mar/2026:10:00:6', '01/Mar/2026:10:01:0']
ENDINGS = ['', 'Z', '.5Z', ',25', '.1234567+02:00', '-23:00', '+23:00', ' UTC', 'Z[UTC]', ' ', '0 +0000', '.', ':30',
           '1 +0000', '1 -0130']


class Shortcuts(unittest.TestCase):
    def test_a_time_is_the_sum_of_its_cached_parts(self):
        def expected(text):
            try:
                with mock.patch.object(TimeParts, 'find', return_value=None):
                    return iso(TimeReader('start').read(text))
            except ValueError:
                return None

        texts = [second + ending for second in SECONDS for ending in ENDINGS]
        texts += random.Random(1).sample(texts, len(texts))
        stream = rainstorm.lines()
        stream.aggregate(lambda line, n=0: n, name='n', key=lambda line: line, time=lambda line: line, gap='1ms')
        pipeline = Pipeline(stream, lambda failure: None, is_short=True)
        pipeline.take(form_of(stream).reader('test').take(''.join(f'{text}\n' for text in texts), False))
        found = sorted((result['key'], result['start']) for result in pipeline.finish())
        self.assertEqual(found, sorted((text, time) for text in set(texts) if (time := expected(text))))
        self.assertGreater(len(found), 40)

    def test_regular_rows_are_those_of_the_general_reader(self):
        def rows(text):
            reader = TableReader(Dialect(delimiter), 'test')
            reader.take(f'a{delimiter}b\n1{delimiter}2\n', False)
            piece = reader.take(text, True)
            return [(piece.line(), dict(row)) for row in piece.records], set(piece.blanks), reader.line

        dice = random.Random(2)
        for _ in range(1000):
            delimiter = dice.choice(',\t|§')
            fields = (dice.choices(['a', 'b', '', ' ', 'é', '\udc80'], k=dice.choice((2, 2, 2, 1, 3))) for _ in '12')
            text = ''.join(delimiter.join(row) + dice.choice(('\n', '\n', '\r\n', '\r', '')) for row in fields)
            with mock.patch('rainstorm._table.regular_lines', return_value=None):
                general = rows(text)
            self.assertEqual(rows(text), general, repr(text))

    def test_records_that_are_held_between_chunks_leave_in_order_and_keep_their_lines(self):
        def collect(record, seen=()):
            if record['line'] % 7 == 0:
                raise ValueError(record['line'])
            return (*seen, record['line'])

        def run(records):
            stream, failures = rainstorm.jsonl(), []
            stream.filter(lambda record: record['line'] % 5)
            stream.aggregate(collect, time='at', time_format='%s', every='1d', late='3s')
            pipeline = Pipeline(stream, lambda one: failures.append((one.record['line'], one.line or one.origin[0])))
            reader = form_of(stream).reader('test')
            for start in range(0, len(records), 40):
                piece = reader.take(''.join(f'{json.dumps(one)}\n' for one in records[start : start + 40]), False)
                pipeline.context.detach = lambda at, piece=piece: (piece.line_of(at),)
                self.assertEqual(pipeline.take(piece), [])
            return pipeline.finish()[0]['collect'], failures

        dice = random.Random(5)
        for size, held in product((1, 3, 16), (2, 100)):
            records = [{'line': line, 'at': 10 + line // 4 - dice.choice((0, 0, 1, 3, 5))} for line in range(1, 121)]
            kept = [one for one in records if one['line'] % 5]
            newest = accumulate((one['at'] for one in kept), max)
            order = [line for _, line in sorted((max(one['at'], n - 3), one['line']) for one, n in zip(kept, newest))]
            with mock.patch('rainstorm.runtime.context.CACHED_RECORDS', size):
                with mock.patch('rainstorm.runtime.clock.HELD_RECORDS', held):
                    seen, failures = run(records)
            self.assertEqual(list(seen), [line for line in order if line % 7])
            self.assertEqual(failures, [(line, line) for line in order if line % 7 == 0])

    def test_a_record_at_the_watermark_waits_for_an_earlier_file(self):
        script = "import rainstorm\nrainstorm.jsonl('in*').timed('at', time_format='%s').to('out')"
        records = {name: [{'at': 1 + n // 4, 'file': name, 'n': n} for n in range(12)] for name in ('in1', 'in2')}
        files = {name: ''.join(f'{json.dumps(one)}\n' for one in own) for name, own in records.items()}
        expected = sorted(records['in1'] + records['in2'], key=lambda one: one['at'])
        for seed in range(8):
            self.assertEqual(run_job(script, files, 1, random.Random(seed)).sinks['out'], expected)

    def test_compound_keys_arrive_as_they_were_sent(self):
        script = '''
import rainstorm
s = rainstorm.jsonl('in')
s.transform(lambda r: {**r, 'b': float(r['b'])})
s.unique(['a', 'b'])
s.transform(lambda r: r['id'])
s.to('out')
'''
        lines = [{'id': n, 'a': n % 2, 'b': 'nan' if n > 40 else n % 3} for n in range(80)]
        engine = run_job(script, {'in': ''.join(f'{json.dumps(one)}\n' for one in lines)}, 2, random.Random(6))
        self.assertEqual(sorted(engine.sinks['out']), [0, 1, 2, 3, 4, 5, 41, 42])


if __name__ == '__main__':
    unittest.main()
