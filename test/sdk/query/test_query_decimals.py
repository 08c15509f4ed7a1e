"""With `decimal := ','`, a number means the same wherever it stands, or the query is refused."""

from __future__ import annotations

import unittest
from itertools import product
from typing import Any
from unittest import mock

from test_query_files import run
from test_query_widening import Task

from halves import long
from rainstorm._decimals import with_point
from rainstorm._errors import UnsupportedError
from rainstorm._table import with_points
from rainstorm.formats import decimal_tally, mixed_decimals
from rainstorm.hosts import opening
from rainstorm.sql.api import View

SUM = 'SELECT round(sum(TRY_CAST(v AS DOUBLE)), 3) AS total'
REMEDY = r"in the column v .*decimal := \['v'\].*decimal := '\.'"


def total_of(values: list[str], decimal: str = "','", select: str = SUM) -> Any:
    text = 'id;n;v\n' + ''.join(f'{"x" * 40};1;{value}\n' for value in values)
    [(total,)], _ = run(f'{select} FROM csv(FILE, decimal := {decimal})', text)
    return total


class Followed(Task):
    """A followed file. A space after each quoted field keeps its batches from going straight to DuckDB."""

    def __init__(self, first: str, is_chosen: bool, padding: str, select: str = SUM) -> None:
        self.layout = {'format': 'csv', 'delimiter': ';', 'names': ['id', 'v'], 'decimals': [1] if is_chosen else []}
        self._padding = padding
        super().__init__(f"{select} FROM csv('in', decimal := ',')", [{'v': first}])
        self.add(first, first, first)

    def text_of(self, rows: list[dict[str, Any]]) -> bytes:
        return ''.join(f'"a;b"{self._padding};{row["v"]}\n' for row in rows).encode()

    def add(self, *values: str) -> Followed:
        self.send([{'v': value} for value in values])
        return self

    def has_total(self, total: float) -> bool:
        return self.results == [(repr({'total': total}), 1)]


class Decimals(unittest.TestCase):
    def setUp(self) -> None:
        silenced = mock.patch.object(mixed_decimals, 'warn')
        silenced.start()
        self.addCleanup(silenced.stop)

    @long
    def test_a_file_has_one_total_or_is_refused(self) -> None:
        for usual, moved, at_start, at_end in (
            ('1.799', ['1.75'], 3779.65, None),
            ('7', ['1.234', '1.5'], 14702.734, None),
            ('1.75', ['1.234', '2,50'], None, None),
            ('1.75', ['2,50'], 3677.5, None),
            ('n/a', ['1.234', '2,50'], 1236.5, 1236.5),
            ('n/a', ['1.234'], 1234, 1234),
            ('n/a', ['2,500'], 2.5, 2.5),
            ('2,50', ['1.234', '1.5'], 6485.5, 6485.5),
            ('1.799', ['2,50'], 3777902.5, 3777902.5),
            ('1.75', ['1.234'], 3676.234, 3676.234),
        ):
            rest = [usual] * 2_100
            for values, expected in ((moved + rest, at_start), (rest + moved, at_end)):
                with self.subTest(usual=usual, moved=moved, first=values[0]):
                    if expected is None:
                        self.assertRaisesRegex(UnsupportedError, REMEDY, total_of, values)
                    else:
                        self.assertEqual(total_of(values), expected)

    def test_the_remedies_work_and_an_unread_column_does_not_count(self) -> None:
        values = ['1.799'] * 2_100 + ['1.75']
        self.assertRaisesRegex(UnsupportedError, REMEDY, total_of, values)
        self.assertEqual(total_of(values, "'.'"), 3779.65)
        self.assertEqual(total_of(values, "['v']"), 3777901.75)
        self.assertEqual(total_of(values, select='SELECT sum(n)'), 2101)

    @long
    def test_both_readers_remember_earlier_rows_after_a_restart(self) -> None:
        for padding in ('', ' '):
            for first, is_chosen, late in (('1.799', True, '1.75'), ('none', False, '2,50')):
                task = Followed(first, is_chosen, padding)
                for _ in range(2):
                    self.assertRaisesRegex(UnsupportedError, REMEDY, task.add, late)
                    task.restart()
            commas = Followed('2,50', True, padding)
            commas.restart(from_snapshot=True)
            self.assertTrue(commas.add('1.234', '1.5').has_total(1243.0))
            unread = Followed('1.799', True, padding, 'SELECT count(id) AS total')
            self.assertTrue(unread.add('1.75').has_total(4.0))

    @long
    def test_the_commas_of_other_files_do_not_hide_a_file_with_points(self) -> None:
        for padding in ('', ' '):
            task = Followed('2,50', True, padding).add(*['2,50'] * 100, *['1.799'] * 2_100)
            self.assertRaisesRegex(UnsupportedError, REMEDY, task.add, '1.75')

    @long
    def test_thousands_after_words_are_converted_between_commas_too(self) -> None:
        text = 'id,v\n' + f'{"x" * 40},n/a\n' * 2_100 + 'x,1.234\n'
        self.assertEqual(run(f"{SUM} FROM csv(FILE, decimal := ',')", text)[0], [(1234,)])

    @long
    def test_a_number_is_converted_after_any_words(self) -> None:
        values = ['n/a', 'none', 'ERR', 'off', 'low'] * 420 + ['1.234']
        self.assertEqual(total_of(values), 1234)
        self.assertEqual(total_of(values, select='SELECT min(v)'), '1234')

    @long
    def test_late_lists_and_addresses_are_not_taken_for_numbers(self) -> None:
        for padding, late in product(('', ' '), (['1,2', '1,2,3'], ['192.168.100.200', '10.0.0.1'])):
            task = Followed('none', True, padding, 'SELECT min(v)').add(late[0])
            self.assertRaisesRegex(UnsupportedError, REMEDY, task.add, late[1])

    @long
    def test_a_comma_after_decimal_points_is_refused_among_numbers_but_kept_among_notes(self) -> None:
        select = "SELECT count(*) FILTER (v LIKE '2,%')"
        self.assertRaisesRegex(UnsupportedError, REMEDY, total_of, ['1.5'] * 2_100 + ['2,5'], select=select)
        self.assertEqual(total_of(['1.5'] + ['a note'] * 2_100 + ['2,5'], select=select), 1)

    def test_a_comma_separated_file_with_decimal_points_stays_as_it_is(self) -> None:
        rows, _ = run("SELECT v FROM csv(FILE, decimal := ',')", 'id,v\na,"1,200"\nb,3.50\nc,1.234\n')
        self.assertEqual(rows, [('1,200',), ('3.50',), ('1.234',)])

    def test_a_clean_batch_is_read_only_once(self) -> None:
        task = Followed('2,50', True, '').add(*['2,50'] * 1_000)
        with mock.patch.object(View, 'written_columns', side_effect=AssertionError):
            self.assertTrue(task.add('1.000,5', '7').has_total(3515.0))
        self.assertRaisesRegex(UnsupportedError, REMEDY, task.add, '1.234', *['1.75'] * 2_000)

    def test_a_job_of_an_earlier_release_continues(self) -> None:
        with mock.patch.object(opening, '_predates_input_checks', return_value=True):
            self.assertTrue(Followed('1.799', True, '').add('1.75').has_total(5398.75))

    def test_a_shape_is_counted_and_converted_like_its_value(self) -> None:
        wholes = ('0', '07', '90', '2030', '2.030', '2\u00a0030', "2'030", '2 030', 'é')
        for parts in product(('', '-', '+'), wholes, ('', '.', ','), ('', '05', '250', '250 ')):
            value = ''.join(parts)
            tally = decimal_tally.Tally()
            tally.count(decimal_tally.SEPARATOR.join(['ü', value, '7']))
            self.assertEqual(tally.examples, dict.fromkeys(decimal_tally._kinds_of(value), value))
            self.assertEqual('rewritable' in tally.examples, with_point(value) != value)
            rows = [[value], ['1.000,5'], ['']]
            with_points(rows, 0)
            self.assertEqual(rows, [[with_point(value)], ['1000.5'], ['']])


if __name__ == '__main__':
    unittest.main()
