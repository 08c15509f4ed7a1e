"""In a followed query, a value that the query could not use under any type is a dead letter, wherever it stands."""

from __future__ import annotations

import json
import unittest
from typing import Any, ClassVar
from unittest import mock

from test_query_sample import rebuilt, rows
from test_query_widening import Task

from halves import long, scaled
from rainstorm._errors import NarrowTypesError, UnsupportedError
from rainstorm.runtime.query import accepted_types
from rainstorm.sql.read.input_formats import JsonLines

SUM = 'SELECT sum(v) AS r FROM t'
WINDOWS = "SELECT count(*) AS r FROM tumble(timed(t, 'v'), v, INTERVAL 1 HOUR) GROUP BY window_start"
TIMES = ['2026-03-01T10:00:00Z', '2026-03-01T10:30:00Z', '2026-03-01T12:00:00Z']
# A query, values that it can use, its result for them, and values that it cannot use.
CASES: list[tuple[str, list[Any], Any, list[Any]]] = [
    (SUM, [1, 2.5], 3.5, ['ERR', {'code': 5}, [1], True]),
    (WINDOWS, TIMES, 2, ['never', '2026-13-45T10:00:00Z', 17, {}]),
    ('SELECT sum(v.x) AS r FROM t', [{'x': 1}, {'x': 2.5}], 3.5, [{'x': 'ERR'}, 'ERR', {'x': {'y': 1}}]),
    ('SELECT sum(v[1]) AS r FROM t', [[1], [2]], 3, [['ERR'], 7]),
    ('SELECT count(*) AS r FROM t WHERE v > 30', [30.25, 29.5], 1, [{'code': 5}]),
]


def result(value: Any) -> list[tuple[str, int]]:
    return [(repr(json.loads(json.dumps({'r': value}), parse_int=float)), 1)]


class Poison(unittest.TestCase):
    def test_it_is_a_dead_letter_in_the_sample_and_after_it(self) -> None:
        for query, usable, expected, poison in CASES[: scaled(1, len(CASES))]:
            first, rest = rows(usable[0]), rows(*poison, *usable[1:])
            for batches in ([first, rest], [first + rest]):
                with self.subTest(query, sample=batches[0]):
                    task = rebuilt(query, *batches)
                    self.assertEqual((task.results, task.failed), (result(expected), len(poison)))

    @long
    def test_a_source_that_is_empty_at_first_and_a_csv_file_reject_it_too(self) -> None:
        for task in (
            Task(SUM, None).send(rows('ERR', 1)).restart().send(rows(2.5)),
            Task(SUM, rows(None)).send(rows('ERR')).send(rows(1, 2.5)),
            rebuilt(SUM, rows('ERR', '1', '2.5'), delimiter=','),
            rebuilt(SUM, rows('ERR', '1', '2,5'), delimiter=';'),
            rebuilt(SUM, rows('1'), rows('ERR', '2,5'), delimiter=';'),
        ):
            self.assertEqual((task.results, task.failed), (result(3.5), 1))

    @long
    def test_only_the_places_that_the_query_cannot_use_as_text_are_narrowed(self) -> None:
        good = {'id': 7, 'a': 1, 'b': 2, 'unused': 3}
        sample = rows(good, *({**good, name: 'ERR'} for name in good))
        task = Task('SELECT max(upper(v.id)) || sum(v.a) || sum(v.b) AS r FROM t', sample).send(sample)
        self.assertEqual((task.results, task.failed), (result('ERR36'), 2))
        self.assertRegex(str(task.stored['sql']['plan']['warnings']), 'v.a of t is read as BIGINT.* such as "ERR"')

    def test_a_repeated_one_is_cheap_and_a_recovery_rejects_it_again(self) -> None:
        task = Task(SUM, rows(1)).send(rows(1, 'ERR'))
        with mock.patch.object(JsonLines, 'read', autospec=True, side_effect=JsonLines.read) as read:
            with mock.patch.object(accepted_types, 'compile_final') as compile_final:
                task.send(rows(1, 'E42', {'code': 5}))
        self.assertEqual((read.call_count, compile_final.call_count), (1, 0))
        task.restart().send(rows('ERR', 0.5))
        self.assertEqual((task.results, task.failed), (result(2.5), 4))

    @long
    def test_a_bounded_query_and_a_column_of_words_are_still_errors(self) -> None:
        class Bounded(Task):
            facts: ClassVar = {'follow': False}

        with self.assertRaisesRegex(NarrowTypesError, "does not accept.*'BIGINT'} to send such rows"):
            Bounded(SUM, rows(1)).send(rows('ERR'))
        for kind, sample in ((Bounded, rows(1, 'ERR')), (Task, rows('ann', 'bob'))):
            with self.assertRaisesRegex(UnsupportedError, r'sum\(VARCHAR\)'):
                kind(SUM, sample)

    @long
    def test_it_does_not_hide_a_misspelled_column(self) -> None:
        with self.assertRaisesRegex(UnsupportedError, 'column "typo" not found'):
            Task('SELECT sum(v), max(typo) FROM t', rows(1, 'ERR'))


if __name__ == '__main__':
    unittest.main()
