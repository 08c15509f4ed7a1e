"""The result of a query does not depend on where its sample ends."""

from __future__ import annotations

import contextlib
import csv
import io
import json
import random
import unittest
from itertools import permutations
from typing import Any
from unittest import mock

from query_task import Task, with_rebuilds
from rainstorm import _warnings
from rainstorm._decimals import detected
from rainstorm._errors import NarrowTypesError, UnsupportedError
from rainstorm.sql.api import (
    CSV_OBJECTS,
    JSON_LINES,
    Csv,
    Table,
    View,
    compile_query,
    infer_columns,
)
from soak import covering
from wanted_types import wanted_types

LARGE = 2**53 + 1
NANOSECONDS, LAST_DAY = '2026-03-01T10:00:00.123456789', '9999-12-31T00:00:00'


def rows(*values: Any) -> list[dict[str, Any]]:
    return [{'g': n % 2, 'v': value} for n, value in enumerate(values)]


class Rebuilding(Task):
    can_rebuild = True

    def __init__(self, query: str, sample: list[dict[str, Any]], wider: tuple[Any, ...]) -> None:
        self.wider = wider
        super().__init__(query, sample)


class RebuildingCsv(Rebuilding):
    def __init__(self, query: str, sample: list[dict[str, Any]], wider: tuple[Any, ...], delimiter: str) -> None:
        decimals = detected([[], [row['v'] for row in sample if row['v']]], delimiter)
        self.layout = {'format': 'csv', 'delimiter': delimiter, 'names': ['g', 'v'], 'decimals': decimals}
        super().__init__(query.replace('FROM t', "FROM csv('in')"), sample, wider)

    def text_of(self, rows: list[dict[str, Any]]) -> bytes:
        assert self.layout is not None
        text = io.StringIO()
        csv.writer(text, delimiter=self.layout['delimiter'], lineterminator='\n').writerows(map(dict.values, rows))
        return text.getvalue().encode()


def rebuilt(
    query: str,
    sample: list[dict[str, Any]],
    *batches: list[dict[str, Any]],
    delimiter: str = '',
    job: type[Rebuilding] = Rebuilding,
) -> Task:
    """A job that has read the sample and the batches, after as many rebuilds as it has asked for."""

    def attempt(wider: tuple[Any, ...]) -> Task:
        task = RebuildingCsv(query, sample, wider, delimiter) if delimiter else job(query, sample, wider)
        for batch in (sample, *batches):
            task.send(batch)
        return task if task.is_followed else task.end()

    return with_rebuilds(attempt)


# Values that may share a column.
FAMILIES: list[list[Any]] = [
    [None, 9, 10, 'NA', 2.5],
    [None, 9, 10, 2.5, 'free', True],
    [None, 9, LARGE, 0.5, 1e300],
    [None, '', '2026-03-01', '2026-03-01T10:00:00', NANOSECONDS, LAST_DAY],
    [None, '2026-03-01', '2026-03-01T12:00:00+09:00', '2026-03-01T08:00:00Z'],
    [None, [], [None], [9, 10], [2.5]],
    [None, {'x': None}, {'x': 9}, {'x': 10}, {'x': 'free'}],
    [None, {'x': []}, {'x': [{'y': None}]}, {'x': [{'y': 9}]}, {'x': [{'y': 10}]}],
]
QUERIES = [
    'SELECT max(v) AS top, count(v) AS n FROM t',
    'SELECT g, min(v) AS low FROM t GROUP BY 1',
    'SELECT v, count(*) AS n FROM t WHERE v IS NOT NULL GROUP BY 1',
]

# A delimiter if the file is CSV, the values that a column may begin with, the later ones, and what is read of them.
LATE_SHAPES: list[tuple[str, list[Any], list[Any], list[str]]] = [
    ('', [None, {}], [{'x': 9}, {'x': 10, 'y': 2.5}], ['max(v.x)', "sum(v['y'])", 'max(v.X)']),
    (';', ['', '3'], ['9,5', '10,5'], ['max(v)', 'sum(v)', 'list(v)']),
    (',', ['', '3'], ['9,5', '10,5'], ['sum(v)']),
    ('', [None, [], [{}]], [[{'x': 9}], [{'x': 10}, {}]], ['max(v[1].x)']),
    ('', [None, {}, {'x': {}}, {'x': None}], [{'x': {'y': 9}}, {'x': {'y': 10}}], ['max(v.x.y)', 'max(v.X.Y)']),
    (';', ['', 'NA', '3'], ['1.234,5', '0,125'], ['sum(try_cast(v AS DOUBLE))', 'list(v)']),
    ('\t', ['2.5'], ['9,5', '10,5'], ['max(v)', 'list(v)']),
]


class Position(unittest.TestCase):
    def test_objects_and_decimal_commas_may_begin_after_the_sample(self) -> None:
        for seed in range(len(LATE_SHAPES)):
            dice = random.Random(seed)
            delimiter, early, later, results = LATE_SHAPES[seed % len(LATE_SHAPES)]
            query = f'SELECT {dice.choice(results)} AS r FROM t'
            values = rows(*dice.choices(early, k=2), *dice.sample(later, len(later)))
            with self.subTest(seed=seed, query=query, values=values):
                late = rebuilt(query, values[:1], values[1:3], values[3:], delimiter=delimiter)
                self.assertEqual((late.results, late.failed), (rebuilt(query, values, delimiter=delimiter).results, 0))

    def test_a_cast_reads_decimal_commas_wherever_a_word_is(self) -> None:
        query = 'SELECT sum(try_cast(v AS DOUBLE)) AS r FROM t'
        cases = [(';', ('free', '1', '2,25')), (',', ('free', '1', '2,25')), (';', ('free', '1,000', '2,25'))]
        for (delimiter, values), places in covering(cases, list(permutations(range(3)))):
            order = [values[place] for place in places]
            with self.subTest(order, delimiter=delimiter):
                task = rebuilt(query, *map(rows, order), delimiter=delimiter)
                self.assertEqual((task.results, task.failed), ([("{'r': 3.25}", 1)], 0))

    def test_a_cast_reads_decimal_commas_in_declared_text_and_among_many_words(self) -> None:
        query = 'SELECT sum(try_cast(trim(p) AS DECIMAL(9,2))) AS r FROM (SELECT v AS p FROM t)'
        task = RebuildingCsv(query, rows('a', 'b', 'c', '2,25'), (), ',').declare({'v': 'VARCHAR'})
        task.send(rows('a', 'b', 'c', '2,25')).restart().send(rows('1,5'))
        self.assertEqual(task.results, [("{'r': 3.75}", 1)])

    def test_moving_the_end_of_the_sample_keeps_the_result(self) -> None:
        for seed in range(len(FAMILIES)):
            dice = random.Random(seed)
            family, query = FAMILIES[seed % len(FAMILIES)], dice.choice(QUERIES)
            values = rows(dice.choice(family[:2]), *dice.choices(family, k=4))
            end = dice.choice((1, 1, 2, 3))
            with self.subTest(seed=seed, query=query, values=values, end=end):
                late = rebuilt(query, values[:end], *([one] for one in values[end:]))
                self.assertEqual((late.results, late.failed), (rebuilt(query, values).results, 0))


class EmptyColumns(unittest.TestCase):
    def setUp(self) -> None:
        self.stderr = io.StringIO()
        for context in (contextlib.redirect_stderr(self.stderr), mock.patch.object(_warnings, '_reported', set())):
            context.__enter__()
            self.addCleanup(context.__exit__, None, None, None)

    def check(self, query: str, empty: Any, values: list[Any], expected: Any) -> Task:
        """The source cannot be read again."""
        task = Task(f'SELECT {query} AS r FROM t', rows(empty)).send(rows(empty))
        task.send(rows(*values[:1])).restart().send(rows(*values[1:]))
        result = json.loads(json.dumps({'r': expected}), parse_int=float)
        self.assertEqual((task.results, task.failed), ([(repr(result), 1)], 0))
        return task

    def test_the_first_value_gives_its_type_without_a_warning(self) -> None:
        task = self.check('max(v)', None, [9, 10], 10)
        plan = task.stored['sql']['plan']
        self.assertEqual((plan['warnings'], plan.get('notes'), self.stderr.getvalue()), ([], None, ''))

    def test_text_stays_text_after_a_restart_unless_it_is_an_amount_that_the_query_orders(self) -> None:
        self.check('max(v)', None, ['a9', 'b'], 'b')
        with self.assertRaisesRegex(UnsupportedError, r'such as "\$9", so .* alphabetically'):
            self.check('max(v)', None, ['$9'], None)

    def test_markers_that_were_read_as_text_need_a_rebuild(self) -> None:
        query = 'SELECT count(v) AS n FROM t'
        self.assertEqual(rebuilt(query, rows('NA'), rows(9)).results, [("{'n': 1.0}", 1)])
        task = Task(query, rows('NA')).send(rows('NA')).restart()
        with self.assertRaisesRegex(NarrowTypesError, "no value in the first rows.*resume with types={'v': 'VARCHAR'}"):
            task.send(rows(9))
        self.assertEqual(task.declare({'v': 'VARCHAR'}).send(rows(9)).results, [("{'n': 2.0}", 1)])

    def test_a_job_of_an_earlier_release_may_have_stored_text(self) -> None:
        task = Task('SELECT max(v) AS r FROM t', rows(None))
        self.assertEqual(task.with_stored(empty=[]).send(rows(9)).results, [("{'r': '9'}", 1)])


class ExactValues(unittest.TestCase):
    def view(self, kind: str, is_inferred: bool = True) -> View:
        view = View(compile_query('FROM t', {'t': Table({'v': kind}, inferred=('v',) * is_inferred)}))
        self.addCleanup(view.close)
        return view

    def test_a_number_that_is_read_as_text_keeps_its_spelling(self) -> None:
        numbers = ['1.50', '1e3', '-2.5E-3', '0.0000001', '1.0', '7', '1' * 30]
        shapes = {'string': '%s', 'list<string>': '["a",%s]', 'struct<n:double,s:string>': '{"n":2.5,"s":%s}'}
        shapes |= {'list<struct<s:string>>': '[{"s":%s}]', 'map<string,string>': '{"k":%s}'}
        for kind, shape in shapes.items():
            view = self.view(kind)
            view.absorb('t', ''.join(f'{{"v": {shape % one}}}\n' for one in numbers).encode(), JSON_LINES)
            view.flush()
            found = b''.join(one.data for one in view.results('rows')).decode().splitlines()
            self.assertEqual(found, [f'{{"v":{shape % json.dumps(one)}}}' for one in numbers])

    def test_negative_zero_and_json_in_a_csv_field_keep_their_spelling(self) -> None:
        for kind, layout, line, expected in (
            ('string', JSON_LINES, '{"v":-0}', '"-0"'),
            ('list<string>', Csv(['v'], ';'), '[1.50, -0, 1e3]', '["1.50","-0","1e3"]'),
            ('json', Csv(['v'], ';'), '[1.50, -0,]', '[1.50,-0]'),
            ('struct<s:string>', JSON_LINES, '{"v":{"s":-0}}', '{"s":"-0"}'),
        ):
            view = self.view(kind)
            view.absorb('t', f'{line}\n'.encode(), layout)
            view.flush()
            self.assertEqual([one.data.decode() for one in view.results('rows')], [f'{{"v":{expected}}}\n'])

    def test_the_spelling_of_a_json_value_does_not_depend_on_its_batch(self) -> None:
        view = View(compile_query('SELECT j, s FROM t', {'t': Table({'j': 'json', 's': 'string'})}))
        self.addCleanup(view.close)
        for text in (b'"a"', b'1.50'):
            view.absorb('t', b'{"j":[2.50],"s":%b}\n' % text, JSON_LINES)
        view.flush()
        found = b''.join(one.data for one in view.results('rows'))
        self.assertEqual(found, b'{"j":[2.5],"s":"a"}\n{"j":[2.5],"s":"1.50"}\n')

    def test_the_wider_type_keeps_digits_and_adds_no_time_zone(self) -> None:
        for kind, is_inferred, values, wider in (
            ('int64', True, [LARGE, 0.5], 'decimal(38,9)'),
            ('decimal(38,9)', False, ['1' * 40 + '.5'], 'string'),
            ('decimal(38,9)', True, ['1' * 40 + '.5'], 'string'),
            ('decimal(38,9)', True, [1e-30], 'double'),
            ('timestamp_ns', False, [LAST_DAY], 'timestamp'),
            ('timestamp_ns', True, [LAST_DAY, NANOSECONDS], 'string'),
        ):
            data = ''.join(f'{one}\n' for one in values).encode()
            with self.subTest(kind=kind, values=values):
                self.assertEqual(wanted_types(self.view(kind, is_inferred), data, Csv(['v']), ['v']), {'v': wider})

    def test_a_sample_with_a_large_integer_and_a_fraction_is_decimal(self) -> None:
        for layout, value in ((JSON_LINES, '%s'), (CSV_OBJECTS, '"%s"')):
            sample = ''.join(f'{{"v":{value % one}}}\n' for one in (LARGE, 0.5)).encode()
            self.assertEqual(infer_columns(sample, layout)[0], {'v': 'decimal(38,9)'})


if __name__ == '__main__':
    unittest.main()
