"""A query names the followed views that it cannot compute beside the others, so that only those go to the server."""

import unittest
from unittest import mock

from rainstorm.api import running
from rainstorm.api.script import declare_script
from rainstorm.graph.conflicting_views import surplus
from rainstorm.graph.followed_views import refused_paths, use_views
from rainstorm.graph.graph import Graph
from rainstorm.graph.nodes import Sink
from rainstorm.graph.query_files import QueryFile
from rainstorm.hosts.compiling import compile_queries
from rainstorm.sql.api import SqlError
from rainstorm.sql.script import limits

DB = 'postgres://db/shop'
TYPES = [['k', 'int64'], ['ts', 'timestamptz']]
FACTS = {'follow': True, 'connector': 'postgres', 'envelope': True, 'isSole': True, 'key': ['k'], 'types': TYPES}
PLAIN = "SELECT k FROM 'db/t'"
DEFINITIONS = {
    'plain': PLAIN,
    'PLAIN': "SELECT k FROM 'db/t' WHERE k > 1",
    'recent': f'{PLAIN} WHERE ts > now()',
    'tree': f'SELECT k FROM (WITH RECURSIVE up AS ({PLAIN} UNION SELECT k + 1 FROM up WHERE k < 3) FROM up)',
    'nested': f'SELECT k FROM (SELECT k FROM (SELECT k FROM ({PLAIN})))',
}


def definition(name):
    base = {'name': 'db/t', 'table': 't', 'path': f'{DB}/t'}
    view = {'path': f'{DB}/{name}', 'name': name, 'sql': DEFINITIONS[name], 'tables': [base], 'meanings': {}}
    return {**view, 'columns': [{'name': 'k', 'type': 'int64'}]}


def compiled(*names, more=''):
    """The answer for a script that copies these views."""
    copies = [f"COPY (FROM '{DB}/{name}') TO '{DB}/live_{number}';" for number, name in enumerate(names)]
    with mock.patch.object(running, 'declared', []) as declared:
        declare_script('\n'.join([*copies, more]), {}, {'follow': True}, '/jobs', QueryFile('/jobs/app.sql'))
    graph = Graph([node for node in declared if isinstance(node, Sink)], {})
    try:
        use_views(graph, [definition(name) for name in names])
    except SqlError as error:
        return {'error': str(error), 'refusedViews': refused_paths(graph, error)}
    sources = {graph.names[source]: FACTS for source in graph.sources}
    return compile_queries(graph, {'sources': sources, 'stored': {}}, b'')


class Conflicts(unittest.TestCase):
    def test_recursion_gives_way_to_the_current_time(self):
        self.assertEqual(list(compiled('tree', 'plain', 'recent')['refusedViews']), [f'{DB}/tree'])
        own = f"COPY (FROM '{DB}/u' WHERE ts > now()) TO '{DB}/own'"
        self.assertEqual(list(compiled('plain', 'tree', more=own)['refusedViews']), [f'{DB}/tree'])

    def test_a_view_that_needs_the_engine_keeps_it(self):
        own = f"COPY (SELECT k + 1 AS next FROM '{DB}/tree') TO '{DB}/own'"
        self.assertEqual(list(compiled('recent', 'tree', more=own)['refusedViews']), [f'{DB}/recent'])

    def test_no_view_is_blamed_for_the_users_own_query(self):
        answer = compiled('plain', 'tree', more=f"COPY (SELECT random() FROM '{DB}/u') TO '{DB}/own'")
        self.assertIn('random()', answer['error'])
        self.assertNotIn('refusedViews', answer)

    def test_a_view_is_reported_if_it_has_other_outputs_recomputed(self):
        self.assertEqual(list(compiled('plain', 'tree')['recomputedViews']), [f'{DB}/tree'])
        self.assertNotIn('recomputedViews', compiled('tree'))

    def test_the_largest_view_gives_way_at_a_limit_of_size(self):
        with mock.patch.object(limits, 'SELECTS_MAX', 6):
            self.assertEqual(list(compiled('nested', 'plain')['refusedViews']), [f'{DB}/nested'])

    def test_surplus_keeps_the_earlier_names(self):
        sizes = {'a': 2, 'b': 4, 'c': 1, 'd': 9, 'e': 1}
        self.assertEqual(surplus(list(sizes), lambda kept: sum(map(sizes.get, kept)) <= 4), ['b', 'd'])

    def test_a_table_is_not_taken_for_a_view_whose_name_differs_in_case(self):
        answer = compiled('PLAIN', more=f"COPY (SELECT ts FROM '{DB}/plain') TO '{DB}/own'")
        self.assertNotIn('error', answer)
