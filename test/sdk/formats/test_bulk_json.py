"""Writing many JSON records in one call gives what one call for each gives."""

import random
import unittest

from rainstorm._results import lines_of
from rainstorm.formats.record import Record
from rainstorm.runtime.operator import copier_for


class Writing(unittest.TestCase):
    def test_alike_records_are_written_like_single_ones(self):
        choose = random.Random(1)
        columns = [[1, -7, 10**30], ['a', '%s', 'é{}'], ['"', '\\', '\n', '\x7f'], [0.1, 1e15, -0.0], [True, False]]
        columns += [[None, 1, True, 1.0, 'x'], [1.5, float('nan')], [1, [2]], ['ok', '\ud800'], [1e22]]
        for _ in range(100):
            fields = dict(zip(['n', '100%', 'a"b'], choose.choices(columns, k=3)))
            kind = choose.choice((dict, Record))
            records = [kind({name: choose.choice(values) for name, values in fields.items()}) for _ in range(70)]
            if choose.random() < 0.2:
                records[-1] = dict(reversed(records[-1].items()))
            singly = b''.join(lines_of([record], False, self.fail)[1] for record in records)
            self.assertEqual(lines_of(records, False, self.fail), (70, singly))


class Copying(unittest.TestCase):
    def test_a_copy_shares_nothing_mutable(self):
        for kind in dict, Record:
            for value in 1, [1], bytearray(b'1'):
                records = [kind(a=1), kind(a=value)]
                copy = copier_for(records)(records[1])
                self.assertEqual((type(copy), copy, copy is records[1]), (kind, records[1], False))
                self.assertEqual(copy['a'] is value, value == 1)


if __name__ == '__main__':
    unittest.main()
