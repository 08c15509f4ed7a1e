"""A few odd values never make a query compare numbers or times alphabetically, wherever they stand."""

import random
import sqlite3
import unittest
from contextlib import closing
from unittest import mock

from test_query_mixed import WRAPPERS, Bounded, column, table_of
from test_query_sample import rebuilt

from query_task import Task
from rainstorm._errors import UnsupportedError
from rainstorm.sql.api import TableUses
from rainstorm.sql.compile import compiler, mixed_rewrites
from rainstorm.sql.infer.choose import misreadings
from rainstorm.sql.read.ordered_values import ISO_TIMES, NUMBERS
from soak import scaled

FILTER = "SELECT v AS r FROM t WHERE v > '50'"


def splits(table):
    """The last row is in the sample, and then after it."""
    return [table], [table[:-1], table[-1:]]


class OddValues(unittest.TestCase):
    def test_without_the_check_a_word_is_above_fifty(self):
        with mock.patch.object(misreadings._Column, '_is_misordered', return_value=False):
            self.assertEqual(column(rebuilt(FILTER, table_of(9, 100, 'ERR'))), ['100', 'ERR'])


class Corrections(unittest.TestCase):
    PIVOT = 'SELECT g % 3 AS g, max(CASE WHEN g > 0 THEN v END) AS r FROM t GROUP BY 1'

    def sqlite_answer(self, query, table):
        with closing(sqlite3.connect(':memory:')) as database:
            database.execute('CREATE TABLE t (g, v)')
            database.executemany('INSERT INTO t VALUES (:g, :v)', table)
            return [None if row[-1] is None else str(row[-1]) for row in database.execute(f'{query} ORDER BY 1')]

    def test_pivots_and_pairs_agree_with_sqlite(self):
        queries = [
            self.PIVOT,
            'SELECT g % 4 AS g, max(v) FILTER (WHERE g >= 0) AS r FROM t GROUP BY 1',
            'SELECT g % 2 AS g, min(v) FILTER (WHERE g > 1) AS r FROM t GROUP BY 1',
            'SELECT g, max(CASE WHEN g > 1 THEN v END) OVER (PARTITION BY g % 3) AS r FROM t',
            'SELECT a.g, CAST(count(*) AS TEXT) AS r FROM t a JOIN t b ON b.v < a.v GROUP BY a.g, a.v',
        ]
        for seed in range(len(queries) * scaled(1, 2)):
            dice = random.Random(seed)
            query = queries[seed % len(queries)]
            numbers = dice.sample([9, 10, 100, -2, -30, None, -(2**60), -(2**60) - 1], 8)
            table = table_of(*numbers, dice.choice(['open', '?']))
            for batches in splits(table):
                task = rebuilt(query, *batches, job=Bounded) if seed >= len(queries) else rebuilt(query, *batches)
                self.assertEqual(column(task), self.sqlite_answer(query, table), (query, batches))

    def test_without_the_sort_key_a_pivot_prefers_nine(self):
        query = 'SELECT max(v) FILTER (g < 2) AS r FROM t'
        with mock.patch.object(mixed_rewrites, '_SORT_KEY', "{'original': c0}"):
            self.assertEqual(column(rebuilt(query, table_of(9, 100, 'open'))), ['9'])


class MostlyWords(unittest.TestCase):
    def test_numbers_after_a_sample_of_one_word_rebuild_the_job_or_fail_it(self):
        for wrapper in WRAPPERS:
            query = f'SELECT min({wrapper}) AS r FROM t'
            first, second, third = [[row] for row in table_of('ERR', 9, 100, wrapper=wrapper)]
            self.assertEqual(column(rebuilt(query, first, second, third)), ['9'])
            task = Task(query, first).send(first + second)
            self.assertRaisesRegex(UnsupportedError, 'first values.*alphabetically', task.restart().send, third)

    def test_a_function_without_sort_keys_is_refused_among_many_words(self):
        table = table_of(*'abcdefghijklmnopqrstuvwxyz', 9, 100)
        self.assertRaisesRegex(UnsupportedError, 'alphabetically', rebuilt, 'SELECT min(v, 2) AS r FROM t', table)

    def test_a_job_that_cannot_rebuild_fails_if_text_would_select_other_rows(self):
        *words, nine, hundred = table_of(*'abcdefghijklmnopqrstuvwxyz', 9, 100)
        for query in ("FROM t WHERE v BETWEEN '90' AND '1000'", 'FROM t ORDER BY v LIMIT 1'):
            task = Task(query, words).send(words)
            self.assertRaisesRegex(UnsupportedError, 'alphabetically', task.send, [nine, hundred])
        for query, expected in (
            ("SELECT count(*) AS r FROM t WHERE v < 'b'", [3]),
            ("SELECT count(*) AS r FROM t WHERE v BETWEEN '1' AND '999'", [2]),
            ('SELECT v AS r FROM t ORDER BY g DESC, v LIMIT 1', ['100']),
        ):
            self.assertEqual(column(Task(query, words).send(words).send([nine, hundred])), expected, query)


class FoldedFilters(unittest.TestCase):
    """Each filter is always false for the type of the first value."""

    CASES = (
        ('ok', 300, "v BETWEEN '90' AND '1000'"),
        (None, 2.5, "v > '2' AND v < '10'"),
        ('2026-03-01', '2026-03-01 10:30:00', "v > '2026-03-01 10:00:00' AND v < '2026-03-01 11:00:00'"),
        (1, 2.5, "typeof(v) = 'DOUBLE' AND g = 2"),
    )

    def test_a_later_row_still_corrects_the_type(self):
        for first, later, condition in self.CASES:
            query = f'SELECT g AS r FROM (FROM t) WHERE {condition}'
            together, apart = splits(table_of(first, first, later))
            self.assertEqual(column(rebuilt(query, *together)), [2], condition)
            self.assertEqual(column(rebuilt(query, *apart)), [2], condition)
            with mock.patch.object(compiler, 'folded_columns', return_value=[]):
                self.assertEqual(column(rebuilt(query, *apart)), [], condition)


class Orders(unittest.TestCase):
    def check(self, kind, expected, *queries, path=('v',), column_type=('string',)):
        for query in queries:
            self.assertEqual(TableUses([query], 't').order_of(column_type, path).misread(kind), expected, query)

    def test_picking_comparing_and_sorting_depend_on_the_order(self):
        self.check(
            NUMBERS,
            True,
            'SELECT g, max(v) AS v FROM t GROUP BY ALL',
            'SELECT avg(try_cast(v AS INT)) AS v, arg_min(g, v) FROM t',
            "FROM t WHERE '5' BETWEEN v AND w",
            'FROM t ORDER BY g, v',
            "SELECT max(nullif(v, 'ERR')) FROM t",
            'SELECT count(DISTINCT v), first(g ORDER BY v) FROM t',
            'WITH a AS (SELECT avg(try_cast(v AS INT)) AS v FROM t) SELECT max(t.v), first(a.v) FROM t, a',
            "COPY (SELECT count(*) AS v FROM t) TO 'a.jsonl'; COPY (SELECT max(v) FROM t) TO 'b.jsonl'",
            'SELECT DISTINCT v FROM t ORDER BY 1 LIMIT 3',
            'CREATE VIEW w AS SELECT v AS x FROM t; SELECT rank() OVER (ORDER BY x) FROM w',
        )

    def test_labels_conversions_and_namesakes_do_not(self):
        self.check(
            NUMBERS,
            False,
            'SELECT v, count(*) FROM t GROUP BY 1 ORDER BY 1',
            'SELECT v, count(*) AS n FROM t GROUP BY ALL ORDER BY n DESC, v LIMIT 3',
            'SELECT g, v FROM t ORDER BY ALL',
            'FROM t ORDER BY try_cast(v AS INT), v',
            'WITH a AS (SELECT try_cast(v AS INT) AS v FROM t), b AS (FROM a) SELECT max(b.v) FROM t, b',
            'CREATE VIEW a AS SELECT len(v) AS v FROM t; CREATE VIEW b AS FROM a; SELECT max(v) FROM b',
            'SELECT arg_max(v, g), max(try_cast(v AS INT)) FROM t',
            'SELECT try_cast(v AS INT) AS v FROM t ORDER BY v',
            'SELECT max(v) FROM (SELECT * REPLACE (try_cast(v AS INT) AS v) FROM t)',
            'WITH c(v) AS (SELECT try_cast(v AS INT) FROM t) SELECT max(v) FROM c',
            'SELECT v, (SELECT max(v) FROM u) FROM t',
        )
        member = {'path': ('o', 'id'), 'column_type': ('struct', {'id': ('string',)})}
        self.check(NUMBERS, False, 'SELECT id, o.id AS other FROM t ORDER BY id', **member)
        self.check(NUMBERS, True, 'SELECT max(id) FROM (SELECT o.id FROM t)', **member)

    def test_iso_times_may_be_sorted_or_limited_to_a_range_of_dates(self):
        self.check(
            ISO_TIMES,
            False,
            'FROM t ORDER BY v',
            "FROM t WHERE v >= '2026-03' AND v < '2026-04-01'",
            "FROM t WHERE v >= '2026-03-01' AND v <> 'TBD'",
            "FROM t WHERE v >= '2026-03-01T10:00:00Z' AND v <> 'never'",
        )
        self.check(ISO_TIMES, True, "FROM t WHERE v >= '2026-03-01'", "FROM t WHERE v < '2026-03-01 10:00' AND v <> ''")


if __name__ == '__main__':
    unittest.main()
