"""With `decimal := ','`, a number means the same wherever it stands, or the query is refused."""

from __future__ import annotations

import tempfile
import unittest
from itertools import product
from pathlib import Path
from typing import Any
from unittest import mock

from test_query_files import run

import rainstorm
from rainstorm._decimals import with_point
from rainstorm._errors import UnsupportedError
from rainstorm._table import with_points
from rainstorm.formats import decimal_tally
from rainstorm.runtime.query.chosen_decimals import decimal_uses
from rainstorm.sql.api import TableTypes

SUM = 'SELECT round(sum(TRY_CAST(v AS DOUBLE)), 3) AS total'
REMEDY = r"in column 'v' .*`decimal` to a list .*'\.'"


def total_of(values: list[str], decimal: str = "','", select: str = SUM) -> Any:
    text = 'id;n;v\n' + ''.join(f'{"x" * 40};1;{value}\n' for value in values)
    [(total,)], _ = run(f'{select} FROM csv(FILE, decimal := {decimal})', text)
    return total


class Decimals(unittest.TestCase):
    def test_a_later_file_has_the_columns_and_commas_of_the_first_in_any_letter_case(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            for n, text in enumerate(['id;p\n1;1,5\n', 'P;ID\n1.200;2\n', 'id;p\n3;2.000\n', 'id;p\n4;0.5\n5;1.125\n']):
                Path(folder, f'{n}.csv').write_text(text)
            for table in f"'{folder}'", f"csv('{folder}', decimal := ',')":
                rows = rainstorm.sql(f'SELECT p FROM {table} ORDER BY id').collect()
                self.assertEqual([row['p'] for row in rows], [1.5, 1200, 2000, 0.5, 1.125])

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

    def test_thousands_after_words_are_converted_between_commas_too(self) -> None:
        text = 'id,v\n' + f'{"x" * 40},n/a\n' * 2_100 + 'x,1.234\n'
        self.assertEqual(run(f"{SUM} FROM csv(FILE, decimal := ',')", text)[0], [(1234,)])

    def test_a_number_after_words_is_converted_only_for_a_cast(self) -> None:
        values = ['n/a', 'none', 'ERR', 'off', 'low'] * 420 + ['1.234']
        self.assertEqual(total_of(values), 1234)
        self.assertEqual(total_of(values, select='SELECT min(v)'), '1.234')

    def test_late_lists_and_addresses_are_not_taken_for_numbers(self) -> None:
        for late in (['1,2', '1,2,3'], ['192.168.100.200', '10.0.0.1']):
            self.assertRaisesRegex(UnsupportedError, REMEDY, total_of, ['none'] * 2_100 + late)
            self.assertEqual(total_of(['none'] * 2_100 + late, select='SELECT min(v)'), min(late))

    def test_the_commas_of_other_exports_do_not_hide_one_with_points(self) -> None:
        self.assertRaisesRegex(UnsupportedError, REMEDY, total_of, ['2,50'] * 2_100 + ['1.799'] * 500 + ['1.75'])

    def test_a_late_point_in_an_unread_column_counts_in_a_comma_separated_file(self) -> None:
        query = f"{SUM} FROM csv(FILE, decimal := ',')"
        rest = f'{"x" * 40},7,1.234\n' * 2_100
        self.assertEqual(run(query, f'id,p,v\na,3.50,1.234\n{rest}')[0], [(2592.634,)])
        self.assertRaisesRegex(UnsupportedError, REMEDY, run, query, f'id,p,v\n{rest}a,3.50,1.234\n')

    def test_a_comma_after_decimal_points_is_refused_among_numbers_but_kept_among_notes(self) -> None:
        select = "SELECT count(*) FILTER (v LIKE '2,%')"
        self.assertRaisesRegex(UnsupportedError, REMEDY, total_of, ['1.5'] * 2_100 + ['2,5'], select=select)
        self.assertEqual(total_of(['1.5'] + ['a note'] * 2_100 + ['2,5'], select=select), 1)

    def test_a_comma_separated_file_with_decimal_points_stays_as_it_is(self) -> None:
        rows, _ = run("SELECT v FROM csv(FILE, decimal := ',')", 'id,v\na,"1,200"\nb,3.50\nc,1.234\n')
        self.assertEqual(rows, [('1,200',), ('3.50',), ('1.234',)])

    def test_a_table_without_rows_is_checked_in_the_columns_that_the_query_names(self) -> None:
        binding = mock.Mock(plan=None, schemas=[mock.Mock(columns=None, types=TableTypes())])
        for select, uses in (('SELECT max(A), sum(b::DOUBLE)', {'a': 'any', 'b': 'number'}), ('', {'*': 'any'})):
            node = mock.Mock(text=f'{select} FROM t', tables=[mock.Mock()])
            self.assertEqual(decimal_uses(node, binding, 0), uses)

    def test_a_shape_is_counted_and_converted_like_its_value(self) -> None:
        wholes = ('0', '07', '90', '2030', '2.030', '2\u00a0030', "2'030", '2 030', 'é')
        for parts in product(('', '-', '+'), wholes, ('', '.', ','), ('', '05', '250', '250 ')):
            value = ''.join(parts)
            tally = decimal_tally.Tally()
            tally.count(decimal_tally.SEPARATOR.join(['ü', value, '7']))
            trimmed = value.strip()
            expected = dict.fromkeys(decimal_tally._kinds_of(trimmed), trimmed)
            self.assertEqual(tally.examples, {'integer': '7', **expected, 'word': 'ü'})
            self.assertEqual('rewritable' in tally.examples, with_point(trimmed) != trimmed)
            rows = [[value], ['1.000,5'], ['']]
            with_points(rows, 0)
            self.assertEqual(rows, [[with_point(value)], ['1000.5'], ['']])


if __name__ == '__main__':
    unittest.main()
