"""The statements for the first flush agree with those of the plan."""

import json
import random
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import CHANGES, Table, View, compile_query
from rainstorm.sql.run import first_rows, view
from soak import scaled

COLUMNS = {'a': 'int64', 'b': 'string', 'v': 'double'}
KEYED = Table({'a': 'int64', 'v': 'int64'}, followed=True, changing=True, key=('a',))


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


def first_flush(plan, **tables):
    """Its rows, and the text of its statements."""
    queries = []

    def recorded(*arguments):
        queries.append(first_rows.first_query(*arguments))
        return queries[-1]

    with closing(View(plan)) as running, mock.patch.object(view, 'first_query', recorded):
        for table, rows in tables.items():
            changes = [json.dumps({'op': 'r', 'after': row}) + '\n' for row in rows]
            running.absorb(table, ''.join(changes).encode(), CHANGES)
        running.flush()
        data = b''.join(lines.data for lines in running.results('changes'))
    return [json.loads(line)['after'] for line in data.splitlines()], ' '.join(queries)


class FirstRowsTest(unittest.TestCase):
    def test_both_statements_give_the_same_results(self):
        tables = {
            't': Table(COLUMNS, followed=True, changing=True, key=('b', 'a'), has_null_keys=True),
            'u': Table(COLUMNS, followed=True, changing=True, key=('a',)),
        }
        plan = compile_query('SELECT t.*, u.v AS other FROM t FULL JOIN u ON t.a = u.a', tables)
        repeated = [{'a': 1}, {'a': 1}]
        self.assertEqual(first_flush(plan, t=repeated, u=repeated)[1].count('AS repeated'), 2)
        for seed in range(scaled(2, 6)):
            with mock.patch.object(view, 'first_query', lambda database, plan, stores, n: plan.statements[n].query):
                expected = results(plan, seed)
            self.assertEqual(results(plan, seed), expected, seed)

    def test_keys_are_searched_unless_they_are_dense_and_distinct(self):
        plan = compile_query('FROM t', {'t': KEYED})
        lowest, highest = -(2**63), 2**63 - 1
        for keys, is_searched in (
            ([3, -1, 2], False),
            ([lowest, lowest + 1], False),
            ([highest], False),
            ([1, 3, 1], True),
            ([lowest, highest], True),
        ):
            rows, queries = first_flush(plan, t=[{'a': key, 'v': n} for n, key in enumerate(keys)])
            self.assertCountEqual(rows, {key: {'a': key, 'v': n} for n, key in enumerate(keys)}.values())
            self.assertEqual('AS repeated' in queries, is_searched, keys)

    def test_a_join_nets_its_pairs_only_if_a_side_has_retractions(self):
        plan = compile_query('SELECT (t.v + u.v)::TINYINT AS v FROM t JOIN u USING (a)', {'t': KEYED, 'u': KEYED})
        tables = {'t': [{'a': 1, 'v': 2}], 'u': [{'a': 1, 'v': 3}]}
        rows, queries = first_flush(plan, **tables)
        self.assertEqual((rows, 'HAVING' in queries), ([{'v': 5}], False))
        # One side gets a row that cancels out, and that would fail the cast.
        side = plan.statements[-2]
        side.query += ' UNION ALL SELECT hash(1::BIGINT), 1, 1000, unnest([1, -1])'
        self.assertEqual(first_flush(plan, **tables)[0], rows)


if __name__ == '__main__':
    unittest.main()
