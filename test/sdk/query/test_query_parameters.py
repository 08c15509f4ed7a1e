"""The parameters of a query."""

import datetime
import unittest
from decimal import Decimal
from uuid import UUID

import rainstorm
from rainstorm.api import running
from rainstorm.api.script import declare_script
from rainstorm.graph.nodes import GraphError
from rainstorm.graph.query_files import QueryFile
from rainstorm.sql.api import SqlError
from rainstorm.sql.script.parameters import argument_value, bind_parameters


def row_of(columns, params):
    (row,) = rainstorm.sql(f'SELECT {columns} FROM t', params=params, t=rainstorm.jsonl()).test({'x': 2})
    return list(row.values())


class Parameters(unittest.TestCase):
    def setUp(self):
        self.addCleanup(running.declared.clear)

    def test_a_string_is_never_read_as_sql(self):
        strings = ["L'Aquila", "'; SELECT 1 --", '\\', '$1 ? $$', 'a\nb', 'a\0b', '/*', '', 'é\xa0"']
        self.assertEqual(row_of(', '.join(f'? AS c{n}' for n in range(len(strings))), strings), strings)

    def test_strings_names_and_comments_have_no_parameters(self):
        columns = "'$n', $$ $n $$, x AS a$n, /* ' $other */ x-$N AS \"$n\", x IN $ids"
        self.assertEqual(row_of(columns, {'n': -1, 'ids': {2, 3}}), ['$n', ' $n ', 2, 3, True])

    def test_a_value_keeps_its_type(self):
        cases = [
            (True, 'BOOLEAN true'),
            (0.1, 'DOUBLE 0.1'),
            (float('-inf'), 'DOUBLE -inf'),
            (Decimal('-1.50'), 'DECIMAL(3,2) -1.50'),
            (datetime.date(2026, 3, 1), 'DATE 2026-03-01'),
            (datetime.datetime(2026, 3, 1, 9), 'TIMESTAMP 2026-03-01 09:00:00'),
            (datetime.time(9), 'TIME 09:00:00'),
            (datetime.timedelta(hours=25), 'INTERVAL 1 day 01:00:00'),
            (b'a\xff', 'BLOB a\\xFF'),
            (UUID(int=1), f'UUID {UUID(int=1)}'),
            ([1, None], 'INTEGER[] [1, NULL]'),
        ]
        values, expected = zip(*cases)
        columns = ', '.join(f"typeof(${n}) || ' ' || ${n}::VARCHAR" for n in range(1, len(cases) + 1))
        self.assertEqual(row_of(columns, values), list(expected))

    def test_an_argument_is_text_unless_it_is_plain_json(self):
        for text in ('007', '12e4', '2026-03-01', '[a-z]', 'NaN', '', '{}'):
            self.assertEqual(argument_value(text), text)
        for text, value in {'-3': -3, '0.1': Decimal('0.1'), '"3"': '3', '["a"]': ['a'], 'null': None}.items():
            self.assertEqual(argument_value(text), value)

    def test_a_missing_unused_or_unsupported_value_is_refused(self):
        cases = [
            ('$a', {}, '--param a=VALUE'),
            ("'$a'", {'a': 1}, 'no parameter .a outside quotes'),
            ('$a', {'a': object()}, 'the type object'),
            ('$a', {'a': 1, 'A': 2}, 'letter case'),
            ('$a', 'a', 'a dictionary'),
        ]
        for columns, params, message in cases:
            with self.subTest(message), self.assertRaisesRegex((GraphError, TypeError), message):
                row_of(columns, params)

    def test_an_error_has_its_position_in_the_written_text(self):
        binding = bind_parameters('SELECT $a, $b', {'a': 'two\nlines'})
        with self.assertRaisesRegex(SqlError, 'q.sql:1:12'):
            declare_script(binding.text, {}, {}, file=QueryFile('q.sql', binding=binding))

    def test_a_table_may_be_called_params(self):
        self.assertEqual(rainstorm.sql('FROM params', params=rainstorm.jsonl()).test({'x': 2}), [{'x': 2}])


if __name__ == '__main__':
    unittest.main()
