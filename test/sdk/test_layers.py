"""The modules form layers, and no modules import each other in a cycle."""

import ast
import unittest
from functools import cache
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from itertools import chain
from pathlib import Path

PACKAGE = Path(__file__).resolve().parent.parent.parent / 'operators/rainstorm'
# The subpackages and the modules of the top folder. Each imports only those before it, and `upgrade`,
# which has a reader for every layer that stores data.
LAYERS = """
    startup _bytecode _callables _classes _code_cache _encoding_table _codecs _encoding
    _decimals _errors _waiting _function_code _log _pieces _syntax _failed_records
    _dataclass _exit _patterns _sha256 _standard_modules _system _traits_table _traits _file_urls
    _batch _call_frames _hidden_field _inlined _json_lines _json_values _markers _pickled _rows _packed _unfinished
    _warning_table _warnings
    _changes formats _quotes _engine _layout _requoting _table _files _results _time sql
    state _steps _loop _report variables _memory
    connectors graph agg runtime upgrade hosts _connection _plugin_process spark api __init__
""".split()
SQL_LAYERS = """
    __init__ duckdb script meaning plan_inputs plan_exchanges plan
    read uses translate compile infer declaring edit run parts api
""".split()


def imports_of(node, package, with_types):
    """The modules of the package that a module imports, including those inside functions."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr):
            continue
        if isinstance(child, ast.ImportFrom) and child.level:
            module = resolve_name('.' * child.level + (child.module or ''), package)
            for name in (f'{module}.{alias.name}' for alias in child.names):
                path = PACKAGE.parent.joinpath(*name.split('.'))
                yield name if path.is_dir() or path.with_suffix('.py').exists() else module
        elif with_types or not (isinstance(child, ast.If) and ast.unparse(child.test) == 'TYPE_CHECKING'):
            yield from imports_of(child, package, with_types)


@cache
def import_graph(patterns=('**/*.py',), with_types=False):
    graph = {}
    for path in chain.from_iterable(map(PACKAGE.glob, patterns)):
        parts = path.relative_to(PACKAGE.parent).with_suffix('').parts
        name = '.'.join(parts).removesuffix('.__init__')
        found = set(imports_of(ast.parse(path.read_text('utf-8')), '.'.join(parts[:-1]), with_types))
        graph[name] = found - {name}
    return graph


def part_of(package, name):
    return [*name.removeprefix(package).split('.'), '__init__'][1]


class Layers(unittest.TestCase):
    def test_there_is_no_import_cycle(self):
        self.assertGreater(len(list(TopologicalSorter(import_graph()).static_order())), 50)

    def test_the_hosts_form_no_cycle_of_type_imports_either(self):
        hosts = import_graph(('hosts/**/*.py', '_connection.py'), with_types=True)
        self.assertIn('rainstorm.hosts.worker', list(TopologicalSorter(hosts).static_order()))

    def assert_layered(self, package, layers):
        def is_inside(name):
            return f'{name}.'.startswith(f'{package}.')

        def layer(name):
            return layers.index(part_of(package, name))

        graph = {name: found for name, found in import_graph().items() if is_inside(name)}
        self.assertEqual({part_of(package, name) for name in graph}, set(layers))
        edges = [(a, b) for a, found in graph.items() for b in found if is_inside(b)]
        self.assertGreater(len(edges), 50)
        upward = [(a, b) for a, b in edges if layer(a) < layer(b)]
        self.assertEqual([(a, b) for a, b in upward if not b.startswith('rainstorm.upgrade')], [])

    def test_a_module_imports_no_higher_layer(self):
        self.assert_layered('rainstorm', LAYERS)

    def test_a_module_of_the_sql_package_imports_no_higher_layer(self):
        self.assert_layered('rainstorm.sql', SQL_LAYERS)


if __name__ == '__main__':
    unittest.main()
