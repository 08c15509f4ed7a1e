"""`apply=True` after a query and further steps, and sinks with a key of their own."""

import json
import random
import unittest
from collections import Counter
from unittest import mock

from channel import data_of
from harness import opens_many_workers
from local_process import LocalProcess
from rainstorm.runtime.context import UnsupportedError
from rainstorm.sql.run import view
from sql_model.job import Job

SCRIPT = """import rainstorm
rows = rainstorm.jsonl('in', follow=True)
seats = rainstorm.sql('SELECT id, seat FROM rows', rows=rows, keys={'rows': 'id'}, types={'id': 'INT', 'seat': 'INT'})
@seats.transform
def checked(change):
    if change['after']['seat'] == -1:
        raise ZeroDivisionError
    return change['after'] if change['after']['seat'] == -2 else change
seats.to('out', apply=True)
"""
DIRECT = SCRIPT.partition('@')[0] + "seats.to('out', keep='last', key='seat')"


class Table:
    """Stands for the engine and a table with the key `seat`. `versions` has its rows after each transaction."""

    def __init__(self, script=SCRIPT):
        self.script = script
        self.rows, self.versions, self.log, self.is_open = {0: 'old'}, [], [], False
        self.restart()

    def restart(self):
        self.process = LocalProcess(self.script)
        self.process.has_batch = lambda *_: False
        [part], [sink] = self.process.stream['plan'], self.process.stream['sinks']
        wanted = {'name': part['name'], 'plan': {'parallel': False, 'splitSources': []}, 'outputs': part['outputs']}
        feed = {'key': ['seat'], 'controls': True, 'forwarded': False, 'typed': False}
        terms = {'replaces': True, 'isTable': True, 'isMaintained': True}
        head = {'kind': 'open', 'state': True, 'part': wanted, 'inputs': [{'source': 'rows', 'name': 'in'}]}
        self.process.ask(
            {**head, 'dataFormat': 4, 'sinks': {sink['name']: feed}, 'transactions': {sink['name']: terms}}
        )
        for changes in self.log:
            self.process.ask({'kind': 'restore'}, changes)
        self.process.ask({'kind': 'confirm', 'last': True})

    def send(self, seats):
        """The process dies once, halfway through the results of a large flush."""
        lines = [json.dumps({'id': key, 'seat': seat}).encode() for key, seat in seats.items()]
        has_parts, has_died = self._ask({'records': len(lines)}, data_of(lines)), False
        while has_parts:
            if self.is_open and not has_died:
                has_died = True
                self.restart()
            has_parts = self._ask({'records': 1, 'marker': True, 'restored': True}, b'\n')
        return has_died

    def _ask(self, head, data):
        for answer, output in self.process.ask({'kind': 'batch', **head}, data):
            split = len(output) - answer.get('state', 0)
            self.log += [output[split:]] if output[split:] else []
            for line in output[:split].splitlines():
                self._apply(line)
        return answer.get('postponed')

    def _apply(self, line):
        code = line[1:2] if line[0] == 0xFF else b''
        assert self.is_open or code == b'B', line
        self.is_open = code != b'E'
        if code == b'E':
            self.versions.append(dict(self.rows))
        elif code == b'X':
            self.rows.clear()
        elif code == b'D':
            self.rows.pop(json.loads(line[2:])['seat'], None)
        elif not code:
            self.rows[json.loads(line)['seat']] = json.loads(line)['id']


@opens_many_workers
class Applied(unittest.TestCase):
    def test_the_first_flush_replaces_the_rows_and_two_rows_can_swap_their_keys(self):
        table = Table()
        table.send({1: 10, 2: 20, 3: 30})
        table.send({1: 20, 2: 10, 3: 40})
        self.assertEqual(table.versions, [{10: 1, 20: 2, 30: 3}, {20: 1, 10: 2, 40: 3}])

    @mock.patch.object(view, 'PART_BYTES', 600)
    def test_keys_can_be_swapped_across_the_parts_of_a_flush_and_a_crash(self):
        table, ids = Table(), range(1, 101)
        self.assertTrue(table.send({key: key for key in ids}))
        self.assertTrue(table.send({key: 102 - key for key in ids}))
        self.assertEqual(table.versions, [{key: key for key in ids}, {102 - key: key for key in ids}])

    def test_a_change_that_fails_or_is_lost_ends_the_run(self):
        for seat, message in ((-1, 'ZeroDivisionError.*leaves out no change'), (-2, 'return the change')):
            self.assertRaisesRegex(UnsupportedError, message, Table().send, {1: seat})

    def test_a_step_that_changes_a_key_column_ends_the_run(self):
        table = Table(SCRIPT.replace('raise ZeroDivisionError', "change['after']['seat'] = 0"))
        table.send({1: 10})
        self.assertRaisesRegex(UnsupportedError, "changed the key field 'seat'", table.send, {2: -1})
        self.assertEqual(table.versions, [{10: 1}])


@opens_many_workers
class OwnKey(unittest.TestCase):
    def test_a_second_row_with_the_key_of_the_sink_ends_the_run(self):
        for table in map(Table, (DIRECT, SCRIPT)):
            table.send({1: 10, 2: 20})
            table.send({1: 20, 2: 30, 3: 10})
            table.restart()
            self.assertRaisesRegex(UnsupportedError, 'two results have the key {"seat": ?30}', table.send, {4: 30})
            self.assertEqual(table.versions[-1], {20: 1, 30: 2, 10: 3})

    @mock.patch.object(view, 'PART_BYTES', 600)
    def test_only_a_shared_key_ends_a_flush_that_has_several_parts_and_a_crash(self):
        ids = range(1, 101)
        for table in map(Table, (DIRECT, SCRIPT)):
            self.assertTrue(table.send({key: key for key in ids}))
            self.assertTrue(table.send({key: 102 - key for key in ids}))
            shared = {**{key: key + 200 for key in ids}, 101: 201}
            self.assertRaisesRegex(UnsupportedError, 'two results', table.send, shared)
            self.assertEqual(table.versions[-1], {102 - key: key for key in ids})

    def test_the_keys_are_part_of_a_savepoint_for_another_number_of_tasks(self):
        query, types = "SELECT id, max(seat) AS seat FROM 'in' GROUP BY id", {'id': 'INT', 'seat': 'INT'}
        script = f"import rainstorm\nrainstorm.sql({query!r}, follow=True, types={types}).to('out')"
        process = LocalProcess(script)
        sources = {'in': {'follow': True, 'partitions': []}}
        [(compiled, _)] = process.ask({'kind': 'compile', 'sources': sources, 'stored': {}})
        feed = {'key': ['seat'], 'controls': False, 'forwarded': False, 'typed': False}
        members = {'queries': {'sql': compiled['queries'][0]}, 'sinks': {process.stream['sinks'][0]['name']: feed}}
        jobs = [Job(script, members, n, random.Random(n), Counter(), lambda *_, **__: None) for n in (1, 2, 1)]
        jobs[0].send('in', {'kind': 'batch', 'records': 1}, b'{"id": 1, "seat": 10}\n')
        for saved, job in zip(jobs, jobs[1:]):
            job.restore(saved)
        job.send('in', {'kind': 'batch', 'records': 1}, b'{"id": 2, "seat": 10}\n')
        self.assertRaisesRegex(UnsupportedError, 'two results', job.run, until=job.tasks)


if __name__ == '__main__':
    unittest.main()
