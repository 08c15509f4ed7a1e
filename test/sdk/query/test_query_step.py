"""`rainstorm.sql` as a step of a graph, in tests and under plain Python."""

import datetime
import json
import tempfile
import unittest
from decimal import Decimal
from pathlib import Path

import rainstorm
from rainstorm.graph.nodes import GraphError
from rainstorm.runtime.context import UnsupportedError
from rainstorm.runtime.query.plain_csv import plain_csv


def change(op, before=None, after=None):
    return {'op': op, 'before': before, 'after': after}


class Bounded(unittest.TestCase):
    def test_steps_come_before_and_after_a_join(self):
        parcels, zones = rainstorm.csv('parcels.csv'), rainstorm.jsonl('zones.jsonl')
        parcels.transform(lambda row: {'zip': row.zip, 'fee': Decimal(row.fee), 'day': row.day})
        query = 'SELECT zone, sum(fee) AS fee, max(day) AS day FROM parcels NATURAL JOIN zones GROUP BY 1 ORDER BY 2'
        fees = rainstorm.sql(query, types={'fee': 'DECIMAL(9,2)'}, parcels=parcels, zones=zones)
        fees.transform(lambda row: (row.zone, row.fee, row.day))
        found = fees.test(
            parcels=['zip,fee,day', '01067,0.10,2026-03-01', '01067,0.20,2026-03-02', '80331,0.25,2026-03-01'],
            zones=[{'zip': '01067', 'zone': 'east'}, {'zip': '80331', 'zone': 'south'}],
        )
        days = datetime.date(2026, 3, 1), datetime.date(2026, 3, 2)
        self.assertEqual(found, [('south', Decimal('0.25'), days[0]), ('east', Decimal('0.30'), days[1])])

    def test_steps_with_keys_or_times_get_records_and_none_is_late(self):
        def hours():
            query = """SELECT date_trunc('hour', seen) AS hour, count(*) AS n FROM t GROUP BY 1"""
            return rainstorm.sql(query, t=rainstorm.jsonl())

        visits = [{'seen': f'2026-03-01T{hour}:30:00Z'} for hour in (12, 10, 10, 11)]
        windows = hours().timed('hour')
        windows.aggregate({'n': rainstorm.agg.sum('n')}, every='2h')
        self.assertEqual([one['n'] for one in windows.test(*visits)], [3, 1])
        self.assertEqual(sorted(one['n'] for one in hours().unique('n').test(*visits)), [1, 2])
        total = rainstorm.sql('SELECT sum(n) AS n FROM timed(hours, hour)', hours=hours())
        self.assertEqual(total.test(*visits), [{'n': 4}])

    def test_a_value_is_never_rounded(self):
        counts = rainstorm.sql('FROM t', types={'n': 'INTEGER'}, t=rainstorm.csv())
        with self.assertRaisesRegex(ValueError, '1.5.* does not fit'):
            counts.test('name,n', 'a,1', 'b,1.5')

    def test_a_line_of_json_is_judged_alike_when_its_batch_is_read_record_by_record(self):
        def read(*lines):
            return rainstorm.sql('SELECT a FROM t', t=rainstorm.jsonl()).test(' {"a":0}', {'a': 1}, *lines)

        self.assertEqual(read('{"a":2,}', '{"a":3,"u":1,"u":2}'), [{'a': n} for n in range(4)])
        with self.assertRaisesRegex(ValueError, 'it has a field twice'):
            read('{"a":2,"a":3}')

    def test_the_format_of_a_quoted_file_is_detected(self):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, 'a.txt').write_bytes('Bericht\n\nort;preis\nKöln;1,50\nKöln;2,25\n'.encode('utf-16'))
            Path(folder, 'b.txt').write_text(json.dumps({'ort': 'Köln', 'n': 2}) + '\n')
            tables = f"'{folder}/a.txt' JOIN '{folder}/b.txt' USING (ort)"
            query = f'SELECT ort, sum(preis * n) AS total FROM {tables} GROUP BY 1'
            self.assertEqual(rainstorm.sql(query).collect(), [{'ort': 'Köln', 'total': 7.5}])

    def test_a_bad_argument_is_named(self):
        for option, given in (
            ('emit', 'x'),
            ('types', 'n=INT'),
            ('types', {'n': int}),
            ('types', {'trips': {'n': int}}),
            ('keys', 'id'),
            ('time_zone', 2),
            ('follow', 1),
        ):
            with self.subTest(given), self.assertRaisesRegex((TypeError, GraphError), f'{option}= must be'):
                rainstorm.sql("FROM 'trips.csv'", **{option: given})

    def test_mistakes_are_named(self):
        with self.assertRaisesRegex(GraphError, 'there is no table orders'):
            rainstorm.sql('FROM orders')
        with self.assertRaisesRegex(GraphError, "keys= names 'b.csv'"):
            rainstorm.sql("FROM 'a.csv'", keys={'b.csv': 'id'})
        with self.assertRaisesRegex(UnsupportedError, 'a type is declared for pirce'):
            rainstorm.sql('FROM t', types={'pirce': 'DOUBLE'}, t=rainstorm.jsonl()).test({'price': 1})

    def test_only_regular_csv_bypasses_the_reader(self):
        layout = {'delimiter': ',', 'names': ['a', 'b'], 'repeated': ['id', 'name']}
        self.assertTrue(plain_csv(b'1,"x,\n""y"""\n2,\n', layout))
        self.assertTrue(plain_csv(b'"1",name\n2,\n', layout))
        for data in (b'1,2\n\n', b'1,2\n, \n', b'1, "b"\n', b'id,name\n1,2\n', b'1,2\n"id","name"\n', b'1,\xff\n'):
            self.assertIsNone(plain_csv(data, layout), data)
        self.assertIsNone(plain_csv(b'"1",a\rb\n', layout))
        self.assertEqual(plain_csv(b'1, a b\r\n', {**layout, 'delimiter': ', '}), b'1,a b\n')
        self.assertTrue(plain_csv(b'"1","a, b"\n', {**layout, 'delimiter': ', '}))


class Changing(unittest.TestCase):
    def test_a_query_reads_the_changes_of_another(self):
        visits = rainstorm.jsonl(follow=True)
        counts = rainstorm.sql('SELECT page, count(*) AS n FROM visits GROUP BY 1', visits=visits)
        most = rainstorm.sql('SELECT max(n) AS n FROM counts', counts=counts)
        self.assertEqual(most.test({'page': 'a'}, {'page': 'b'}, {'page': 'a'}), [change('insert', None, {'n': 2})])

    def test_the_watermark_of_a_timed_stream_closes_groups(self):
        visits = rainstorm.jsonl(follow=True).timed('at')
        query = "SELECT time_bucket(INTERVAL '1 min', \"at\") AS m, count(*) AS n FROM visits GROUP BY 1"
        counts = rainstorm.sql(query, visits=visits)
        times = ['2026-03-01T10:00:01Z', '2026-03-01T10:00:59Z', '2026-03-01T10:01:10Z']
        found = counts.test(*({'at': one} for one in times), until='2026-03-01T10:01:30Z')
        self.assertEqual([(one['m'].minute, one['n']) for one in found], [(0, 2)])


if __name__ == '__main__':
    unittest.main()
