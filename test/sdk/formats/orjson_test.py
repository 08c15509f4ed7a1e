"""With orjson installed, values and lines are those of the standard library."""

import json
import random
import struct
import unittest
from collections import OrderedDict
from datetime import date
from unittest import mock
from uuid import UUID

import orjson

import rainstorm
from harness import Pipeline, form_of
from rainstorm._results import lines_of
from rainstorm.formats.fast_json import flat_lines
from rainstorm.formats.record import Record

CHARACTERS = 'ab ,:{}"\\\n\t\x00\x1f\x7fé\u2028😀'
TEXTS = [
    *('-0', '-0.0', '1E2', '1e999', '1e-400', 'NaN', '-Infinity', '"\\ud800"', '"\udc80"', '{"a": 1, "a": 2}'),
    *('null', '', ' ', ' 1 ', '1 2', '{"a":', '[1,]', '01', '"\t"', '\ufeff1', 'false', '0', '""'),
    *(str(sign * (2**bits + step)) for sign in (1, -1) for bits in (53, 63, 64, 70) for step in (-1, 0, 1)),
]


def random_text(dice):
    return ''.join(dice.choices(CHARACTERS, k=dice.randrange(6)))


def random_value(dice):
    usual = [dice.randrange(-99, 99), random_text(dice), dice.random() * 10 ** dice.randint(-3, 14), None, True, -0.0]
    if dice.random() < 0.93:
        return dice.choice(usual)
    edges = [1e-4, 9.999e-5, 1e16, 9999999999999998.0, float('nan'), float('inf'), 2**64, -(2**63) - 1, '\udc80']
    others = [struct.unpack('d', dice.randbytes(8))[0], [1], {}, {'a': 1}, (1,), date(2026, 1, 1), UUID(int=1)]
    return dice.choice(edges + others)


def parsed(lines, many_records):
    """Each line is a piece of its own, because one long number sends a whole piece to the standard library."""
    stream, failures = rainstorm.jsonl(), []
    with mock.patch('rainstorm.runtime.runner.MANY_RECORDS', many_records):
        pipeline = Pipeline(stream, lambda failure: failures.append((str(failure.error), failure.record)))
        values = [pipeline.take(form_of(stream).reader('test').take(f'{line}\n', False)) for line in lines]
    return repr(values), failures


class Reading(unittest.TestCase):
    def test_values_and_errors_are_the_same(self):
        dice = random.Random(1)
        lines = TEXTS + [json.dumps([random_value(dice)], default=str) for _ in range(1500)]
        lines += [f'{dice.randrange(10**17)}.{dice.randrange(10**17)}e{dice.randint(-330, 290)}' for _ in range(500)]
        with mock.patch.object(orjson, 'loads', wraps=orjson.loads) as loads:
            self.assertEqual(parsed(lines, 0), parsed(lines, 1 << 30))
        self.assertGreater(loads.call_count, 1500)


class Writing(unittest.TestCase):
    def test_lines_are_the_same(self):
        dice, written = random.Random(2), 0
        for _ in range(3000):
            kind = dice.choice([dict] * 8 + [Record, OrderedDict])
            names = [random_text(dice) if dice.random() < 0.97 else 1 for _ in range(dice.randrange(5))]
            records = [kind((name, random_value(dice)) for name in names) for _ in range(dice.randint(1, 3))]
            if (lines := flat_lines(records)) is not None:
                written += 1
                self.assertEqual((len(records), lines), lines_of(records, False, self.fail))
        self.assertGreater(written, 1000)

    def test_the_attributes_of_an_object_are_checked_too(self):
        class Reading:
            def __init__(self, value):
                self.value = value

        self.assertIsNone(flat_lines([vars(Reading(float('nan')))]))


if __name__ == '__main__':
    unittest.main()
