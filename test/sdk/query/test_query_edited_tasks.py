"""A partitioned query is edited from now on while rows are on their way, with kills and moving slots."""

import json
import unittest
from collections import Counter
from random import Random

from edited_job import FOLLOW, STREAM_TYPES, Refused
from local_process import LocalProcess
from rainstorm._errors import UnsupportedError
from rainstorm.runtime.query.binding import Binding
from sql_model.exchange_job import ExchangeJob
from sql_model.job import SLOTS, Job

KEYS = 'abcdef'
HALVES = [0, 1] * (SLOTS // 2)
TOTALS = 'SELECT k, {} FROM events GROUP BY k'
MINUTES = 'SELECT minute(window_start) AS m, k, {} FROM tumble(events, ts, INTERVAL 1 MINUTE) GROUP BY window_start, k'
SESSIONS = 'SELECT k, {} FROM session(events, ts, INTERVAL 1 MINUTE, key := k) GROUP BY window_start, k'
WITH_FUNCTION = """
import rainstorm
def f(x: int) -> int:
    return {result}
rainstorm.sql({query!r}, functions=[f], events=rainstorm.jsonl('in', follow=True, name='in')).to('out')
"""


class EditedTasks:
    """Runs a query in three keyed tasks, of which the last begins without slots. `results` counts its present rows."""

    def __init__(self, query, seed=1, function=None):
        self.function = function  # the expression that f(x) returns
        self.results = Counter()
        self._random = Random(seed)
        self.job = self._start(*self._compile(query, {}), tasks=3)

    def _start(self, script, members, tasks):
        (query,) = members['queries'].values()
        if 'exchanges' in query and tasks > 1:
            parts = Binding.decode(query['binding']).plan.exchanges.parts
            job = ExchangeJob(parts, script, members, tasks, self._random, Counter(), self._take)
            job.fault_rate = 0
            for name in job.keyed:
                job.rescale(name, HALVES)
            return job
        job = Job(script, members, tasks, self._random, Counter(), self._take)
        job.table = HALVES
        job.fault_rate = 0
        return job

    def _compile(self, query, stored, drop=(), repair=''):
        """`query` is that of the sink `out`, or a dictionary with the query of each sink."""
        outputs = query if isinstance(query, dict) else {'out': query}
        copies = [f"COPY ({text}) TO '{sink}'" for sink, text in outputs.items()]
        sql = '; '.join(["CREATE VIEW events AS FROM timed('in', 'ts')", *copies])
        script = f'from rainstorm.api import script\nscript.declare_script({sql!r}, {{}}, {FOLLOW})'
        if self.function:
            script = WITH_FUNCTION.format(result=self.function, query=query)
        request = {
            'kind': 'compile',
            'sources': {'in': {'partitions': [], 'envelope': False, 'follow': True, 'types': STREAM_TYPES}},
            'stored': {step: known['binding'] for step, known in stored.items()},
            'digests': {step: known['digest'] for step, known in stored.items()},
        }
        if stored:
            ((step, known),) = stored.items()
            names = [output['name'] for output in known['plan'].get('outputs', ())]
            kept = {sink: sink for sink in outputs if sink in (names or ['out'])}
            queries = {step: {'outputs': names, 'clocks': [None]}}
            request['edit'] = {'dropped': drop, 'sinks': kept, 'sources': [], 'queries': queries}
            request['edit']['repair'] = repair
        ((compiled, _),) = LocalProcess(script).ask(request)
        (known,) = compiled['queries']
        return script, {'followed': ['in'], 'unbounded': ['in'], 'queries': {known['step']: known}}

    def _take(self, results, is_complete):
        for result in results:
            for row, weight in ((result.get('before'), -1), (result.get('after', result), 1)):
                if row:
                    self.results[tuple(value for value in row.values() if value is not None)] += weight

    def edit(self, query, drop=(), repair=''):
        job = self.job
        job.script, job.members = self._compile(query, job.members['queries'], drop, repair)
        log = job.reader.log
        check = {'open': job.reader.opening(), 'sizes': [*map(len, log)], 'last': True, 'reportsEdits': True}
        checked, _ = LocalProcess(job.script).ask({'kind': 'check', **check}, b''.join(log))[-1]
        if obstacles := checked['edits'][0]['obstacles']:
            raise Refused(obstacles[0]['problem'])
        job.close()
        return checked['edits'][0]

    def fail(self):
        """Runs each keyed task as far as it gets, and returns the errors. A batch that fails is sent again."""
        errors = []
        self.job.reader.settle()
        for task in (task for stage in self.job.stages[1:-1] for task in stage):
            try:
                while task.is_busy:
                    uncommitted = [list(channel) for channel in task.channels]
                    task.step()
            except UnsupportedError as error:
                errors.append(str(error))
                for channel, items in zip(task.channels, uncommitted):
                    channel.clear()
                    channel.extend(items)
        self.job.close()
        return ' '.join(errors)

    def send(self, *ticks, **tags):
        """Only the reading part runs. Tick n has a row with the value n for each key, at n * 30 seconds."""
        lines = []
        for n in ticks:
            time = f'2026-03-01T00:{n // 2:02}:{n % 2 * 30:02}'
            lines += [json.dumps({'id': n, 'ts': time, 'k': key, 'v': n, 'u': 7}) + '\n' for key in KEYS]
        self.job.send('in', {'kind': 'batch', 'records': len(lines), **tags}, ''.join(lines).encode())
        self.job.reader.settle()

    def run_one_task_ahead(self):
        """The merging part gets all results of the first task before any other, and then dies."""
        self.job.keyed[0].settle()
        self.job.tasks[-1].settle()
        self.job.tasks[-1].kill()

    def restore(self, tasks):
        saved = self.job
        self.job = self._start(saved.script, saved.members, tasks)
        self.job.restore(saved)

    def rows(self):
        self.job.run(until=self.job.tasks)
        return {row: count for row, count in self.results.items() if count}


def for_each_key(*values):
    return {(key, *values): 1 for key in KEYS}


class Edits(unittest.TestCase):
    def test_totals_are_corrected_and_then_move_to_a_task_that_has_missed_the_edit(self):
        tasks = EditedTasks(TOTALS.format('sum(v) AS t'))
        tasks.edit(TOTALS.format('sum(v) AS s'))  # before any task has begun
        tasks.send(1, 2)
        tasks.edit(TOTALS.format('10 * sum(v) AS s, min(id) AS first'))
        self.assertEqual(tasks.rows(), for_each_key(30))
        tasks.job.rescale([0, 2] * (SLOTS // 2))
        tasks.send(3)
        self.assertEqual(tasks.rows(), for_each_key(60, 3))
        tasks.restore(tasks=1)
        tasks.send(4)
        self.assertEqual(tasks.rows(), for_each_key(100, 3))

    def test_the_old_query_finishes_its_windows_in_whichever_task_has_them(self):
        tasks = EditedTasks(MINUTES.format('count(*) AS n'))
        tasks.send(0, 1, 2)
        tasks.edit(MINUTES.format('count(*) AS n, sum(v) AS s'))
        tasks.send(3)
        tasks.job.rescale([2, 0] * (SLOTS // 2))
        tasks.send(4, 5, 6)
        tasks.run_one_task_ahead()
        expected = [row for key in KEYS for row in ((0, key, 2), (1, key, 2), (2, key, 2, 9))]
        self.assertEqual(tasks.rows(), dict.fromkeys(expected, 1))

    def test_what_only_one_task_can_do_is_refused(self):
        unique = 'SELECT k, id, v FROM events QUALIFY row_number() OVER (PARTITION BY k, id) = 1'
        by_key = f'SELECT v FROM ({unique}) QUALIFY row_number() OVER (PARTITION BY k) = 1'
        cases = [
            (f'SELECT v FROM ({unique})', by_key, 'partitioned by another key'),
            (SESSIONS.format('count(*) AS n'), SESSIONS.format('sum(v) AS n'), 'changes its sessions'),
        ]
        for before, after, problem in cases:
            with self.assertRaisesRegex(Refused, problem):
                EditedTasks(before).edit(after, drop=['out'])

    def test_a_function_that_the_keyed_tasks_call_cannot_change(self):
        query = TOTALS.format('f(count(*)) AS n')
        tasks = EditedTasks(query, function='x + 1')
        tasks.function = 'x + 2'
        with self.assertRaisesRegex(Refused, 'partitioned.*need the function f as it was'):
            tasks.edit(query, drop=['out'])


class Exchanges(unittest.TestCase):
    """The inner grouping is by `id`, and the outer one by `k`."""

    QUERY = (
        'SELECT /*+ EXCHANGE */ k, {} FROM (SELECT id, max(k) AS k, sum(v) AS v FROM events GROUP BY id) GROUP BY k'
    )

    def test_a_followed_query_keeps_its_one_task_without_the_hint(self):
        tasks = EditedTasks(self.QUERY.format('sum(v) AS s'))
        for hint in ('', "'/*+ EXCHANGE */' AS hint,"):
            _, members = tasks._compile(self.QUERY.format('sum(v) AS s').replace('/*+ EXCHANGE */', hint), {})
            (query,) = members['queries'].values()
            self.assertNotIn('exchanges', query)
            self.assertIn('only with /*+ EXCHANGE */', query['partitioning']['obstacle'])

    def test_totals_are_corrected_and_then_move_to_a_task_that_has_missed_the_edit(self):
        tasks = EditedTasks(self.QUERY.format('sum(v) AS t'))
        tasks.edit(self.QUERY.format('sum(v) AS s'))  # before any task has begun
        tasks.send(1, 2)
        tasks.edit(self.QUERY.format('10 * sum(v) AS s'))
        self.assertEqual(tasks.rows(), {('f', 180): 1})
        for name in tasks.job.keyed:
            tasks.job.rescale(name, [2] * SLOTS)
        tasks.send(3)
        self.assertEqual(tasks.rows(), {('f', 360): 1})
        tasks.restore(tasks=2)
        tasks.send(4)
        self.assertEqual(tasks.rows(), {('f', 600): 1})

    def test_a_correction_overtakes_the_rows(self):
        query = self.QUERY.format("(CASE WHEN sum(v) > 6 THEN '{}' ELSE sum(v)::TEXT END)::INT AS s")
        tasks = EditedTasks(query.format('bad'))
        for tick in (1, 2, 3):
            tasks.send(tick)
        self.assertRegex(tasks.fail(), 'bad.*--keep-state')
        tasks.edit(query.format('7'), repair='if-possible')
        tasks.send(4)
        self.assertEqual(tasks.rows(), {('f', 7): 1})

    def test_an_edit_that_needs_other_stages_is_refused(self):
        simple, regrouped = TOTALS.format('sum(v) AS s'), self.QUERY.format('sum(v) AS s')
        for before, after in ((regrouped, simple), (simple, regrouped)):
            with self.assertRaisesRegex(Refused, 'would need (other|further) stages'):
                EditedTasks(before).edit(after, drop=['out'])


class SeveralOutputs(unittest.TestCase):
    """The reading part decides on the edit, although only the merging part writes the outputs."""

    def queries(self, per_key, total):
        return {'keys': TOTALS.format(per_key), 'total': f'SELECT /*+ EXCHANGE */ {total} FROM events'}

    def test_each_output_is_edited_or_keeps_its_state(self):
        tasks = EditedTasks(self.queries('sum(v) AS s', 'count(*) AS n'))
        tasks.send(1, 2)
        report = tasks.edit(self.queries('sum(v) AS s', 'count(*) AS n, 2 * count(*) AS twice'))
        self.assertEqual([output['name'] for output in report['outputs']], ['keys', 'total'])
        self.assertEqual(tasks.rows(), {**for_each_key(3), (12, 24): 1})
        tasks.send(3)
        tasks.edit(self.queries('10 * sum(v) AS s', 'count(*) AS n, 2 * count(*) AS twice'))
        self.assertEqual(tasks.rows(), {**for_each_key(60), (18, 36): 1})
        tasks.restore(tasks=2)
        tasks.send(4)
        self.assertEqual(tasks.rows(), {**for_each_key(100), (24, 48): 1})

    def test_only_the_named_output_loses_its_state(self):
        tasks = EditedTasks(self.queries('sum(v) AS s', 'count(*) AS n'))
        tasks.send(1, 2)
        delivered = Counter(tasks.rows())
        edited = self.queries('sum(u) AS s', 'count(*) AS n')
        edited['keys'] = edited['keys'].replace('GROUP BY', 'WHERE v > 0 GROUP BY')
        tasks.edit(edited, drop=['keys'])
        tasks.send(3)
        self.assertEqual(Counter(tasks.rows()) - delivered, {**for_each_key(7), (18,): 1})

    def test_other_outputs_are_refused(self):
        before = self.queries('sum(v) AS s', 'count(*) AS n')
        for after in ({**before, 'more': before['keys']}, dict(reversed(before.items()))):
            with self.assertRaisesRegex(Refused, 'other sources, outputs or event times'):
                EditedTasks(before).edit(after)


class Corrections(unittest.TestCase):
    def test_a_second_correction_overtakes_the_rows_and_the_first(self):
        query = TOTALS.format("(CASE WHEN k = 'a' AND sum(v) > 1 THEN '{}' ELSE sum(v)::TEXT END)::INT AS s")
        tasks = EditedTasks(query.format('bad'))
        for tick in (1, 2, 3):
            tasks.send(tick)
        self.assertRegex(tasks.fail(), 'bad.*--keep-state')
        tasks.edit(query.format('worse'), repair='if-possible')
        tasks.send(4)
        self.assertIn('worse', tasks.fail())
        self.assertFalse(tasks.edit(query.format('-1'), repair='if-possible')['followsOldRows'])
        tasks.run_one_task_ahead()
        tasks.job.close()
        tasks.job.rescale([2, 0] * (SLOTS // 2))
        tasks.send(5)
        self.assertEqual(tasks.rows(), {(key, -1 if key == 'a' else 15): 1 for key in KEYS})

    def test_an_edit_that_fails_on_the_kept_totals_is_corrected(self):
        tasks = EditedTasks(TOTALS.format('sum(v)::TINYINT AS s'))
        tasks.send(1, 2)
        self.assertTrue(tasks.edit(TOTALS.format('(100 * sum(v))::TINYINT AS s'))['followsOldRows'])
        self.assertIn('300', tasks.fail())
        tasks.edit(TOTALS.format('(10 * sum(v))::TINYINT AS s'), repair='if-possible')
        self.assertEqual(tasks.rows(), for_each_key(30))

    def test_a_join_leaves_out_the_pairs_that_fail(self):
        query = 'SELECT k, (100 * (a.v + b.v))::TINYINT AS s FROM events a JOIN events b USING (k)'
        tasks = EditedTasks(query)
        tasks.send(0, 1)
        self.assertIn('200', tasks.fail())
        tasks.edit(f'{query} WHERE a.v + b.v < 2', repair='if-possible')
        self.assertEqual(tasks.rows(), for_each_key(0) | {(key, 100): 2 for key in KEYS})

    def failed_in_old_windows(self, edited):
        """The reading part has already retired the old query."""
        tasks = EditedTasks(MINUTES.format('(200 * count(*))::TINYINT AS n'))
        tasks.job.table = [0] * SLOTS
        tasks.send(0)
        tasks.edit(edited)
        tasks.send(2, 3, 4)
        self.assertRegex(tasks.fail(), 'from before an edit.*200.*--keep-state.*--drop-state old:out`')
        return tasks

    def test_the_query_from_before_an_edit_is_corrected_too(self):
        query = MINUTES.format('({} * count(*))::TINYINT AS n, sum(v) AS s')
        tasks = self.failed_in_old_windows(query.format(200))
        tasks.edit(query.format(20) + " HAVING count(*) > 1 OR k = 'a'", repair='if-possible')
        self.assertEqual(tasks.rows(), {(0, 'a', 20): 1} | {(1, key, 40, 5): 1 for key in KEYS})

    def test_only_the_windows_of_that_query_are_given_up(self):
        query = MINUTES.format('sum(v) AS s')
        tasks = self.failed_in_old_windows(query)
        tasks.edit(query, drop=['old:out'])
        self.assertEqual(tasks.rows(), {(1, key, 5): 1 for key in KEYS})

    def test_a_function_is_corrected(self):
        query = TOTALS.format('f(count(*)) AS n')
        tasks = EditedTasks(query, function='[0, 10][x]')
        tasks.send(1)
        tasks.send(2)
        tasks.send(3, notice={'transaction': 'open'})  # these rows wait in the reading part
        self.assertRegex(tasks.fail(), '(?s)IndexError.*--keep-state')
        tasks.function = '10 * x'
        self.assertTrue(tasks.edit(query, repair='if-possible')['hasRowsLeft'])
        tasks.send(4, notice={'transaction': 'end'})
        tasks.job.close()
        self.assertEqual(tasks.rows(), for_each_key(40))
