"""Whole jobs, which RAINSTORM_COMMAND runs."""

import json
import os
import random
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import values_test
from mysql_case import COMMAND, PORT, Case, server

from soak import scaled

ACCOUNTS = 2000
# Only a failing test waits this long.
PATIENCE_SECONDS = 240
TOTAL = """
import rainstorm
rows = rainstorm.jsonl('{url}/t', follow=True)

@rows.aggregate(key='id', emit='each')
def total(row, n=0):
    return n + row['n']

rows.to('{url}/totals', keep='last')
rainstorm.run()
"""
PRICED = """
COPY (SELECT o.id, p.n FROM '{url}/orders' o JOIN lookup('{url}/prices') p ON p.id = o.n) TO '{url}/priced'
"""
RATED = """
COPY (
  SELECT o.id, p.n AS price, r.n AS rate FROM '{url}/orders' o
  JOIN lookup(source('{url}/prices'{option})) p ON p.id = o.n JOIN lookup('{url}/rates') r ON r.id = o.n
) TO '{url}/rated'
"""
BOTH_TYPES = """
COPY (FROM '{url}/t') TO 'typed.jsonl';
COPY (FROM source('{url}/u', types := {{{types}}})) TO 'text.jsonl';
"""
TWICE = """
import rainstorm
rainstorm.changes('{url}/t', follow=True).to('{url}/copied', apply=True)
rainstorm.jsonl('{url}/t', follow=True).to('{url}/latest', keep='last', key='id')
rainstorm.run()
"""
MIRROR = """
import os
import rainstorm

accounts = rainstorm.changes(os.environ['DB'] + '/t', follow=True)
accounts.to(os.environ['DB'] + '/mirror', apply=True)
accounts.to(os.environ['DB'] + '/audit')
rainstorm.run()
"""


class JobCase(Case):
    def setUp(self):
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.url = f'mysql://test@127.0.0.1:{PORT}/{self.database}'
        self.job = None

    def start(self, *arguments, **variables):
        with open(self.folder / 'stderr', 'a') as stderr:
            self.job = job = subprocess.Popen(
                [*COMMAND, *arguments],
                cwd=self.folder,
                env={**os.environ, 'DB': self.url, **variables},
                stdout=stderr,
                stderr=stderr,
                start_new_session=True,
            )
        self.addCleanup(self.kill, job)

    def kill(self, job):
        if job.poll() is None:
            os.killpg(job.pid, signal.SIGKILL)
        job.wait()

    def wait_until(self, condition, meanwhile=lambda: None):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not condition():
            if self.job.poll() is not None or time.monotonic() > deadline:
                self.fail((self.folder / 'stderr').read_text())
            meanwhile()
            time.sleep(0.05)


class Jobs(JobCase):
    def test_a_query_copies_a_table_with_its_types(self):
        self.sql(
            'CREATE TABLE t (id BIGINT UNSIGNED PRIMARY KEY, price DECIMAL(9,2), at DATETIME(6), day DATE, '
            'length TIME(6), data LONGBLOB, details JSON, ratio FLOAT)',
            """INSERT INTO t VALUES (~0, 0.10, '2024-01-02 03:04:05.678', '2024-01-02', '-30:00:00.5', x'00ff',
            '{"a": [1, null]}', 0.1), (1, NULL, NULL, NULL, NULL, NULL, NULL, NULL)""",
        )
        self.start('sql', f"FROM '{self.url}/t'", '-o', f'{self.url}/copied')
        self.assertEqual(self.job.wait(), 0, (self.folder / 'stderr').read_text())
        self.assertEqual(self.selected('copied'), self.selected())

    def test_a_query_gets_the_same_from_row_groups_as_from_lines(self):
        """Each sample is among the first rows, which are lines, and among the later ones."""
        only_as_lines = re.compile(r'^TIME\b|FLOAT|JSON|BLOB|BINARY|POINT|GEOMETRY|VECTOR|UUID|DECIMAL\(65')
        samples = {name: each for name, each in values_test.SAMPLES.items() if not only_as_lines.search(name)}
        samples['DOUBLE'] = [*samples['DOUBLE'], '1e0', '1e16', '1e-5', '-0e0']
        values_test.Values.create(self, samples)
        values_test.Values.insert(self, [list(literals) for literals in samples.values()])
        names = [f'c{index}' for index in range(len(samples))]
        self.sql('INSERT INTO t (id) VALUES ' + ', '.join(f'({n})' for n in range(100, 12_000)))
        self.sql(f'INSERT INTO t SELECT id + 20000, {", ".join(names)} FROM t WHERE id < 100')
        as_text = ', '.join(f"'{name}': 'VARCHAR'" for name in names)
        (self.folder / 'q.sql').write_text(BOTH_TYPES.format(url=self.url, types=as_text))
        self.sql('CREATE TABLE u LIKE t', 'INSERT INTO u SELECT * FROM t')
        self.start('sql', 'q.sql')
        self.assertEqual(self.job.wait(), 0, (self.folder / 'stderr').read_text())
        for file in ('typed.jsonl', 'text.jsonl'):
            lines = (self.folder / file).read_bytes().split(b'\n')[:-1]
            rows = {row.pop('id'): row for row in (json.loads(line, parse_float=str) for line in lines)}
            self.assertEqual(len(lines), self.sql('SELECT COUNT(*) FROM t')[0][0])
            for (key,) in self.sql('SELECT id FROM t WHERE id < 100'):
                self.assertEqual(rows[key + 20000], rows[key])

    def test_a_job_that_reads_only_rows_fails_rather_than_repeat_them(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY)', 'INSERT INTO t VALUES (1)')
        job = f'rainstorm.jsonl("{self.url}/t", follow=True).to("{self.url}/copied")'
        (self.folder / 'job.py').write_text(f'import rainstorm\n{job}\nrainstorm.run()\n')
        self.start('run', 'job.py')
        self.wait_until(lambda: self.has_table('copied') and self.selected('copied'))
        self.sql('ALTER TABLE t ADD n INT DEFAULT 1')
        self.wait_until(lambda: self.job.poll() is not None)
        self.assertIn('would repeat rows', (self.folder / 'stderr').read_text())
        self.assertEqual((self.job.returncode, self.selected('copied')), (1, [(1,)]))

    def test_a_total_of_plain_rows_fails_rather_than_count_an_update_twice(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, n INT)', 'INSERT INTO t VALUES (1, 10)')
        (self.folder / 'job.py').write_text(TOTAL.format(url=self.url))
        self.start('run', 'job.py')
        self.wait_until(lambda: self.has_table('totals') and self.selected('totals'))
        self.sql('UPDATE t SET n = 15')
        self.wait_until(lambda: self.job.poll() is not None)
        self.assertIn('would count twice in the step total', (self.folder / 'stderr').read_text())
        self.assertEqual((self.job.returncode, self.selected('totals')), (1, [(1, 10)]))

    def test_a_query_follows_a_column_that_is_widened_and_ignores_others(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, n DECIMAL(4,2), note CHAR(1))')
        self.sql("INSERT INTO t VALUES (1, 10, '')")
        self.start('sql', f"SELECT sum(n) AS n FROM '{self.url}/t'", '--follow', '-o', f'{self.url}/total')
        self.wait_for_rows('total', [(10,)])
        self.sql('ALTER TABLE t MODIFY note TEXT', "INSERT INTO t VALUES (2, 5, 'long')")
        self.wait_for_rows('total', [(15,)])
        self.assertNotIn('copies the table again', (self.folder / 'stderr').read_text())
        self.sql('ALTER TABLE t MODIFY n DECIMAL(12,2)', "INSERT INTO t VALUES (3, 25000, '')")
        self.wait_for_rows('total', [(25015,)])

    def test_an_edit_takes_the_table_that_a_failed_restart_never_got(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY)', 'INSERT INTO t VALUES (1)')
        self.sql('CREATE TABLE own (odd INT PRIMARY KEY, total INT, n INT)')

        def run(column, *options):
            query = f"SELECT id % 2 AS odd, sum(id) AS total{column} FROM '{self.url}/t' GROUP BY 1"
            (self.folder / 'job.sql').write_text(query)
            self.start('run', 'job.sql', '--follow', '-o', f'{self.url}/own', *options)

        run(', count(*) AS n')
        self.wait_for_rows('own', [(1, 1, 1)])
        self.kill(self.job)
        run('', '--restart')
        self.wait_until(lambda: self.job.poll() is not None)
        self.assertIn("wrote the column 'n'", (self.folder / 'stderr').read_text())
        run(', NULL AS n')
        self.wait_for_rows('own', [(1, 1, None)])

    def test_a_query_with_a_star_gets_a_column_that_is_added_with_a_default(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY)', 'INSERT INTO t VALUES (1), (2)')
        self.start('sql', f"FROM '{self.url}/t' WHERE id > 1", '--follow', '-o', f'{self.url}/kept')
        self.wait_for_rows('kept', [(2,)])
        self.sql('ALTER TABLE t ADD lives INT DEFAULT 9')
        self.wait_for_rows('kept', [(2, 9)])

    def test_a_lookup_shows_each_row_the_other_table_as_of_its_commit(self):
        for name in ('orders', 'prices'):
            self.sql(f'CREATE TABLE {name} (id INT PRIMARY KEY, n INT)', f'INSERT INTO {name} VALUES (0, 0)')
        (self.folder / 'priced.sql').write_text(PRICED.format(url=self.url))
        self.start('run', 'priced.sql', '--follow')
        self.wait_for_rows('priced', [(0, 0)])
        self.kill(self.job)
        for number in range(1, 9):
            self.sql(f'UPDATE prices SET n = {number}', f'INSERT INTO orders VALUES ({number}, 0)')
        self.start('run', 'priced.sql', '--follow')
        self.wait_until(lambda: len(self.selected('priced')) == 9)
        self.assertEqual(self.selected('priced'), [(number, number) for number in range(9)])
        streams = "SELECT count(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"
        self.wait_until(lambda: self.sql(streams) == [(1,)])
        self.sql('ALTER TABLE orders MODIFY n INT NOT NULL')
        self.wait_until(lambda: self.job.poll() is not None)
        self.assertIn('would get its rows twice', (self.folder / 'stderr').read_text())
        self.assertEqual(len(self.selected('priced')), 9)

    def test_rows_between_a_migration_and_its_copy_look_up_what_the_query_declares(self):
        for name in ('orders', 'prices', 'rates'):
            self.sql(f'CREATE TABLE {name} (id INT PRIMARY KEY, n INT)', f'INSERT INTO {name} VALUES (0, 0)')

        def run(option):
            (self.folder / 'rated.sql').write_text(RATED.format(url=self.url, option=option))
            self.start('run', 'rated.sql', '--follow')

        def migrate(*numbers):
            self.sql('ALTER TABLE prices FORCE, MODIFY n INT ' + ('NOT NULL' if 1 in numbers else 'NULL'))
            for n in numbers:
                self.sql(f'UPDATE prices SET n = {n}', f'UPDATE rates SET n = {n}')
                self.sql(f'INSERT INTO orders VALUES ({n}, 0)')
            self.sql('UPDATE prices SET n = 9')

        run('')
        self.wait_for_rows('rated', [(0, 0, 0)])
        self.kill(self.job)
        migrate(1, 2)
        run('')
        self.wait_until(lambda: self.job.poll() is not None)
        self.assertIn("migration := 'old'", ' '.join((self.folder / 'stderr').read_text().split()))
        run(", migration := 'old'")
        self.wait_until(lambda: len(self.selected('rated')) == 3)
        self.kill(self.job)
        migrate(3, 4)
        run(", migration := 'new'")
        self.wait_until(lambda: len(self.selected('rated')) == 5)
        self.assertEqual(self.selected('rated'), [(0, 0, 0), (1, 1, 1), (2, 2, 2), (3, 9, 3), (4, 9, 4)])

    def test_rows_after_an_interrupted_copy_look_up_no_later_values_than_the_query_declares(self):
        for name in ('orders', 'prices', 'rates'):
            self.sql(f'CREATE TABLE {name} (id INT PRIMARY KEY, n INT, pad TEXT)')
            self.sql(f"INSERT INTO {name} VALUES (0, 0, '')")

        def run(migration, **variables):
            (self.folder / 'rated.sql').write_text(RATED.format(url=self.url, option=f", migration := '{migration}'"))
            self.start('run', 'rated.sql', '--follow', **variables)

        run('old')
        self.wait_for_rows('rated', [(0, 0, 0)])
        self.kill(self.job)
        # The log lacks these rows, so that only the copy has them. It takes about six steps of the source.
        rows = ', '.join(f"({n}, 0, REPEAT('x', 2000))" for n in range(1, 6000))
        self.sql('SET sql_log_bin = 0', f'INSERT INTO prices VALUES {rows}', 'SET sql_log_bin = 1')
        self.sql('ALTER TABLE prices MODIFY n INT NOT NULL')
        run('old', RAINSTORM_FAILPOINT='source.logged-not-sent:4')
        self.assertEqual(self.job.wait(PATIENCE_SECONDS), -signal.SIGKILL)
        for n in (1, 2):
            self.sql(f'UPDATE prices SET n = {n} WHERE id = 0', f'UPDATE rates SET n = {n}')
            self.sql(f"INSERT INTO orders VALUES ({n}, 0, '')")
        run('old')
        self.wait_until(lambda: self.job.poll() is not None or len(self.selected('rated')) > 1)
        self.assertEqual(self.selected('rated'), [(0, 0, 0)])
        self.assertIn('was interrupted', ' '.join((self.folder / 'stderr').read_text().split()))
        run('new')
        self.wait_until(lambda: len(self.selected('rated')) == 3)
        self.assertEqual(self.selected('rated'), [(0, 0, 0), (1, 2, 1), (2, 2, 2)])

    def test_a_lookup_stays_exact_while_a_table_that_an_edit_adds_is_copied(self):
        for name in ('orders', 'prices', 'rates'):
            self.sql(f'CREATE TABLE {name} (id INT PRIMARY KEY, n INT)', f'INSERT INTO {name} VALUES (0, 0)')
        script = self.folder / 'priced.sql'
        script.write_text(PRICED.format(url=self.url))
        self.start('run', 'priced.sql', '--follow')
        self.wait_for_rows('priced', [(0, 0)])
        self.kill(self.job)
        for number in (1, 2):
            self.sql(f'UPDATE prices SET n = {number}', f'INSERT INTO orders VALUES ({number}, 0)')
        script.write_text(f"{script.read_text()}; COPY (FROM '{self.url}/rates') TO '{self.url}/copied'")
        self.start('update', 'priced', '--from-now')
        self.assertEqual(self.job.wait(), 0, (self.folder / 'stderr').read_text())
        self.start('run', 'priced.sql', '--follow')
        self.wait_until(lambda: len(self.selected('priced')) == 3)
        self.assertEqual(self.selected('priced'), [(0, 0), (1, 1), (2, 2)])

    def test_a_table_that_a_job_reads_twice_has_one_reader(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, n INT)', 'INSERT INTO t VALUES (1, 1)')
        (self.folder / 'job.py').write_text(TWICE.format(url=self.url))
        self.start('run', 'job.py')
        self.wait_for_rows('copied', [(1, 1)])
        self.sql('UPDATE t SET n = 2', 'INSERT INTO t VALUES (2, 3)')
        self.wait_for_rows('copied', [(1, 2), (2, 3)])
        self.wait_for_rows('latest', [(1, 2), (2, 3)])
        streams = "SELECT count(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"
        self.wait_until(lambda: self.sql(streams) == [(1,)])

    def wait_for_rows(self, table, rows):
        self.wait_until(lambda: self.has_table(table) and self.selected(table) == rows)

    def test_a_mirror_shows_only_whole_transactions_through_kills(self):
        rng = random.Random(1)
        rows = ', '.join(f'({number}, 0, 0)' for number in range(ACCOUNTS))
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, balance INT, version INT)', f'INSERT INTO t VALUES {rows}')
        (self.folder / 'mirror.py').write_text(MIRROR)
        arguments = ('run', 'mirror.py', '--env', f'DB={self.url}', '--quiet')
        self.start(*arguments)
        self.wait_until(lambda: self.mirrored_updates() is not None)
        for kill in range(1, scaled(1, 55) + 1):
            goal = self.updates('t') + rng.randint(1, 2000)
            self.wait_until(lambda goal=goal: self.mirrored_updates() >= goal, lambda: self.transfer(rng))
            if kill % 11 == 0:
                self.crash_server()
            else:
                self.kill(self.job)
                self.start(*arguments)
        updates = "SELECT count(*), count(DISTINCT `after`) FROM audit WHERE op = 'update'"
        self.wait_until(lambda: self.has_table('audit') and self.sql(updates)[0][1] == self.updates('t'))
        self.assertEqual(self.sql(updates)[0][0], self.updates('t'))
        self.sql("ALTER TABLE t ADD note VARCHAR(9) DEFAULT 'new'")
        self.wait_until(lambda: self.selected('mirror') == self.selected())

    def transfer(self, rng):
        """Moves money between two groups of accounts. The large ones take several `Records`."""
        size = rng.choice((1, 1, 1, 20, 900))
        first = rng.randrange(ACCOUNTS - 2 * size)
        change = 'UPDATE t SET balance = balance + {}, version = version + 1 WHERE id BETWEEN {} AND {}'
        halves = change.format(-1, first, first + size - 1), change.format(1, first + size, first + 2 * size - 1)
        self.sql('BEGIN', *halves, 'COMMIT')

    def updates(self, table):
        return self.sql(f'SELECT sum(version) FROM {table}')[0][0]

    def has_table(self, name):
        return (name,) in self.sql('SHOW TABLES')

    def mirrored_updates(self):
        """None until the snapshot has arrived."""
        if not self.has_table('mirror'):
            return None
        self.assertIn(self.sql('SELECT count(*), sum(balance) FROM mirror')[0], [(0, None), (ACCOUNTS, 0)])
        return self.updates('mirror')

    def crash_server(self):
        server('stop')
        server('start', str(PORT))
        self.admin = self.session()
