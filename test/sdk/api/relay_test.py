"""Plain Python with sources and sinks that need the engine. It is `rainstorm` on the PATH."""

import os
import shlex
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from contextlib import closing, redirect_stderr
from datetime import date
from decimal import Decimal
from io import StringIO
from pathlib import Path
from unittest import mock

import rainstorm
from rainstorm._encoding import Unreadable

TABLES = """
CREATE TABLE orders (country text, zip text, price decimal(9,2), day date);
INSERT INTO orders VALUES ('DE', '10115', 20.1, '2026-03-01'), ('FR', '75001', 35, '2026-03-02'),
    ('DE', '80331', 100.2, '2026-03-03');
CREATE TABLE numbers AS
    WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < 100000) SELECT n FROM up;
"""


class Relayed(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)
        os.mkdir('tmp')
        with closing(sqlite3.connect('shop.db')) as database:
            database.executescript(TABLES)
        patch = mock.patch.object(tempfile, 'tempdir', os.path.abspath('tmp'))
        patch.start()
        self.addCleanup(patch.stop)

    def tearDown(self):
        self.assertEqual((os.listdir('tmp'), os.path.exists('.rainstorm')), ([], False))

    def test_a_query_joins_a_table_in_its_own_types_with_a_list(self):
        query = """SELECT name, sum(price) AS total, max(day) AS day, min(zip) AS zip
            FROM 'sqlite:shop.db/orders' JOIN countries USING (country) GROUP BY 1 ORDER BY 1"""
        countries = rainstorm.jsonl(name='countries')
        found = rainstorm.sql(query, countries=countries).collect(countries=[{'country': 'DE', 'name': 'Germany'}])
        expected = {'name': 'Germany', 'total': Decimal('120.30'), 'day': date(2026, 3, 3), 'zip': '10115'}
        self.assertEqual(found, [expected])

    def test_steps_run_in_this_process_and_their_failures_are_reported(self):
        orders, seen = rainstorm.jsonl('sqlite:shop.db/orders'), []
        orders.transform(lambda order: seen.append(order['zip']) or {'DE': 1}[order['country']])
        with redirect_stderr(StringIO()) as errors:
            self.assertEqual((orders.collect(max_dead_letters=1), seen), ([1, 1], ['10115', '75001', '80331']))
        self.assertRegex(errors.getvalue(), r"(?s)^orders, record 2: KeyError: 'FR'.*\n1 of 3 records failed")

    def test_a_query_starts_over_with_wider_types(self):
        with closing(sqlite3.connect('shop.db')) as database:
            database.executescript("INSERT INTO numbers VALUES ('many')")
        query = rainstorm.sql("SELECT max(n) AS most, count(*) AS n FROM 'sqlite:shop.db/numbers'")
        self.assertEqual(query.collect(), [{'most': 'many', 'n': 100_001}])

    def test_numbers_beside_a_word_are_ordered_as_in_sqlite(self):
        query = (
            'SELECT n % 2 AS odd, CAST(min(a) AS TEXT) AS a, CAST(max(b) AS TEXT) AS b FROM {} GROUP BY 1 ORDER BY 1'
        )
        with closing(sqlite3.connect('shop.db')) as database:
            database.executescript("""CREATE TABLE mixed (n INTEGER, a NUMERIC, b);
                INSERT INTO mixed VALUES (0, 9, 9), (2, 100, 100), (1, 5, 5), (3, 'ERR', '?')""")
            expected = database.execute(query.format('mixed')).fetchall()
        found = rainstorm.sql(query.format("'sqlite:shop.db/mixed'")).collect()
        self.assertEqual([tuple(row.values()) for row in found], expected)

    def test_an_archive_of_several_parts_is_read_with_its_partitions(self):
        Path('in.csv').write_text('n,country\n1,DE\n2,FR\n')
        rainstorm.sql("FROM 'in.csv'").to_parquet('archive/?partitionBy=country')
        found = rainstorm.sql("FROM read_parquet('archive/') ORDER BY n").collect()
        self.assertEqual(found, [{'n': 1, 'country': 'DE'}, {'n': 2, 'country': 'FR'}])
        next(Path('archive/country=FR').iterdir()).unlink()
        self.assertEqual(rainstorm.sql("FROM 'archive/'").collect(), found[:1])

    def test_the_engines_refusal_is_raised(self):
        with self.assertRaisesRegex(Unreadable, 'nothing'):
            rainstorm.jsonl('sqlite:shop.db/nothing').collect()

    def test_a_preview_reads_only_the_beginning(self):
        html = rainstorm.jsonl('sqlite:shop.db/numbers')._repr_html_()
        self.assertRegex(html, r'<tr><td>1</td></tr>.*10 of \d{4,5} results from only the beginning')

    def test_a_program_writes_its_own_sinks(self):
        Path('job.py').write_text("""import rainstorm
rainstorm.sql("SELECT count(*) AS n FROM 'sqlite:shop.db/orders'").to('out.csv').run()""")
        done = subprocess.run([sys.executable, '-B', 'job.py'], capture_output=True, text=True)
        self.assertEqual((done.stderr, done.stdout, Path('out.csv').read_text()), ('', '{"n":3}\n', 'n\n3\n'))

    def test_the_engine_writes_the_other_sinks(self):
        Path('in.csv').write_text('id,name\n1,old\n2,kept\n')
        Path('out.tsv').write_text('earlier')
        Path('job.py').write_text("""import rainstorm
table = 'sqlite:shop.db/names?keep=last&keyBy=id'
rainstorm.sql("FROM 'in.csv'").to(table).to('out.tsv').to_parquet('out')
rainstorm.jsonl().to(table).run()""")
        row = '{"id": 1, "name": "new"}\n'
        command = [sys.executable, '-B', 'job.py', '--overwrite']
        done = subprocess.run(command, input=row, capture_output=True, text=True)
        self.assertEqual((done.stderr, done.stdout), ('', row))
        self.assertEqual(Path('out.tsv').read_text(), 'id\tname\n1\told\n2\tkept\n')
        self.assertEqual(Path('out').read_bytes()[-4:], b'PAR1')
        with closing(sqlite3.connect('shop.db')) as database:
            self.assertEqual(sorted(database.execute('SELECT * FROM names')), [(1, 'new'), (2, 'kept')])

    def test_a_table_with_rows_is_refused(self):
        Path('in.jsonl').write_text('{"n": 0}\n')
        program = "import rainstorm; rainstorm.jsonl('in.jsonl').run(output='sqlite:shop.db/loaded')"
        runs = [subprocess.run([sys.executable, '-Bc', program], capture_output=True, text=True) for _ in range(2)]
        self.assertEqual([run.returncode for run in runs], [0, 1])
        self.assertRegex(runs[1].stderr, '(?s)loaded already has rows.*again=append')
        with closing(sqlite3.connect('shop.db')) as database:
            self.assertEqual(database.execute('SELECT * FROM loaded').fetchall(), [(0,)])

    def test_a_killed_engine_is_reported(self):
        Path('rainstorm').write_text(f'#!/bin/sh\n{shlex.quote(shutil.which("rainstorm"))} "$@"\nkill -9 $$\n')
        Path('rainstorm').chmod(0o755)
        Path('in.jsonl').write_text('{"n": 0}\n')
        program = "import rainstorm; rainstorm.jsonl('in.jsonl').run(output='sqlite:shop.db/numbers?again=append')"
        env = {**os.environ, 'PATH': os.pathsep.join((os.getcwd(), os.environ['PATH']))}
        done = subprocess.run([sys.executable, '-Bc', program], env=env, capture_output=True, text=True)
        self.assertIn('the engine ended with code -9', done.stderr)
        self.assertEqual(done.returncode, 1)

    def test_a_failed_run_keeps_the_file_that_the_engine_would_replace(self):
        Path('out.tsv').write_text('earlier')
        program = "import rainstorm; rainstorm.lines().transform(lambda line: 1 / 0).run(output='out.tsv')"
        command = [sys.executable, '-Bc', program, '--overwrite']
        done = subprocess.run(command, input='a\n', capture_output=True, text=True)
        self.assertIn('ZeroDivisionError', done.stderr)
        self.assertEqual((done.returncode, Path('out.tsv').read_text()), (1, 'earlier'))
        self.assertEqual(sorted(os.listdir()), ['out.tsv', 'shop.db', 'tmp'])


if __name__ == '__main__':
    unittest.main()
