"""A row that would fail in a flush costs only itself, and a repair keeps all state."""

from __future__ import annotations

import json
import unittest
from contextlib import closing
from random import Random
from typing import Any
from unittest import mock

from edited_job import EditedJob, Refused
from query_task import lines
from rainstorm._errors import UnsupportedError
from rainstorm.sql.api import CHANGES, JSON_LINES, READ, PartView, Table, View, compile_query
from rainstorm.sql.run import view
from soak import scaled

Row = dict[str, Any]

TABLE = [{'k': '1', 'name': '10', 'factor': 2}, {'k': '2', 'name': 'odd', 'factor': 3}]
UNIQUE = "FROM 'in' QUALIFY row_number() OVER (PARTITION BY id) = 1"
TIMED = "timed('in', ts, late := '10s')"


def row(number: int, k: str, second: int = 0) -> Row:
    return {'id': number, 'k': k, 'v': 1, 'ts': f'2026-01-01 00:{second // 60:02}:{second % 60:02}', 'unread': 'x'}


def script(events: str, value: str) -> str:
    """An archive of the source, and the rows and the total of a view."""
    return f"""CREATE VIEW events AS SELECT id, {value} AS amount FROM ({events});
        COPY (SELECT id FROM 'in') TO 'raw.jsonl';
        COPY (FROM events) TO 'rows.jsonl';
        COPY (SELECT sum(amount) AS total FROM events) TO 'total.jsonl';"""


def with_sink(sql: str) -> str:
    return sql if 'COPY' in sql else f"COPY ({sql}) TO 'out.jsonl'"


class Job(EditedJob):
    """Numbers the records as the engine does. `letters` has the number of each open dead letter."""

    def __init__(self, sql: str, table: list[Row] = TABLE, splits: tuple[str, ...] = ()) -> None:
        self.sent: list[Row] = []
        self.letters: list[int] = []
        self.reasons: list[str] = []
        super().__init__(with_sink(sql), table, splits)

    def edit(self, sql: str, drop: tuple[str, ...] = (), repair: str = '') -> dict[str, str]:
        return super().edit(with_sink(sql), drop, repair)

    def _ask(self, head: Row, data: bytes = b'\n', commits: bool = True) -> None:
        first = len(self.sent)
        if head.get('input') == self._sources.index('in') and 'retried' not in head:
            head = {**head, 'line': first, 'offsets': [[first, 'in/0', 100 + first]]}
            self.sent += map(json.loads, data.splitlines() if commits else ())
        super()._ask(head, data, commits)
        numbers = head.get('lines', range(first, len(self.sent)))
        for answer, _ in self._process.answers if commits else ():
            for letter in answer.get('failed', ()):
                self.reasons.append(letter['reason'])
                origin = letter.get('origin')
                self.letters.append(self._number_of(origin) if origin else numbers[letter['record']])
            numbers = numbers[answer.get('records', 0) :]

    def _number_of(self, origin: Row) -> int:
        ((record, _, offset),) = origin['offsets']
        assert offset == 100 + record and json.loads(origin['text']) == self.sent[origin['line']]
        return origin['line']

    def retry(self) -> None:
        numbers, self.letters = self.letters, []
        data = ''.join(f'{json.dumps(self.sent[number])}\n' for number in numbers).encode()
        head = {'records': len(numbers), 'input': 0, 'retried': True, 'lines': numbers, 'offsets': [[0, 'in/0', 100]]}
        self._ask(head, data)

    def flush(self) -> None:
        self.postpones = False
        self._ask({'records': 1, 'marker': True, 'restored': True})

    def replace_table(self, table: list[Row]) -> None:
        self._table = table
        self._send_table()

    def output(self, number: int) -> list[Row]:
        return self.results.get(self._sinks[number], [])

    def ids(self, number: int) -> list[int]:
        return sorted(result['id'] for result in self.output(number))

    @property
    def total(self) -> int:
        return self.output(-1)[-1]['after']['total']


class BadRows(unittest.TestCase):
    def test_each_form_of_deduplication_rejects_only_the_rows_that_it_would_emit(self) -> None:
        forms = [
            UNIQUE,
            "SELECT DISTINCT ON (id) * FROM 'in'",
            f'FROM {TIMED} QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts) = 1',
            "FROM 'in' QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts) = 1",
            "SELECT DISTINCT ON (id) * FROM 'in' ORDER BY id, ts",
        ]
        for events in forms:
            with self.subTest(events):
                job = Job(f'SELECT sum(k::INT) AS total FROM ({events})')
                job.send([row(1, '5'), row(1, 'copy', 1), row(2, 'bad', 1), row(2, 'bad', 2), row(2, '7', 3)])
                job.send([row(1, 'copy', 4), row(3, '8', 30)])
                job.send([row(2, 'copy', 31), row(4, 'bad', 32)])
                job.end()
                self.assertEqual((job.total, job.letters), (20, [2, 3, 8]))

    def test_each_place_of_an_expression_is_guarded(self) -> None:
        queries = [
            "SELECT sum(k::INT) AS total FROM (SELECT DISTINCT id, k FROM 'in')",
            f'SELECT count(*) AS total FROM ({UNIQUE}) WHERE k::INT > 0',
            f'SELECT count(*) AS total FROM ({UNIQUE}) GROUP BY k::INT',
            f'SELECT count(DISTINCT k::INT) AS total, max(v) FROM ({UNIQUE})',
            f"SELECT sum(if(k = 'bad', error('no'), 1)) AS total FROM ({UNIQUE})",
            f"SELECT sum(x::INT) AS total FROM (SELECT unnest(split(k, ',')) AS x FROM ({UNIQUE}))",
            f"SELECT count(*) AS total FROM ({UNIQUE}) e JOIN lookup('dim') ON e.k::INT + 1 = factor",
            "SELECT count(*) AS total FROM 'in' e JOIN lookup('dim') ON v + 1 = factor AND (e.k || name)::INT > 0",
        ]
        for sql in queries:
            with self.subTest(sql):
                job = Job(sql)
                job.send([row(1, 'bad'), row(2, '1')])
                self.assertEqual((job.total, job.letters), (1, [0]))

    def test_the_operands_of_calls_that_keep_their_rows_are_guarded(self) -> None:
        queries = [
            "SELECT median(k::INT) FILTER (id = 2) AS total FROM 'in'",
            f'SELECT len(list(v ORDER BY k::INT)) AS total FROM ({UNIQUE})',
            "SELECT median(v) FILTER (k::INT > 0) AS total FROM 'in'",
            f'SELECT sum(x) AS total FROM (SELECT sum(k::INT) OVER (ORDER BY ts) AS x FROM {TIMED})',
            "SELECT sum(x) AS total FROM (SELECT k::INT * rank() OVER (ORDER BY v) AS x FROM 'in')",
            f"SELECT median(k::INT) AS total FROM session({TIMED}, ts, '1min', key := v)",
        ]
        for sql in queries:
            with self.subTest(sql):
                job = Job(sql)
                job.send([row(1, 'bad'), row(2, '1')])
                job.end()
                self.assertEqual((job.total, job.letters), (1, [0]))

    def test_a_join_rejects_the_rows_whose_own_values_are_sure_to_fail(self) -> None:
        cases = [
            ('a.k::INT * b.v', "'in' a JOIN 'more' b USING (id)", [0]),
            ('a.k::INT * b.v', f"'more' b LEFT JOIN ({UNIQUE}) a USING (id)", [0]),
            ('a.k::INT * b.v', "'in' a LEFT JOIN 'more' b USING (id)", [0, 2]),
            ('b.v', "'in' a JOIN 'more' b ON a.id = b.id AND a.k::INT + b.v > 0", [0]),
            ('k::INT', "'in' WHERE id IN (SELECT id FROM 'more')", [0]),
            ('if(b.id = 2, a.k::INT, 0)', "'in' a LEFT JOIN 'more' b USING (id)", []),
            ('a.k::INT', "'in' a LEFT JOIN 'more' b USING (id) WHERE coalesce(b.id, 0) + a.v = 3", []),
        ]
        for value, joined, letters in cases:
            with self.subTest(value=value, joined=joined):
                job = Job(f'SELECT sum({value}) AS total FROM {joined}')
                job.send([row(1, ''), row(2, '')], source='more')
                job.send([row(1, 'bad'), row(2, '1'), row(3, 'unmatched')])
                self.assertEqual((job.total, job.letters), (1, letters))

    def test_a_row_is_judged_by_the_table_that_it_is_joined_with(self) -> None:
        job = Job(script("FROM 'in' JOIN lookup('dim') USING (k)", 'name::INT * k::INT'))
        job.postpones = True
        with mock.patch('rainstorm.runtime.query.step.FLUSH_SECONDS', 1e9):
            job.send([row(1, '1'), row(2, '2'), row(3, 'unmatched')])
            job.restart()
            job.replace_table([{'k': '1', 'name': 'odd'}, {'k': '2', 'name': '4'}])
        job.flush()
        self.assertEqual((job.ids(0), job.total, job.letters), ([2, 3], 8, [0]))
        job.replace_table(TABLE)
        job.retry()
        self.assertEqual((job.ids(0), job.total, job.letters), ([1, 2, 3], 18, []))

    def test_a_row_of_a_database_is_judged_by_the_table_at_its_commit(self) -> None:
        table = Table({'k': 'int64', 'v': 'int64'}, True, ('k',), True, database=0, has_commits=True)
        plan = compile_query('SELECT p.v::TINYINT AS v FROM o JOIN lookup(p) USING (k)', {'o': table, 'p': table})
        with closing(View(plan)) as running:
            for name, values in (('o', {2: 0, 4: 0, 6: 0}), ('p', {1: 1, 3: 999, 5: 2})):
                changes = [{'op': 'insert', 'after': {'k': 1, 'v': v}, 'commit': n} for n, v in values.items()]
                running.absorb(name, lines(changes), CHANGES)
            running.flush()
            self.assertEqual([rejected.row for rejected in running.take_admitted().rejected], [1])

    def test_the_reading_part_of_several_tasks_rejects_a_row(self) -> None:
        table = Table({'id': 'int64', 'k': 'string'}, followed=True)
        with closing(PartView(compile_query(f'SELECT k::INT FROM ({UNIQUE})', {'in': table}), READ)) as part:
            absorbed = part.absorb('in', lines([row(1, '1'), row(1, 'copy'), row(2, 'bad')]), JSON_LINES)
            self.assertEqual([position for position, _ in absorbed.rejected], [2])

    def test_each_message_counts_once_through_kills_a_repair_and_retries(self) -> None:
        views = [
            f"FROM ({UNIQUE}) LEFT JOIN lookup('dim') USING (k)",
            "FROM 'in' LEFT JOIN lookup('dim') USING (k) QUALIFY row_number() OVER (PARTITION BY id) = 1",
        ]
        for seed in range(scaled(2, 40)):
            with self.subTest(seed), mock.patch('rainstorm.runtime.query.step.FLUSH_SECONDS', 1e9):
                self.check_accounts(Random(seed), views[seed % 2])

    def check_accounts(self, random: Random, events: str) -> None:
        job = Job(script(events, 'coalesce(name, k)::INT'))
        for _ in range(6):
            job.postpones = random.random() < 0.5
            rows = [row(random.randrange(20), random.choice(['1', '2', '3', 'odd'])) for _ in range(5)]
            job.send(rows, loses_answer=random.random() < 0.3)
            job.continue_snapshot()
        job.flush()
        amounts: dict[int, int] = {}
        bad = []
        for number, sent in enumerate(job.sent):
            if sent['k'] in '13':
                amounts.setdefault(sent['id'], 10 if sent['k'] == '1' else 3)
            elif sent['id'] not in amounts:
                bad.append(number)
        self.assertEqual((job.total, job.letters), (sum(amounts.values()), bad))
        job.retry()
        self.assertEqual(job.letters, [number for number in bad if job.sent[number]['id'] not in amounts])

        job.edit(script(events, "replace(coalesce(name, k), 'odd', '1000')::INT"), repair='if-refused')
        job.retry()
        ids = [sent['id'] for sent in job.sent]
        self.assertEqual((job.ids(0), job.ids(1), job.letters), (sorted(ids), sorted(set(ids)), []))
        self.assertEqual(job.total, sum(amounts.get(number, 1000) for number in set(ids)))

    def test_a_large_flush_that_runs_again_reports_its_bad_row_once(self) -> None:
        with mock.patch.object(view, 'PART_BYTES', 1000):
            job = Job("SELECT id, name::INT AS amount FROM 'in' JOIN lookup('dim') USING (k)")
            job.send([row(number, '2' if number == 7 else '1') for number in range(200)])
            self.assertEqual(job.ids(0), [])
            job.restart()
            job.flush()
            job.end()
        self.assertEqual((len(job.ids(0)), job.letters), (199, [7]))

    def test_a_row_that_fails_only_the_version_before_an_edit_is_rejected(self) -> None:
        view = f"CREATE VIEW named AS FROM {TIMED} JOIN lookup('dim') USING (k);"
        sql = view + with_sink("SELECT sum({}) AS id FROM tumble(named, ts, '1min') GROUP BY window_start")
        job = Job(sql.format('name::INT'))
        job.send([row(1, '1')])
        job.edit(sql.format('len(name) + id'))
        job.restart()
        job.send([row(2, '2', 1), row(3, '1', 90)])
        job.send([row(4, '2', 91)])
        job.end()
        self.assertEqual((job.ids(0), job.letters), ([10, 12], [1]))

    def test_a_retried_row_behind_the_watermark_stays_a_dead_letter(self) -> None:
        for splits in ((), ('a',)):
            job = Job(f'SELECT sum(k::INT) AS total FROM {TIMED}', splits=splits)
            job.send([row(1, '$1'), row(2, '$2', 59), row(3, '4', 60)], *splits)
            job.edit(f"SELECT sum(ltrim(k, '$')::INT) AS total FROM {TIMED}", repair='if-refused')
            job.retry()
            self.assertEqual((job.total, job.letters), (6, [0]))
            self.assertIn('the watermark has passed', job.reasons[-1])

    def test_a_retried_row_behind_the_watermark_goes_to_late(self) -> None:
        sql = f"""CREATE VIEW events AS FROM {TIMED};
            COPY (SELECT id FROM late(events)) TO 'late.jsonl';
            COPY (SELECT sum(k::INT) AS total FROM events) TO 'total.jsonl';"""
        for splits in ((), ('a',)):
            with self.subTest(splits):
                job = Job(sql, splits=splits)
                job.send([row(1, '$1'), row(2, '4', 60), row(3, '8')], *splits)
                job.edit(sql.replace('k::INT', "ltrim(k, '$')::INT"), repair='if-refused')
                job.retry()
                self.assertEqual((job.ids(0), job.total, job.letters), ([1, 3], 4, []))


class Repairs(unittest.TestCase):
    GROUPS = "SELECT id, max(k) AS k, max(v) AS v FROM 'in' GROUP BY id"

    def failed_job(self) -> Job:
        """The bad row has been committed, and so have its results for the archive."""
        job = Job(script(self.GROUPS, 'k::INT'))
        job.send([row(1, '5')])
        job.postpones = True
        with mock.patch('rainstorm.runtime.query.step.FLUSH_SECONDS', 1e9):
            job.send([row(2, '$7'), row(3, '8')])
        self.assertRaisesRegex(UnsupportedError, '--from-now --keep-state', job.flush)
        return job

    def test_a_failed_job_continues_with_all_its_state(self) -> None:
        repairs = [('try(k::INT)', '', 13), ('TRY_CAST(k AS INT)', '', 13), ("ltrim(k, '$')::INT", 'if-possible', 20)]
        for value, declared, total in repairs:
            with self.subTest(value):
                job = self.failed_job()
                job.edit(script(self.GROUPS, value), repair=declared)
                job.flush()
                job.restart()
                job.send([row(1, '6')])
                self.assertEqual((job.ids(0), job.total), ([1, 1, 2, 3], total + 1))

    def test_a_join_continues_with_a_bad_row_that_was_stored_before_its_match(self) -> None:
        queries = [
            "SELECT sum({} * b.v) AS total FROM 'in' a JOIN 'more' b USING (id)",
            "SELECT 2 * median({} * b.v) AS total FROM 'more' b LEFT JOIN 'in' a USING (id)",
            "SELECT 6 * count(*) AS total FROM 'in' a JOIN 'more' b ON a.id = b.id AND {} + b.v > 0",
        ]
        for sql in queries:
            with self.subTest(sql):
                job = Job(sql.format('a.k::INT'))
                job.send([row(1, '5'), row(2, '$7')])
                job.send([row(1, '')], source='more')
                self.assertRaisesRegex(UnsupportedError, '--keep-state', job.send, [row(2, '')], source='more')
                job.edit(sql.format("ltrim(a.k, '$')::INT"), repair='if-possible')
                job.send([row(2, '')], source='more')
                self.assertEqual((job.total, job.letters), (12, []))

    def test_other_edits_are_no_repair(self) -> None:
        job = self.failed_job()
        with self.assertRaisesRegex(Refused, 'or pass --keep-state'):
            job.edit(script(self.GROUPS.replace('max(k)', 'max(trim(k))'), 'try(k::INT)'))
        for call in ('max(v::VARCHAR)', 'min(k)'):
            edited = script(self.GROUPS.replace('max(k)', call), 'try(k::INT)')
            self.assertRaises(Refused, job.edit, edited, repair='if-possible')

    def test_open_windows_close_with_the_corrected_expression(self) -> None:
        sql = f"SELECT {{}}::INT AS id FROM tumble({TIMED}, ts, '1min') GROUP BY window_start"
        job = Job(sql.format('max(k)'))
        job.send([row(1, '$7')])
        self.assertRaises(UnsupportedError, job.send, [row(2, '8', 90)])
        job.edit(sql.format("ltrim(max(k), '$')"), repair='if-possible')
        job.send([row(2, '8', 90)])
        job.end()
        self.assertEqual(job.ids(0), [7, 8])


class OldWindows(unittest.TestCase):
    """The query from before an edit fails in its last windows."""

    MINUTES = "tumble(events, ts, '1min')"
    SESSIONS = 'session(events, ts, INTERVAL 20 SECOND, key := v)'
    LATER = (row(3, '8', 130), row(4, '9', 250))

    def query(self, items: str, windows: str = MINUTES) -> str:
        return f"""CREATE VIEW events AS FROM {TIMED};
            COPY (SELECT {items} FROM {windows} GROUP BY window_start, v) TO 'windows.jsonl';
            COPY (SELECT count(*) AS total FROM events) TO 'total.jsonl';"""

    def failed_job(self, before: str, after: str) -> Job:
        job = Job(before)
        job.send([row(1, '$7')])
        job.edit(after)
        job.send([row(2, '$6', 1)])
        self.assertRaisesRegex(UnsupportedError, '--drop-state old:windows`', job.send, self.LATER)
        return job

    def finished(self, job: Job) -> list[int]:
        job.send(self.LATER)
        self.assertIsNone(job.binding.handover)
        job.end()
        self.assertEqual((job.total, job.letters), (4, []))
        return job.ids(0)

    def test_another_expression_stays_and_its_windows_can_be_given_up(self) -> None:
        for windows in scaled([self.SESSIONS], [self.MINUTES, self.SESSIONS]):
            with self.subTest(windows):
                edited = self.query('{}::INT AS id', windows)
                job = self.failed_job(edited.format('max(k)'), edited.format('min(k)'))
                corrected = edited.format("ltrim(min(k), '$')")
                job.edit(corrected, repair='if-possible')
                self.assertRaises(UnsupportedError, job.send, self.LATER)
                job.edit(corrected, drop=('old:windows',))
                self.assertEqual(self.finished(job), [8, 9])

    def test_a_correction_reaches_the_argument_of_unnest(self) -> None:
        edited = self.query('unnest([{}::INT]) AS id, count(*) AS n')
        job = self.failed_job(self.query('unnest([max(k)::INT]) AS id'), edited.format('max(k)'))
        job.edit(edited.format("ltrim(max(k), '$')"), repair='if-possible')
        self.assertEqual(self.finished(job), [7, 8, 9])

    def test_a_dead_letter_is_retried_into_an_old_window(self) -> None:
        job = Job(self.query('median(k::INT) AS id'))
        job.send([row(1, '8'), row(2, '$6', 1)])
        edited = self.query('max(id) AS m, median({}::INT) AS id')
        job.edit(edited.format('k'))
        job.flush()
        for declared in '', 'if-possible':
            job.edit(edited.format("ltrim(k, '$')"), repair=declared)
            self.assertEqual(job.misses_repair, not declared)
        job.retry()
        self.assertTrue(job.binding.handover.graph().window_bounds('earlier0'), 'a further edit needs them')
        job.end()
        self.assertEqual(job.ids(0), [7])


if __name__ == '__main__':
    unittest.main()
