"""A stored query does not continue if it takes equal objects for different maps."""

import unittest
from types import SimpleNamespace

from rainstorm.graph.query import ROWS
from rainstorm.runtime.query.binding import Binding
from rainstorm.runtime.query.schema import Schema
from rainstorm.sql.api import SqlError, Table, compile_query

COLUMNS = {'tags': 'map<string,int64>'}
GROUPS = 'SELECT tags, count(*) FROM t GROUP BY tags'


def resume(text, is_sorted=False, declared=()):
    plan = compile_query(text, {'t': Table(COLUMNS, followed=True, inferred=list(COLUMNS))})
    if not is_sorted:
        plan.inputs[0].spelling.pop('sorted_maps', None)
    stored = Binding([Schema(ROWS, followed=True)], plan, earlier_form={'edition': 4}).encode()
    table = SimpleNamespace(name='t', types=dict(declared))
    Binding.decode(stored).check_resumable(SimpleNamespace(text=text, tables=[table], types={}))


class UnsortedMaps(unittest.TestCase):
    def test_only_a_comparison_of_inferred_and_unsorted_maps_is_refused(self):
        resume(GROUPS, is_sorted=True)
        resume(GROUPS, declared=COLUMNS)
        resume("SELECT tags, tags['a'], cardinality(tags) FROM t WHERE tags IS NOT NULL")
        resume('SELECT * FROM t')
        for text in (GROUPS, 'SELECT count(DISTINCT tags) FROM t'):
            with self.assertRaisesRegex(SqlError, 'two objects in tags for different.*--restart'):
                resume(text)


if __name__ == '__main__':
    unittest.main()
