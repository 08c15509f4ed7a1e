"""The package's own `dataclass` and lazy patterns behave like those of the standard library."""

from __future__ import annotations

import copy
import dataclasses
import importlib
import inspect
import pickle
import re
import unittest
from pathlib import Path
from typing import ClassVar, NamedTuple

from rainstorm import _dataclass
from rainstorm._patterns import lazy_pattern

PACKAGE = Path(_dataclass.__file__).parent
EXPRESSIONS = """
    Order(1)
    Order(1, 'paid', [2], note='x')
    Order()
    Order(1, unknown=2)
    Order(1, seen={})
    Order(1).items is Order(1).items
    Order.status, Order.note, Order.limit, hasattr(Order, 'items')
    list(vars(Order(1)))
    Order(1) == Order(1), Order(1) == Order(2), Order(1, note='x') == Order(1), Order(1) == 1
    Key(1) == Key(1), Key(1) == Key(2), Key(1) == Alias(1), Empty() == Empty()
    len({Key(1), Key(1), Key(2)})
    len({Pair(1), Pair(1), Pair(1, 3)})
    Alias(1), Pair(1)
    setattr(Key(1), 'name', 2)
    delattr(Key(1), 'name')
    module.replace(Order(1, items=[2]), id=5)
    module.replace(Alias(1), name=2)
    module.replace(Key(1), unknown=2)
    module.asdict(Order(Key(1), (Pair(1), Point(Key(2), 3)), [{'a': Key({4})}, None, b'x']))
    [module.asdict(key)['name'] is key.name for key in (Key([]), Key({}), Key(set()))]
    dataclasses.replace(Order(1), id=2), dataclasses.asdict(Key(1)), dataclasses.asdict(Pair(1))
    copy.deepcopy(Order(Key(1)))
""".strip().splitlines()


class Point(NamedTuple):
    x: object
    y: object


def classes_of(module, options):
    @module.dataclass(**options)
    class Order:
        limit: ClassVar[int] = 3
        id: int
        status: str = 'new'
        items: list = module.field(default_factory=list)
        note: str = module.field(default='', compare=False)
        seen: dict = module.field(init=False, default_factory=dict)

        def __post_init__(self):
            self.seen['id'] = self.id

    @module.dataclass(**options)
    class Key:
        name: object

    @module.dataclass(**options)
    class Pair(Key):
        value: int = 2

    class Alias(Key):
        pass

    @module.dataclass
    class Empty:
        pass

    return {cls.__name__: cls for cls in (Order, Key, Pair, Alias, Empty, Point)}


def outcome(expression, module, options):
    scope = {**classes_of(module, options), 'module': module, 'copy': copy, 'dataclasses': dataclasses}
    try:
        return repr(eval(expression, scope))
    except TypeError:
        return TypeError
    except AttributeError:
        return AttributeError


def values_in_modules_with(text):
    for path in PACKAGE.rglob('*.py'):
        if text in path.read_text('utf-8'):
            name = '.'.join(path.relative_to(PACKAGE.parent).with_suffix('').parts)
            yield from vars(importlib.import_module(name)).values()


class Dataclasses(unittest.TestCase):
    def test_each_expression_has_the_same_outcome_with_the_standard_module(self):
        for options in ({}, {'frozen': True}, {'eq': False}):
            for expression in EXPRESSIONS:
                with self.subTest(expression, **options):
                    expected = outcome(expression, dataclasses, options)
                    self.assertEqual(outcome(expression, _dataclass, options), expected)

    def test_every_class_has_a_valid_constructor_and_no_mutable_default(self):
        values = values_in_modules_with('@dataclass')
        classes = {value for value in values if isinstance(value, type) and hasattr(value, '_field_specs')}
        self.assertGreater(len(classes), 50)
        for cls in classes:
            for parameter in inspect.signature(_dataclass._compile_init(cls, False)).parameters.values():
                self.assertNotIsInstance(parameter.default, (list, dict, set), cls)


class LazyPatterns(unittest.TestCase):
    def test_a_pattern_and_its_copies_match_like_a_compiled_one(self):
        for source, text in (('a(b+)', 'xABb ab'), (b'a(b+)', b'xABb ab')):
            lazy = lazy_pattern(source, re.IGNORECASE)
            for pattern in (copy.copy(lazy), pickle.loads(pickle.dumps(lazy)), lazy, lazy):
                self.assertEqual(pattern.findall(text), re.findall(source, text, re.IGNORECASE))

    def test_every_pattern_compiles(self):
        kind = type(lazy_pattern(''))
        patterns = [value for value in values_in_modules_with('lazy_pattern(') if isinstance(value, kind)]
        self.assertGreater(len(patterns), 50)
        for pattern in patterns:
            self.assertIsInstance(pattern.match.__self__, re.Pattern)


if __name__ == '__main__':
    unittest.main()
