"""Batch steps with `frame=`. `frames.test.ts` runs this file with a Python that has the libraries."""

import json
import unittest
from unittest import mock

import rainstorm
from harness import graph_of
from rainstorm.formats.decimal_check import DecimalCommaError
from rainstorm.hosts.worker import Worker

LIBRARIES = 'pandas', 'polars', 'arrow'
NAMES = ['id', 'zip', 'country', 'price', 'day', 'note']
CSV = {'format': 'csv', 'delimiter': ';', 'names': NAMES}
LINES = ['9007199254740993;01234;NA;0.1;2026-03-01;"a;\nb"', ';99999;DE;2;2026-03-02;']
ROWS = [
    dict(zip(NAMES, [9007199254740993, '01234', 'NA', 0.1, '2026-03-01', 'a;\nb'])),
    dict(zip(NAMES, [None, '99999', 'DE', 2.0, '2026-03-02', None])),
]


def answer(stream, form, lines):
    """The results and failed records of one batch under the engine."""
    connection = mock.Mock()
    worker = Worker(graph_of(stream), connection)
    worker.on_open({'records': form}, b'')
    worker.on_batch({'records': len(lines)}, ''.join(line + '\n' for line in lines).encode())
    results, failed, answered = [], [], 0
    for call in connection.write.call_args_list:
        results += map(json.loads, call.args[1].splitlines())
        failed += [answered + letter['record'] for letter in call.kwargs.get('failed', ())]
        answered += call.kwargs['records']
    return results, failed


def with_step(stream, library, fn=lambda frame: frame, **options):
    stream.batch(frame=library, **options)(fn)
    return stream


def column(frame, name):
    values = frame[name]
    return values.to_pylist() if hasattr(values, 'to_pylist') else values.to_list()


class Frames(unittest.TestCase):
    def test_source_text_goes_to_the_library_without_rows_and_keeps_its_values(self):
        complete = [{**ROWS[0], 'tags': {'a': [1]}}, {**ROWS[0], 'tags': {'a': []}}]
        for library in LIBRARIES:
            with self.subTest(library), mock.patch('rainstorm.hosts.worker.Batch', side_effect=AssertionError):
                with mock.patch('rainstorm._table.TableReader.take', side_effect=AssertionError):
                    for size in None, 1:
                        self.assertEqual(answer(with_step(rainstorm.csv(), library, size=size), CSV, LINES), (ROWS, []))
                stream = with_step(rainstorm.jsonl(), library)
                self.assertEqual(answer(stream, {'format': 'lines'}, list(map(json.dumps, complete))), (complete, []))

    def test_records_that_are_read_one_by_one_give_the_same_frame(self):
        for library in LIBRARIES:
            with self.subTest(library):
                self.assertEqual(
                    with_step(rainstorm.csv(), library).test(*'\n'.join([';'.join(NAMES), *LINES]).split('\n')), ROWS
                )
                self.assertEqual(with_step(rainstorm.jsonl(), library).test(*ROWS), ROWS)
                self.assertEqual(
                    answer(with_step(rainstorm.csv(), library), CSV, [LINES[0], ';;;;;', LINES[1]]), (ROWS, [])
                )
                stream = with_step(rainstorm.jsonl(), library)
                self.assertEqual(answer(stream, {'format': 'lines'}, list(map(json.dumps, ROWS))), (ROWS, []))

    def test_blank_rows_and_repeated_headers_are_skipped_whatever_the_types(self):
        form = {'format': 'csv', 'delimiter': ';', 'names': ['n', 'text'], 'repeated': ['n', 'text']}
        for library in LIBRARIES:
            for line in ('', ';', ' ; ', ' ', 'n;text'):
                for kind in (int, float, str):
                    with self.subTest(library=library, line=line, kind=kind):
                        stream = with_step(rainstorm.csv(), library, types={'n': kind})
                        rows = [{'n': kind('1'), 'text': 'a'}, {'n': kind('2'), 'text': 'b'}]
                        self.assertEqual(answer(stream, form, ['1;a', line, '2;b']), (rows, []))

    def test_a_bad_record_costs_only_itself(self):
        def inverse(frame):
            return [12 // n for n in column(frame, 'n')]

        for library in LIBRARIES:
            with self.subTest(library):
                form = {'format': 'csv', 'delimiter': ',', 'names': ['n', 'x']}
                lines = ['1,a', '0,a', 'many,a', '4,a']
                self.assertEqual(answer(with_step(rainstorm.csv(), library, inverse), form, lines), ([12, 3], [1, 2]))
                lines = ['{"n": 1}', '{"n": 0}', '{"n"', '{"n": 4}']
                stream = with_step(rainstorm.jsonl(), library, inverse)
                self.assertEqual(answer(stream, {'format': 'lines'}, lines), ([12, 3], [1, 2]))

    def test_declared_types_do_not_depend_on_the_batch(self):
        for library in LIBRARIES:
            with self.subTest(library):
                stream = with_step(rainstorm.csv(), library, types={'zip': str, 'price': float})
                (result,), _ = answer(stream, CSV, LINES[1:])
                self.assertEqual((result['zip'], type(result['price'])), ('99999', float))

    def test_decimal_commas_fail_the_run(self):
        stream = with_step(rainstorm.csv(), 'pandas', lambda frame: frame.assign(n=frame.n.astype(float)))
        with self.assertRaises(DecimalCommaError):
            answer(stream, {'format': 'csv', 'delimiter': ';', 'names': ['k', 'n']}, ['a;1.234', 'a;2.500,50'])

    def test_the_index_of_a_grouped_frame_becomes_fields(self):
        stream = with_step(rainstorm.csv(), 'pandas', lambda frame: frame.groupby('k').sum())
        stream.transform(lambda result: (result.k, result.n))
        self.assertEqual(stream.test('k,n', 'a,1', 'a,2'), [('a', 3)])


if __name__ == '__main__':
    unittest.main()
