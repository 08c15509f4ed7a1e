"""Edits from now on that add or remove fields, outputs and sources. The state of everything else must stay."""

import json
import unittest
from collections import Counter
from datetime import datetime, timedelta

from edited_job import EditedJob, Refused
from soak import scaled

EVENTS = "CREATE VIEW events AS FROM timed('in', 'ts');"
TABLE = [{'k': 'x', 'name': 'ex', 'factor': 2}, {'k': 'y', 'name': 'why', 'factor': 3}]
TOTAL = 'SELECT k, count(*) AS n FROM {} GROUP BY 1'
MINUTES = 'SELECT count(*) AS n FROM tumble({}, ts, INTERVAL 1 MINUTE) GROUP BY window_start'


def rows(first, end):
    """Row n is from n * 10 seconds after midnight. Ids repeat after 20 rows."""
    times = {n: (datetime(2026, 3, 1) + timedelta(seconds=10 * n)).isoformat() for n in range(first, end)}
    return [{'id': n % 20, 'ts': time, 'k': 'xy'[n % 2], 'v': n, 'u': 100 + n} for n, time in times.items()]


def script(views, **outputs):
    return views + ''.join(f"COPY ({query}) TO '{name}';" for name, query in outputs.items())


def table(results, without=()):
    """The rows that remain after all changes. No change may retract a row that is not there."""
    held = Counter()
    for result in results:
        for row, weight in ((result.get('before'), -1), (result['after'] if 'op' in result else result, 1)):
            if row is not None:
                text = json.dumps([value for name, value in row.items() if name not in without])
                held[text] += weight
                assert held[text] >= 0, result
    return sorted(map(json.loads, held.elements()))


def run(before, after=None, postpones=False):
    """A job that gets 30 rows, is edited after 15, and is restarted after the switch."""
    job = EditedJob(before, TABLE)
    job.send(rows(0, 12))
    job.postpones = postpones
    job.send(rows(12, 15))
    job.postpones = False
    job.actions = after and job.edit(after)
    job.send(rows(15, 17))
    if after:
        job.restart()
    job.send(rows(17, 30))
    job.end()
    return job


class Fields(unittest.TestCase):
    VIEWS = (
        'FROM raw QUALIFY row_number() OVER (PARTITION BY id) = 1',
        'FROM raw QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts) = 1',
        'FROM raw QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts DESC) = 1',
        'SELECT DISTINCT ON (id, ts::DATE) * FROM raw',
        "FROM (SELECT DISTINCT ON (id) * FROM raw ORDER BY id, ts) LEFT JOIN lookup('dim') USING (k)",
        'FROM raw QUALIFY lag(id) OVER (PARTITION BY k ORDER BY ts) < id',
        'SELECT a.* FROM raw a JOIN raw b ON a.id + 3 = b.id AND b.ts BETWEEN a.ts AND a.ts + INTERVAL 1 MINUTE',
        'SELECT *, unnest([1, 2]) AS part FROM raw',
    )

    def archiving(self, view, fields, **outputs):
        views = f'{EVENTS} CREATE VIEW raw AS SELECT {fields} FROM events; CREATE VIEW kept AS {view};'
        return script(views, archive='FROM kept', total=TOTAL.format('kept'), **outputs)

    def test_a_field_comes_and_goes_without_costing_the_state_that_does_not_read_it(self):
        for view in scaled(self.VIEWS[4:5], self.VIEWS):
            narrow, wide = (self.archiving(view, fields) for fields in ('id, ts, k', 'u, id, ts, k'))
            with self.subTest(view):
                job = EditedJob(narrow, TABLE)
                job.send(rows(0, 9))
                for edited, first in ((wide, 9), (narrow, 18)):
                    self.assertEqual(job.edit(edited)['total'], 'keep-state')
                    job.send(rows(first, first + 9))
                job.send(rows(27, 30))
                results, expected = job.end(), run(narrow).results
                self.assertEqual(table(results['total']), table(expected['total']))
                self.assertEqual(table(results['archive'], without='u'), table(expected['archive']))
                self.assertIn('"u": 112', json.dumps(results['archive']))

    def test_windows_and_sessions_after_a_deduplication_stay(self):
        visits = "SELECT k, count(*) AS n FROM session(kept, ts, '30s', key := k) GROUP BY k, window_start"
        outputs = {'minutes': MINUTES.format('kept'), 'visits': visits}
        job = run(*(self.archiving(self.VIEWS[1], fields, **outputs) for fields in ('id, ts, k', 'u, id, ts, k')))
        self.assertEqual([job.actions[name] for name in outputs], ['keep-state'] * 2)
        self.assertEqual(table(job.results['visits']), [['x', 10], ['y', 10]])
        self.assertIn('the new fields are null in the earlier rows that the job still holds', job.details['archive'])

    def test_the_old_query_finishes_its_windows_while_a_deduplication_gains_a_field(self):
        views = f'{EVENTS} CREATE VIEW raw AS FROM events; CREATE VIEW kept AS {self.VIEWS[1]};'
        before = script(views, out=MINUTES.format('kept'))
        self.assertEqual(table(run(before, before.replace('count(*)', 'sum(u)')).results['out']), [[6]] * 3 + [[237]])

    def test_results_never_change_for_lack_of_a_field_in_stored_rows(self):
        joined = "SELECT a.{} AS n FROM 'in' a JOIN 'in' b USING (id)"
        median = "SELECT k, median(v) AS n{} FROM 'in' GROUP BY 1"
        for query, before, after in ((joined, 'v', 'u'), (median, '', ', median(u) AS m')):
            with self.subTest(query), self.assertRaisesRegex(Refused, 'pass --drop-state out'):
                run(script('', out=query.format(before)), script('', out=query.format(after)))


class Outputs(unittest.TestCase):
    SUMS = "CREATE VIEW sums AS SELECT id, sum(v) AS s FROM 'in' GROUP BY 1;"

    def test_new_outputs_start_from_now(self):
        total = TOTAL.format('events')
        added = {'sum': 'SELECT sum(v) FROM events', 'plain': 'SELECT v FROM events'}
        added['minutes'] = MINUTES.format('events')
        job = run(script(EVENTS, total=total), script(EVENTS, **added, total=total))
        self.assertEqual([job.actions[name] for name in added], ['start-from-now'] * 3)
        self.assertIn('count only the rows from now on', job.details['sum'])
        self.assertEqual(table(job.results['total']), [['x', 15], ['y', 15]])
        self.assertEqual(table(job.results['sum']), [[sum(range(15, 30))]])
        self.assertEqual(table(job.results['plain']), [[v] for v in range(15, 30)])
        self.assertEqual(table(job.results['minutes']), [[6], [6]])

    def test_unflushed_rows_reach_the_outputs_that_remain(self):
        kept = 'CREATE VIEW kept AS SELECT DISTINCT ON (id) * FROM events;'
        before = script(EVENTS + kept, plain='FROM kept', total=TOTAL.format('kept'))
        job = run(before, script(EVENTS + kept, total=TOTAL.format('kept')), postpones=True)
        self.assertEqual(table(job.results['total']), [['x', 10], ['y', 10]])

    def test_a_new_reader_of_kept_totals_gets_all_of_them(self):
        added = {
            'copy': 'FROM sums WHERE s > 8',
            'all': 'SELECT sum(s) FROM sums',
            **scaled({}, {'top': 'FROM sums ORDER BY s, id LIMIT 3', 'least': 'SELECT min(s) FROM sums'}),
            'pairs': 'SELECT a.id, coalesce(b.id, -1) AS other FROM sums a LEFT JOIN sums b ON a.s = b.s + 2',
        }
        after = script(self.SUMS, **added, out='FROM sums')
        job, expected = run(script(self.SUMS, out='FROM sums'), after, postpones=True), run(after).results
        for name in expected:
            self.assertEqual(table(job.results[name]), table(expected[name]), name)
        self.assertIn('begins with the results of the state', job.details['all'])

    def test_an_edit_after_kept_totals_corrects_the_delivered_rows(self):
        def version(number, call):
            outputs = {'plain': f'SELECT id, s * {number} AS s FROM sums WHERE s % {number} = 0'}
            outputs['all'] = f'SELECT {call}(s) AS n FROM sums'
            outputs.update(scaled({}, {'top': f'FROM sums ORDER BY s, id LIMIT {number}'}))
            return script(self.SUMS, **outputs, out='FROM sums')

        job, expected = run(version(2, 'count'), version(3, 'sum'), postpones=True), run(version(3, 'sum')).results
        for name in expected:
            self.assertEqual(table(job.results[name]), table(expected[name]), name)

    def test_an_aggregate_can_be_removed_from_a_total(self):
        before = script('', out="SELECT k, max(u) AS top, sum(v) AS n FROM 'in' GROUP BY 1")
        results = run(before, before.replace('max(u) AS top,', '')).results
        self.assertEqual(table(results['out'], without=['top']), [['x', 210], ['y', 225]])

    def test_an_output_finishes_its_old_windows_under_another_number(self):
        doubled = MINUTES.format('events').replace('count(*)', '2 * count(v)')
        job = EditedJob(script(EVENTS, out=MINUTES.format('events')))
        job.send(rows(0, 14))
        job.edit(script(EVENTS, out=doubled))
        job.send(rows(14, 15))
        job.edit(script(EVENTS, first='SELECT v FROM events', out=doubled))
        job.edit(script(EVENTS, first='SELECT v FROM events', second='SELECT u FROM events', out=doubled))
        job.send(rows(15, 30))
        self.assertEqual(table(job.end()['out']), [[6]] * 3 + [[12]] * 2)


class Sources(unittest.TestCase):
    def test_windows_keep_their_clock_while_a_source_comes_and_goes_before_theirs(self):
        more = "CREATE VIEW more AS FROM timed('more', 'ts');"
        alone = script(EVENTS, out=MINUTES.format('events'))
        for splits in scaled([('a',)], [(), ('a',)]):
            job = EditedJob(alone, splits=splits)
            job.send(rows(0, 15), *splits)
            actions = job.edit(script(more + EVENTS, other=MINUTES.format('more'), out=MINUTES.format('events')))
            self.assertEqual(actions['out'], 'keep-state')
            job.send(rows(0, 8), *splits, source='more')
            job.send(rows(15, 20), *splits)
            self.assertEqual(job.edit(alone)['out'], 'keep-state')
            job.send(rows(0, 1) + rows(20, 25), *splits)
            job.restart()
            job.send(rows(25, 30), *splits)
            self.assertEqual(job.end(), {'out': [{'n': 6}] * 5, 'other': [{'n': 6}]})

    def test_a_deduplicated_total_continues_while_a_source_joins_and_leaves_its_union(self):
        def counting(union):
            views = f'CREATE VIEW raw AS {union}; CREATE VIEW kept AS SELECT DISTINCT ON (id) * FROM raw;'
            return script(views, once=TOTAL.format('kept'), all=TOTAL.format('raw'))

        job = EditedJob(counting("FROM 'in'"))
        job.send(rows(0, 10))
        job.edit(counting("FROM 'more' UNION ALL FROM 'in'"))
        job.send(rows(6, 14), source='more')
        job.edit(counting("FROM 'more'"))
        job.send(rows(0, 16), source='more')
        self.assertEqual(table(job.end()['once']), [['x', 8], ['y', 8]])
        self.assertEqual(table(job.results['all']), [['x', 17], ['y', 17]])

    def test_a_lookup_table_comes_and_goes(self):
        plain = script('', out="SELECT v FROM 'in'", total=TOTAL.format("'in'"))
        job = EditedJob(plain, TABLE)
        job.send(rows(0, 1))
        job.edit(plain.replace("v FROM 'in'", "v, name FROM 'in' JOIN lookup('dim') USING (k)"))
        job.send(rows(1, 2))
        job.edit(plain)
        job.send(rows(2, 3))
        self.assertEqual(job.results['out'], [{'v': 0}, {'v': 1, 'name': 'why'}, {'v': 2}])
        self.assertEqual(table(job.results['total']), [['x', 2], ['y', 1]])


if __name__ == '__main__':
    unittest.main()
