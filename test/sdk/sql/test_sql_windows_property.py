"""`tumble()`, `hop()` and `session()` against an oracle. SQL_SEEDS=FROM:UNTIL runs other seeds."""

from __future__ import annotations

import json
import os
import random
import unittest
from contextlib import closing
from typing import Any
from unittest import mock

from rainstorm.sql.api import JSON_LINES, Table, View, compile_query
from rainstorm.sql.compile import sessions
from rainstorm.sql.compile.builder import Builder
from rainstorm.sql.compile.event_time import Floor
from rainstorm.sql.compile.relation import Relation
from soak import covering, scaled
from sql_model.window_trial import (
    BY_START,
    QUERIES,
    Session,
    Sliding,
    WindowQuery,
    WindowTasksTrial,
    WindowTrial,
    random_window_query,
)

FLUSHES = scaled(8, 30)
# Each has a select list and a WHERE clause, over groups that are sessions.
WITH_PARTIAL_RESULTS = (
    ('count(*), sum(v), 6 * avg(v) > 7, min(v), max(v)', 'id % 5 > 0'),
    ('v % 2 AS parity, count(*) FILTER (v > 1), count(DISTINCT v)', 'true'),
    ('arg_max(id, v * 1000 + id), first(v ORDER BY ts, id), last(id ORDER BY ts, id)', 'v <> 1'),
    ('epoch(max(window_end)), epoch(any_value(window_end)), count(v)', 'window_end > window_start'),
    ("sum((CASE WHEN id % 3 = 0 THEN 'text' ELSE '2' END)::INT)", 'id % 3 > 0'),
)
WITH_ROWS = (
    ('2 * median(v)', 'id % 5 > 0'),
    ('sum(epoch(ts) - epoch(window_start))', 'true'),
    ('count(*)', 'ts > window_start'),
    ('sum(epoch(window_end))', 'true'),
)


def by_session(selected: str, condition: str, window: Session) -> WindowQuery:
    groups = 'window_start, window_end' + ', parity' * ('parity' in selected)
    template = f'SELECT {{key}} epoch(window_start), {selected}, {{due}} FROM {{a}} WHERE {condition}'
    return WindowQuery(f'{template} GROUP BY {{key}} {groups}', window)


def seeds(few: str, many: str) -> range:
    return range(*map(int, (os.environ.get('SQL_SEEDS') or scaled(few, many)).split(':')))


def stored_rows(query: WindowQuery, flushes: int) -> list[int]:
    """After each flush of a steady stream, in which a key pauses now and then."""
    table = Table({'id': 'int64', 'k': 'int64', 'v': 'int64', 'ts': 'timestamp'}, True, time='ts', late=4)
    plan, rng, sizes = compile_query(query.sql, {'a': table, 'b': table}), random.Random(0), []
    with closing(View(plan, slack=0)) as view:
        for step in range(flushes):
            times = (f'2026-03-01T10:{step:02}:{second + rng.randrange(3):02}' for second in range(57))
            rows = [{'id': n, 'k': rng.randrange(4), 'v': n % 3, 'ts': one} for n, one in enumerate(times)]
            for name in plan.used:
                view.absorb(name, ''.join(json.dumps(one) + '\n' for one in rows).encode(), JSON_LINES)
            view.flush()
            list(view.results('changes'))
            view.checkpoint()
            sizes.append(view.state_rows)
    return sizes


def is_level(sizes: list[int]) -> bool:
    count = scaled(4, 8)
    return max(sizes[-count:]) <= 1.5 * max(sizes[:count])


class RandomWindows(unittest.TestCase):
    def test_each_row_leaves_once_when_it_is_due(self) -> None:
        for seed in seeds(f'0:{len(QUERIES)}', '0:21'):
            trial = WindowTrial(random_window_query(seed), 'timed', seed)
            with self.subTest(seed=seed, sql=trial.sql):
                self.assertTrue(trial.plan.append_only)
                self.assertNotIn('unbounded', [one.state for one in trial.plan.operators])
                trial.run()

    def test_tables_without_a_watermark_give_the_batch_answer(self) -> None:
        for seed in seeds('0:3', '0:9'):
            mode = ('changing', 'appending', 'bounded')[(seed + seed // 3) % 3]
            trial = WindowTrial(random_window_query(seed), mode, seed)
            with self.subTest(seed=seed, mode=mode, sql=trial.sql):
                self.assertFalse(trial.plan.is_whole, trial.plan.warnings)
                trial.run()

    def test_several_tasks_give_the_batch_answer_through_kills_and_rescaling(self) -> None:
        queries = [WindowQuery(QUERIES[n], Session(2, ('k',))) for n in (0, 5)]
        queries.append(by_session(*WITH_PARTIAL_RESULTS[1], Session(2, ('k',))))
        queries.append(WindowQuery(BY_START, Sliding(2, 5, 1)))
        for seed in seeds(f'0:{len(queries)}', '0:8'):
            trial = WindowTasksTrial(queries[seed % len(queries)], 'timed', seed)
            with self.subTest(seed=seed, sql=trial.sql):
                self.assertIsNotNone(trial.plan.partitioning, trial.plan.obstacle)
                trial.run()

    def test_the_state_stays_level(self) -> None:
        for window, n in covering((Session(3, ('k',)), Sliding(4, 10, 0)), (0, 5, 6)):
            query = WindowQuery(QUERIES[n], window)
            with self.subTest(sql=query.sql):
                self.assertTrue(is_level(sizes := stored_rows(query, FLUSHES)), sizes)


class OpenSessions(unittest.TestCase):
    def test_partial_results_give_the_batch_answer(self) -> None:
        cases = [(case, True) for case in WITH_PARTIAL_RESULTS] + [(case, False) for case in WITH_ROWS]
        for seed in seeds(f'0:{len(cases)}', '0:18'):
            case, has_partials = cases[seed % len(cases)]
            window = Session(2 + seed % 3, () if seed % 4 == 3 else ('k',))
            trial = WindowTrial(by_session(*case, window), 'timed', seed)
            with self.subTest(seed=seed, sql=trial.sql):
                self.assertEqual('partial results' in trial.plan.operators[0].rule, has_partials)
                trial.run()

    def test_a_session_without_a_pause_keeps_only_partial_results(self) -> None:
        endless = Session(600, ('k',))
        for case in WITH_PARTIAL_RESULTS:
            with self.subTest(case):
                self.assertTrue(is_level(sizes := stored_rows(by_session(*case, endless), FLUSHES)), sizes)
        self.assertFalse(is_level(stored_rows(by_session(*WITH_ROWS[0], endless), FLUSHES)))


class PlantedBugs(unittest.TestCase):
    SESSIONS = WindowQuery(BY_START, Session(2, ('k',)))

    def detects(self, bug: Any, query: WindowQuery) -> None:
        with bug, self.assertRaises(AssertionError):
            for seed in range(8):
                WindowTrial(query, 'timed', seed).run()

    def with_statements(self, old: str, new: str) -> Any:
        insert = Builder.insert

        def changed(builder: Builder, store: Any, term: Any, *rest: Any) -> None:
            insert(builder, store, type(term)(**{**vars(term), 'query': term.query.replace(old, new)}), *rest)

        return mock.patch.object(Builder, 'insert', changed)

    def test_joining_rows_that_are_exactly_a_gap_apart(self) -> None:
        self.detects(self.with_statements('to_microseconds(2000000) <=', 'to_microseconds(2000000) <'), self.SESSIONS)

    def test_closing_a_session_late(self) -> None:
        self.detects(self.with_statements('1999999', '2000000'), self.SESSIONS)

    def test_taking_the_watermark_for_the_floor_of_the_end_of_a_session(self) -> None:
        mapped = Floor.mapped
        bug = mock.patch.object(Floor, 'mapped', lambda floor, text: mapped(floor, text.replace('1999999', '0')))
        self.detects(bug, WindowQuery(QUERIES[1], Session(2, ('k',))))

    def test_taking_any_group_of_sessions_for_complete(self) -> None:
        bug = mock.patch.object(Relation, 'complete', (frozenset(),))
        by_start_alone = 'SELECT epoch(window_start), count(*), NULL::BIGINT FROM {a} GROUP BY 1'
        self.detects(bug, WindowQuery(by_start_alone, Session(3, ('k',))))

    def test_keeping_the_rows_of_closed_sessions(self) -> None:
        with mock.patch.object(sessions, '_free', lambda *_: None):
            self.assertFalse(is_level(stored_rows(by_session(*WITH_ROWS[0], Session(2, ('k',))), FLUSHES)))


if __name__ == '__main__':
    unittest.main()
