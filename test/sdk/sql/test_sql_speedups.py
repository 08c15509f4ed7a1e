"""The shortcuts for large batches, small batches and Parquet columns give the results of the general path."""

import json
import random
import re
import struct
import unittest
from contextlib import closing, contextmanager
from unittest import mock

from rainstorm.sql.api import JSON_LINES, ColumnBlocks, Csv, Table, View, compile_query
from rainstorm.sql.compile import aggregate_totals
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.infer.check import FixedTypes
from rainstorm.sql.read import input_formats
from rainstorm.sql.read.results import json_text
from rainstorm.sql.run import intake, state, stores
from rainstorm.sql.run import view as views
from rainstorm.state.codec import Codec
from rainstorm.state.store import Store


def outcome(plan, data, layout):
    with closing(View(plan)) as view:
        rejected = view.absorb('t', data, layout, may_reorder=True).rejected
        view.flush()
        return [json.loads(line) for lines in view.results('rows') for line in lines.data.splitlines()], rejected


def final_lines(view):
    view.end('t')
    view.flush()
    (lines,) = view.results('rows')
    return lines.data


@contextmanager
def threads_of(pattern):
    """Lists the threads of each statement that matches."""
    threads, run = [], Database.run

    def recording(database, sql):
        if re.search(pattern, sql):
            threads.append(database.value("SELECT current_setting('threads')::BIGINT"))
        return run(database, sql)

    with mock.patch.object(Database, 'run', recording):
        yield threads


def block_of(columns):
    """`columns` has the name, kind, null flags and values of each."""
    head = json.dumps([[name, kind, len(nulls), len(values)] for name, kind, nulls, values in columns]).encode()
    return struct.pack('<I', len(head)) + head + b''.join(nulls + values for _, _, nulls, values in columns)


class Speedups(unittest.TestCase):
    @mock.patch.object(input_formats, 'cores', lambda: 3)
    @mock.patch.object(input_formats, 'PART_BYTES', 1 << 13)
    def test_a_small_node_reads_a_batch_on_one_thread(self):
        plan = compile_query('SELECT n, count(*) FROM t GROUP BY n', {'t': Table({'n': 'int64'})})
        data = b''.join(b'{"n":%d}\n' % n for n in range(20_000))
        for mebibytes, expected in ((128, 1), (256, 3)):
            with closing(View(plan, memory_limit=mebibytes << 20)) as view, threads_of('read_json') as threads:
                view.absorb('t', data, JSON_LINES, may_reorder=True)
            self.assertEqual(threads, [expected])

    @mock.patch.object(input_formats, 'cores', lambda: 3)
    @mock.patch.object(input_formats, 'PART_BYTES', 1 << 13)
    def test_an_ordered_batch_is_staged_only_if_threads_would_reorder_what_it_inserts(self):
        for query, staged in (
            ('SELECT list(n) AS ns FROM t WHERE n % 5 > 0', 0),
            ('SELECT list(s) AS ns FROM (SELECT sum(n) AS s FROM t GROUP BY n)', 1),
        ):
            plan = compile_query(query, {'t': Table({'n': 'int64'})})
            for line, layout in ((b'%d\n', Csv(['n'])), (b'{"n":%d}\n', JSON_LINES)):
                data = b''.join(line % n for n in range(20_000))
                with mock.patch.object(input_formats, 'cores', lambda: 1), closing(View(plan)) as view:
                    view.absorb('t', data, layout, may_reorder=True)
                    expected = final_lines(view)
                with mock.patch.object(intake, 'STAGED_BYTES_MIN', 0), closing(View(plan)) as view:
                    with threads_of('read_csv|read_json') as threads:
                        view.absorb('t', data, layout, may_reorder=True)
                    tables = "SELECT count(*) FROM duckdb_tables() WHERE table_name = 'staged'"
                    self.assertEqual((view._database.value(tables), threads), (staged, [3]))
                    self.assertTrue(final_lines(view) == expected, (query, layout))

    @mock.patch.object(state, 'cores', lambda: 3)
    def test_threads_log_the_rows_of_an_ordered_query_in_their_order(self):
        count = 3 * state.GROUP_ROWS
        plan = compile_query('SELECT list(n) = range(count(*)) AS is_ordered FROM t', {'t': Table({'n': 'int64'})})
        with closing(View(plan)) as first, closing(View(plan)) as second:
            first.absorb('t', b''.join(b'%d\n' % n for n in range(count)), Csv(['n']))
            with threads_of('^COPY') as threads:
                second.restore(first.checkpoint())
            self.assertEqual(threads, [3])
            self.assertEqual(final_lines(second), b'{"is_ordered":true}\n')

    @mock.patch.object(state, 'cores', lambda: 3)
    @mock.patch.object(views, 'PART_BYTES', 1 << 20)
    def test_a_restored_view_continues_the_last_results_that_threads_have_printed(self):
        count = 2 * state.GROUP_ROWS
        plan = compile_query('SELECT row_number() OVER () AS n FROM t ORDER BY t.n % 2', {'t': Table({'n': 'int64'})})
        with closing(View(plan)) as first, closing(View(plan)) as second:
            first.absorb('t', b''.join(b'%d\n' % n for n in range(count)), Csv(['n']))
            first.end('t')
            first.flush(in_parts=True)
            while first.is_logging_flush:
                second.restore(first.checkpoint())
            with threads_of('TABLE lines') as threads:
                found = [lines.data for lines in first.results('rows')]
                second.restore(first.checkpoint())
                while second.has_parts:
                    found += [lines.data for lines in second.results('rows')]
        self.assertEqual(threads[:2], [2, 1])
        expected = [b'{"n":%d}\n' % n for start in (1, 2) for n in range(start, count + 1, 2)]
        self.assertTrue(b''.join(found) == b''.join(expected))

    def test_a_snapshot_is_postponed_only_while_large_batches_are_loaded(self):
        plan = compile_query('SELECT median(n) FROM t', {'t': Table({'n': 'int64'}, True)})
        for ending in ('a flush', 'small batches'):
            with closing(View(plan)) as view:
                view.absorb('t', b''.join(b'%d\n' % n for n in range(50_000)), Csv(['n']))
                self.assertTrue(view.is_loading)
                if ending == 'a flush':
                    view.flush()
                for _ in range(5 * (ending == 'small batches')):
                    view.absorb('t', b'1\n', Csv(['n']))
                    view.checkpoint()
                self.assertFalse(view.is_loading, ending)

    def test_only_the_keys_of_another_step_call_for_a_snapshot_during_a_load(self):
        store = Store(True)
        query, other = (store.step(name, '') for name in ('query', 'other'))
        other.task.put('position', 1)
        with mock.patch.multiple(query, is_loading=lambda: True, rows=lambda: 50_000):
            self.assertTrue(Codec().is_compact(store))
            other.table('totals').put('key', 1)
            store.changes()
            self.assertFalse(Codec().is_compact(store))

    def test_a_double_is_spelled_as_its_cast_spells_it(self):
        dice = random.Random(1)
        values = [0.0, -0.0, *(base**n for base in (2.0, 10.0) for n in range(-60, 60))]
        values += [float(f'{dice.uniform(-9, 9):.{dice.randrange(18)}f}e{dice.randint(-7, 18)}') for _ in range(50_000)]
        with closing(Database()) as database:
            database.load_columns('t', {'v': ('DOUBLE', struct.pack(f'{len(values)}d', *values))}, len(values))
            spellings = f'SELECT v::VARCHAR AS expected, {json_text("v", ("DOUBLE",))} AS found FROM t'
            self.assertEqual(database.texts(f'FROM ({spellings}) WHERE expected <> found LIMIT 5'), [])

    @mock.patch.object(input_formats, 'cores', lambda: 3)
    @mock.patch.object(input_formats, 'PART_BYTES', 1 << 13)
    def test_threads_keep_the_order_of_rows_and_the_places_of_rejected_ones(self):
        plan = compile_query('SELECT n, length(s) AS s FROM t', {'t': Table({'n': 'int64', 's': 'string'}, True)})
        for longest, bad in ((9, [7, 4007, 8007]), (1 << 16, [7, 4007, 8007]), (9, [])):
            rows = [(n + 0.5 if n in bad else n, 'x' * (longest if n == 5000 else 9)) for n in range(12_000)]
            expected = [{'n': n, 's': len(text)} for n, text in rows if isinstance(n, int)]
            for line, layout in (('%s,%s\n', Csv(['n', 's'])), ('{"n":%s,"s":"%s"}\n', JSON_LINES)):
                found, rejected = outcome(plan, ''.join(line % row for row in rows).encode(), layout)
                self.assertTrue(found == expected, (longest, layout))
                self.assertEqual([place for place, _ in rejected], bad)

    @mock.patch.object(input_formats, 'cores', lambda: 3)
    @mock.patch.object(input_formats, 'PART_BYTES', 1 << 13)
    def test_threads_stay_out_of_a_query_whose_result_depends_on_the_order_of_rows(self):
        data = b''.join(b'%d,%d\n' % (n % 7, n) for n in range(20_000))
        for query, threads in {
            'SELECT k, sum(n) FROM t GROUP BY k': 3,
            'FROM t QUALIFY n = max(n) OVER (PARTITION BY k)': 3,
            'SELECT k, list(n) FROM t GROUP BY k': 1,
            'FROM t QUALIFY row_number() OVER (PARTITION BY k) = 1': 1,
            'SELECT k, sum(n) FROM t GROUP BY k LIMIT 2': 1,
            'SELECT sum(n) OVER (ORDER BY k ROWS 2 PRECEDING) FROM t': 1,
            'FROM t, range(2)': 1,
        }.items():
            with closing(View(compile_query(query, {'t': Table({'k': 'int64', 'n': 'int64'})}))) as view:
                view.absorb('t', data, Csv(['k', 'n']), may_reorder=True)
                self.assertEqual(view._database.value("SELECT current_setting('threads')::BIGINT"), threads, query)

    def test_a_row_that_the_query_filters_out_is_still_checked(self):
        table = Table({'n': 'int64', 's': 'string'}, True)
        for condition in ("s = 'a'", "s IN ('a', 'c', 'd', 'e', 'f', 'g', 'h', 'i')"):
            plan = compile_query(f'SELECT n FROM t WHERE {condition}', {'t': table})
            found, rejected = outcome(plan, b'1,a\n2.5,b\n3.0,a\nNA,a\n', Csv(['n', 's']))
            self.assertEqual((found, [place for place, _ in rejected]), ([{'n': 1}, {'n': 3}, {'n': None}], [1]))

    def test_long_numbers_keep_their_digits_in_text_and_do_not_pass_for_integers(self):
        plan = compile_query('FROM t', {'t': Table({'n': 'int64', 's': 'string'}, True)})
        for number in ('0.10000000000000000001', '-1.0000000000000000001e300', '1234567890123456789012', '2.5'):
            line = f'{{"n":1,"s":{number}}}\n'.encode()
            self.assertEqual(outcome(plan, line, JSON_LINES), ([{'n': 1, 's': number}], []))
        found, rejected = outcome(plan, b'{"n":1.0000000000000000001,"s":"10.0.0.1"}\n', JSON_LINES)
        self.assertEqual((found, len(rejected)), ([], 1))

    def test_the_shortcuts_for_usual_spellings_accept_no_value_that_a_cast_would_change(self):
        day = '2026-03-01 '
        cases = {
            'timestamp': (
                ['17:00:00', '17:00:00.125', '17:00:00.123456', '17:00:00.1234560', '17:00:00 UTC', '17:00'],
                ['5:00:00 PM', '17:00:00+02', '17:00:00.1+02', '17:00:00.12 EST', '7:0:0.1234567', '17:00:00.123+02'],
            ),
            'timestamptz': (
                ['17:00:00+02', '17:00:00.125Z', '17:00:00.123456Z', '17:00:00.123456+02:00', '17:00:00.123456000Z'],
                ['17:00:00.1234567', '17:00:00.1234567Z', '7:00:00.1234567Z', '17:00:00.1234567+02:00'],
            ),
            'decimal(9,2)': (['18', '18.5', '-0.25', '18.500', '1e2'], ['18.505', '1_000', '-0.001', '1e-3']),
        }
        for kind, (exact, inexact) in cases.items():
            plan = compile_query('FROM t', {'t': Table({'v': kind}, True)})
            for text in exact + inexact:
                _, rejected = outcome(plan, f'{day * kind.startswith("time")}{text}\n'.encode(), Csv(['v']))
                self.assertEqual(bool(rejected), text in inexact, (kind, text))

    def test_a_fraction_in_json_may_be_a_number_or_a_string_but_no_boolean(self):
        plan = compile_query('FROM t', {'t': Table({'x': 'double', 'd': 'decimal(30,20)'}, True)})
        spellings = b'2.5', b'"\\u0032.5"', b'1e-7', b'""', b'null', b'true'
        lines = [b'{"x":%b,"d":%b}\n' % (one, one) for one in spellings]
        found, rejected = outcome(plan, lines, JSON_LINES)
        values = [2.5, 2.5, 1e-7, None, None]
        self.assertEqual((found, [place for place, _ in rejected]), ([{'x': one, 'd': one} for one in values], [5]))

    def test_grouping_panes_before_the_join_with_constants_changes_no_result(self):
        table = Table({'n': 'int64', 'v': 'int64', 'span': 'interval'})
        data = b'1,5,P1M\n2,,P30D\n3,7,P1M\n12,5,\n,1,P1D\n'
        calls = 'count(*), count(v), sum(v), avg(v), min(v), count(DISTINCT v), max(v) FILTER (n > 1)'
        for selected, offsets, has_panes in (
            (f'n // 10 - i, 1, {calls}', 'range(3)', True),
            (f'i * 2, v, {calls}', 'range(2)', True),
            (f'n // 10 - i, 1, {calls}', 'range(0)', False),
            ('n // 10 - i, 1, sum(v * i)', 'range(3)', False),
            ('n - i + v, 1, count(*)', 'range(3)', False),
            ('CASE WHEN i > 5 THEN (n * 100)::TINYINT END, 1, count(*)', 'range(3)', False),
            ("span + (TIMESTAMP '2026-02-01' + to_days(i::INT)), 1, count(*)", 'range(2)', False),
        ):
            query = f'SELECT {selected} FROM t, {offsets} r(i) GROUP BY 1, 2 ORDER BY 1, 2'
            plan = compile_query(query, {'t': table})
            with mock.patch.object(aggregate_totals, 'panes_of', lambda *_: None):
                plain = compile_query(query, {'t': table})
            self.assertEqual(plan.fingerprint != plain.fingerprint, has_panes, query)
            self.assertEqual(*(outcome(one, data, Csv(list(table.columns))) for one in (plan, plain)), query)

    def test_timestamps_are_written_alike_with_and_without_the_calendar(self):
        times = ['1969-12-31T23:59:59.5', '1970-01-01T00:00:00', '2026-03-01T07:08:09.0001', '12026-03-01T00:00:00']
        for kind, zone in (('timestamp', ''), ('timestamptz', 'Z')):
            texts = [*(one + zone for one in times), 'infinity', '-infinity']
            plan = compile_query('FROM t', {'t': Table({'v': kind}, True)})
            found, _ = outcome(plan, ''.join(f'{one}\n' for one in [*texts, 'NA']).encode(), Csv(['v']))
            self.assertEqual([row['v'] for row in found], [*texts, None])

    def test_an_object_that_is_read_as_a_struct_has_the_values_and_problems_of_its_json(self):
        table = Table({'v': 'struct<n:int64,s:string,in:struct<x:double,d:decimal(30,20)>>'}, True)
        long = '0.12345678901234567891'
        objects = ['null', '{}', '[]', '"{}"', '{"in":null,"other":1}', '{"in":{}}', '{"in":3}', '{"n":1,"n":2}']
        objects += [f'{{"n":{one}}}' for one in ('7', '"7"', '1.5', 'true', '""', '"NA"', f'1{long[1:2]}{"0" * 19}1')]
        objects += [f'{{"s":{one}}}' for one in ('"a"', '""', '1e21', long, '[1, 2]', 'false')]
        objects += [f'{{"in":{{"x":{one},"d":{one}}}}}' for one in ('2.5', '"2.5"', long, 'true')]
        plan = compile_query('SELECT v::VARCHAR AS v FROM t', {'t': table})
        with closing(View(plan)) as strict, closing(View(plan)) as lenient:
            for text in objects:
                outcomes, lenient._intakes[0].had_problems, strict._intakes[0].had_problems = [], True, False
                for view in (strict, lenient):
                    rejected = view.absorb('t', b'{"v":%b}\n' % text.encode(), JSON_LINES).rejected
                    view.flush()
                    outcomes.append((rejected, [lines.data for lines in view.results('rows')]))
                    view.checkpoint()
                self.assertEqual(*outcomes, text)
            usual = [b'{"v":{"n":7,"s":"a","in":{"x":2.5,"d":%b}}}\n' % long.encode()]
            self.assertTrue(strict._intakes[0].insert_directly(usual, JSON_LINES, FixedTypes(strict._plan.inputs[0])))

    def test_a_null_line_is_rejected_while_blank_lines_and_empty_objects_are_not(self):
        plan = compile_query('FROM t', {'t': Table({'n': 'int64'}, True)})
        found, rejected = outcome(plan, b'{"n":1}\n\n \r\n{}\nnull\n{"n":0.5}\n', JSON_LINES)
        self.assertEqual((found, [place for place, _ in rejected]), ([{'n': 1}, {'n': None}], [4, 5]))
        found, rejected = outcome(plan, b'{"n":1}\n\n \t\r\n{"n":0.5}\n\n', JSON_LINES)
        self.assertEqual((found, [place for place, _ in rejected]), ([{'n': 1}], [3]))

    def test_blocks_of_columns_keep_their_values_and_nulls(self):
        types = {'id': 'int64', 'km': 'int32', 'load': 'double', 'name': 'string', 'day': 'date', 'year': 'int64'}
        plan = compile_query('FROM t', {'t': Table(types, followed=True)})

        def block(ids, nulls, names):
            count = len(ids)
            return block_of(
                [
                    ('year', 'json', b'', b'2026\n' * count),
                    ('id', 'int64', b'', struct.pack(f'<{count}q', *ids)),
                    ('km', 'double', nulls, struct.pack(f'<{count}d', *(1.5 if n == -3 else 7 for n in ids))),
                    ('load', 'float', b'', struct.pack('<f', 0.1) * count),
                    ('name', 'text', nulls, ''.join(f'{name}\n' for name in names).encode()),
                    ('day', 'text', b'', b'2026-03-01\n' * count),
                ]
            )

        names = ['\ufeffä,"b"\r', '', 'left out', '']
        blocks = [(block([-1, -2, -3, -4], b'\0\0\0\1', names), 4), (block(range(3000), b'', range(3000)), 3000)]
        layout = ColumnBlocks.of(blocks[0][0], types)
        found, rejected = outcome(plan, [layout.framed(*one) for one in blocks], layout)
        same = {'load': 0.10000000149011612, 'day': '2026-03-01', 'year': 2026}
        rows = [(-1, 7, names[0]), (-2, 7, ''), (-4, None, None), *((n, 7, str(n)) for n in range(3000))]
        self.assertTrue(found == [{'id': n, 'km': km, 'name': name, **same} for n, km, name in rows], found[:4])
        self.assertEqual([place for place, _ in rejected], [2])
        self.assertIsNone(ColumnBlocks.of(blocks[0][0], {'year': 'decimal(30,20)'}))

    @mock.patch.object(stores, 'UNSORTED_ROWS_MIN', 100)
    def test_a_store_is_sorted_when_small_changes_follow_a_load(self):
        plan = compile_query('SELECT k, count(*) AS n FROM t GROUP BY k', {'t': Table({'k': 'int64'}, True)})
        with closing(View(plan, slack=0)) as view:
            counts = []
            for keys in (range(4000), range(1500), range(1)):
                view.absorb('t', b''.join(b'%d\n' % key for key in keys), Csv(['k']))
                view.flush()
                last = b''.join(lines.data for lines in view.results('upserts'))
                view.checkpoint()
                counts.append(view._state.stores['store0'].count)
            self.assertEqual((counts, last), ([4000, 5500, 4001], b'{"k":0,"n":3}\n'))


if __name__ == '__main__':
    unittest.main()
