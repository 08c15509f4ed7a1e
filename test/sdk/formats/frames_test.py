"""Batch steps with `frame=`. `frames.test.ts` runs this file with a Python that has the libraries."""

import json
import unittest
from datetime import datetime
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
        flat = [{**row, 'zip': 'N1', 'paid': paid} for row, paid in zip(ROWS, (True, None))]
        for library in LIBRARIES:
            with self.subTest(library), mock.patch('rainstorm.hosts.worker.Batch', side_effect=AssertionError):
                with mock.patch('rainstorm._table.TableReader.take', side_effect=AssertionError):
                    for size in None, 1:
                        self.assertEqual(answer(with_step(rainstorm.csv(), library, size=size), CSV, LINES), (ROWS, []))
                if library != 'pandas':
                    stream = with_step(rainstorm.jsonl(), library)
                    self.assertEqual(answer(stream, {'format': 'lines'}, list(map(json.dumps, flat))), (flat, []))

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

    def test_a_short_row_and_rows_that_a_stray_quote_has_joined_fail(self):
        form = {'format': 'csv', 'delimiter': ',', 'names': ['n', 'x']}
        for library in LIBRARIES:
            for broken in ('2', '2,"b\n3,c\n4,d"'):
                with self.subTest(library, broken=broken):
                    stream = with_step(rainstorm.csv(), library, lambda frame: list(column(frame, 'n')))
                    self.assertEqual(answer(stream, form, ['1,"a,b"', broken, '5,']), ([1, 5], [1]))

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

    def test_a_step_before_a_query_over_changes_fails_only_an_update_that_it_drops(self):
        changes = with_step(rainstorm.jsonl(), 'pandas', lambda frame: frame[frame['keep']])
        query = rainstorm.sql('FROM t', keys={'t': 'id'}, changes=['t'], t=changes)
        rows = [('c', 1, True), ('c', 2, False), ('u', 1, True)]
        records = [{'op': op, 'after': {'id': key, 'last': op}, 'keep': keep} for op, key, keep in rows]
        self.assertEqual(query.test(*records), [{'id': 1, 'last': 'u'}])
        with self.assertRaisesRegex(ValueError, 'it drops an update'):
            query.test(*records, {**records[-1], 'keep': False})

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

    def test_a_declared_column_exists_with_its_type_although_no_record_has_it(self):
        def kinds(frame):
            return [[str(getattr(frame['n'], 'dtype', None) or frame['n'].type).lower()]]

        for library in LIBRARIES:
            for source, form, line in (
                (rainstorm.csv, {'format': 'csv', 'delimiter': ',', 'names': ['k']}, 'a'),
                (rainstorm.jsonl, {'format': 'lines'}, '{"k": "a"}'),
            ):
                with self.subTest(library, line=line):
                    stream = with_step(source(), library, kinds, types={'n': int})
                    self.assertEqual(answer(stream, form, [line]), ([['int64']], []))
                    self.assertEqual(stream.test({'k': 'a'}), [['int64']])

    def test_a_cell_that_is_not_of_its_declared_type_names_the_column(self):
        stream = with_step(rainstorm.jsonl(), 'polars', types={'n': int})
        with self.assertRaisesRegex(ValueError, "cannot read 2.7 in column 'n' as int"):
            stream.test({'n': 2.7})

    def test_one_float_leaves_whole_numbers_whole(self):
        form = {'format': 'csv', 'delimiter': ',', 'names': ['n']}
        for library in LIBRARIES:
            with self.subTest(library):
                results, _ = answer(with_step(rainstorm.csv(), library), form, ['15', '2.5', '7'])
                self.assertEqual(json.dumps(results), '[{"n": 15}, {"n": 2.5}, {"n": 7}]')

    def test_nested_values_of_several_types_stay_as_they_are(self):
        values = [{'a': 1}, {'a': 'x'}, {'a': [2**60]}, {'a': [0.5]}, {'a': [True]}, {'a': [3]}, [1], 5, ['b']]
        records = [{'v': value} for value in values]
        for library in LIBRARIES:
            with self.subTest(library):
                stream = with_step(rainstorm.jsonl(), library)
                results, _ = answer(stream, {'format': 'lines'}, list(map(json.dumps, records)))
                self.assertEqual(json.dumps(results), json.dumps(records))

    def test_strings_in_the_rows_of_a_typed_source_stay_strings(self):
        for library in LIBRARIES:
            with self.subTest(library):
                stream = with_step(rainstorm.csv(), library)
                self.assertEqual(answer(stream, {'format': 'lines'}, ['{"k": "12"}']), ([{'k': '12'}], []))

    def test_a_small_frame_has_the_columns_and_types_of_a_large_one(self):
        stream = with_step(rainstorm.jsonl(), 'polars', lambda frame: [list(map(str, frame.dtypes))], size=1)
        results = stream.test({'price': 2}, {'price': 0.5, 'tags': ['new']})
        self.assertEqual(results, [['Float64', 'List(String)']] * 2)

    def test_an_empty_csv_column_is_text_in_polars(self):
        stream = with_step(rainstorm.csv(), 'polars', lambda frame: frame.with_columns(frame['note'].str.reverse()))
        form, rows = {'format': 'csv', 'delimiter': ',', 'names': ['n', 'note']}, [{'n': 1, 'note': None}]
        self.assertEqual(answer(stream, form, ['1,']), (rows, []))
        self.assertEqual(stream.test('n,note', '1,'), rows)

    def test_a_value_that_the_library_refuses_fails_only_its_record(self):
        lines = ['{"v": [1]}', '{"v": [1, "a"]}', '{"v": [2]}', '[3]']
        found = answer(with_step(rainstorm.jsonl(), 'arrow'), {'format': 'lines'}, lines)
        self.assertEqual(found, ([{'v': [1]}, {'v': [2]}], [1, 3]))

    def test_rows_keep_their_event_times_through_sorts_filters_and_joins(self):
        import pandas
        import polars
        import pyarrow.compute

        shelves = {'item': [0, 1, 1, 3], 'shelf': [1, 2, 3, 4]}
        copies = {'all': lambda item: 1, 'some': lambda item: item > 1, 'joined': shelves['item'].count}
        with_times = (
            ('polars', 'all', lambda frame: frame.sort('item').with_columns(polars.from_epoch('at'))),
            ('polars', 'some', lambda frame: frame.filter(polars.col('item') > 1).reverse()),
            ('polars', 'joined', lambda frame: frame.join(polars.DataFrame(shelves), on='item').sort('shelf')),
            ('pandas', 'all', lambda frame: frame.sort_values('item')[['n', 'at']]),
            ('pandas', 'joined', lambda frame: pandas.DataFrame(shelves).merge(frame)),
            ('arrow', 'some', lambda table: table.filter(pyarrow.compute.field('item') > 1).sort_by('item')),
        )
        without_times = (
            ('polars', 'some', lambda frame: frame.filter(polars.col('item') > 1).reverse().select('n')),
            ('pandas', 'all', lambda frame: frame.assign(at=frame['at'] // 60 * 60).sort_values('item')),
        )
        sales = [{'at': 1_800_000_000 + n // 2 * 2, 'item': n * 7 % 5, 'n': n} for n in range(60)]
        for case in (*with_times, *without_times):
            (library, kept, fn), sizes = case, []
            with self.subTest(library, kept=kept):
                stream = rainstorm.csv().timed('at')
                with_step(stream, library, lambda frame, fn=fn, sizes=sizes: sizes.append(len(frame)) or fn(frame))
                stream.aggregate({'all': rainstorm.agg.collect('n')}, every='10s')
                expected = [
                    [sale['n'] for sale in sales[start : start + 10] for _ in range(copies[kept](sale['item']))]
                    for start in range(0, 60, 10)
                ]
                self.assertEqual([sorted(window.all) for window in stream.test(*sales)], expected)
                self.assertEqual((sum(sizes), max(sizes) > 2), (60, case in with_times))

    def test_collect_reads_the_frame_of_each_library(self):
        import pandas
        import polars
        import pyarrow

        columns = {'at': [datetime(2026, 3, 1, 10), None], 'fare': [2.5, None], 'zone': ['a,"b"', 'c']}
        frames = pandas.DataFrame(columns), polars.DataFrame(columns), polars.LazyFrame(columns), pyarrow.table(columns)
        for frame in frames:
            with self.subTest(type(frame)):
                first = {'at': '2026-03-01T10:00:00', 'fare': 2.5, 'zone': 'a,"b"'}
                self.assertEqual(rainstorm.jsonl().collect(frame), [first, {'at': None, 'fare': None, 'zone': 'c'}])
                rows = [{**first, 'fare': '2.5'}, {'at': '', 'fare': '', 'zone': 'c'}]
                self.assertEqual(rainstorm.csv().collect(frame), rows)


if __name__ == '__main__':
    unittest.main()
