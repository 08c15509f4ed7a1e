"""A query over PostgreSQL's columns warns where PostgreSQL would give another value."""

import unittest
from dataclasses import replace

from rainstorm.sql.api import Table, compile_query

COLUMNS = {'id': 'int32', 'n': 'int32', 'price': 'decimal(8,2)', 'share': 'double', 'name': 'string'}
FILE = Table(COLUMNS, key=('id',))
POSTGRES = replace(FILE, is_postgres=True)


def warnings_of(sql, table=POSTGRES):
    return compile_query(sql, {'t': table}).warnings


class DialectTest(unittest.TestCase):
    def test_each_difference_is_named_in_one_warning(self):
        (warning,) = warnings_of(
            """WITH u AS (SELECT n + 1 AS m, * FROM t WHERE name LIKE 'a\\_')
            SELECT m / 60, id / 2, sum(share::numeric), round(avg(price), 2) AS mean, round(avg(n))
            FROM u GROUP BY 1, 2 ORDER BY mean DESC"""
        )
        for part in ('/ of integers', '::numeric', 'avg of numeric', 'round of avg', 'DESC', 'backslash', 'view'):
            self.assertEqual(warning.count(f' {part}'), 1 + (part == 'view'), warning)

    def test_what_the_dialects_agree_on_gets_none(self):
        sql = """SELECT id, floor(n / 60), n // 2, share / 2, share::numeric(18, 9), n::numeric, count(*) AS c
            FROM t GROUP BY ALL ORDER BY c DESC, id DESC, 3 DESC NULLS FIRST"""
        self.assertEqual(warnings_of(sql), [])

    def test_other_tables_get_none(self):
        self.assertEqual(warnings_of('SELECT n / 2 FROM t', FILE), [])
        mixed = compile_query('SELECT f.n / 2 FROM t JOIN f USING (id)', {'t': POSTGRES, 'f': FILE})
        self.assertEqual(mixed.warnings, [])

    def test_a_nul_character_does_not_cost_the_key(self):
        sql = "SELECT replace(name, chr(0), '') AS clean, count(*) AS c FROM t GROUP BY 1"
        plan = compile_query(sql, {'t': Table(COLUMNS, followed=True)})
        self.assertEqual((plan.key, plan.is_whole), (('clean',), False))


if __name__ == '__main__':
    unittest.main()
