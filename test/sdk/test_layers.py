"""The subpackages form layers, and no modules import each other in a cycle."""

import ast
import unittest
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

PACKAGE = Path(__file__).resolve().parent.parent.parent / 'operators/rainstorm'
# A subpackage imports only those before it.
LAYERS = ['formats', 'state', 'variables', 'graph', 'runtime', 'old_formats', 'hosts', 'spark', 'api']


def imports_of(node):
    """The relative imports that run, including those inside functions."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.ImportFrom) and child.level:
            yield '.' * child.level + (child.module or '')
        elif not (isinstance(child, ast.If) and ast.unparse(child.test) == 'TYPE_CHECKING'):
            yield from imports_of(child)


def import_graph():
    graph = {}
    for path in PACKAGE.rglob('*.py'):
        parts = path.relative_to(PACKAGE.parent).with_suffix('').parts
        name = '.'.join(parts).removesuffix('.__init__')
        found = {resolve_name(one, '.'.join(parts[:-1])) for one in imports_of(ast.parse(path.read_text('utf-8')))}
        graph[name] = found - {name}
    return graph


class Layers(unittest.TestCase):
    def test_there_is_no_import_cycle(self):
        self.assertGreater(len(list(TopologicalSorter(import_graph()).static_order())), 50)

    def test_a_subpackage_imports_only_lower_ones(self):
        def layer(name):
            top = [*name.split('.'), ''][1]
            return LAYERS.index(top) if top in LAYERS else None

        edges = [(a, b) for a, found in import_graph().items() for b in found if None not in (layer(a), layer(b))]
        self.assertGreater(len(edges), 50)
        self.assertEqual([(a, b) for a, b in edges if layer(a) < layer(b)], [])


if __name__ == '__main__':
    unittest.main()
