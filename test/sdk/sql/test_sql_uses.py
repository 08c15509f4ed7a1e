"""The uses of a column come from the syntax of a query, and never from its comments or other names."""

import unittest

from rainstorm.sql.api import Uses, index_of
from rainstorm.sql.uses.node_uses import Use


def uses_in(sql):
    return Uses(index_of(sql), ('v',), table='t')


class ColumnUses(unittest.TestCase):
    def test_a_namesake_is_a_possible_use_but_not_a_certain_one(self):
        uses = uses_in('SELECT upper(u.v) FROM t, u')
        self.assertEqual((uses.may, uses.certain), ({Use.AS_TEXT}, set()))
        self.assertEqual(uses_in('SELECT upper(t.v) FROM t, u').certain, {Use.AS_TEXT})

    def test_only_a_cast_of_the_whole_text_parses_it(self):
        self.assertTrue(uses_in('SELECT x::DECIMAL(9,2) FROM (SELECT trim(v) AS x FROM t)').is_cast_to_number)
        self.assertFalse(uses_in('SELECT v[1:4]::INT, v::DATE FROM t').is_cast_to_number)

    def test_a_comment_or_a_longer_name_is_no_use(self):
        query = index_of("SELECT json_keys_seen, unit_price FROM t -- union, to_json(v), json_keys(v), v->>'$'")
        self.assertFalse(query.lists_keys or query.builds_json or query.parses_json or query.inspects_json)
        self.assertEqual(query.computed_among(['price', 'unit_price']), {'unit_price'})
        query = index_of("SELECT to_json(v), json_keys(v), v->>'$' FROM t")
        self.assertTrue(query.lists_keys and query.builds_json and query.parses_json and query.inspects_json)


if __name__ == '__main__':
    unittest.main()
