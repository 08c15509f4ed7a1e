"""A large flush is logged and handed out in parts, with input, snapshots and crashes between them."""

import json
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import JSON_LINES, Table, View, compile_query
from rainstorm.sql.duckdb import optimizers
from rainstorm.sql.run import state, stores, view
from sql_model.trial import Trial

JOIN = 'SELECT a.id, b.v FROM a JOIN b USING (k)'
COUNTS = 'SELECT id, sum(v) FROM a GROUP BY 1'


class PartsTrial(Trial):
    """The results of a part count together with the entry that follows it, as in one commit."""

    crashes = 0

    def steps(self):
        for step in range(3):
            self.feed_all(step)
            self.view.flush(in_parts=True)
            self.commit()
            if self.rng.random() < 0.7:
                self.feed_all(step)
            self.flush()
        for name in self.rows:
            self.view.end(name)
            self.ended.add(name)
        self.flush()

    def feed_all(self, step):
        for name in sorted(self.rows):
            self.feed(name, step)

    def flush(self):
        while self.view.has_parts or self.view.needs_flush:
            if not self.view.has_parts:
                self.view.flush(in_parts=True)
            self.commit()
        self.check()

    def commit(self):
        if not self.view.is_logging_flush:
            self.take_results()
        self.log.append(self.view.checkpoint())
        if self.rng.random() < 0.2:
            self.snapshot, self.log = list(self.view.snapshot()), []
        if self.view.has_parts and self.crashes < 4 and self.rng.random() < 0.25:
            self.crashes += 1
            self.view.close()
            self.view = View(self.plan, slack=0)
            for data in self.snapshot + self.log:
                self.view.restore(data)


class Parts(unittest.TestCase):
    def setUp(self):
        small = mock.patch.multiple(view, PART_BYTES=60, MEASURED_ROWS_MIN=0)
        small.start()
        self.addCleanup(small.stop)

    def test_results_equal_the_batch_answer(self):
        for seed, (sql, mode) in enumerate([(JOIN, 'changing'), (JOIN, 'bounded'), (COUNTS, 'changing')]):
            trial = PartsTrial(sql, [mode] * 2, seed)
            trial.run()
            self.assertGreater(trial.crashes, 0)

    def test_sorted_rows_with_ties_continue_after_each_restore(self):
        plan = compile_query('FROM t ORDER BY n % 3', {'t': Table({'n': 'int64'})})
        current, found = View(plan), []
        current.absorb('t', b''.join(b'{"n":%d}\n' % n for n in range(30)), JSON_LINES)
        current.end('t')
        current.flush(in_parts=True)
        log = [current.checkpoint()]
        while current.is_logging_flush:
            log.append(current.checkpoint())
        while current.has_parts:
            current.close()
            current = View(plan)
            current.restore(b''.join(log))
            part = [json.loads(line)['n'] for lines in current.results('rows') for line in lines.data.splitlines()]
            self.assertLess(len(part), 10)
            found += part
            log.append(current.checkpoint())
        current.close()
        self.assertEqual(sorted(found), list(range(30)))
        self.assertEqual([n % 3 for n in found], [0] * 10 + [1] * 10 + [2] * 10)

    def test_a_sort_continues_in_the_order_that_it_has_without_narrowed_values(self):
        columns = {'n': 'int64', 'text': 'string', 'small': 'int64', 'day': 'date'}
        texts = [None, '', 'a', 'A', 'a\0', 'ab', 'é', 'b ']
        days = [None, '1969-12-31', '2026-01-01']
        rows = [{'n': n, 'text': texts[n % 8], 'small': n % 5 - 2, 'day': days[n % 3]} for n in range(40)]
        data = ''.join(f'{json.dumps(row)}\n' for row in rows).encode()

        def results(plan):
            with closing(View(plan)) as running:
                running.absorb('t', data, JSON_LINES)
                running.end('t')
                running.flush(in_parts=True)
                running.stop_logging_flush()
                found = b''
                while running.has_parts:
                    found += b''.join(lines.data for lines in running.results('rows'))
                return found.splitlines()

        for order in ('text', 'text DESC NULLS FIRST', 'text COLLATE nocase', 'small DESC, day', 'day NULLS FIRST'):
            plan = compile_query(f'FROM t ORDER BY {order}', {'t': Table(columns)})
            with mock.patch.object(optimizers, '_FOR_SORTING', ()):
                expected = results(plan)
            self.assertEqual(len(expected), len(rows))
            self.assertEqual(results(plan), expected, order)

    def test_rows_that_wait_to_be_sorted_are_neither_compacted_nor_worth_a_snapshot(self):
        plan = compile_query('FROM t ORDER BY n', {'t': Table({'n': 'int64'})})
        compacting = mock.patch.object(stores.StoredRows, '_compact')
        with closing(View(plan, slack=0)) as running, compacting as compact:
            for _ in range(2):
                running.absorb('t', b'{"n":1}\n' * 50_000, JSON_LINES)
                running.flush()
                running.checkpoint()
                self.assertTrue(running.is_loading)
            compact.assert_not_called()

    def test_the_input_is_freed_before_the_last_results_leave_and_needs_no_snapshot(self):
        plan = compile_query('SELECT lag(n) OVER (ORDER BY n) AS n FROM t', {'t': Table({'n': 'int64'})})
        with closing(View(plan, slack=0)) as running:
            running.absorb('t', b''.join(b'{"n":%d}\n' % n for n in range(30)), JSON_LINES)
            running.end('t')
            running.flush(in_parts=True)
            while running.is_logging_flush:
                running.checkpoint()
            list(running.results('rows'))
            self.assertTrue(running.has_parts and running.is_loading)
            self.assertEqual(running._database.value('SELECT count(*) FROM store0'), 0)

    def test_an_abandoned_flush_leaves_none_of_its_intermediate_rows(self):
        sums = '(SELECT n, count(*) AS c FROM t GROUP BY 1)'
        plan = compile_query(f'FROM {sums} a JOIN {sums} b USING (n)', {'t': Table({'n': 'int64'}, followed=True)})
        with closing(View(plan)) as first, closing(View(plan)) as second:
            first.absorb('t', b''.join(b'{"n":%d}\n' % n for n in range(30)), JSON_LINES)
            first.end('t')
            absorbed = first.state_rows
            first.flush(in_parts=True)
            second.restore(first.checkpoint())
            self.assertTrue(first.is_logging_flush)
            self.assertEqual(second.state_rows, absorbed)

    def detects(self, bug):
        with bug, self.assertRaises(AssertionError):
            for seed in range(8):
                PartsTrial(JOIN, ['appending'] * 2, seed).run()

    def test_planted_bug_logging_a_flush_as_done_before_its_rows(self):
        self.detects(mock.patch.object(state.LargeFlush, 'undone', lambda _, now: now))

    def test_planted_bug_keeping_the_rows_of_an_abandoned_flush(self):
        self.detects(mock.patch.object(state.State, 'discard_staged', lambda _: None))


if __name__ == '__main__':
    unittest.main()
