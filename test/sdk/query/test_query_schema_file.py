"""The rules of a schema file. The jobs run on the stand-in for Spark, which needs no process."""

import io
import random
import unittest
from contextlib import redirect_stderr
from unittest import mock

from fake_spark import graph_of, run_job
from rainstorm import _warnings
from rainstorm._errors import UnsupportedError
from rainstorm.graph.nodes import GraphError
from rainstorm.graph.schema_entries import entry_names
from rainstorm.spark import RefusedError, SparkError
from rainstorm.sql.read import new_fields


def entry(kind, columns=None, name='in', **options):
    return {'name': name, 'format': kind, 'options': options, 'columns': columns and list(columns.items())}


def script(query, types=None):
    return f'import rainstorm\nrainstorm.sql({query!r}, types={types!r}).to("out")'


def run(query, files, *schema, types=None):
    """The results, the number of dead letters, and the messages."""
    files = {'in': files} if isinstance(files, str) else files
    encoded = {name: text.encode() for name, text in files.items()}
    with mock.patch.object(_warnings, '_reported', set()), mock.patch.object(new_fields, '_reported', set()):
        with redirect_stderr(io.StringIO()) as said:
            ran = run_job(script(query, types), encoded, random.Random(1), 1000, schema=None if types else schema)
    return ran.sinks['out'], len(ran.letters), said.getvalue()


class Values(unittest.TestCase):
    def test_a_value_that_does_not_fit_is_a_dead_letter_and_is_never_rounded(self):
        misfits = {
            'BIGINT': ['2.5', '"ERR"', '9223372036854775808', '{"a": 1}'],
            'DECIMAL(4,2)': ['0.125', '100'],
            'DOUBLE': ['9007199254740993', '"+9007199254740993"', '" 9007199254740993"', '1e999'],
            'FLOAT': ['16777217'],
            'DATE': ['"2026-03-01T10:00:00"', '"05/01/26"'],
            'TIMESTAMP': ['"2026-03-01T10:00:00.123456789"', '"2026-3-1 1:00 PM"', '"2026-03-01 1:2:3+05"'],
            'TIME': ['"10:00:00 p.m."', '"10:00:00,5"', '"10:00:00 - 11:00:00"', '"2026/03/01"'],
            'INTERVAL': ['"1 day 10:00:00 ago"', '"01:02:03:04"', '"00:00:00.1234567"'],
            'STRUCT(a DOUBLE[])': ['{"a": [9007199254740993]}', '"text"'],
        }
        columns = {f'c{n}': kind for n, kind in enumerate(misfits)}
        rows = [f'{{"{name}": {value}}}\n' for name, kind in columns.items() for value in misfits[kind]]
        results, rejected, _ = run("FROM 'in'", ''.join(rows) + '{"c2": 0.1}\n', entry('json', columns))
        self.assertEqual((results, rejected), ([{**dict.fromkeys(columns), 'c2': 0.1}], len(rows)))

    def test_a_code_is_no_number_and_a_word_is_no_date(self):
        for kind, good, bad in (
            ('BIGINT', '0', '01067'),
            ('DECIMAL(9,2)', '0.5', '01067'),
            ('DOUBLE', '0e5', '2026_01'),
            ('DOUBLE', '-0.0', '1e-400'),
            ('FLOAT', '-1', '+-1'),
            ('INTERVAL', '1.5 hours', '1.1 years'),
            ('TIME', '10:00:00 a.m.', '12:00:00 a.m.'),
            ('TIME', '10:00:00 h', '10:00:00 p'),
            ('TIMESTAMPTZ', '2026-07-01 10:00:00 Europe/London', '2026-07-01 10:00:00 BST'),
            ('DATE', '0044-03-15 BC', 'epoch'),
            ('TIMESTAMPTZ', 'infinity', 'Epoch'),
        ):
            for form, text in ('csv', f'v\n{good}\n{bad}\n'), ('json', f'{{"v":"{good}"}}\n{{"v":"{bad}"}}\n'):
                with self.subTest(kind=kind, form=form):
                    found = run("SELECT count(v) AS n FROM 'in'", text, entry(form, {'v': kind}))
                    self.assertEqual(found[:2], ([{'n': 1}], 1))

    def test_a_decimal_comma_follows_the_types_that_the_query_declares(self):
        listed = entry('csv', {'ver': 'BIGINT', 'fee': 'VARCHAR'}, delimiter=';', decimal=',')
        query = "FROM source('in', types := {ver: 'VARCHAR', FEE: 'DOUBLE'})"
        self.assertEqual(run(query, 'ver;fee\n1.200;1.200\n', listed)[0], [{'ver': '1.200', 'fee': 1200}])

    def test_a_later_header_in_another_letter_case_keeps_a_detected_decimal_comma(self):
        files = {'in/a': 'id;p\n1;1,5\n', 'in/b': 'P;ID\n1.200;2\n'}
        listed = entry('csv', {'id': 'BIGINT', 'p': 'DOUBLE'}, delimiter=';', decimal='auto')
        self.assertEqual(run("SELECT sum(p) AS p FROM 'in'", files, listed)[0], [{'p': 1201.5}])

    def test_a_time_may_end_in_what_means_nothing(self):
        times = ['9:05', '09:05:00Z', '09:05:00.000+00:00', '09:05:00 UTC', '09:05:00 ']
        rows = ''.join(f'{time},2026-03-01 {time},-1 days +24:00:00\n' for time in times)
        listed = entry('csv', {'t': 'TIME', 'ts': 'TIMESTAMP', 'i': 'INTERVAL'})
        results, _, _ = run("SELECT t, ts, epoch(i) AS i FROM 'in'", f't,ts,i\n{rows}', listed)
        self.assertEqual(results, [{'t': '09:05:00', 'ts': '2026-03-01T09:05:00', 'i': 0}] * len(times))

    def test_a_double_does_not_round_in_an_otherwise_clean_batch(self):
        for kind, text in ('csv', 'n\n1\n9007199254740993\n'), ('json', '{"n":1}\n{"n":9007199254740993}\n'):
            self.assertEqual(run("FROM 'in'", text, entry(kind, {'n': 'DOUBLE'}))[:2], ([{'n': 1}], 1))

    def test_an_unknown_field_gets_one_note_whatever_the_query_reads(self):
        rows = '{"n": 1, "new": 1, "user": {"id": 1, "age": 2}}\n' * 3
        listed = entry('json', {'n': 'BIGINT', 'user': 'STRUCT(id BIGINT)'})
        results, rejected, said = run("SELECT sum(n) AS n FROM 'in'", rows, listed)
        self.assertEqual((results, rejected), ([{'n': 3}], 0))
        for field in 'new', 'user.age':
            self.assertEqual(said.count(f'the field {field} of in is not in the schema file'), 1, said)

    def test_a_key_is_read_in_another_letter_case(self):
        self.assertEqual(run("FROM 'in'", '{"ID": 2}\n', entry('json', {'id': 'BIGINT'})), ([{'id': 2}], 0, ''))

    def test_a_decimal_comma_applies_to_the_columns_of_numbers(self):
        listed = entry('csv', {'n': 'BIGINT', 'host': 'VARCHAR'}, delimiter=';', decimal=',')
        results, _, _ = run("FROM 'in'", 'host;n\n192.168.178.101;1.000\n', listed)
        self.assertEqual(results, [{'n': 1000, 'host': '192.168.178.101'}])

    def test_a_decimal_comma_applies_to_a_header_in_another_letter_case(self):
        listed = entry('csv', {'id': 'BIGINT', 'price': 'DOUBLE'}, delimiter=';', decimal=['price'])
        self.assertEqual(run("SELECT price FROM 'in'", 'ID;Price\n1;1.200\n', listed), ([{'price': 1200}], 0, ''))

    def test_a_footer_and_quoted_empty_strings_can_be_declared(self):
        listed = entry('csv', {'n': 'BIGINT', 'text': 'VARCHAR'}, footer=1, allow_quoted_nulls=False)
        results, rejected, _ = run("FROM 'in' ORDER BY n", 'n,text\n1,""\n2,\nTotal,\n', listed)
        self.assertEqual((results, rejected), ([{'n': 1, 'text': ''}, {'n': 2, 'text': None}], 0))

    def test_nothing_is_detected_for_an_option_that_is_left_out(self):
        self.assertEqual(run("FROM 'in'", '1\n"2,50"\n3\n', entry('csv', {'1': 'DOUBLE'}))[:2], ([{'1': 3}], 1))

    def test_a_type_in_the_query_wins_with_a_note(self):
        query = "FROM source('in', types := {N: 'VARCHAR'})"
        results, _, said = run(query, 'n\n1\n', entry('csv', {'n': 'BIGINT'}))
        self.assertEqual(results, [{'n': '1'}])
        self.assertIn('n of in is BIGINT in the schema file, but the job declares it as VARCHAR', said)


class WithoutSchemaFile(unittest.TestCase):
    """`types` follows the same rules, but keeps the spellings that earlier releases read correctly."""

    def declared(self, kind, values, options=''):
        query = f"SELECT v::VARCHAR AS v FROM csv('in', delimiter := ';'{options})"
        results, rejected, said = run(query, '\n'.join(['v', *values, '']), types={'v': kind})
        return sorted(row['v'] for row in results), rejected, said

    def test_a_spelling_that_the_cast_misreads_is_a_dead_letter(self):
        for kind, good, bad in (
            ('DOUBLE', {'1_000.5': '1000.5', '+1': '1.0', '007': '7.0'}, ['2026_01', '1_2', '+-1', ' +-1']),
            ('DATE', {'2026-3-1': '2026-03-01'}, ['epoch']),
            ('TIMESTAMPTZ', {'2026-01-01 10:00:00 EST': '2026-01-01 15:00:00+00'}, ['2026-07-01 10:00:00 BST']),
            ('INTERVAL', {'1.5 years': '1 year 6 months', '1.5 ms': '00:00:00.0015'}, ['1.1 years', '1.5y 1.1y']),
            ('INTERVAL', {'00:00:01.1234567': '00:00:01.123456', '1.234567ms': '00:00:00.001235'}, []),
            ('INTERVAL', {'1.234567891s': '00:00:01.234568', '00:01:30s': '00:01:30'}, ['01:30s', '01:30:00 min']),
        ):
            with self.subTest(kind):
                self.assertEqual(self.declared(kind, [*good, *bad])[:2], (sorted(good.values()), len(bad)))

    def test_a_type_that_cannot_be_checked_is_refused(self):
        for kind, other in ('UINTEGER', 'BIGINT'), ("ENUM('1')", 'VARCHAR'):
            with self.assertRaisesRegex(Exception, f'column v, values cannot be checked against .*; declare {other}'):
                self.declared(kind, ['1'])
            self.assertEqual(self.declared(other, ['1'])[0], ['1'])

    def test_only_a_declared_number_with_a_declared_comma_may_begin_with_it(self):
        values = [',50', '-,25']
        for decimal in "','", "['V']":
            self.assertEqual(self.declared('DECIMAL(3,2)', values, f', decimal := {decimal}')[0], ['-0.25', '0.50'])
        self.assertEqual(self.declared('VARCHAR', values, ", decimal := ','")[0], values)
        self.assertEqual(self.declared('DOUBLE', values, ", decimal := '.'")[:2], ([], 2))


class Mistakes(unittest.TestCase):
    def test_an_entry_that_does_not_fit_the_program_is_refused(self):
        columns = {'n': 'BIGINT'}
        for schema, message in (
            ([], 'no entry for in'),
            ([entry('csv', columns), entry('csv', name='old')], 'does not need the entry old'),
            ([entry('csv')], 'it has no columns'),
            ([entry(None, columns)], 'it has no format'),
            ([entry('json', columns)], 'the job reads it as csv'),
            ([entry('csv', {'n': 'BIGNIT'})], "column n, 'BIGNIT' is not a type"),
            ([entry('csv', {'n': 'UINTEGER'})], 'checked against UINTEGER; declare BIGINT'),
            ([entry('csv', {'n': "STRUCT(a ENUM('x'))"})], 'checked against STRUCT'),
            ([entry('csv', columns, delimeter=';')], 'no option delimeter'),
            ([entry('csv', columns, header='yes')], 'header cannot be "yes"'),
            ([entry('csv', columns, delimiter=';;')], 'must be one character'),
            ([entry('csv', columns, skip=2)], 'skip is 2, but the job sets it to 1'),
            ([entry('csv', columns, decimal=['m'])], 'decimal names m'),
            ([entry('csv', columns, dateformat='%Q')], 'dateformat .* is invalid'),
        ):
            with self.subTest(message), self.assertRaisesRegex(GraphError, message):
                run("FROM csv('in', skip := 1)", '', *schema)

    def test_an_entry_that_does_not_fit_the_input_is_refused(self):
        columns = {'id': 'BIGINT', 'n': 'BIGINT'}
        for query, text, kind, message in (
            ("FROM 'in'", 'id;n\n1;2\n', 'csv', 'none of the columns in the schema file'),
            ("FROM 'in'", 'id,count\n1,2\n', 'csv', 'lists n, but the columns of in are id, count'),
            ("FROM 'in'", 'id,n\n1,2\n', 'json', 'has the format json in the schema file, but'),
            ("FROM 'in'", '{"id": 1}\n', 'parquet', 'has the format parquet in the schema file, but is text'),
            ("SELECT m FROM 'in'", 'id,n,m\n1,2,3\n', 'csv', 'the column m, add it to the schema file'),
        ):
            with self.subTest(message), self.assertRaisesRegex(RefusedError, message):
                run(query, text, entry(kind, columns))

    def test_a_file_after_the_sample_with_another_delimiter_fails_the_job(self):
        files = {'in/a': 'id,text\n' + f'1,{"x" * 10_000}\n' * 30, 'in/b': 'id;text\n2;y\n'}
        with self.assertRaisesRegex((SparkError, UnsupportedError), 'a file of in has none of the columns'):
            run("SELECT id FROM 'in'", files, entry('csv', {'id': 'BIGINT', 'text': 'VARCHAR'}))


class Names(unittest.TestCase):
    def test_an_entry_is_named_without_the_user_host_or_parameters_of_its_url(self):
        names = {
            'data/orders.csv': 'orders',
            'https://ann@files.invalid/a/items.csv?sig=SECRET': 'a/items.csv',
            'https://ann@files.invalid/a/items.csv?sig=OTHER': 'a/items.csv 2',
            'https://ann@files.invalid?sig=SECRET': 'https',
            's3://bucket/logs/*.csv': 'logs/*.csv',
        }
        graph = graph_of(script(' UNION ALL '.join(f"FROM '{path}'" for path in names)))
        self.assertEqual({source.path: name for source, name in entry_names(graph).items()}, names)


if __name__ == '__main__':
    unittest.main()
