"""The order of a bounded UNION ALL, and the early end of a LIMIT."""

import json
import unittest
from contextlib import closing

from rainstorm.sql.api import Csv, Table, View, compile_query

TABLES = dict.fromkeys('ab', Table({'n': 'int64'}))


def absorb(view, table, numbers):
    view.absorb(table, b''.join(b'%d\n' % n for n in numbers), Csv(('n',)))


def result(sql, times=()):
    """The first column of the result, when the batches of b come before and between those of a."""
    plan = compile_query(sql, TABLES)
    with closing(View(plan, slack=0)) as view:
        for table, numbers in (('b', [60, 50]), ('a', [3, 1]), ('b', [70]), ('a', [2, 4])):
            absorb(view, table, numbers)
        for table in TABLES:
            view.end(table)
        view.flush()
        lines = b''.join(one.data for one in view.results('rows', times)).splitlines()
    return [json.loads(line)['n'] for line in lines]


class UnionAll(unittest.TestCase):
    def test_its_parts_and_their_rows_keep_their_order(self):
        for sql, expected in (
            ('FROM a UNION ALL FROM b', [3, 1, 2, 4, 60, 50, 70]),
            ('SELECT sum(n) AS n FROM a UNION ALL (FROM b ORDER BY n DESC) UNION ALL SELECT 0', [10, 70, 60, 50, 0]),
            ('SELECT -n AS n FROM ((FROM a ORDER BY n LIMIT 2) UNION ALL FROM b) WHERE n <> 50', [-1, -2, -60, -70]),
            ('FROM a UNION ALL FROM b LIMIT 4 OFFSET 1', [1, 2, 4, 60]),
            ('FROM ((FROM b ORDER BY n DESC) UNION ALL FROM a) UNION ALL FROM a LIMIT 2', [70, 60]),
            ('(FROM b ORDER BY n DESC) UNION ALL FROM a LIMIT 3 OFFSET 2', [50, 3, 1]),
            ('SELECT list(n) AS n FROM (FROM a UNION ALL FROM b)', [[3, 1, 2, 4, 60, 50, 70]]),
        ):
            with self.subTest(sql):
                self.assertEqual(result(sql), expected)

    def test_a_later_step_still_gets_its_event_times_in_order(self):
        self.assertEqual(result('FROM b UNION ALL SELECT max(n) FROM a', times=['n']), [4, 50, 60, 70])

    def test_nothing_is_sorted_where_the_order_does_not_show(self):
        plan = compile_query('SELECT sum(n) FROM (FROM a UNION ALL FROM b)', TABLES)
        self.assertEqual((plan.order, plan.warnings, plan.notes), ('', [], []))


class Limit(unittest.TestCase):
    def satisfied(self, sql):
        """Whether a needs no more rows, after each of three batches."""
        with closing(View(compile_query(sql, TABLES), slack=0)) as view:
            return [absorb(view, 'a', numbers) or view.is_satisfied('a') for numbers in ([1, 2], [3, 4], [5, 6])]

    def test_a_table_is_satisfied_once_the_limit_has_its_rows(self):
        self.assertEqual(self.satisfied('FROM a LIMIT 3'), [False, True, True])
        self.assertEqual(self.satisfied('FROM a WHERE n % 2 = 0 LIMIT 2 OFFSET 1'), [False, False, True])

    def test_each_part_of_a_union_is_satisfied_by_itself(self):
        for sql in (
            'FROM a UNION ALL FROM b',
            'FROM b UNION ALL SELECT -n FROM a UNION ALL SELECT 0',
            '(FROM b ORDER BY n) UNION ALL FROM a',
        ):
            self.assertEqual(self.satisfied(f'{sql} LIMIT 2 OFFSET 1'), [False, True, True], sql)

    def test_a_followed_cross_join_stores_only_the_rows_of_its_limit(self):
        tables = dict.fromkeys('ab', Table({'n': 'int64'}, followed=True))
        for tail, expected in (('LIMIT 2', None), ('ORDER BY 1 DESC LIMIT 2 OFFSET 1', [{'n': 3997}] * 2)):
            plan = compile_query(f'SELECT a.n + b.n AS n FROM a, b {tail}', tables)
            with closing(View(plan, memory_limit=32 << 20)) as view:
                for table in tables:
                    absorb(view, table, range(2000))
                view.flush()
                rows = [json.loads(line)['after'] for one in view.results('changes') for line in one.data.splitlines()]
                self.assertEqual((len(rows), rows), (2, expected or rows))

    def test_it_is_not_while_a_later_row_can_change_the_result(self):
        for sql in (
            'FROM a ORDER BY n DESC LIMIT 1',
            'FROM (FROM a LIMIT 1), (SELECT max(n) FROM a)',
            '(FROM a ORDER BY n DESC) UNION ALL FROM b LIMIT 1',
        ):
            self.assertEqual(self.satisfied(sql), [False] * 3, sql)


if __name__ == '__main__':
    unittest.main()
