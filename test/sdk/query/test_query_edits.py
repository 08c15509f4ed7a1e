"""How each kind of query continues after `rainstorm update --from-now`, and what is refused."""

import json
import unittest
from contextlib import closing
from datetime import datetime, timedelta
from unittest import mock

from edited_job import EditedJob, Refused
from rainstorm.runtime.context import UnsupportedError
from rainstorm.sql.compile.event_time import WATERMARK
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.syntax import Syntax
from rainstorm.sql.edit.partial_windows import PartialWindows
from rainstorm.sql.edit.window_ends import WindowEnds

EVENTS = "CREATE VIEW events AS FROM timed('in', 'ts');"
TABLE = [{'k': 'x', 'name': 'ex', 'factor': 2}, {'k': 'y', 'name': 'why', 'factor': 3}]


def rows(first, end, **values):
    """Row n is from n * 10 seconds after midnight."""
    times = {n: (datetime(2026, 3, 1) + timedelta(seconds=10 * n)).isoformat() for n in range(first, end)}
    return [{'id': n, 'ts': time, 'k': 'xy'[n % 2], 'v': n, 'u': 1, **values} for n, time in times.items()]


def script(views=EVENTS, **outputs):
    return views + ''.join(f"COPY ({query}) TO '{name}';" for name, query in outputs.items())


def windows(columns, length='1 MINUTE', source='events'):
    return f'SELECT {columns} FROM tumble({source}, ts, INTERVAL {length}) GROUP BY window_start'


def hops(minutes):
    source = f'hop(events, ts, INTERVAL 1 MINUTE, INTERVAL {minutes} MINUTE)'
    return script(out=f'SELECT minute(window_start) AS start, count(*) AS n FROM {source} GROUP BY window_start')


def values(results):
    return [tuple(row.values()) for row in results]


def edited(before, after, drop=(), **options):
    """The actions and results of a job that is edited after 2:30 minutes, and ends after 10."""
    job = EditedJob(before, TABLE, **options)
    job.send(rows(0, 15))
    actions = job.edit(after, drop)
    job.send(rows(15, 60))
    return actions, job.end()


class Windows(unittest.TestCase):
    def renamed(self):
        _, results = edited(script(out=windows('count(*) AS n')), script(out=windows('count(v) AS m')))
        return results['out']

    def test_the_old_query_finishes_its_windows_with_its_own_columns(self):
        self.assertEqual(self.renamed(), [{'n': 6}] * 2 + [{'m': None, 'n': 6}] + [{'m': 6}] * 7)

    def test_rows_from_a_wrong_clock_are_given_up_only_on_request(self):
        for timed in (EVENTS, EVENTS.replace("'ts')", "'ts', skip_idle := '1h')")):
            job = EditedJob(script(timed, out=windows('count(*) AS n')))
            job.send([*rows(0, 14), *rows(0, 1, ts='2096-01-01T00:00:00'), *rows(14, 15)])
            job.edit(script(timed, out=windows('2 * count(*) AS n')))  # it keeps the windows
            job.send(rows(15, 16))
            summed = script(timed, out=windows('sum(3 * u)::BIGINT AS n'))
            with self.assertRaisesRegex(Refused, 'wrong clocks .* up to 2096.*--drop-state future-rows'):
                job.edit(summed)
            job.edit(summed, ['future-rows'])
            job.send(rows(16, 30))
            self.assertEqual(values(job.end()['out']), [(6,), (6,), (12,), (18,), (18,)])

    def test_such_a_row_that_arrives_after_the_check_stops_the_switch(self):
        summed = script(out=windows('sum(3 * u)::BIGINT AS n'))
        job = EditedJob(script(out=windows('count(*) AS n')))
        job.send(rows(0, 15))
        with mock.patch.object(job, 'restart'):
            job.edit(summed)
        job.send(rows(0, 1, ts='2096-01-01T00:00:00'))
        with self.assertRaisesRegex(UnsupportedError, 'wrong clocks .*--drop-state future-rows'):
            job.restart()
            job.send(rows(15, 16))
        job.edit(summed, ['future-rows'])
        job.send(rows(15, 30))
        self.assertEqual(values(job.end()['out']), [(6,), (6,), (6,), (18,), (18,)])

    def test_a_planted_early_switch_loses_a_window(self):
        with mock.patch.object(WindowEnds, 'common_end', lambda _, stores, start: start - 60_000_000):
            self.assertEqual(self.renamed(), [{'n': 6}] * 2 + [{'m': 6}] * 7)

    def test_windows_of_another_length_meet_at_a_common_end(self):
        minute, five = (script(out=windows('count(*) AS n', length)) for length in ('1 MINUTE', '5 MINUTE'))
        self.assertEqual(values(edited(minute, five)[1]['out']), [(6,)] * 5 + [(30,)])
        self.assertEqual(values(edited(five, minute)[1]['out']), [(30,)] + [(6,)] * 5)

    def test_longer_sliding_windows_take_over_at_the_next_start(self):
        _, results = edited(hops(2), hops(4))
        longer = [(start, 6 * min(4, 10 - start)) for start in range(3, 10)]
        self.assertCountEqual(values(results['out']), [(59, 6), (0, 12), (1, 12), (2, 12), *longer])

    def test_each_start_comes_once_if_sliding_windows_grow_twice(self):
        # The second edit comes before the first version has finished, or after that and before the second has emitted.
        for sent, sizes in ((20, [2, 2, 2, 2, 5, 5]), (26, [2, 2, 2, 4, 4, 5])):
            job = EditedJob(hops(2))
            job.send(rows(0, 15))
            job.edit(hops(4))
            job.send(rows(15, sent))
            job.edit(hops(5))
            job.send(rows(sent, 61))
            expected = [(start, 6 * size) for start, size in enumerate(sizes)]
            self.assertCountEqual(values(job.results['out']), [(59, 6), *expected])
            self.assertIsNone(job.binding.handover)

    def test_a_rollup_of_changed_windows_waits_for_whole_ones(self):
        def rollup(call):
            view = f'CREATE VIEW minutes AS {windows(f"window_start AS ts, {call} AS n")};'
            return script(EVENTS + view, fine='SELECT n FROM minutes', coarse=windows('sum(n)', '5 MINUTE', 'minutes'))

        _, results = edited(rollup('count(*)'), rollup('2 * count(v)'))
        self.assertEqual(values(results['fine']), [(6,)] * 3 + [(12,)] * 7)
        self.assertEqual(values(results['coarse']), [(30,), (60,)])

    def test_sliding_windows_from_unnest_are_whole(self):
        def sliding(call):
            last = "time_bucket(INTERVAL '1 min', ts)"
            starts = f"unnest(generate_series({last} - INTERVAL '2 min', {last}, INTERVAL '1 min'))"
            return script(out=f'SELECT {call} AS n FROM (SELECT v, {starts} AS start FROM events) GROUP BY start')

        counts = [n for (n,) in values(edited(sliding('count(*)'), sliding('-count(v)'))[1]['out'])]
        self.assertEqual([abs(n) for n in counts], [6, 12, *[18] * 8, 12, 6])
        self.assertEqual([n > 0 for n in counts], sorted((n > 0 for n in counts), reverse=True))
        self.assertLess(counts[6], 0)

    def test_a_long_session_stays_with_its_query_through_further_edits(self):
        def sessions(rev):
            source = f'session((SELECT ts, k, u * {rev} AS u FROM events), ts, INTERVAL 30 SECOND, key := k)'
            return script(out=f'SELECT k, sum(u) AS n FROM {source} GROUP BY k, window_start')

        job = EditedJob(sessions(1))
        job.send(rows(0, 5, k='long'))
        for rev, first in ((10, 5), (100, 15), (1000, 25)):
            job.edit(sessions(rev))
            mixed = rows(first, first + 10, k='long') + rows(first + 4, first + 6)
            job.send(sorted(mixed, key=lambda row: row['id']))
            self.assertEqual(len(job.binding.handover.versions), 1)
        job.send(rows(50, 51))
        self.assertIsNone(job.binding.handover)
        short = [(key, rev) for rev in (10, 100, 1000) for key in 'yx']
        self.assertCountEqual(values(job.end()['out']), [*short, ('long', 35), ('x', 1000)])

    def test_sessions_switch_between_partial_results_and_rows(self):
        query = "SELECT k, {}::BIGINT AS n FROM session(events, ts, '30s', key := k) WHERE {} GROUP BY k, window_start"
        job = EditedJob(script(out=query.format('count(*)', 'true')))
        edits = ('len(list(v) || [0])', 'true'), ('(-count(v))', 'true'), ('(-count(v))', 'v IS NULL OR u IS NULL')
        for number, edit in enumerate(edits):
            job.send(rows(10 * number, 10 * number + 3, k=f'open{number}'))
            job.edit(script(out=query.format(*edit)))
            job.send(rows(10 * number + 3, 10 * number + 5, k=f'open{number}'))
        job.send(rows(40, 42, k='filtered'))
        self.assertCountEqual(values(job.end()['out']), [('open0', 5), ('open1', 6), ('open2', -5)])

    def test_many_edits_leave_nothing_behind(self):
        job, sizes = EditedJob(script(out=windows('sum(v + 0) AS n'))), []
        for number in range(1, 7):
            job.send(rows(3 * number - 3, 3 * number))
            job.edit(script(out=windows(f'sum(v + {number}) AS n')))
            sizes.append((len(job.binding.plan.stores), job.stored_bytes))
        job.send(rows(18, 30))
        self.assertLessEqual(max(stores for stores, _ in sizes), 3)
        self.assertLess(sizes[-1][1], 1.05 * sizes[0][1])
        self.assertIsNone(job.binding.handover)
        fresh = EditedJob(script(out=windows('sum(v + 6) AS n')))
        self.assertEqual(job.binding.plan.fingerprint, fresh.binding.plan.fingerprint)

    def test_a_type_widens_during_an_edit_unless_the_old_query_reads_it(self):
        sample = ''.join(f'{json.dumps(row)}\n' for row in rows(0, 3)).encode()
        job = EditedJob(script(out=windows('sum(v) AS n')), sample=sample)
        job.send(rows(0, 3))
        job.edit(script(out=windows('sum(v) AS n, max(u) AS top')))
        job.send(rows(3, 4, u=1.5))
        job.send(rows(4, 5, v=0.5))
        job.restart()
        job.send(rows(6, 7, u=2.5))
        job.send(rows(7, 8, v=0.5))
        self.assertEqual(job.end()['out'], [{'n': 6, 'top': None}, {'n': 6.5, 'top': 2.5}])
        self.assertEqual(job.failed, 1)


class Ends(unittest.TestCase):
    def test_an_end_is_found_to_the_microsecond_with_few_queries(self):
        with closing(Database()) as database:
            syntax = Syntax(database)
            for length in (1, 7, 1_500_001, 60_000_000, 86_400_000_000, 31_536_000_000_003):
                for start in (-5 * length, 1_772_323_340_000_001):
                    with self.subTest(length), mock.patch.object(syntax, 'evaluate', wraps=syntax.evaluate) as evaluate:
                        bound = f'({WATERMARK} + {10 * length}) // {length}'
                        self.assertEqual(WindowEnds(syntax).common_end([[bound]], start), start + -start % length)
                        self.assertLessEqual(evaluate.call_count, 16)
            self.assertIsNone(WindowEnds(syntax).common_end([[f'{WATERMARK} * 0']], 0))


class DroppedState(unittest.TestCase):
    def test_a_window_that_may_lack_earlier_rows_is_skipped(self):
        job = EditedJob(hops(2))
        job.send(rows(0, 15))
        job.edit(hops(4), drop=['out'])
        self.assertIn('it skips the windows that end by 2026-03-01T00:06:00', job.details['out'])
        job.send(rows(15, 25))
        job.restart()
        job.send(rows(25, 48))
        self.assertIsNone(job.binding.handover)
        self.assertEqual(values(job.end()['out'][:2]), [(59, 6), (0, 12)])
        self.assertCountEqual(values(job.results['out'][2:]), [(3, 24), (4, 24), (5, 18), (6, 12), (7, 6)])

    def test_without_the_skip_a_start_is_repeated(self):
        with mock.patch.object(PartialWindows, 'skips', []):
            starts = [start for start, _ in values(edited(hops(2), hops(4), drop=['out'])[1]['out'])]
        self.assertEqual(starts.count(0), 2)

    def test_windows_stay_skipped_through_further_edits(self):
        for drop in ([], ['out']):
            for call in ('count(*) + 0', 'count(v)'):
                job = EditedJob(hops(2))
                job.send(rows(0, 15))
                job.edit(hops(4), drop=['out'])
                job.send(rows(15, 16))
                job.edit(hops(4).replace('count(*)', call), drop)
                job.send(rows(16, 42))
                self.assertCountEqual(values(job.end()['out'][2:]), [(3, 24), (4, 18), (5, 12), (6, 6)])

    def test_a_session_that_may_lack_earlier_rows_is_skipped(self):
        query = "SELECT k, count(*) AS n FROM session(events, ts, '{}s', key := k) GROUP BY k, window_start"
        job = EditedJob(script(out=query.format(30)))
        job.send(rows(0, 5, k='open'))
        job.edit(script(out=query.format(40)), drop=['out'])
        self.assertIn('it skips the sessions that begin by 2026-03-01T00:01:20', job.details['out'])
        job.send(rows(5, 10, k='open') + rows(10, 13, k='new') + rows(30, 32, k='open'))
        self.assertIsNone(job.binding.handover)
        self.assertCountEqual(values(job.end()['out']), [('new', 3), ('open', 2)])

    def test_a_repeated_command_keeps_the_new_totals(self):
        view = "CREATE VIEW counts AS SELECT k, count(*) AS n FROM 'in' WHERE v > {} GROUP BY 1;"
        before, after = (script(view.format(limit), out='FROM counts') for limit in (0, 1))
        for name in ('out', 'counts'):
            job = EditedJob(before)
            job.send(rows(0, 10, k='x'))
            job.edit(after, drop=[name])
            self.assertIn('each delivered row stays until its key gets a new result', job.details['out'])
            job.send(rows(10, 14, k='x'))
            self.assertEqual(job.edit(after, drop=[name]), {'counts': 'keep-state', 'out': 'keep-state'})
            self.assertIn('--drop-state applies only to what the edit changes', job.details['out'])
            job.send(rows(14, 15, k='x'))
            self.assertEqual(job.end()['out'][-1]['after'], {'k': 'x', 'n': 5})


class Descriptions(unittest.TestCase):
    def test_another_lateness_is_reported(self):
        events = "CREATE VIEW events AS FROM timed('in', 'ts', late := '{}');"
        before, after = (script(events.format(late), out=windows('count(*) AS n')) for late in ('10s', '5m'))
        for splits in ((), ('a',)):
            job = EditedJob(before, splits=splits)
            job.send(rows(0, 15), *splits)
            job.edit(after)
            self.assertEqual(job.details['out'], 'it keeps its state; the lateness of in changes from 10s to 300s')
            job.send(rows(15, 16), *splits)
            job.edit(after.replace('COPY', ' COPY'))
            self.assertEqual(job.details['out'], 'it is unchanged')

    def test_a_changed_view_that_keeps_its_state_is_not_called_unchanged(self):
        views = (f'CREATE VIEW m AS {windows(f"{call}(v)::DOUBLE AS n")};' for call in ('sum', 'avg'))
        before, after = (script(EVENTS + view, out='FROM m') for view in views)
        job = EditedJob(before)
        job.send(rows(0, 15))
        job.edit(after)
        self.assertEqual(job.details['m'], 'it keeps its state')


class KeptState(unittest.TestCase):
    def totals(self, changes):
        return {row['after']['k']: row['after']['n'] for row in changes}

    def test_totals_stay_while_another_reader_of_their_view_changes(self):
        view = "CREATE VIEW named AS FROM 'in' JOIN lookup('dim') USING (k);"
        totals = "SELECT name AS k, count(*) AS n FROM named WHERE v < 50 GROUP BY 1"
        before = script(view, totals=totals, plain="SELECT id FROM named WHERE k = 'store1' OR v = 3")
        after = script(view, totals=totals, plain='SELECT id, u, factor FROM named WHERE v = 21')
        actions, results = edited(before, after)
        self.assertEqual((actions['totals'], actions['plain']), ('keep-state', 'switch-at-position'))
        self.assertEqual(self.totals(results['totals']), {'ex': 25, 'why': 25})
        self.assertEqual(values(results['plain']), [(3,), (21, 1, 3)])

    def test_an_unchanged_deduplication_keeps_its_keys(self):
        view = 'CREATE VIEW firsts AS SELECT DISTINCT ON (v % 20) ts, v FROM events ORDER BY v % 20, ts;'
        before, after = (script(EVENTS + view, out=windows(one, source='firsts')) for one in ('count(v) n', 'max(v) n'))
        actions, results = edited(before, after)
        self.assertEqual((actions['firsts'], actions['out']), ('keep-state', 'windows-switch'))
        self.assertEqual(values(results['out']), [(6,), (6,), (6,), (19,)])

    def test_dropped_totals_start_again_and_never_retract_what_they_have_not_had(self):
        view = "CREATE VIEW counts AS SELECT k, count(*) AS n FROM 'in' GROUP BY 1;"
        before, after = (script(view, out=f"SELECT 'all' AS k, {call}(n) AS n FROM counts") for call in ('max', 'sum'))
        for name in ('out', 'counts'):
            actions, results = edited(before, after, drop=[name])
            self.assertEqual(actions, {'counts': 'state-dropped', 'out': 'state-dropped'})
            self.assertEqual(self.totals(results['out']), {'all': 45})

    def test_state_that_two_outputs_share_is_dropped_only_for_both(self):
        view = "CREATE VIEW counts AS SELECT k, count(*) AS n FROM 'in' GROUP BY 1;"
        before, after = (script(view, a='FROM counts', b=f'SELECT k, n + {more} AS n FROM counts') for more in (1, 2))
        with self.assertRaisesRegex(Refused, '^a shares state .*; add --drop-state a$'):
            edited(before, after, drop=['b'])
        _, results = edited(before, after, drop=['a', 'b'])
        self.assertEqual(self.totals(results['a']), {'x': 22, 'y': 23})
        self.assertEqual(self.totals(results['b']), {'x': 24, 'y': 25})


class Refusals(unittest.TestCase):
    def test_an_edit_that_cannot_be_exact_is_refused(self):
        sessions = 'SELECT count(*) AS n FROM session(events, ts, INTERVAL {} SECOND) GROUP BY window_start'
        shorter = "SELECT count(*) AS n FROM hop(events, ts, '1m', INTERVAL (5 - {}) MINUTE) GROUP BY window_start"
        shifted = windows('count(*) AS n', '1 MINUTE, offset := INTERVAL {} SECOND')
        cases = [
            ('SELECT DISTINCT v % {} AS n FROM events', 'needs earlier rows|result over all earlier rows'),
            ('SELECT sum(v + {}) OVER (ORDER BY ts) AS n FROM events', 'needs earlier rows'),
            ('SELECT a.id FROM events a JOIN events b ON a.v = b.v + {}', 'needs earlier rows'),
            (sessions, 'would find other sessions'),
            (shorter, 'repeat or skip some starts'),
            (shifted, 'never end together'),
        ]
        for query, problem in cases:
            with self.subTest(query), self.assertRaisesRegex(Refused, f'({problem}).*; pass --drop-state out '):
                edited(script(out=query.format(2)), script(out=query.format(3)))

    def test_some_edits_are_refused_even_with_dropped_state(self):
        keyed = "CREATE VIEW events AS FROM source('in', key := 'k');"
        filtered = "CREATE VIEW kept AS FROM 'in' WHERE v > {}; CREATE VIEW events AS FROM timed(kept, 'ts');"
        grouped = 'SELECT {} AS k, count(*) AS n FROM events GROUP BY 1'
        cases = [
            (script(keyed, out='SELECT k, v + 1 AS n FROM events'), script(keyed, out='SELECT k, v AS n FROM events')),
            (script(filtered.format(1), out=windows('sum(v)')), script(filtered.format(2), out=windows('sum(v)'))),
            (script(out=grouped.format('k')), script(out='SELECT k FROM events')),
        ]
        problems = ['depends on the present rows of in', 'another filter before timed', 'between plain rows and']
        for (before, after), problem in zip(cases, problems):
            with self.subTest(problem), self.assertRaisesRegex(Refused, problem):
                edited(before, after, drop=['out'])


if __name__ == '__main__':
    unittest.main()
