"""NumPy values as results and keys. Where NumPy is not installed, a stand-in with the same behaviour is used."""

import sys
import unittest
from datetime import date, timedelta
from importlib import import_module
from importlib.util import find_spec
from types import SimpleNamespace

from formats.test_values import written
from rainstorm.state.key_text import text_of_key
from rainstorm.state.nan_keys import NAN, canonical


class Scalar:
    """Like NumPy's scalars, it derives from none of Python's numbers."""

    ndim = 0

    def __init__(self, kind, value, text='', unit=''):
        self.dtype = SimpleNamespace(kind=kind, unit=unit)
        self.value = value
        self.text = text

    def tolist(self):
        return self.value

    item = tolist

    def __eq__(self, other):
        return self.value == getattr(other, 'value', other)

    def __hash__(self):
        return hash(self.value)

    def __str__(self):
        return self.text


class Array:
    ndim = 1

    def __init__(self, items):
        self.items = items
        self.dtype = items[0].dtype

    def __iter__(self):
        return iter(self.items)

    def tolist(self):
        return [item.tolist() for item in self.items]


STAND_IN = SimpleNamespace(
    generic=Scalar,
    ndarray=Array,
    array=Array,
    int64=lambda value: Scalar('i', value),
    uint64=lambda value: Scalar('u', value),
    float32=lambda value: Scalar('f', float(value)),
    bool_=lambda value: Scalar('b', value),
    # Python has no type for nanoseconds, so NumPy converts them to integers.
    datetime64=lambda text, unit: Scalar('M', date.fromisoformat(text) if unit == 'D' else 0, text),
    timedelta64=lambda count, unit: Scalar('m', timedelta(seconds=count) if unit == 's' else count, unit=unit),
    datetime_data=lambda dtype: (dtype.unit, 1),
)
numpy = import_module('numpy') if find_spec('numpy') else STAND_IN
INSTANT = '2026-01-02T03:04:05.000000006'

FORMS = [
    (numpy.int64(-7), '-7'),
    (numpy.uint64(2**64 - 1), '18446744073709551615'),
    (numpy.float32(1.5), '1.5'),
    (numpy.bool_(True), 'true'),
    (numpy.datetime64('2026-01-02', 'D'), '"2026-01-02"'),
    (numpy.datetime64(INSTANT, 'ns'), f'"{INSTANT}"'),
    (numpy.timedelta64(90, 's'), '90'),
    (numpy.timedelta64(1_500_000_001, 'ns'), '1.500000001'),
]


class NumPy(unittest.TestCase):
    def setUp(self):
        if numpy is STAND_IN:
            sys.modules['numpy'] = numpy
            self.addCleanup(sys.modules.pop, 'numpy')

    def test_scalars_and_arrays_have_their_documented_form(self):
        for value, form in FORMS:
            with self.subTest(form):
                lines = written({'one': value, 'all': numpy.array([value, value])})
                self.assertEqual(lines, ([f'{{"one": {form}, "all": [{form}, {form}]}}'], []))

    def test_scalars_are_dictionary_keys(self):
        for value, form in FORMS:
            with self.subTest(form):
                name = form.strip('"')
                self.assertEqual(written({value: 1}), ([f'{{"{name}": 1}}'], []))

    def test_nan_is_null(self):
        self.assertEqual(written({'mean': numpy.float32('nan')}), (['{"mean": null}'], []))

    def test_a_key_is_grouped_with_the_equal_python_value(self):
        self.assertIs(canonical(numpy.float32('nan')), NAN)
        self.assertEqual(text_of_key((numpy.int64(7), numpy.float32(1.5))), text_of_key((7, 1.5)))


if __name__ == '__main__':
    unittest.main()
