"""The statement for the first rows of a keyed table agrees with that of the plan."""

import json
import random
import unittest
from contextlib import closing
from unittest import mock

from halves import scaled
from rainstorm.sql.api import CHANGES, Table, View, compile_query
from rainstorm.sql.run import first_rows, view

COLUMNS = {'a': 'int64', 'b': 'string', 'v': 'double'}


def random_batch(rng):
    def row():
        return {'a': rng.randrange(4), 'b': rng.choice(['x', 'X', None]), 'v': rng.choice([0.0, -0.0, 1.5, None, 'x'])}

    changes = ({'op': rng.choices('rudt', [20, 9, 9, 1])[0], 'before': row(), 'after': row()} for _ in range(20))
    return ''.join(f'{json.dumps(one)}\n' for one in changes).encode()


def results(plan, seed):
    """Those of two flushes. The second retracts what the first has stored."""
    rng, found = random.Random(seed), []
    with closing(View(plan)) as running:
        for _ in range(2):
            for table in 'tut':
                running.absorb(table, random_batch(rng), CHANGES)
            running.flush()
            found.append(sorted(line for one in running.results('changes') for line in one.data.splitlines()))
    return found


class FirstRowsTest(unittest.TestCase):
    def test_both_statements_give_the_same_results(self):
        tables = {
            't': Table(COLUMNS, followed=True, changing=True, key=('b', 'a'), has_null_keys=True),
            'u': Table(COLUMNS, followed=True, changing=True, key=('a',)),
        }
        plan = compile_query('SELECT t.*, u.v AS other FROM t FULL JOIN u ON t.a = u.a', tables)
        self.assertEqual(len(list(first_rows.first_row_queries(plan))), 2)
        for seed in range(scaled(2, 6)):
            with mock.patch.object(view, 'first_row_queries', return_value=()):
                expected = results(plan, seed)
            self.assertEqual(results(plan, seed), expected, seed)


if __name__ == '__main__':
    unittest.main()
