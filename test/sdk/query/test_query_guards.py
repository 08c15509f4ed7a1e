"""Each exactly-once guard of the query step has a scenario, and a planted bug that this scenario detects."""

from __future__ import annotations

import json
import socket
import unittest
from contextlib import redirect_stderr
from functools import cache
from io import StringIO
from typing import Any
from unittest import mock

from channel import data_of
from harness import opens_many_workers
from local_process import LocalProcess
from rainstorm._connection import SIZES, Connection
from rainstorm.api import query as api
from rainstorm.hosts import combining
from rainstorm.runtime.query import planning
from rainstorm.runtime.query import step as query
from rainstorm.runtime.query.state import ViewState
from rainstorm.runtime.query.step import QueryOperator
from rainstorm.sql.api import SqlError, View, parse_sql_type
from rainstorm.sql.run.state import State
from rainstorm.sql.run.stores import StoredRows

SCRIPT = """import rainstorm
moves = rainstorm.jsonl('in', follow=True)
types = {'n': 'INTEGER'} if DECLARED else {}
rainstorm.sql('SELECT sum(n) AS n FROM moves', types=types, moves=moves).to('out')
"""
PLAN = {'parallel': False, 'splitSources': []}
PLANS: dict[str, Any] = {}


class Task:
    """Stands for the engine. `sums` has every committed result."""

    def __init__(self, is_declared: bool = True) -> None:
        self.script = f'DECLARED = {is_declared}\n{SCRIPT}'
        self.sums: list[Any] = []
        self.log: list[bytes] = []
        self.answered: list[tuple[int, list[int]]] = []  # for each answer, its records and those that failed
        self.position = 0
        self.restart()

    def restart(self, snapshot: tuple[bytes, ...] = ()) -> Task:
        self.process = LocalProcess(self.script)
        [part] = self.process.ask({'kind': 'plan', **PLAN})[0][0]['parts']
        [name] = part['sources']
        source = {'source': name, 'name': 'in', 'records': {'format': 'lines'}, 'bounded': False, 'splits': False}
        wanted = {'name': part['name'], 'plan': PLAN, 'outputs': part['outputs']}
        head = {'state': True, 'part': wanted, 'inputs': [source], 'followed': [name], 'dataFormat': 4}
        self.process.ask({'kind': 'open', **head})
        for changes in (*snapshot, *self.log):
            self.process.ask({'kind': 'restore'}, changes)
        self.process.ask({'kind': 'confirm', 'last': True})
        return self

    def send(self, *numbers: float | str, is_busy: bool = False, **tags: Any) -> Task:
        """Without numbers, the batch is a marker. With `is_busy`, another batch is waiting."""
        self.process.has_batch = lambda *_: is_busy
        head = {'kind': 'batch', 'records': len(numbers) or 1, 'position': self.position, 'marker': not numbers, **tags}
        self.position += len(numbers)
        for answer, data in self.process.ask(head, data_of([f'{{"n":{n}}}'.encode() for n in numbers])):
            self.answered.append((answer['records'], [one['record'] for one in answer.get('failed', ())]))
            split = len(data) - answer.get('state', 0)
            self.sums += [json.loads(line)['after']['n'] for line in data[:split].splitlines()]
            self.log += [data[split:]] if data[split:] else []
        return self

    def snapshot(self) -> tuple[bytes, ...]:
        return tuple(iter(lambda: self.process.ask({'kind': 'snapshot'})[0][1], b''))


def replay_after_a_snapshot() -> list[Any]:
    task = Task().send(1).send(2)
    snapshot, task.log = task.snapshot(), task.log[1:]
    return task.restart(snapshot).send(4).sums


def kill_inside_a_transaction() -> list[Any]:
    task = Task().send(1).send(10, notice={'transaction': 'open'}).restart().send(restored=True)
    return task.send(-8, notice={'transaction': 'open'}).send(notice={'transaction': 'end'}).send(4).sums


def postponed_flush() -> list[Any]:
    task = Task().send(1).send(2, is_busy=True, partial=True)
    assert task.sums == [1], 'the flush was postponed'
    return task.restart().send(restored=True).restart().send(restored=True).send(4).sums


def kill_before_the_columns_are_known() -> list[Any]:
    return Task(False).send(1, is_busy=True).restart().send(restored=True).restart().send(2).send(4).sums


def kill_after_combined_batches() -> list[Any]:
    task = Task().send(1).send(1, is_busy=True).send(1).restart()
    return task.send(4).sums


def unlogged_causes(self: State, *given: Any, apply: Any = State._apply) -> None:
    apply(self, *given)
    self.progress.causes = []


def unlogged_transaction(self: QueryOperator, rebuild: Any = QueryOperator.rebuild) -> None:
    rebuild(self)
    self.state.task.data.pop('open', None)


def unlogged_samples(self: ViewState, changes: Any = ViewState.changes) -> Any:
    return {name: change for name, change in changes(self).items() if name != 'held'}


def always_busy(self: QueryOperator, _: Any, settle: Any = QueryOperator.settle) -> None:
    settle(self, lambda seconds: True)


def only_the_last(self: QueryOperator, absorb: Any = QueryOperator.absorb_queues) -> None:
    for queue in self._queues.values():
        del queue.batches[:-1]
    absorb(self)


BUGS = [
    ('an entry that the snapshot has is applied', replay_after_a_snapshot, State, '_is_next', lambda *_: True),
    ('a snapshot lacks the view', replay_after_a_snapshot, View, 'snapshot', lambda _: iter(())),
    ('a transaction is flushed in parts', kill_inside_a_transaction, QueryOperator, 'notify', lambda *_: None),
    ('an open transaction is forgotten', kill_inside_a_transaction, QueryOperator, 'rebuild', unlogged_transaction),
    ('a postponed flush is forgotten', postponed_flush, State, '_apply', unlogged_causes),
    ('a flush is postponed without a waiting batch', postponed_flush, QueryOperator, 'settle', always_busy),
    ('queued batches are left over', kill_after_combined_batches, QueryOperator, 'absorb_queues', only_the_last),
    ('an entry lacks its rows', postponed_flush, StoredRows, 'export_lines', lambda *_: b''),
    ('the sampled records are not logged', kill_before_the_columns_are_known, ViewState, 'changes', unlogged_samples),
]


def compiled_once(text: str, tables: Any, *_: Any, compile_query: Any = planning.compile_query) -> Any:
    if repr(tables) not in PLANS:
        PLANS[repr(tables)] = compile_query(text, tables)
    return PLANS[repr(tables)]


@opens_many_workers
@mock.patch.object(api, 'outline_of', cache(api.outline_of))
@mock.patch('rainstorm.sql.api.parse_sql_type', cache(parse_sql_type))
@mock.patch.object(planning, 'compile_query', compiled_once)
@mock.patch.object(query, 'monotonic', lambda: 1.0)
class Guards(unittest.TestCase):
    def test_each_scenario_commits_every_sum_once(self) -> None:
        for scenario in dict.fromkeys(bug[1] for bug in BUGS):
            with self.subTest(scenario.__name__):
                self.assertEqual(scenario(), [1, 3, 7])

    @mock.patch.object(combining, 'monotonic', lambda: 1.0)
    def test_waiting_batches_share_an_answer_that_locates_their_failures(self) -> None:
        for bad in (1.5, '}'):
            task = Task().send(1).send(2, bad, is_busy=True, notice={'transaction': 'open'})
            task.send(is_busy=True, notice={'transaction': 'end'}).send(bad, 4, is_busy=True).send(8, bad)
            self.assertEqual((task.sums, task.answered[1:]), ([1, 15], [(7, [1, 3, 6])]))

    @mock.patch.object(combining, 'monotonic', lambda: 1.0)
    def test_a_part_of_a_batch_gets_an_answer_of_its_own(self) -> None:
        task = Task().send(1).send(2, 1.5, is_busy=True).send(1.5, is_busy=True, partial=True).send(4)
        self.assertEqual((task.sums[-1], task.answered[1:]), (7, [(2, [1]), (1, [0]), (1, [])]))

    def test_changing_results_take_a_tenth_of_the_time_only_while_large_batches_are_waiting(self) -> None:
        now = [1.0]

        def slowly(view: View, flush: Any = View.flush, **options: Any) -> None:
            flush(view, **options)
            now[0] += 0.1

        with mock.patch.object(query, 'monotonic', lambda: now[0]), mock.patch.object(View, 'flush', slowly):
            for large_bytes, sums in ((1, [1, 5]), (query.BACKLOG_BYTES, [1, 3, 5])):
                with mock.patch.object(query, 'BACKLOG_BYTES', large_bytes):
                    task = Task().send(1)
                    for _ in range(4):
                        task.send(1, is_busy=True, partial=True)
                        now[0] += 0.4
                    self.assertEqual(task.sums, sums)
                    self.assertEqual(task.send(2).send(3).sums, [*sums, 7, 10])

    def test_a_waiting_batch_is_seen_behind_a_request_for_a_snapshot(self) -> None:
        ours, theirs = socket.socketpair()
        with theirs:
            connection = Connection(ours.detach())
            for head in (b'{"kind":"snapshot"}', b'{"kind":"batch"}'):
                theirs.sendall(SIZES.pack(len(head), 0) + head)
            self.assertEqual((connection.has_batch(60), connection.has_batch(60, is_next=True)), (True, False))
        self.assertEqual([head['kind'] for head, _ in iter(connection.read, None)], ['snapshot', 'batch'])
        connection.socket.close()

    def test_planted_bugs_are_detected(self) -> None:
        for title, scenario, *bug in BUGS:
            with self.subTest(title), mock.patch.object(*bug), redirect_stderr(StringIO()):
                with self.assertRaises((AssertionError, SqlError)):
                    self.assertEqual(scenario(), [1, 3, 7])


if __name__ == '__main__':
    unittest.main()
