"""A reused DuckDB instance behaves like a new one."""

import unittest
from contextlib import closing

from rainstorm.sql.api import JSON_LINES, Table, View, compile_query
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.errors import DuckError
from rainstorm.sql.duckdb.stubs import register_condition
from runner.database_pool import fresh_instances

CONTENTS = """
    SELECT name, coalesce(value, '') FROM duckdb_settings() WHERE name <> 'allowed_paths'
    UNION ALL SELECT 'table', table_name FROM duckdb_tables()
    UNION ALL SELECT 'sequence', sequence_name FROM duckdb_sequences()
    UNION ALL SELECT 'catalog', database_name FROM duckdb_databases()
    ORDER BY ALL
"""


class Reuse(unittest.TestCase):
    def test_a_view_leaves_no_table_or_setting_behind(self):
        plan = compile_query('SELECT k, count(*) FROM t GROUP BY 1', {'t': Table({'k': 'int64'}, followed=True)})
        with closing(View(plan, threads=2)) as view:
            owner = view._database.owner
            view.absorb('t', b'{"k": 1}\n', JSON_LINES)
            view.flush()
            view._database.run('SET dynamic_or_filter_threshold = 7')
        with closing(Database()) as reused, fresh_instances(), closing(Database()) as new:
            self.assertIs(reused.owner, owner)
            self.assertEqual(reused.texts(CONTENTS), new.texts(CONTENTS))

    def test_a_registered_function_is_gone(self):
        with closing(Database()) as database:
            register_condition(database, 'planted')
        with closing(Database()) as database, self.assertRaisesRegex(DuckError, 'does not exist'):
            database.run("SELECT planted(1, '')")
