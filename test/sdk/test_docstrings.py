"""Every public function has an example in its docstring, and the examples work."""

import doctest
import inspect
import unittest

import rainstorm


def public_functions():
    methods = [value for name, value in inspect.getmembers(rainstorm.Stream) if not name.startswith('_')]
    methods += map(vars(rainstorm.agg).get, rainstorm.agg.__all__)
    return [value for value in (*map(rainstorm.__dict__.get, rainstorm.__all__), *methods) if inspect.isfunction(value)]


class Docstrings(unittest.TestCase):
    def test_each_public_function_has_an_example_that_works(self):
        self.assertGreater(len(public_functions()), 20)
        for fn in public_functions():
            with self.subTest(fn.__name__):
                example = doctest.DocTestParser().get_doctest(fn.__doc__, {'__name__': 'example'}, fn.__name__, None, 0)
                said = []
                failed, tried = doctest.DocTestRunner().run(example, out=said.append)
                self.assertEqual((failed, tried > 0), (0, True), ''.join(said))


if __name__ == '__main__':
    unittest.main()
