"""A table gets the same rows and types from a query's row groups as from its JSON."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import pyarrow as pa
from tables import Delta, Iceberg

COMMAND = json.loads(os.environ['LAKE_COMMAND'])
# Enough for a row group.
ROWS = 9000
PLAIN = {
    'n': 'n',
    '2': 'n::SMALLINT',
    'flag': 'n % 2 = 0',
    'total': 'n::HUGEINT',
    'ratio': "CASE n WHEN 1 THEN 'nan'::DOUBLE WHEN 2 THEN '-inf' WHEN 3 THEN NULL ELSE n / 7 END",
    'price': '(n / 100)::DECIMAL(10,2)',
    'wide': '(n / 1000)::DECIMAL(30,3)',
    'text': "nullif('é\"' || n % 50, 'é\"7')",
    'nothing': 'NULL::VARCHAR',
    'bytes': 'encode(n::VARCHAR)',
    'id': 'md5(n::VARCHAR)::UUID',
    'day': "DATE '1969-12-01' + n::INT",
    'local': "TIMESTAMP '2026-01-01' + to_microseconds(n)",
    'instant': "TIMESTAMPTZ '2026-01-01 00:00:00+02' + to_seconds(n)",
    'items': "[{'id': md5(n::VARCHAR)::UUID, 'price': 1.50}, NULL]",
    'box': "{'day': DATE '2026-01-01', 'sizes': [n, NULL]}",
}


class Routes:
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / 'in.csv').write_text('n,empty\n' + ''.join(f'{n},\n' for n in range(ROWS)))

    def run_job(self, route, *words):
        return subprocess.run([*COMMAND, *words, '--data', f'{route}-data'], cwd=self.home, capture_output=True)

    def load(self, route, columns, schema):
        """Returns the exit code, the dead letters, and the table's types and rows. Selected columns travel as JSON."""
        (self.home / route).mkdir()
        table = self.table_class(str(self.home / route))
        if schema is not None:
            table.create(schema)
        selected = ', '.join(f'{value} AS "{name}"' for name, value in columns.items())
        url = table.url + ''.join(f'?{name}={value}' for name, value in table.options.items())
        options = ['--columns', ','.join(columns)] if route == 'json' else []
        ended = self.run_job(route, 'sql', f"SELECT {selected} FROM 'in.csv'", '-o', url, '--name', 'job', *options)
        self.assertIn(ended.returncode, (0, 4), ended.stderr.decode())
        logs = [path.read_bytes() for path in (self.home / f'{route}-data').rglob('*') if path.is_file()]
        self.assertEqual(any(b'\xffTparquet' in log for log in logs), route == 'columns')
        shown = self.run_job(route, 'dlq', 'show', 'job', '--json').stdout if ended.returncode else b'[]'
        letters = [(letter['value'], letter['reason']) for letter in json.loads(shown)]
        rows = table.arrow()
        values = repr(sorted(rows.to_pylist(), key=lambda row: row['n']))
        return ended.returncode, letters, dict(zip(rows.column_names, rows.schema.types)), values

    def compare(self, columns, schema=None):
        """Returns the exit code, the dead letters and the types."""
        as_columns, as_json = (self.load(route, columns, schema) for route in ('columns', 'json'))
        self.assertEqual(as_columns[:3], as_json[:3])
        self.assertTrue(as_columns[3] == as_json[3], f'{as_columns[3]:.900}\n{as_json[3]:.900}')
        return as_columns[:3]

    def test_every_type_of_a_row_group(self):
        code, _, types = self.compare({**PLAIN, 'empty': 'empty', 'gaps': '{empty: empty}'})
        self.assertEqual((code, types['price']), (0, pa.decimal128(10, 2)))
        self.assertIn(types['empty'], (pa.string_view(), pa.large_string()))

    def test_a_table_of_the_user_converts_values_and_rejects_single_rows(self):
        columns = {
            'n': 'n',
            'small': 'if(n = 4000, 5000000000, n)',
            'whole': 'if(n = 5000, 0.5, n)::DOUBLE',
            'label': 'n',
        }
        schema = pa.schema({'n': pa.int32(), 'small': pa.int32(), 'whole': pa.int64(), 'label': pa.string()})
        code, letters, _ = self.compare(columns, schema)
        self.assertEqual((code, [json.loads(value)['n'] for value, _ in letters]), (4, self.rejected))


class DeltaTest(Routes, unittest.TestCase):
    table_class = Delta
    rejected = [4000, 5000]

    def test_a_time_that_python_cannot_hold_makes_its_column_text(self):
        _, _, types = self.compare({'n': 'n', 'until': "if(n = 4000, 'infinity', '2026-01-01')::TIMESTAMP"})
        self.assertEqual(types['until'], pa.string_view())


class IcebergTest(Routes, unittest.TestCase):
    table_class = Iceberg
    rejected = [5000]  # it widens an integer in place
