"""Spreadsheet exports: text beside decimal commas, rows of totals, and headers in another letter case."""

from __future__ import annotations

import unittest
from typing import Any

import rainstorm
from rainstorm import agg
from rainstorm._encoding import Unreadable
from rainstorm._errors import UnsupportedError
from rainstorm.formats import footer
from rainstorm.sql.uses.column_uses import parsed_names

HOSTS = ['host;load', 'web;off', 'db;off', '192.168.178.101;1.234']
CONTRADICTED = ['version;amount', *[';1,50'] * 2_100, '1.5;1,00', '1.234;1,00']


def number(text: str) -> float:
    return 0 if text == 'off' else float(text)


def through_variable(row: Any) -> Any:
    text = row['load'].strip()
    return {**row, 'load': number(text)}


def amount_of(row: Any) -> float:
    return float(row.get('amount'))


def german(*transforms: Any) -> Any:
    rows = rainstorm.csv(decimal=',', header=True)
    for transform in transforms:
        rows.transform(transform)
    return rows


class DecimalCommas(unittest.TestCase):
    def test_text_is_converted_only_if_a_step_parses_it(self) -> None:
        self.assertEqual(german().test(*HOSTS)[-1], {'host': '192.168.178.101', 'load': '1.234'})
        renamed = german(
            lambda row: {'host': ''.join(row.host), 'v': row.load},
            lambda row: {'host': row['host'], 'load': number(row['v'])},
        )
        for stream in (german(through_variable), renamed):
            self.assertEqual(stream.test(*HOSTS)[-1], {'host': '192.168.178.101', 'load': 1234})
        self.assertEqual(german(lambda row: number(row[1])).test(*HOSTS)[-1], 1234)
        self.assertEqual(german(lambda row: row.load, number).test(*HOSTS)[-1], 1234)
        self.assertEqual(german(lambda row: int(row.host.split('.')[0], 36)).test(*HOSTS)[-1], int('192', 36))

    def test_a_lone_address_is_refused_unless_a_step_parses_it(self) -> None:
        lines = ['id;host', *['1;'] * 2_100, '2;192.168.178.101']
        self.assertEqual(german(lambda row: float(row.host or 0)).test(*lines)[-1], 192_168_178_101)
        with self.assertRaisesRegex(Unreadable, "'192.168.178.101' in column 'host'.*`decimal` to a list"):
            german().test(*lines)

    def test_declared_text_keeps_every_character(self) -> None:
        lines = ['load;host', *['0;'] * 2_100, '2,5;192.168.178.101']
        query = rainstorm.sql('FROM hosts WHERE load > 0', hosts=german(), types={'host': 'VARCHAR'})
        self.assertEqual(query.test(*lines), [{'load': 2.5, 'host': '192.168.178.101'}])

    def test_declared_text_keeps_a_detected_decimal_comma_unless_it_is_parsed(self) -> None:
        results = {
            'x': '1.234,50',
            'x::DOUBLE': 1234.5,
            "replace(x, ',', '.')::DOUBLE": 1234.5,
            "replace(replace(x, '.', ''), ',', '.')::DOUBLE": 1234.5,
            "replace(regexp_replace(x, '[^0-9,]', '', 'g'), ',', '.')::DOUBLE": 1234.5,
        }
        for expression, result in results.items():
            with self.subTest(expression):
                query = rainstorm.sql(f"SELECT {expression} AS v, y FROM csv('in.csv')", types={'x': 'VARCHAR'})
                self.assertEqual(query.test('X;y', '1.234,50;2,5'), [{'v': result, 'y': 2.5}])

    def test_a_query_parses_what_it_casts_or_computes_with(self) -> None:
        query = (
            "SELECT host, sum(a) FILTER (host = 'web'), max(try_cast(x AS DOUBLE)), id::VARCHAR "
            'FROM (SELECT *, trim(b) AS x FROM t) WHERE c > 1.5 AND length(host) + 1 > 2'
        )
        self.assertEqual(parsed_names(query, (), ()), {'a', 'b', 'c', 'x'})

    def test_only_a_column_that_is_read_fails_the_job(self) -> None:
        self.assertEqual(german(lambda row: 2 * amount_of(row)).test(*CONTRADICTED)[-1], 2)
        for stream in (german(), german(dict), german(lambda row: row.version)):
            self.assertRaisesRegex(Unreadable, "'version'", stream.test, *CONTRADICTED)


class Footers(unittest.TestCase):
    def test_the_footer_is_dropped_wherever_the_text_is_cut(self) -> None:
        lines = ['a,1\n', 'b,2\r\n', 'Total,3\n', '\n', 'printed today\n', ',\n']
        for cut in range(len(lines)):
            last = footer.Footer('in.csv', 2)
            text = last.before(''.join(lines[:cut]), False) + last.before(''.join(lines[cut:]), True)
            self.assertEqual(text, 'a,1\nb,2\r\n')

    def test_only_undeclared_totals_in_the_last_row_are_refused(self) -> None:
        with self.assertRaisesRegex(Unreadable, "begins with 'Sum'.*footer=1"):
            footer.Footer('in.csv', None).before(',"Sum",3\n\n', True)
        self.assertEqual(footer.Footer('in.csv', 0).before('Sum,3\n', True), 'Sum,3\n')
        undeclared = footer.Footer('in.csv', None)
        self.assertEqual(undeclared.before('a,2\nSum,3\n', False), 'a,2\n')
        self.assertEqual(undeclared.before('a,1', True), 'Sum,3\na,1')


class ShortRows(unittest.TestCase):
    def test_a_short_row_fails_unless_it_is_padded(self) -> None:
        with self.assertRaisesRegex(ValueError, 'lacks 1 of the fields.*null_padding=True'):
            rainstorm.csv().test('a,b', '1,2', '3')
        self.assertEqual(rainstorm.csv(null_padding=True).test('a,b', '1,2', '3')[1], {'a': '3', 'b': None})


class Thousands(unittest.TestCase):
    def test_they_are_not_parsed_beside_decimal_commas_with_any_delimiter(self) -> None:
        for lines in (('n\tprice', '1.234\t2,05'), ('n,price', '1.234,"2,05"')):
            with self.assertRaisesRegex(UnsupportedError, "whether '1.234' in column 'n'"):
                rainstorm.csv().transform(lambda row: float(row.n)).test(*lines)

    def test_a_list_is_no_decimal_comma(self) -> None:
        self.assertEqual(rainstorm.csv().transform(lambda row: float(row.n)).test('n,tags', '1.234,"2,4"'), [1.234])


class StrayQuotes(unittest.TestCase):
    LINES = ('id,item', '1,"big', '2,tea', '3,pipe 5"', '4,cup')

    def test_rows_that_a_stray_quote_has_joined_fail(self) -> None:
        with self.assertRaisesRegex(ValueError, "spans 3 lines that each look like a row.*quote=''"):
            rainstorm.csv().test(*self.LINES)

    def test_a_declared_quote_decides(self) -> None:
        for quote, items in (('', ['"big', 'tea', 'pipe 5"', 'cup']), ('"', ['big\n2,tea\n3,pipe 5', 'cup'])):
            self.assertEqual([row['item'] for row in rainstorm.csv(quote=quote).test(*self.LINES)], items)

    def test_other_line_breaks_in_quotes_are_text(self) -> None:
        rows = rainstorm.csv().test('id,item', '1,"Main St, 5', 'Bonn, DE"')
        self.assertEqual(rows, [{'id': '1', 'item': 'Main St, 5\nBonn, DE'}])


class LetterCase(unittest.TestCase):
    def test_steps_find_their_columns(self) -> None:
        totals = rainstorm.csv()
        totals.filter(lambda row: row.paid == row['Paid'])
        totals.aggregate({'n': agg.sum('n')}, key='shop')
        self.assertEqual(totals.test('SHOP,N,PAID', 'a,2,y'), [{'shop': 'a', 'n': 2}])
