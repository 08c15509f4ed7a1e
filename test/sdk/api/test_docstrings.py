"""Every public function has an example in its docstring, and the examples work."""

import doctest
import inspect
import re
import unittest

import rainstorm
from rainstorm import connectors
from rainstorm.connectors import testing


def public_functions():
    methods = [value for name, value in inspect.getmembers(rainstorm.Stream) if not name.startswith('_')]
    methods += map(vars(rainstorm.agg).get, rainstorm.agg.__all__)
    return [value for value in (*map(rainstorm.__dict__.get, rainstorm.__all__), *methods) if inspect.isfunction(value)]


class Docstrings(unittest.TestCase):
    def test_each_public_function_has_an_example_that_works(self):
        self.assertGreater(len(public_functions()), 20)
        for fn in public_functions():
            with self.subTest(fn.__name__):
                self.check_example(fn)

    def test_each_name_for_connectors_has_an_example_that_works(self):
        kit = [testing.SourceContract, testing.SinkContract]
        for value in (*map(vars(connectors).get, connectors.__all__), *kit):
            with self.subTest(value.__name__):
                self.check_example(value)

    def check_example(self, value):
        parser, said = doctest.DocTestParser(), []
        example = parser.get_doctest(value.__doc__, {'__name__': 'example'}, value.__name__, None, 0)
        failed, tried = doctest.DocTestRunner().run(example, out=said.append)
        self.assertEqual((failed, tried > 0), (0, True), ''.join(said))

    def test_each_parameter_and_return_value_is_described(self):
        methods = [value for name, value in vars(rainstorm.Job).items() if not name.startswith('_')]
        for fn in {*public_functions(), *methods, rainstorm.sql, rainstorm.submit} - {rainstorm.count}:
            with self.subTest(fn.__name__):
                signature, text = inspect.signature(fn), inspect.getdoc(fn)
                listed = ', '.join(re.findall(r'^    ([\w, ]+): ', text, re.M)).split(', ')
                self.assertEqual(set(signature.parameters) - {'self', 'options', *listed}, set())
                self.assertEqual('\nReturns:\n' in text, signature.return_annotation != 'None')


if __name__ == '__main__':
    unittest.main()
