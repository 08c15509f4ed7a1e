"""A cached answer is the one that DuckDB would give. Each test asks twice, so that the second round meets the cache."""

import unittest
from unittest import mock

from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.errors import DuckError
from rainstorm.sql.duckdb.scratch import scratch_database


class Answers(unittest.TestCase):
    def test_a_description_follows_the_table_also_through_a_macro(self):
        for kind in ('DATE', 'BIGINT') * 2:
            with scratch_database() as database:
                database.run(f'CREATE OR REPLACE TABLE source (v {kind})')
                self.assertEqual(database.describe('FROM Source'), [('v', kind)])
                database.run('CREATE MACRO m() AS TABLE FROM source')
                self.assertEqual(database.describe('FROM m()'), [('v', kind)])
                database.run('CREATE OR REPLACE TABLE source (v VARCHAR)')
                self.assertEqual(database.describe('FROM m()'), [('v', 'VARCHAR')])

    def test_a_value_follows_the_time_zone_and_the_file(self):
        for zone, hour, text in [('UTC', 0, 'a'), ('UTC', 0, 'b'), ('Asia/Tokyo', 9, 'b')] * 2:
            with scratch_database(zone) as database:
                self.assertEqual(database.value('SELECT hour(to_timestamp(0))'), hour)
                database.file.write(text.encode())
                query = f"SELECT content FROM read_text('{database.file.path}')"
                self.assertEqual(database.text(query), text)
                database.run(f'CREATE TABLE copied AS {query}')
                self.assertEqual(database.text('SELECT content FROM copied'), text)

    def test_an_error_knows_the_deferred_tables(self):
        for _ in range(2):
            with scratch_database() as database, self.assertRaisesRegex(DuckError, 'Did you mean "orders"'):
                database.run('CREATE OR REPLACE TABLE orders (v DATE)')
                database.describe('FROM ordres')

    def test_a_repeated_question_runs_no_statement_unless_it_is_volatile(self):
        def ask(sql):
            with scratch_database() as database:
                database.run('CREATE OR REPLACE TABLE empty (v DATE)')
                return database.value(sql)

        self.assertNotEqual(ask('SELECT uuid()::VARCHAR'), ask('SELECT uuid()::VARCHAR'))
        ask('SELECT count(*) FROM empty')
        with mock.patch.object(Database, '_execute', side_effect=AssertionError):
            self.assertEqual(ask('SELECT count(*) FROM empty'), 0)
