"""A column counts as copied only if nothing else in the query can depend on its type."""

import unittest

from rainstorm.sql.api import copied_columns

CASES = {
    'FROM t': {'a': 'a', 'B': 'B'},
    'SELECT u.* FROM t AS u WHERE b.x > 0': {'a': 'a'},
    'SELECT t.a AS x, b + 1 FROM t': {'a': 'x'},
    'SELECT * EXCLUDE (b) FROM t': {'a': 'a'},
    'SELECT a AS x, x + 1 FROM t': {},
    'SELECT a, a AS x FROM t': {},
    'SELECT a, to_json(t) FROM t': {},
    "SELECT a, to_json(orders) FROM 'orders.csv'": {},
    'SELECT * REPLACE (1 AS a) FROM t': {},
    'SELECT a FROM t WHERE #1 > 0': {},
    'SELECT a FROM t WHERE COLUMNS(*) > 0': {},
    'SELECT DISTINCT a FROM t': {},
    'SELECT a FROM t ORDER BY 1': {},
    'FROM t AS u(b, a)': {},
}


class CopiedColumns(unittest.TestCase):
    def test_only_columns_without_another_use_are_copied(self):
        self.assertEqual({sql: copied_columns(sql, ['a', 'B']) for sql in CASES}, CASES)


if __name__ == '__main__':
    unittest.main()
