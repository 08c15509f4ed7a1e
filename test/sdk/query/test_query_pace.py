"""A query's fixed costs are spread over many records, however long its statements take."""

import json
import unittest
from unittest import mock

from channel import data_of
from harness import opens_many_workers
from local_process import LocalProcess
from rainstorm.hosts import combining, worker
from rainstorm.runtime.query import step
from rainstorm.sql.api import View
from rainstorm.sql.duckdb import database
from rainstorm.sql.duckdb.prepared import PreparedStatements

SUM = "rainstorm.sql('SELECT sum(n) AS n FROM rows', types={'n': 'BIGINT'}, rows=rows)"


def opened(*lines, sources=('rows',)):
    process = LocalProcess('\n'.join(['import rainstorm', "rows = rainstorm.jsonl('in', follow=True)", *lines]))
    process.has_batch = lambda *_: True
    [part] = process.stream['plan']
    wanted = {'name': part['name'], 'plan': {'parallel': False, 'splitSources': []}, 'outputs': part['outputs']}
    inputs = [{'source': source, 'name': 'in'} for source in sources]
    process.ask({'kind': 'open', 'part': wanted, 'inputs': inputs, 'dataFormat': 4})
    return process


def send(process, count):
    head = {'kind': 'batch', 'records': count, 'partial': True}
    return process.ask(head, data_of([json.dumps({'n': 1}).encode()] * count))


@opens_many_workers
class Pace(unittest.TestCase):
    def setUp(self):
        self.now = 1.0
        for module in (worker, combining, step, database):
            self.patch(module, 'monotonic', lambda: self.now)

    def patch(self, *arguments):
        patcher = mock.patch.object(*arguments)
        patcher.start()
        self.addCleanup(patcher.stop)

    def test_slow_statements_do_not_shrink_the_slices_of_a_step_before_them(self):
        def slowly(*arguments, query=PreparedStatements.run):
            self.now += 1
            return query(*arguments)

        def absorb(view, table, blocks, *options, absorb=View.absorb):
            sizes.append(blocks[0].count(b'\n'))
            return absorb(view, table, blocks, *options)

        sizes, process = [], opened('rows.filter(lambda row: True)', f"{SUM}.to('out')")
        self.patch(PreparedStatements, 'run', slowly)
        self.patch(View, 'absorb', absorb)
        ((answer, _),) = send(process, 100)
        self.assertEqual(sizes, [1, 8, 64, 27])
        self.assertGreaterEqual(answer['overheadMs'], 4000)

    def test_waiting_transactions_are_absorbed_together_before_a_step_and_flushed_alone(self):
        process = opened(f'sums = {SUM}', "sums.transform(lambda change: change['after']['n'])", "sums.to('out')")
        waiting, answers = (
            [{'notice': {'transaction': 'open'}}, {'notice': {'transaction': 'end'}, 'marker': True}] * 3,
            [],
        )
        process.has_batch = lambda *_: bool(waiting)
        for lines in ([b'{"n": 1}'], [b''], [b'{"n": 0.5}'], [b''], [b'{"n": 4}'], [b'']):
            answers += process.ask({'kind': 'batch', 'records': 1, **waiting.pop(0)}, data_of(lines))
        found = [(head['records'], [one['record'] for one in head.get('failed', ())], data) for head, data in answers]
        self.assertEqual(found, [(5, [2], b''), (1, [], b'5\n')])

    def test_a_transaction_over_two_tables_gets_one_answer_although_its_batches_arrive_apart(self):
        process = opened(
            "more = rainstorm.jsonl('more', follow=True)",
            "rainstorm.sql('SELECT sum(n) FROM (FROM a UNION ALL FROM b)', a=rows, b=more).to('out')",
            sources=('rows', 'more'),
        )
        process.has_batch = lambda seconds, *_: seconds > 0

        def commit():
            answers = []
            for phase, line in (('open', b'{"n": 1}'), ('end', b'')):
                for table in (0, 1):
                    head = {'kind': 'batch', 'records': 1, 'input': table, 'notice': {'transaction': phase}}
                    answers += process.ask({**head, 'marker': not line}, data_of([line]))
            return [head['records'] for head, _ in answers if head['kind'] == 'results']

        commit()  # the first answer is never shared
        self.assertEqual(commit(), [4])

    def test_a_divided_flush_makes_the_next_one_smaller_although_its_first_answer_is_small(self):
        combination = combining.Combination(is_allowed=True)
        combination.add(8 << 20)
        combination.answered(1 << 20, result_bytes=0, is_divided=True)
        self.assertEqual([combination.add(3 << 20), combination.add(3 << 20)], [True, False])

    def test_answers_for_a_database_server_start_small_unless_they_hold_only_state(self):
        def mebibytes_of_answers(feeds_server, has_results):
            combination = combining.Combination(is_allowed=True, feeds_server=feeds_server)
            sizes = []
            for _ in range(8):
                size = 1
                while combination.add(1 << 20):
                    size += 1
                combination.answered(size << 20, result_bytes=size << 20 if has_results else 0)
                sizes.append(size)
            return sizes

        self.assertEqual(mebibytes_of_answers(feeds_server=True, has_results=True), [1, 4, 5, 7, 9, 13, 16, 16])
        self.assertEqual(mebibytes_of_answers(feeds_server=True, has_results=False), [1] + [16] * 7)
        self.assertEqual(mebibytes_of_answers(feeds_server=False, has_results=True), [1] + [16] * 7)

    def test_the_host_waits_for_more_input_only_after_a_long_flush(self):
        def flush(view, flush=View.flush, **options):
            flush(view, **options)
            self.now += durations.pop(0)

        process, durations, waits = opened(f"{SUM}.to('out')"), [0.1, 1, 0], []
        process.has_batch = lambda seconds, *_: waits.append(seconds > 0)
        self.patch(View, 'flush', flush)
        for _ in range(3):
            send(process, 1)
        self.assertEqual(waits[-2:], [False, True])

    def test_the_flushes_of_several_queries_leave_half_of_the_time_for_input(self):
        def flush(view, flush=View.flush, **options):
            flush(view, **options)
            self.now += 1

        process = opened(*(f"{SUM}.to('out{n}')" for n in range(3)))
        self.patch(View, 'flush', flush)
        for _ in range(20):
            send(process, 1)
            self.now += 0.5
        flushing = self.now - 1 - 20 * 0.5
        self.assertEqual(flushing, 12)


if __name__ == '__main__':
    unittest.main()
