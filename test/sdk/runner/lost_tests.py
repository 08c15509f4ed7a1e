"""Finds tests and failures that unittest passes over in silence."""

import ast
import inspect
import threading
import unittest


def unreachable_tests(module):
    """The names of tests that are outside any TestCase, or that a later definition replaces."""
    body = ast.parse(inspect.getsource(module)).body
    classes = [node for node in body if isinstance(node, ast.ClassDef)]
    found = [value for value in vars(module).values() if isinstance(value, type)]
    cases = [value for value in found if issubclass(value, unittest.TestCase)]
    bases = {base.__name__ for case in cases for base in case.__mro__}
    lost = names_of_tests(body) + repeated([node.name for node in classes])
    for node in classes:
        names = names_of_tests(node.body)
        lost += repeated(names) if node.name in bases else names
    return lost


def names_of_tests(body):
    functions = [node for node in body if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))]
    return [node.name for node in functions if node.name.startswith('test_')]


def repeated(names):
    return sorted({name for name in names if names.count(name) > 1})


def collect_thread_failures():
    """A list that receives every assertion that ends a thread from now on."""
    failures = []
    report = threading.excepthook

    def collect(arguments):
        if isinstance(arguments.exc_value, AssertionError):
            failures.append(arguments.exc_value)
        report(arguments)

    threading.excepthook = collect
    return failures
