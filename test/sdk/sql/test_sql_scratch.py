"""A borrowed database cannot be told from a new one, whatever its last borrower has done."""

import os
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import JSON_LINES, Table, compile_query, infer_columns
from rainstorm.sql.duckdb import database as database_module
from rainstorm.sql.duckdb import scratch
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.errors import DuckError
from rainstorm.sql.duckdb.optimizers import FOR_PLANNING, allow_optimizers
from rainstorm.sql.duckdb.scratch import scratch_database
from rainstorm.sql.duckdb.stubs import register_condition
from runner.database_pool import fresh_instances

SETTINGS = "SELECT name, coalesce(value, '') FROM duckdb_settings() WHERE name <> 'allowed_paths' ORDER BY name"
QUERIES = [
    ('SELECT k, sum(n) AS total FROM t GROUP BY k', 'UTC'),
    ("SELECT k FROM t WHERE seen > '2026-01-01'", 'Asia/Tokyo'),
    ("SELECT k FROM t WHERE seen > '2026-01-01'", 'UTC'),
    ('SELECT count(*) AS n FROM t WHERE seen > now() - INTERVAL 1 HOUR', 'UTC'),
    ('SELECT a.k, b.n FROM t a JOIN t b ON a.n = b.n + 1', 'UTC'),
]


def visible_state(database):
    tables = database.texts('SELECT table_name FROM duckdb_tables()')
    return tables, dict(database.texts(SETTINGS)), database.file.read(), database.time_zone


def compiled(sql, time_zone):
    columns, _ = infer_columns(b'{"k": "a", "n": 1, "seen": "2026-01-01T00:00:00Z"}\n', JSON_LINES)
    return compile_query(sql, {'t': Table(columns, followed=True)}, time_zone=time_zone).to_json()


@fresh_instances()
class Scratch(unittest.TestCase):
    def setUp(self):
        scratch._close_idle()
        patch = mock.patch.object(database_module, 'take_instance', wraps=database_module.take_instance)
        self.opened = patch.start()
        self.addCleanup(patch.stop)

    def test_each_borrower_gets_the_time_zone_that_it_asks_for(self):
        for zone in ('Asia/Tokyo', 'UTC', 'Europe/Berlin'):
            with scratch_database(zone) as database:
                self.assertEqual(database.text("SELECT current_setting('TimeZone')"), zone)

    def test_a_failed_borrower_leaves_no_table_setting_or_data(self):
        with self.assertRaisesRegex(DuckError, 'planted'), scratch_database('Asia/Tokyo') as database:
            database.run('CREATE TABLE t (n INT); CREATE TEMP TABLE u (n INT); SET errors_as_json = true')
            allow_optimizers(database, FOR_PLANNING)
            database.file.write(b'rows')
            database.run("BEGIN; INSERT INTO t VALUES (1); SELECT error('planted')")
        with scratch_database() as database, closing(Database()) as new:
            self.assertEqual(visible_state(database), visible_state(new))
        self.assertEqual(self.opened.call_count, 2)

    def test_a_registered_function_does_not_reach_the_next_borrower(self):
        with scratch_database() as database:
            register_condition(database, 'marker')
        with scratch_database() as database, self.assertRaisesRegex(DuckError, 'Catalog Error'):
            database.describe("SELECT marker(1, '')")

    def test_simultaneous_borrowers_have_their_own_tables(self):
        with scratch_database() as outer:
            outer.run('CREATE TABLE t AS SELECT 1::BIGINT')
            with scratch_database() as inner:
                inner.run('CREATE TABLE t AS SELECT 2::BIGINT')
            self.assertEqual(outer.value('FROM t'), 1)

    def test_a_forked_process_opens_its_own_instance(self):
        compiled(*QUERIES[0])
        with mock.patch.object(os, 'getpid', return_value=-1):
            compiled(*QUERIES[0])
            scratch._close_idle()
        self.assertEqual(self.opened.call_count, 2)

    def test_plans_equal_those_of_new_instances(self):
        with mock.patch.object(Database, 'clear', return_value=False):
            expected = [compiled(*query) for query in QUERIES]
        self.opened.reset_mock()
        self.assertEqual([compiled(*query) for query in QUERIES], expected)
        self.assertEqual(self.opened.call_count, 2, 'only now(), which registers a function, uses one up')


if __name__ == '__main__':
    unittest.main()
