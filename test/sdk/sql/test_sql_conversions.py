"""Whether the state of a query can continue with other input types."""

import unittest

from rainstorm.sql.api import Plan, Table, can_convert, can_give_types, compile_query, needs_text


def plan_of(sql: str, **types: str) -> Plan:
    """`types` has the type of the column x in each table."""
    tables = {name: Table({'id': 'int64', 'x': kind, 'note': 'string'}, True) for name, kind in types.items()}
    return compile_query(sql, tables)


class ColumnsOfOneName(unittest.TestCase):
    def test_a_number_in_a_later_table_does_not_hide_a_default_that_was_stored_as_text(self) -> None:
        sql = "SELECT min(coalesce(a.x, '007')), max(b.x) FROM a JOIN b USING (id)"
        old = plan_of(sql, a='string', b='int64')
        self.assertTrue(can_give_types(sql, old, plan_of(sql, a='string', b='double')))
        self.assertFalse(can_give_types(sql, old, plan_of(sql, a='int64', b='double')))

    def test_a_number_in_a_later_table_does_not_hide_a_comparison_with_text(self) -> None:
        sql = 'SELECT b.x FROM a JOIN b USING (id) WHERE a.x = a.note'
        old = plan_of(sql, a='string', b='int64')
        self.assertFalse(needs_text(sql, old, plan_of(sql, a='string', b='double'), ()))
        self.assertTrue(needs_text(sql, old, plan_of(sql, a='int64', b='double'), ()))


class NestedNumbers(unittest.TestCase):
    def test_a_member_widens_unless_an_expression_shows_its_type(self) -> None:
        struct = 'struct<price:{},page:string>'
        for shape, selected, is_converted in (
            (struct, 'DISTINCT ON (id) *', True),
            (struct, 'lower(x.page), x.price + 1', True),
            (struct, 'x.price // 4', False),
            (struct, 'to_json(x)', False),
            ('list<{}>', 'unnest(x)', True),
            ('list<{}>', "x[1] || 'a'", False),
            ('map<string,{}>', 'x', True),
            ('map<string,{}>', "x.tea || 'a'", False),
        ):
            sql = f'SELECT {selected} FROM a'
            old, new = (plan_of(sql, a=shape.format(kind)) for kind in ('int64', 'double'))
            self.assertEqual(can_convert(sql, old, new, only_numbers=True), is_converted, sql)


class Intervals(unittest.TestCase):
    def test_an_interval_does_not_widen_as_an_integer_does(self) -> None:
        sql = 'SELECT a.x FROM a JOIN b USING (id)'
        for wide in ('decimal(38,2)', 'string'):
            new = plan_of(sql, a=wide, b='int64')
            for narrow, is_converted in (('int64', True), ('interval', False)):
                old = plan_of(sql, a=narrow, b='int64')
                self.assertEqual(can_convert(sql, old, new, only_numbers=False), is_converted, (narrow, wide))


if __name__ == '__main__':
    unittest.main()
