"""timed() over a view or CTE that filters and projects one source."""

import json
import unittest

from rainstorm.sql.api import CHANGES, JSON_LINES, SKIP, Plan, SqlError, Table, View, compile_query, describe_views

COLUMNS = {'id': 'int64', 'ms': 'int64', 'kind': 'string', 'text': 'string', 'body': 'struct<at: timestamp>'}
TABLES = {'t': Table(COLUMNS, followed=True), 'u': Table(COLUMNS, followed=True)}
CLICKS = "WITH e AS (SELECT id, epoch_ms(ms) AS ts FROM t WHERE kind = 'click')"
WINDOWS = "SELECT epoch(ts)::BIGINT // 10 AS start, count(*) AS n FROM timed(e, 'ts', late := '2s') GROUP BY 1"


def row(seconds, kind='click', **others):
    body = {'at': f'1970-01-01 00:00:{seconds:02}'}
    return {'id': seconds, 'ms': seconds * 1000, 'kind': kind, 'body': body, **others}


def lines(*rows):
    return ''.join(f'{json.dumps(one)}\n' for one in rows).encode()


def results(view, form='rows'):
    view.flush()
    return [json.loads(line) for one in view.results(form) for line in one.data.splitlines()]


class TimedViews(unittest.TestCase):
    def view(self, sql, tables=TABLES):
        view = View(Plan.from_json(compile_query(sql, tables).to_json()))
        self.addCleanup(view.close)
        return view

    def test_a_row_that_the_view_filters_out_is_never_late_and_moves_no_watermark(self):
        view = self.view(f'{CLICKS} {WINDOWS}')
        rows = row(5), row(59, 'ping'), row(4), {'kind': 'ping'}, row(0, 'ping')
        absorbed = view.absorb('t', lines(*rows), JSON_LINES)
        self.assertEqual((absorbed.late, absorbed.rejected, results(view)), (0, [], []))
        self.assertEqual(view.absorb('t', lines(row(12), row(9)), JSON_LINES).late, 1)
        self.assertEqual(results(view), [{'start': 0, 'n': 2}])

    def test_a_row_that_a_reader_filters_out_moves_the_watermark(self):
        view = self.view(f'{CLICKS} {WINDOWS.replace("GROUP", "WHERE id < 10 GROUP")}')
        view.absorb('t', lines(row(5), row(12)), JSON_LINES)
        self.assertEqual(results(view), [{'start': 0, 'n': 1}])

    def test_a_row_without_a_time_is_rejected_with_its_cause(self):
        view = self.view(f'WITH e AS (SELECT text::TIMESTAMP AS ts FROM t WHERE kind::INT > 0) {WINDOWS}')
        texts = ['soon', None, 'infinity', '1970-01-01 00:00:01', '1970-01-01 00:00:12']
        rows = [row(0, 'x', text='2000-01-01'), *(row(0, '1', text=one) for one in texts)]
        absorbed = view.absorb('t', lines(*rows), JSON_LINES)
        self.assertEqual([number for number, _ in absorbed.rejected], [0, 1, 2, 3])
        for (_, problem), cause in zip(absorbed.rejected, ("'x'", 'soon', *['time ts of e has no finite value'] * 2)):
            self.assertIn(cause, problem)
        self.assertEqual((absorbed.late, results(view)), (0, [{'start': 0, 'n': 1}]))

    def test_views_may_be_chained_nested_and_shared(self):
        clicks = "FROM t WHERE kind = 'click'"
        for sql in (
            f'CREATE VIEW a AS {clicks}; CREATE VIEW e AS SELECT body.at AS ts FROM a; {WINDOWS}',
            f'CREATE VIEW e(TS) AS WITH a AS ({clicks}) SELECT to_timestamp(ms / 1000) FROM (FROM a); {WINDOWS}',
            f'WITH a AS ({clicks}) FROM (WITH e AS (SELECT make_timestamp_ns(ms * 1000000) ts FROM a) {WINDOWS})',
            f'WITH a AS ({clicks}), b AS (WITH e AS (SELECT "at" AS ts FROM (SELECT unnest(body) FROM a)) '
            f'{WINDOWS}) FROM b',
            f'{CLICKS} {WINDOWS} INTERSECT {WINDOWS}',
            f"{CLICKS} SELECT epoch(window_start)::INT AS start, count(*) AS n FROM tumble(timed(e, ts, '2s'), '10s') "
            'GROUP BY window_start',
        ):
            with self.subTest(sql):
                view = self.view(sql)
                self.assertEqual(view.absorb('t', lines(row(5), row(40, 'ping'), row(12), row(9)), JSON_LINES).late, 1)
                self.assertEqual(results(view), [{'start': 0, 'n': 1}])

    def test_late_rows_are_dropped_where_no_result_has_the_time(self):
        for selected in ('count(*)', 'count(DISTINCT id::VARCHAR COLLATE nocase)'):
            tables = {'t': Table(COLUMNS)}
            view = self.view(f'{CLICKS} SELECT {selected} AS n FROM timed(e, ts)', tables)
            self.assertEqual(view.absorb('t', lines(row(5), row(4), row(6)), JSON_LINES).late, 1)
            view.end('t')
            self.assertEqual(results(view), [{'n': 2}])

    def test_an_update_may_move_a_row_into_or_out_of_the_view(self):
        view = self.view(f'{CLICKS} {WINDOWS}', {'t': Table(COLUMNS, True, ('id',), True)})
        for batch, expected, late in (
            ([row(1), row(2), row(3, 'ping'), row(4, 'ping'), row(9)], [], 0),
            ([row(1, 'ping'), row(3), row(4), row(12)], [{'start': 0, 'n': 4}], 0),
            ([row(2, 'ping'), row(22)], [{'start': 1, 'n': 1}], 1),
        ):
            view.absorb('t', lines(*({'op': 'u', 'after': one} for one in batch)), CHANGES)
            self.assertEqual((results(view), view.take_late_changes()), (expected, late))

    def test_the_snapshot_of_a_table_that_stands_for_its_inserts_raises_the_watermark(self):
        view = self.view(f'{CLICKS} {WINDOWS}', {'t': Table(COLUMNS, True).as_inserts(SKIP)})
        for seconds in (25, 5):
            view.absorb('t', lines({'op': 'r', 'after': row(seconds)}), CHANGES, is_ordered=False)
        self.assertEqual(results(view), [{'start': 0, 'n': 1}])

    def test_inspection_shows_which_output_reads_the_view(self):
        sql = f"CREATE VIEW e AS SELECT epoch_ms(ms) AS ts FROM t; COPY (FROM u) TO 'a'; COPY ({WINDOWS}) TO 'b';"
        shown = describe_views(sql, TABLES, (), compile_query(sql, TABLES), ['a', 'b'])
        found = [(one.name, one.reads, [each.name for each in one.operators]) for one in shown]
        self.assertEqual(found, [('e', ['t'], []), ('a', ['u'], []), ('b', ['e'], ['aggregate'])])

    def test_the_error_for_an_integer_time_has_a_query_that_works(self):
        with self.assertRaisesRegex(SqlError, 'has the type int64') as caught:
            compile_query("FROM timed(t, 'ms')", TABLES)
        suggested = str(caught.exception).partition('CTE: ')[2].partition('\n')[0]
        plan = compile_query(suggested.replace('...', 'ms, count(*)') + ' GROUP BY 1', TABLES)
        self.assertTrue(plan.append_only)

    def test_mistakes_are_refused(self):
        times, timed = 'SELECT epoch_ms(ms) AS ts', 'FROM timed(e, ts)'
        for sql, message in {
            f'WITH e AS ({times} FROM t JOIN u USING (ms)) {timed}': 'e has a join',
            f'WITH a AS (FROM t LIMIT 5), e AS ({times} FROM a) {timed}': 'a has LIMIT',
            f'WITH e AS ({times} FROM t GROUP BY ALL) {timed}': 'GROUP BY',
            f'WITH e AS ({times} FROM t UNION ALL {times} FROM u) {timed}': 'a set operation',
            f'WITH e AS ({times} FROM t WHERE id IN (SELECT id FROM u)) {timed}': 'a subquery',
            f'WITH e AS (SELECT now() AS ts FROM t) {timed}': r'now\(\)',
            f'WITH e AS ({times}, unnest([1, 2]) FROM t) {timed}': 'e does more',
            f'WITH e AS (SELECT ms AS ts FROM t) {timed}': 'ts of e has the type BIGINT',
            f'WITH e AS (FROM t) {timed}': '"ts"',
            f'{CLICKS} {timed}, e': r'e is read with and without timed\(\)',
            f'{CLICKS} {timed}, t': r't is read with and without timed\(\)',
            f'WITH a AS (FROM t), e AS ({times} FROM a) {timed}, a': r'a is read with and without timed\(\)',
            f'{CLICKS}, f AS ({times} FROM t) {timed}, timed(f, ts)': 'a source has one event time',
            f"{CLICKS} {timed}, timed(e, ts, idle := '1s') f": 'with different arguments',
            f'{CLICKS}, f AS ({timed}) FROM timed(f, ts)': 'f already has event time',
            "FROM timed(t, ts, idle := '0s')": 'idle must be above zero',
            "FROM timed(t, ts, idle := 'soon')": 'soon',
        }.items():
            with self.subTest(sql), self.assertRaisesRegex(SqlError, message):
                compile_query(sql, TABLES)


if __name__ == '__main__':
    unittest.main()
