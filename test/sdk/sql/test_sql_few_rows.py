"""The routes for a few rows and a few results agree with the usual ones. SQL_SEEDS=FROM:UNTIL runs other seeds."""

import os
import random
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import CHANGES, CSV_OBJECTS, JSON_LINES, Table, View, compile_query
from rainstorm.sql.duckdb import kept_plans
from rainstorm.sql.read import few_results
from rainstorm.sql.run import few_rows, growth
from soak import scaled
from wanted_types import wanted_types

VALUES = {
    'int64': ['1', '-0', '"7"', '9223372036854775807', '9223372036854775808', '1.0', '"007"'],
    'string': ['"a"', '"A"', '"it\'s $1 é\u00a0\u2028"', r'"\u0000\n\"\\"', '1.50', '1e2', '{"a": [1.0]}', '"null"'],
    'double': ['0.0', '-0.0', '0.1', '1e308', 'NaN', '-Infinity', '"1.5"', '0.12345678901234567890'],
    'decimal(30,10)': ['1.5', '1.50', '12345678901234567890.0123456789', '"2"', '1e3'],
    'boolean': ['true', 'false', '"true"'],
    'date': ['"2024-02-29"', '"0001-01-01"', '"infinity"'],
    'timestamp': ['"2024-01-01T00:00:00"', '"2024-01-01 00:00:00"', '"2024-01-01T00:00:00.000001"'],
    'json': ['{"a": 1, "a": 2}', '[1,]', '"x"', '0.12345678901234567890'],
    'list<int64>': ['[]', '[1, null]', '[1.5]'],
    'struct<a:int64>': ['{"a": 1}', '{}', '{"a": 1, "a": 2}'],
}
ODD_VALUES = ['null', '""', '"NA"', 'true', '[]', r'"\ud800"', '"\0"']
ODD_LINES = [
    *('', ' \r', 'null', '[]', '7', '{}', '{"id": 1', '{"id": 1}, {"id": 2}', '{"id": 1, "id": 2}', '\v{"id": 1}'),
    *('{"ID": 1, "n": 1,}', '{"op": "t"}', '{"op": "x"}', '{"op": "u", "before": 1, "after": {"id": 1}}'),
    *('{"op": "u", "after": {"id": 1, "id": 2}}', '{"op": "u", "after": {"id": 1, "n": 2}, "unchanged": ["v"]}'),
]
QUERIES = [
    'SELECT v, count(*) AS c, sum(n) AS total FROM t GROUP BY 1',
    'FROM t',
    'FROM t WHERE n > 2',
    'SELECT id, v, (n * 30)::TINYINT AS small FROM t',
    'SELECT count(v) AS c, max(n) AS most FROM t',
    'SELECT a.id, b.v, (a.n * 30)::TINYINT AS small FROM t a JOIN t b ON a.n = b.id',
    'SELECT DISTINCT ON (n) n, id, v FROM t',
]
SEEDS = range(*map(int, os.environ.get('SQL_SEEDS', scaled(f'0:{len(VALUES)}', '0:16')).split(':')))
BATCHES = range(scaled(6, 12))
NUMBERS = {'t': Table({'id': 'int64', 'n': 'int64'}, followed=True)}


def outcomes(plan, batches, layout, form, is_few):
    """What became of each batch, with the results after it."""
    found = []
    with (
        mock.patch.object(few_rows, 'BATCHES_BEFORE_PLANNING', 0 if is_few else len(batches)),
        mock.patch.object(few_results, 'ROWS_MAX', 1000 * is_few),
        closing(View(plan, slack=8)) as view,
    ):
        for batch in batches:
            absorbed = view.absorb('t', batch, layout)
            view.flush()
            results = [(one.kind, one.count, one.data) for one in view.results(form)]
            view.checkpoint()
            found.append((batch, absorbed.rejected, absorbed.is_truncating, results, view._state.progress.to_json()))
    return found


def random_line(rng, kind, is_change):
    def row():
        value = rng.choice(ODD_VALUES if rng.random() < 0.05 else VALUES[kind])
        return f'{{"id": {rng.randrange(4)}, "n": {rng.randrange(6)}, "v": {value}}}'

    if rng.random() < 0.08:
        return rng.choice(ODD_LINES)
    return f'{{"op": "{rng.choice("cuud")}", "before": {row()}, "after": {row()}}}' if is_change else row()


class FewRows(unittest.TestCase):
    def assert_agree(self, plan, batches, layout, form='changes'):
        for few, usual in zip(*(outcomes(plan, batches, layout, form, is_few) for is_few in (True, False))):
            self.assertEqual(few, usual)

    def test_random_batches(self):
        for seed in SEEDS:
            rng = random.Random(seed)
            sql, kind = QUERIES[seed % len(QUERIES)], list(VALUES)[seed % len(VALUES)]
            layout, key = rng.choice([JSON_LINES, CSV_OBJECTS, CHANGES, CHANGES]), rng.choice([(), ('id',)])
            table = Table({'id': 'int64', 'n': 'int64', 'v': kind}, True, key, layout is CHANGES or bool(key))
            plan = compile_query(sql, {'t': table})
            lines = ([random_line(rng, kind, layout is CHANGES) for _ in range(rng.randint(1, 3))] for _ in BATCHES)
            batches = ['\n'.join([*one, '']).encode() for one in lines]
            with self.subTest(seed=seed, sql=sql, table=table):
                self.assert_agree(plan, batches, layout, rng.choice(['changes', 'upserts' if plan.key else 'changes']))

    def test_each_odd_line(self):
        plan = compile_query('FROM t', {'t': Table(dict.fromkeys(('id', 'n', 'v'), 'int64'), True, ('id',), True)})
        for layout, usual in ((JSON_LINES, '{"id": 1, "v": 1}'), (CHANGES, '{"op": "c", "after": {"id": 1, "v": 1}}')):
            self.assert_agree(plan, [f'{line}\n'.encode() for odd in ODD_LINES for line in (usual, odd)], layout)

    def test_a_row_that_the_query_drops_is_still_checked(self):
        for rest in ('WHERE id > 5', 'WHERE id > 5 AND id < 3', 'WHERE false', 'LIMIT 1', 'LIMIT 0'):
            with self.subTest(rest):
                plan = compile_query(f'FROM t {rest}', NUMBERS)
                self.assert_agree(plan, [b'{"id": 9}\n{"id": 1, "n": "x"}\n'], JSON_LINES)

    def test_changes_are_checked_only_for_expressions_that_can_fail(self):
        tables = {'t': Table({'id': 'int64', 'n': 'int64', 'v': 'string'}, True, ('id',), True)}
        for condition, checks, rejected in (('n < -4', 0, 0), ('v = 4', 1, 1), ('n::TINYINT < 4', 1, 1)):
            script = f"COPY (FROM t WHERE {condition}) TO 'a.jsonl'; COPY (FROM t) TO 'b.jsonl'"
            plan = compile_query(script, tables)
            with self.subTest(condition), closing(View(plan)) as view:
                absorbed = view.absorb('t', b'{"id": 1, "n": 999, "v": "x"}\n', JSON_LINES)
                view.flush()
                self.assertEqual((len(plan.inputs[0].checks), len(absorbed.rejected)), (checks, rejected))

    def test_a_new_field_is_found(self):
        plan = compile_query('FROM t', {'t': Table({'id': 'int64'}, followed=True, is_open=True)})
        with closing(View(plan)) as view:
            for _ in range(few_rows.BATCHES_BEFORE_PLANNING + 1):
                self.assertEqual(wanted_types(view, b'{"id": 1}\n', JSON_LINES), {})
            self.assertEqual(wanted_types(view, b'{"id": 1, "more": 2}\n', JSON_LINES), {'more': 'int64'})

    @mock.patch.object(growth, 'GROWTH_MAX', 1 << 30)
    @mock.patch.object(kept_plans, 'LIGHT_SECONDS_MAX', 60)
    def test_a_steady_change_runs_only_prepared_statements(self):
        with closing(View(compile_query('SELECT id, sum(n) FROM t GROUP BY 1', NUMBERS), memory_limit=1 << 30)) as view:
            library = view._database._library
            # The limit on growth rises with each flush, but only by a little.
            view.absorb('t', b''.join(b'{"id": %d, "n": 1}\n' % key for key in range(2, 970)), JSON_LINES)
            for number in range(8):
                with (
                    mock.patch.object(library, 'duckdb_query', wraps=library.duckdb_query) as parse,
                    mock.patch.object(library, 'duckdb_execute_prepared', wraps=library.duckdb_execute_prepared) as run,
                ):
                    view.absorb('t', b'{"id": 1, "n": %d}\n' % number, JSON_LINES)
                    view.flush()
                    list(view.results('changes'))
                    view.checkpoint()
            self.assertEqual(parse.call_args_list, [])
            # Absorbing takes one. The flush, the results and the changelog each set their bounds first.
            self.assertEqual(run.call_count, 1 + 3 * 2)


if __name__ == '__main__':
    unittest.main()
