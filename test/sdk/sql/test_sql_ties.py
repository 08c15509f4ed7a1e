"""Where a query leaves the order of rows open, they count in the order of their arrival, or of their key."""

import re
import unittest
from unittest import mock

from rainstorm.sql.api import compile_query
from sql_model.compacted_trial import CompactedTrial
from sql_model.job import MARKER
from sql_model.shared_query import SharedQuery
from sql_model.tasks_trial import TasksTrial
from sql_model.trial import table

# The text in braces is only in the batch query. The column id is the key of a table, and rises with arrival.
ENDS = 'first(a.v {ORDER BY a.id, b.id}), last(b.v {ORDER BY a.id, b.id})'
LOOKUP = '(SELECT k, max(v) AS v, min(id) AS id FROM b GROUP BY k) b'
ENRICHED = f'SELECT a.k, {ENDS} FROM a LEFT JOIN {LOOKUP} USING (k) GROUP BY 1'
PAIRS = f'SELECT a.k, {ENDS} FROM a JOIN b ON a.k = b.k AND a.v = b.v + 1 GROUP BY 1'
QUERIES = (
    PAIRS,
    f'SELECT b.v, {ENDS} FROM a JOIN {LOOKUP} USING (k) GROUP BY 1',
    'SELECT k, hash(list(v {ORDER BY id})) % 1000 FROM a WHERE v IN (SELECT k FROM b) GROUP BY 1',
    'SELECT k, arg_max(id, v {ORDER BY id}) FROM a ANTI JOIN (FROM b WHERE id < 2) USING (v) GROUP BY 1',
    'SELECT id % 20, min_by(k, v {ORDER BY id}) FILTER (id > 9), arg_max_null(k, v {ORDER BY id}) '
    'FROM a SEMI JOIN b USING (ts) GROUP BY 1',
    'SELECT k, mode(v {ORDER BY v}), first(id ORDER BY v {, id}) FROM a GROUP BY 1',
    'SELECT k, v, first(id {ORDER BY id}), last(id {ORDER BY id}) FROM a GROUP BY ROLLUP (k, v)',
    'SELECT DISTINCT ON (k) k, -id FROM a ORDER BY k, v {, id}',
    'SELECT k, id FROM a QUALIFY row_number() OVER (PARTITION BY k ORDER BY v {, id}) <= 2',
    'SELECT id, lag(v) OVER (PARTITION BY k {ORDER BY id}), sum(v) OVER (ORDER BY k {, id} ROWS 1 PRECEDING) FROM a',
    'SELECT id, last_value(id {ORDER BY v, id}) OVER (PARTITION BY k ORDER BY v), rank() OVER (ORDER BY v) FROM a',
    'SELECT id, last(v {ORDER BY id}) OVER (PARTITION BY k) FROM a',
    'WITH j AS (SELECT a.* FROM a SEMI JOIN b USING (v)) SELECT last(v {ORDER BY id}), (SELECT count(*) FROM j) FROM j',
    'SELECT hash(list(n {ORDER BY k})) % 1000 FROM (SELECT k, count(*) AS n FROM a GROUP BY k)',
    "SELECT k, length(string_agg(DISTINCT v::VARCHAR, ',')) FROM a SEMI JOIN b USING (k) GROUP BY 1",
)


class Ties(unittest.TestCase):
    def check(self, sql, modes, kind=CompactedTrial):
        with self.subTest(sql=sql, modes=modes), mock.patch('sql_model.trial.STEPS', 3):
            trial = kind(re.sub(r'\{.*?\}', '', sql), modes, 1)
            trial.sql, trial.rows_max = re.sub('[{}]', '', sql), 400 if modes == ['bounded'] else 100
            self.assertEqual(trial.plan.warnings, [])
            trial.run()

    def test_a_stream_keeps_its_order_when_its_lookup_table_changes(self):
        self.check(ENRICHED, ['appending', 'changing'])

    def test_a_bounded_distinct_on_gives_a_tie_to_the_earlier_row(self):
        self.check('SELECT DISTINCT ON (k) k, id FROM a ORDER BY k, v {, id}', ['bounded'])

    def test_a_duplicate_never_replaces_a_first_row_that_a_later_condition_drops(self):
        firsts = '(SELECT DISTINCT ON (k, ts) * FROM a {ORDER BY id})'
        for mode in ('bounded', 'appending'):
            self.check(f'SELECT id FROM {firsts} WHERE v = 1', [mode])
            self.check(f'WITH f AS {firsts} SELECT id FROM f WHERE v = 1 UNION SELECT id FROM f WHERE v = 2', [mode])
        # DuckDB itself needs the OFFSET.
        joined = 'SELECT DISTINCT ON (k, ts) a.* FROM a JOIN (SELECT DISTINCT v FROM a) USING (v) ORDER BY id'
        self.check(f'SELECT id FROM ({joined} {{OFFSET 0}}) JOIN (SELECT min(v) AS v FROM a) USING (v)', ['bounded'])
        self.check(f'SELECT id FROM {firsts} WHERE v = 1 AND random() < 2', ['bounded'])  # computed as a whole

    def test_a_bounded_row_number_gives_a_tie_to_the_earlier_row(self):
        windows = '{ORDER BY id}) = 1', 'ORDER BY v {, id}) = 1', 'ORDER BY v, ts {, id}) < 2', '{ORDER BY id}) > 1'
        for window in windows:
            self.check(f'SELECT id FROM a QUALIFY row_number() OVER (PARTITION BY k {window}', ['bounded'])

    def test_unnested_items_keep_the_order_of_their_list(self):
        items = 'unnest([v + 2, v, v + 1]) {WITH ORDINALITY} u(x {, n})'
        self.check(f'SELECT k, first(x {{ORDER BY id, n}}) FROM a, {items} GROUP BY 1', ['appending'])

    def test_unnested_items_keep_it_through_a_join(self):
        items = 'SELECT k, id, unnest([v + 2, v, v + 1]) AS x {, unnest([1, 2, 3]) AS n} FROM a'
        joined = f'SELECT k, last(x {{ORDER BY id, n}}) FROM ({items}) SEMI JOIN b USING (k) GROUP BY 1'
        self.check(joined, ['appending', 'appending'])
        items = 'a LEFT JOIN unnest([v + 2, v, v + 1]) WITH ORDINALITY u(x, n) ON true'
        self.check(f'SELECT k, last(x {{ORDER BY id, n}}), max(n) FROM {items} GROUP BY 1', ['changing'])

    def test_joins_windows_and_groups_keep_it(self):
        for sql in QUERIES:
            self.check(sql, ['appending', 'appending'])

    def test_a_changing_table_is_in_the_order_of_its_key(self):
        self.check('SELECT hash(list(-id {ORDER BY id})) % 1000 FROM a', ['changing'])

    def test_a_bounded_side_of_a_join_decides_last(self):
        self.check(f'SELECT b.k, {ENDS} FROM b JOIN a USING (k) GROUP BY 1', ['appending', 'bounded'])

    def test_several_tasks_keep_it(self):
        self.check(PAIRS, ['appending', 'appending'], TasksTrial)

    def test_a_bounded_query_chooses_the_same_rows_in_one_task_and_in_several(self):
        rows = [{'id': n, 'k': n * 7 % 11, 'v': n // 20 % 2} for n in range(60)]
        tables = {name: f"source('{name}', types := {{id: 'BIGINT', k: 'BIGINT', v: 'BIGINT'}})" for name in 'ab'}
        joined = 'FROM {a} a JOIN {b} b USING (k) GROUP BY 1'
        for sql, expected in (
            (f'SELECT b.v, arg_max(a.id, a.v) AS x {joined}', [(0, 20), (1, 23)]),
            ('SELECT arg_min(k, n) AS x FROM (SELECT id % 10 AS k, count(*) AS n FROM {a} GROUP BY 1)', [(0,)]),
            ('SELECT v, first(id) AS x, last(id) AS y FROM {a} GROUP BY 1', [(0, 0, 59), (1, 20, 39)]),
            ('SELECT first(id) AS x FROM {a} a SEMI JOIN {b} b USING (k) WHERE id > 0', [(1,)]),
        ):
            with self.subTest(sql), SharedQuery(f'/*+ EXCHANGE */ {sql.format(**tables)}', 3, readers=3) as query:
                sent = {'b': [{'k': k, 'v': k % 2} for k in range(11)]} if '{b}' in sql else {}
                for name, table_rows in {**sent, 'a': rows}.items():
                    for start in range(0, len(table_rows), 10):
                        query.send(name, *table_rows[start : start + 10])
                    query.job.send(name, {**MARKER, 'ended': True})
                self.assertEqual(query.rows(), expected)

    def test_rows_are_numbered_only_where_they_would_lose_their_order(self):
        for sql, expected in (
            ('SELECT k, list(v) FROM a WHERE v > 0 GROUP BY k', [False]),
            ('SELECT k, first(v) FROM a WHERE v > 0 GROUP BY k', [True]),
            ('SELECT DISTINCT k, v FROM a', [False]),
            ('SELECT k, sum(a.v) FROM a JOIN b USING (k) GROUP BY k', [False, False]),
            ('SELECT first(v) FROM a SEMI JOIN b USING (k)', [True, False]),
        ):
            plan = compile_query(sql, dict.fromkeys('ab', table('appending')))
            self.assertEqual([one.is_numbered for one in plan.inputs], expected, sql)


if __name__ == '__main__':
    unittest.main()
