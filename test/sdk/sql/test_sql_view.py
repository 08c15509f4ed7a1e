"""Types, rejected rows, refusals, keys and state of SQL views."""

import json
import tempfile
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import JSON_LINES, Csv, SqlError, Table, View, compile_query
from rainstorm.sql.compile import rules
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.errors import DuckError

LONG = '0.12345678901234567891'
# A type, a value that fits it, that value as a result, and a value that does not fit.
VALUES = [
    ('int64', '1e3', '1000', '1.5'),
    ('integer', '9007199254740993', '9007199254740993', '"x"'),
    ('decimal(30,20)', '0.12345678901234567891', '0.12345678901234567891', '0.123456789012345678912'),
    ('decimal(2,2)', '"-0.5"', '-0.50', '1'),
    ('double', '"-Infinity"', '"-Infinity"', '"1e999"'),
    ('date', '"2026-03-01"', '"2026-03-01"', '"2026-03-01 10:00"'),
    ('timestamp', '"2026-03-01T10:00:00Z"', '"2026-03-01T10:00:00"', '"2026-03-01T10:00:00+02:00"'),
    ('timestamptz', '"2026-03-01T10:00:00+02:00"', '"2026-03-01T08:00:00Z"', '"2026-03-01T10:00:00.0000001Z"'),
    ('interval', '"P1DT0.000001S"', '"P1DT0.000001S"', '"soon"'),
    ('interval', '"-14 months 2 days -100:04:10.5"', '"P-1Y-2M2DT-100H-4M-10.5S"', '"P1X"'),
    ('interval', '"0 days"', '"PT0S"', '"P1X"'),
    ('timestamp', '"2026-03-01 10:00:00 UTC"', '"2026-03-01T10:00:00"', '"2026-03-01 10:00:00 PM"'),
    ('time', '"10:00:00"', '"10:00:00"', '"10:00:00 PM"'),
    ('binary(hex)', r'"\\x00ff"', '"AP8="', '"zz"'),
    ('list<int32>', '[1,null]', '[1,null]', '[1.5]'),
    ('struct<a:integer,b:list<string>>', '{"a":1,"b":[]}', '{"a":1,"b":[]}', '{"a":0.5}'),
    ('map<string,int8>', '{"a":1}', '{"a":1}', '{"a":300}'),
    ('list<decimal(30,20)>', f'[{LONG}, 1]', f'[{LONG},1.{"0" * 20}]', f'[{LONG}1]'),
    ('map<string,decimal(30,20)>', f'{{"a":{LONG}}}', f'{{"a":{LONG}}}', f'{{"a":{LONG}1}}'),
    ('struct<a:json,b:string>', f'{{"a":[{LONG}],"b":{LONG}}}', f'{{"a":[{LONG}],"b":"{LONG}"}}', '1'),
    ('int32', '1.0000000000000000000', '1', '1.0000000000000000001'),
]
TRIPS = {'trips': Table({'id': 'int64', 'km': 'double', 'ts': 'timestamp'}, followed=True)}


def output(view, form='rows'):
    view.flush()
    return b''.join(lines.data for lines in view.results(form)).decode()


class Views(unittest.TestCase):
    def view(self, sql, tables, **options):
        view = View(compile_query(sql, tables), **options)
        self.addCleanup(view.close)
        return view

    def test_a_value_is_stored_exactly_or_rejected(self):
        plan = compile_query('FROM t', {'t': Table({f'x{n}': one[0] for n, one in enumerate(VALUES)})})
        good, shown, bad = ([f'"x{n}":{one[i]}' for n, one in enumerate(VALUES)] for i in (1, 2, 3))
        with closing(View(plan)) as view, closing(View(plan)) as restored:
            absorbed = view.absorb('t', ''.join(f'{{{one}}}\n' for one in [*bad, ','.join(good)]).encode(), JSON_LINES)
            self.assertEqual([n for n, _ in absorbed.rejected], list(range(len(VALUES))), absorbed)
            restored.restore(view.checkpoint())
            self.assertEqual(output(restored), f'{{{",".join(shown)}}}\n')

    def test_a_year_beyond_the_range_of_nanoseconds_has_a_remedy(self):
        view = self.view('FROM t', {'t': Table({'due': 'timestamp_ns'})})
        [(_, problem)] = view.absorb('t', b'{"due":"9999-12-31T00:00:00"}\n', JSON_LINES).rejected
        self.assertIn('the years 1678 to 2261; declare due=TIMESTAMP', str(problem))

    def test_long_numbers_keep_their_digits_in_json_and_in_csv(self):
        columns = {'j': 'json', 's': 'string', 'd': 'list<decimal(30,20)>'}
        view = self.view('FROM t', {'t': Table(columns, followed=True)})
        line = f'{{"j":{{"a b":[{LONG},"\\\\","\\",{LONG},"]}},"s":"[{LONG}]","d":[{LONG}]}}\n'
        view.absorb('t', line.encode(), JSON_LINES)
        self.assertEqual(output(view), line)
        view.absorb('t', f'"[ {LONG},\n1]",x,"[{LONG},""{LONG}""]"\n'.encode(), Csv(tuple(columns)))
        self.assertEqual(output(view), f'{{"j":[{LONG},1],"s":"x","d":[{LONG},{LONG}]}}\n')

    def test_a_collation_may_filter_followed_input_and_group_bounded_input(self):
        for sql, is_followed in (
            ("SELECT count(*) AS n FROM t WHERE s COLLATE nocase = 'a'", True),
            ('SELECT count(*) AS n FROM t GROUP BY s COLLATE nocase', False),
        ):
            plan = compile_query(sql, {'t': Table({'s': 'string'}, is_followed)})
            self.assertRegex(''.join(plan.warnings), 'the whole query is recomputed .* a collation')
            with closing(View(plan)) as view:
                view.absorb('t', b'a\nA\n', Csv(('s',)))
                view.end('t')
                self.assertIn('{"n":2}', output(view, 'changes'))

    def test_malformed_and_failing_rows_are_rejected_with_their_position(self):
        view = self.view('SELECT code::INT AS n FROM t', {'t': Table({'id': 'int64', 'code': 'string'})})
        absorbed = view.absorb('t', b'1,7\r\n\n2\n3,x\n4,\xff\n5,8\n', Csv(('id', 'code')))
        self.assertEqual(([n for n, _ in absorbed.rejected], output(view)), ([2, 3, 4], '{"n":7}\n{"n":8}\n'))

    def test_a_float_is_retracted_exactly(self):
        view = self.view(
            'SELECT sum(km) AS s FROM t', {'t': Table({'id': 'int8', 'km': 'double'}, True, ('id',), True)}
        )
        for rows in (b'1,1e17\n2,1.25\n', b'1,0\n'):
            view.absorb('t', rows, Csv(('id', 'km')))
            last = output(view, 'upserts')
        self.assertEqual(last, '{"s":1.25}\n')

    def test_an_average_of_exact_numbers_is_rounded_once(self):
        for kind, value in (('decimal(9,2)', '0.10'), ('decimal(38,9)', '-70000000.7'), ('int64', '9007199254740993')):
            for table in (Table({'id': 'int8', 'x': kind}), Table({'id': 'int8', 'x': kind}, True, ('id',), True)):
                view = self.view('SELECT avg(x) = max(x)::DOUBLE AS is_exact FROM t', {'t': table})
                view.absorb('t', ''.join(f'{n},{value}\n' for n in range(3)).encode(), Csv(('id', 'x')))
                view.end('t')
                self.assertIn('{"is_exact":true}', output(view, 'changes'), kind)

    def test_an_interval_join_and_its_windows_free_their_state(self):
        view = self.view(
            "SELECT time_bucket(INTERVAL '1 min', a.ts) AS m, count(b.id) AS n FROM timed(trips, ts) a LEFT JOIN "
            "trips b ON a.id = b.id AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1 min' GROUP BY 1",
            TRIPS,
        )
        view.absorb('trips', ''.join(f'1,2026-01-01 00:{n:02}:00\n' for n in range(50)).encode(), Csv(('id', 'ts')))
        self.assertEqual([json.loads(line)['n'] for line in output(view).splitlines()], [2] * 48)
        self.assertLess(view.state_rows, 10)
        self.assertEqual(view.absorb('trips', b'1,2026-01-01 00:48:00\n', Csv(('id', 'ts'))).late, 1)

    def test_sliding_windows_are_emitted_once_and_free_their_state(self):
        bucket = "time_bucket(INTERVAL '1 min', ts)"
        for starts in (
            f'{bucket} - to_minutes(i) AS m FROM timed(trips, ts), range(3) r(i)',
            f"unnest(generate_series({bucket} - INTERVAL '2 min', ts, INTERVAL '1 min')) AS m FROM timed(trips, ts)",
        ):
            view = self.view(f'SELECT m, count(*) AS n FROM (SELECT {starts}) GROUP BY 1', TRIPS)
            for minutes, counts in (range(20), [1, 2, *[3] * 17]), ([19, 20], [4]):
                view.absorb('trips', ''.join(f'2026-01-01 00:{n:02}:30\n' for n in minutes).encode(), Csv(('ts',)))
                self.assertEqual(sorted(json.loads(line)['n'] for line in output(view).splitlines()), counts)
            self.assertLess(view.state_rows, 10)

    def test_a_join_evaluates_nothing_for_rows_that_never_existed_together(self):
        columns = {'id': 'int64', 'n': 'int64'}
        tables = {'stock': Table(columns, True, ('id',), True), 'orders': Table(columns, True)}
        for sides in ('stock JOIN orders', 'orders JOIN stock'):
            view = self.view(f'SELECT (stock.n - orders.n)::UTINYINT AS spare FROM {sides} USING (id)', tables)
            for stock, orders, spare in ((1, [], []), (9, [5], [4]), (9, [3], [6]), (20, [15], [5, 15, 17])):
                view.absorb('stock', f'7,{stock}\n'.encode(), Csv(('id', 'n')))
                view.absorb('orders', ''.join(f'7,{n}\n' for n in orders).encode(), Csv(('id', 'n')))
                rows = [json.loads(line)['after'] for line in output(view, 'changes').splitlines()]
                self.assertEqual(sorted(row['spare'] for row in rows if row), spare)

    def test_a_statement_that_cannot_spill_gets_more_memory_only_for_itself(self):
        with closing(Database(memory_limit=16 << 20)) as database:
            hungry = "SELECT len(list(i)) + len(';') FROM range(3000000) t(i)"
            self.assertEqual(database.value(hungry), 3_000_001)
            with self.assertRaisesRegex(DuckError, 'Out of Memory'):  # the first statement must not run twice
                database.run(f'CREATE TABLE t (n INT); {hungry}')
            self.assertEqual(database.text("SELECT current_setting('memory_limit')"), '16.0 MiB')

    def test_state_may_exceed_the_memory_limit(self):
        with tempfile.TemporaryDirectory() as folder:
            tables = {'t': Table({'n': 'int64'})}
            sql = "SELECT n, repeat(n::VARCHAR, 200) AS s FROM t UNION ALL SELECT count(*), '' FROM t"
            view = self.view(sql, tables, memory_limit=48 << 20, spill_directory=folder)
            for start in range(0, 80_000, 5000):
                view.absorb('t', ''.join(f'{n}\n' for n in range(start, start + 5000)).encode(), Csv(('n',)))
            view.end('t')
            view.flush()
            self.assertEqual(sum(lines.count for lines in view.results('rows')), 80_001)

    def test_a_deep_expression_runs(self):
        view = self.view(f'SELECT {" + ".join(["id"] * 200)} AS n FROM trips', TRIPS)
        view.absorb('trips', b'1\n', Csv(('id',)))
        self.assertEqual(output(view), '{"n":200}\n')

    def test_a_plan_that_doubles_with_each_cte_is_recomputed_whole(self):
        ctes = ''.join(f', a{n + 1} AS (FROM a{n} WHERE id = 1 UNION ALL FROM a{n} WHERE id <> 1)' for n in range(40))
        with mock.patch.object(rules, 'TERMS_MAX', 16):
            plan = compile_query(f'WITH a0 AS (SELECT id FROM trips){ctes} FROM a40', TRIPS)
        self.assertIn('no rule covers a query of this size', plan.warnings[0])

    def test_refusals(self):
        for sql, message in [
            ('SELECT random() FROM trips', r'random\(\) cannot be used on followed input'),
            ('SELECT id::TEXT COLLATE nocase FROM trips GROUP BY 1', 'COLLATE cannot be used in a key'),
            (f'SELECT {"id + " * 400} 1 FROM trips', 'nested more than 400 levels deep'),
            (f'SELECT {"id + " * 1001} 1 FROM trips', 'nested more than 400 levels deep'),
            (f'{"FROM (" * 2000}FROM trips{")" * 2000}', 'nested more than 400 levels deep'),
            (f'{"FROM (" * 400_000}FROM trips{")" * 400_000}', 'nested more than 400 levels deep'),
            (f'FROM trips -- {"x" * (4 << 20)}', 'the limit is 4 MiB'),
            (f'FROM trips WHERE id IN ({"1," * 250_000}1)', 'lists more than 250,000 values'),
            (f'{"FROM trips UNION ALL " * 2500}FROM trips', 'has 2,501 SELECTs'),
            (f'SELECT {"1," * 5000}1', 'lists more than 5,000 columns'),
            (f'SELECT {"*," * 3333}* FROM trips', 'has 10,002 columns'),
            ('DROP TABLE trips', 'DROP cannot run in a job'),
            ("FROM read_text('trips.csv')", r'read_text\(\) is not available'),
            ('SELECT kms FROM trips', r'FROM clause! Did you mean "km"\?\n'),
            ('SELECT summ(km) FROM trips', r'does not exist! Did you mean "sum"'),
            ('SELECT miles FROM trips', r'SELECT miles FROM trips\n {15}\^\nColumns of trips: id, km, ts'),
        ]:
            with self.subTest(sql[:80]), self.assertRaisesRegex(SqlError, message):
                compile_query(sql, TRIPS)
        for path, has_hint in ('t/**/*.parquet', True), ('t/day=1/*.csv', True), ('t/*.csv', False):
            with self.subTest(path), self.assertRaises(SqlError) as raised:
                compile_query(f"SELECT city FROM '{path}'", {path: TRIPS['trips']})
            self.assertEqual('adds no partition columns' in str(raised.exception), has_hint)
        with closing(Database()) as database, self.assertRaisesRegex(DuckError, 'Permission'):
            database.run(f"SELECT count(*) FROM read_text('{__file__}')")


if __name__ == '__main__':
    unittest.main()
