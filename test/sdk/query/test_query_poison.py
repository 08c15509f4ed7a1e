"""In a followed query, a value that the query could not use under any type is a dead letter, wherever it stands."""

from __future__ import annotations

import json
import unittest
from typing import Any, ClassVar
from unittest import mock

from test_query_sample import rows

from edited_job import EditedJob
from query_task import Task, lines
from rainstorm._errors import NarrowTypesError, UnsupportedError
from rainstorm.runtime.query import planning
from rainstorm.sql.read.input_formats import JsonLines
from rainstorm.sql.read.typed_rows import TypedRows

SUM = 'SELECT sum(v) AS r FROM t'


def result(value: Any) -> list[tuple[str, int]]:
    return [(repr(json.loads(json.dumps({'r': value}), parse_int=float)), 1)]


class Poison(unittest.TestCase):
    def test_only_the_places_that_the_query_cannot_use_as_text_are_narrowed(self) -> None:
        good = {'id': 7, 'a': 1, 'b': 2, 'unused': 3}
        sample = rows(good, *({**good, name: 'ERR'} for name in good))
        task = Task('SELECT max(upper(v.id)) || sum(v.a) || sum(v.b) AS r FROM t', sample).send(sample)
        self.assertEqual((task.results, task.failed), (result('ERR36'), 2))
        self.assertRegex(str(task.stored['sql']['plan']['notes']), 'v.a of t is read as BIGINT.* such as "ERR"')

    def test_a_repeated_one_is_cheap_and_a_recovery_rejects_it_again(self) -> None:
        task = Task(SUM, rows(1)).send(rows(1, 'ERR'))
        with mock.patch.object(JsonLines, 'read', autospec=True, side_effect=JsonLines.read) as read:
            with mock.patch.object(planning, 'compile_query') as compile_query:
                task.send(rows(1, 'E42', {'code': 5}))
        self.assertEqual((read.call_count, compile_query.call_count), (1, 0))
        task.restart().send(rows('ERR', 0.5))
        self.assertEqual((task.results, task.failed), (result(2.5), 4))

    def test_another_shape_is_rejected_once_results_have_been_appended(self) -> None:
        good = {'tags': ['a'], 'meter': {'volts': 1}, 'version': 3}
        odd = [{'tags': 'x'}, {'meter': [1]}, {'meter': {'volts': {'a': 1}}}, {'version': [1]}]
        with self.assertRaises(NarrowTypesError):  # the engine may still rebuild it
            Task('FROM t WHERE version > 3', [good]).send([good]).send([{**good, **odd[0]}])
        task = Task('FROM t', [good]).send([good]).restart()
        task.send([{**good, **fields} for fields in odd] + [{**good, 'meter': {'volts': 1.5}}])
        self.assertEqual((len(task.results), task.failed), (2, len(odd)))

    def test_a_job_with_late_rows_widens_or_names_the_type_that_keeps_its_state(self) -> None:
        def event(number: int, **fields: Any) -> dict[str, Any]:
            return {'id': number, 'ts': f'2026-01-01 00:00:0{number}', 'meter': {'volts': 1}, **fields}

        sql = """CREATE VIEW events AS FROM timed('in', ts);
            COPY (FROM events QUALIFY row_number() OVER (PARTITION BY id, ts) = 1) TO 'out.jsonl';
            COPY (FROM late(events)) TO 'late.jsonl'"""
        job = EditedJob(sql, sample=lines([event(1)]))
        job.send([event(1)])
        job.send([event(2, meter={'volts': 1.5})])
        with self.assertRaisesRegex(NarrowTypesError, 'resume with .*BIGINT.* to send such rows'):
            job.send([event(3, id='4b')])
        self.assertEqual(job.failed, 0)

    def test_a_bounded_query_and_a_column_of_words_are_still_errors(self) -> None:
        class Bounded(Task):
            facts: ClassVar = {'follow': False}

        with self.assertRaisesRegex(NarrowTypesError, "does not accept.*'BIGINT'} to send such rows"):
            Bounded(SUM, rows(1)).send(rows('ERR'))
        for kind, sample in ((Bounded, rows(1, 'ERR')), (Task, rows('ann', 'bob'))):
            with self.assertRaisesRegex(UnsupportedError, r'sum\(VARCHAR\)'):
                kind(SUM, sample)


class TopicTask(Task):
    never_rebuilds = True


class WithoutRebuild(unittest.TestCase):
    def test_a_value_of_another_shape_costs_only_its_row(self) -> None:
        good = {'load': 1, 'tags': [{'n': 1}]}
        poison = ['none', [1], {**good, 'tags': 'none'}, {**good, 'tags': [7]}]
        task = TopicTask('SELECT v AS r FROM t', rows(good))
        task.send(rows(*poison))
        with mock.patch.object(TypedRows, 'all_rejections', side_effect=AssertionError('it tries other types')):
            task.send(rows(*poison))
        task.restart().send(rows(*poison, {**good, 'load': 0.5}))
        self.assertEqual((task.results, task.failed), (result({**good, 'load': 0.5}), 12))

    def test_a_view_in_late_is_no_use_of_its_columns(self) -> None:
        def event(value: Any, hour: int, build: Any = 7) -> list[dict[str, Any]]:
            return [{'v': {'load': value}, 'build': build, 'ts': f'2026-03-01T{hour}:00:00Z'}]

        query = "CREATE VIEW e AS FROM timed(t, 'ts'); SELECT max(v.load) AS r FROM late(e)"
        task = TopicTask(query, event(1, 12)).send(event(9, 12) + event(1, 10)).send(event(1.5, 10))
        self.assertEqual((task.results, task.failed), (result(1.5), 0))

        query = query.replace('max(v.load)', 'DISTINCT build')
        task = TopicTask(query, event(1, 12)).send(event(1, 12) + event(1, 10))
        with self.assertRaisesRegex(NarrowTypesError, "resume with types={'build': 'VARCHAR'}"):
            task.send(event(1, 10, '7-rc'))
        task.declare({'build': 'VARCHAR'}).send(event(1, 10, '7-rc') + event(1, 10))
        self.assertEqual(task.results, result('7-rc') + result(7))

    def test_the_error_for_a_word_among_numbers_names_both_types(self) -> None:
        task = TopicTask('SELECT DISTINCT v AS r FROM t', rows(5)).send(rows(5))
        with self.assertRaisesRegex(NarrowTypesError, "'VARCHAR'} to keep .*; otherwise .*'BIGINT'} to send such rows"):
            task.send(rows('ERR'))
        task.declare({'v': 'BIGINT'}).send(rows('ERR', 5, 6))
        self.assertEqual((task.results, task.failed), (result(5) + result(6), 1))

    def test_a_state_that_cannot_be_converted_can_still_be_kept(self) -> None:
        task = TopicTask('SELECT sum(v // 2) AS r FROM t', rows(5)).send(rows(5))
        with self.assertRaisesRegex(NarrowTypesError, "resume with types={'v': 'BIGINT'} to send such rows"):
            task.send(rows(0.5))
        task.declare({'v': 'BIGINT'}).send(rows(0.5, 3))
        self.assertEqual((task.results, task.failed), (result(3), 1))


if __name__ == '__main__':
    unittest.main()
