"""The query, and not the position of a row, decides whether scalars beside objects are text or JSON."""

import ast
import random
import unittest
from unittest import mock

from test_query_positions import JOBS
from test_query_sample import Rebuilding, rebuilt

from edited_job import EditedJob
from query_task import Task
from rainstorm.formats.data_types import parse_type
from rainstorm.runtime.query.result_form import TYPED, ResultReaders
from rainstorm.sql.api import JSON_LINES, Table, TableUses, View, compile_query
from rainstorm.sql.infer import check
from rainstorm.sql.infer.choose import accepts
from rainstorm.sql.run import batch
from rainstorm.sql.run.few_rows import BATCHES_BEFORE_PLANNING
from soak import scaled

# How a value is wrapped in the column, by the expression that reads it.
WRAPPERS = {
    'v': lambda value: value,
    'v.x': lambda value: {'x': value},
    'v[1]': lambda value: [value],
    'v[1].x': lambda value: [{'x': value}],
}
AS_TEXT = {'as_text', 'may_need_text'}
OBJECT = {'k': 1}


class Bounded(Rebuilding):
    is_followed = False


def table_of(*values, wrapper='v'):
    return [{'g': number, 'v': WRAPPERS[wrapper](value)} for number, value in enumerate(values)]


def column(task, failed=0):
    """The values of `r` in the order of `g`."""
    assert task.failed == failed
    return [ast.literal_eval(row)['r'] for row, _ in task.results]


class MixedValues(unittest.TestCase):
    def setUp(self):
        patch = mock.patch.object(check, 'note')
        self.note = patch.start()
        self.addCleanup(patch.stop)

    def test_a_copy_keeps_the_object_and_like_finds_the_string_in_any_order(self):
        for seed in range(scaled(len(WRAPPERS), 8)):
            dice = random.Random(seed)
            wrapper = list(WRAPPERS)[(seed + 1) % len(WRAPPERS)]
            values = ['ann', dice.choice([OBJECT, [2]]), dice.choice([7, True, '[1]', '{"k":1}', '2026-03-01'])]
            moved = dice.sample(table_of(*values, wrapper=wrapper), len(values))
            for expression, expected in ((wrapper, values), (f"{wrapper}::VARCHAR LIKE 'a%'", [True, False, False])):
                for batches in ([moved], [[row] for row in moved]):
                    with self.subTest(expression, batches=batches):
                        task = rebuilt(f'SELECT g, {expression} AS r FROM t', *batches, job=Bounded)
                        self.assertEqual(column(task), expected)

    def test_a_job_that_cannot_rebuild_compares_text_wherever_the_object_is(self):
        for wrapper in ('v', 'v.x'):
            table = table_of(None, 'ann', OBJECT, wrapper=wrapper)
            for sampled in (1, 2, 3):
                task = Task(f"SELECT g, {wrapper} LIKE 'a%' AS r FROM t", table[:sampled]).send(table)
                self.assertEqual(column(task), [None, True, False], (wrapper, sampled))

    def test_more_retyped_columns_need_no_more_compilations(self):
        def compilations(copies, job, select):
            pairs = [(7, OBJECT), ('ann', OBJECT), (7, 'ann')] * copies
            names = [f'v{number}' for number in range(len(pairs))]
            first, second = (dict(zip(names, values)) for values in zip(*pairs))
            with mock.patch.object(accepts, 'verdict_on', wraps=accepts.verdict_on) as compiling:
                task = rebuilt(f'SELECT {select or ", ".join(names)} FROM t', [first], [second], job=job)
            self.assertIn(second, [ast.literal_eval(row) for row, _ in task.results])
            return compiling.call_count

        for job, select in ((Bounded, '*'), (Rebuilding, '')):
            self.assertEqual(compilations(3, job, select), compilations(2, job, select))

    def test_columns_that_can_interact_are_not_tried_together(self):
        for query, expected in {
            'FROM t WHERE b > 1 ORDER BY b': True,
            'SELECT a, b + 1 FROM t': True,
            'FROM t WHERE a = b': False,
            'SELECT coalesce(x, b) FROM (SELECT a AS x, b FROM t)': False,
            'FROM t WHERE #1 = #2': False,
            'SELECT b AS a FROM t': False,
            'SELECT a FROM t UNION ALL SELECT b FROM t': False,
            'SELECT [*COLUMNS(*)] FROM t': False,
            'FROM t UNPIVOT (v FOR k IN (a, b))': False,
            'FROM t NATURAL JOIN u': False,
        }.items():
            self.assertEqual(TableUses([query], 't').of(('int64',), ('a',)).is_only_selected, expected, query)

    def test_an_edit_that_needs_text_in_place_of_json_is_refused(self):
        query = "COPY (SELECT g, v FROM 'in' WHERE {}) TO 'out';"
        job = EditedJob(query.format('true'), sample=b'{"g":0,"v":"ann"}\n{"g":1,"v":{"k":1}}\n')
        with self.assertRaisesRegex(AssertionError, 'reads v as JSON'):  # EditedJob asserts that a query compiles
            job.edit(query.format("v LIKE 'a%'"))
        job.edit(query.format("(v->>'$') LIKE 'a%'"))
        job.send(table_of('ann', OBJECT))
        self.assertEqual(job.end()['out'], [{'g': 0, 'v': 'ann'}])

    def test_changes_and_later_queries_follow_the_rule(self):
        table = table_of('ann', OBJECT, wrapper='v.x')
        for name, job in JOBS.items():
            compared = rebuilt("SELECT g, v.x = 'ann' AS r FROM t", table, job=job)
            self.assertEqual(column(compared), [True, False], name)
            copied = rebuilt('SELECT g, v.x AS r FROM t', table[:1], table[1:], job=job)
            self.assertEqual(column(copied), ['ann', OBJECT], name)

    def test_a_query_without_state_continues_with_json_although_it_cannot_rebuild(self):
        values = [*['[1]'] * (BATCHES_BEFORE_PLANNING + 2), 'ann', [1], '2']
        for wrapper in WRAPPERS:
            table = table_of(*values, wrapper=wrapper)
            task = Task(f'SELECT g + 100 AS g, {wrapper} AS r FROM t', table[:1])
            for row in table[:-1]:
                task.send([row])
            self.assertEqual(column(task.restart().send(table[-1:])), values)

    def test_results_that_are_not_yet_flushed_stay_strings(self):
        views = []
        for kind in ('string', 'json'):
            table = Table({'v': kind, 'o': f'struct<x:list<{kind}>>'}, followed=True)
            plan = compile_query('FROM t', {'t': table})
            views.append(View(plan))
            self.addCleanup(views[-1].close)
        text, as_json = views
        rows = b'{"v":"12","o":{"x":["[1]",null]}}\n{"v":"ann","o":null}\n'
        text.absorb('t', rows, JSON_LINES)
        self.assertTrue(text.can_become(plan))
        as_json.take_over(text)
        as_json.flush()
        self.assertEqual(b''.join(bytes(lines.data) for lines in as_json.results('rows')), rows)

    def test_the_text_column_of_a_typed_output_takes_an_object_as_text(self):
        first, second = table_of('ann', OBJECT)
        with mock.patch.object(ResultReaders, 'formats', return_value=[TYPED]):
            task = rebuilt('SELECT g, v AS r FROM t', [first], [second])
        self.assertEqual(column(task), ['ann', '{"k":1}'])
        self.assertIn('is read as text', self.note.call_args.args[1])

    def test_strings_that_hold_json_are_read_once_and_can_still_be_parsed_after_an_object(self):
        first, second, third = table_of('{"k":2}', '{"k":3}', OBJECT, wrapper='v.x')
        task = rebuilt("SELECT g, v.x->>'k' AS r FROM t", [first])
        with mock.patch.object(batch.Batch, '_stage_leniently', side_effect=AssertionError):
            task.send([second])
        self.assertEqual(column(task.send([third])), ['2', '3', '1'])
        self.assertEqual(column(rebuilt(task.query, [third, first, second])), ['2', '3', '1'])

    def test_a_map_keeps_the_json_values_that_the_query_unquotes(self):
        table = table_of(*({f'k{n}': [1] if n % 2 else 'a', 'env': 'prod'} for n in range(210)))
        self.assertEqual(column(rebuilt("SELECT DISTINCT v['env']->>'$' AS r FROM t", table)), ['prod'])


class Uses(unittest.TestCase):
    ANSWERS = 'as_text may_need_text as_json expects_json as_list members_as_text trips_over_quotes'.split()

    def check(self, expected, *queries, kind='json'):
        for query in queries:
            uses = TableUses([query], 't').of(parse_type(kind), ('v',))
            found = {name for name in self.ANSWERS if getattr(uses, name)}
            self.assertEqual(found, expected, query)

    def test_copying_and_grouping_accept_either_type(self):
        self.check(
            set(),
            "SELECT *, upper(w) FROM t WHERE v IS NOT NULL AND w = 'x' ORDER BY w",
            'SELECT v, count(DISTINCT v), to_json(v), sum(n) OVER (PARTITION BY v) FROM t GROUP BY v',
            'SELECT try_cast(v AS INT), v = 5, v > -1.5, CASE WHEN n > 1 THEN v END FROM t',
            "SELECT v, window_end::VARCHAR FROM hop(timed(t, ts), ts, '1m', '2m')",
            "SELECT v, window_end::VARCHAR FROM session(timed(t, ts), ts, '1m', key := v)",
            "COPY (SELECT v FROM t) TO 'a.jsonl'; COPY (SELECT upper(w) FROM t) TO 'b.jsonl'",
        )
        self.check(set(), 'SELECT len(v), v[1], unnest(v) FROM t', kind='list<json>')

    def test_any_other_function_needs_text_under_any_name(self):
        self.check(
            AS_TEXT,
            "FROM t WHERE v IN ('a', 'b')",
            'SELECT rank() OVER (ORDER BY v) FROM t',
            'SELECT v.upper() FROM t',
            'SELECT v::TEXT FROM t',
            "SELECT coalesce(v, 'none') FROM t",
            'FROM t JOIN u USING (v)',
            'FROM u WHERE name IN (SELECT v FROM t)',
            'SELECT v FROM t UNION ALL SELECT name FROM u',
            'CREATE VIEW w AS SELECT * RENAME (v AS x) FROM t; SELECT md5(max(x)) FROM w',
        )
        self.check(AS_TEXT, "FROM t, unnest(v) u(tag) WHERE tag LIKE 'a%'", kind='list<json>')
        self.check(AS_TEXT, "FROM t WHERE v['key'] = 'a'", kind='map<string,json>')

    def test_stars_namesakes_and_tolerant_patterns_leave_the_type_alone(self):
        self.check(
            {'may_need_text'},
            'FROM t UNION ALL FROM u',
            'SELECT v, n FROM t UNION ALL BY NAME SELECT v FROM u',
            'FROM t ORDER BY 1',
            'SELECT t.v, upper(u.v), upper(t.other.v) FROM t JOIN u USING (id)',
            "FROM t v WHERE v.kind = 'order'",
            "SELECT coalesce(v, '{}') FROM t WHERE v::VARCHAR LIKE '%a%'",
            """FROM t WHERE v = '"a"' OR contains(v, '"a"')""",
        )

    def test_a_query_that_is_right_for_json_is_not_refused(self):
        for query in (
            "SELECT v->>'text' AS v FROM t ORDER BY v LIMIT 1",
            "FROM t WHERE kind = 'order' AND v.ok",
            "SELECT v->>'name', v::VARCHAR FROM t",
            'SELECT v.name, count(*) FROM t GROUP BY 1 ORDER BY 1',
            "SELECT v[-1] FROM t WHERE json_type(v) = 'ARRAY'",
        ):
            uses = TableUses([query], 't').of(('json',), ('v',))
            self.assertFalse(uses.only_as_text or uses.as_list or uses.members_as_text or uses.trips_over_quotes, query)

    def test_text_is_kept_if_json_could_change_other_rows(self):
        for query, expected in (
            ('FROM t UNION ALL FROM u', True),
            ("""SELECT replace(v, '"', '') FROM t""", True),
            ('FROM t WHERE json_valid(v)', True),
            ("FROM t WHERE v ILIKE '%ne%'", True),
            ('FROM t NATURAL JOIN u', True),
            ('FROM t ORDER BY ALL LIMIT 1', True),
            ('FROM t ORDER BY 1', False),
        ):
            uses = TableUses([query], 't').of(('string',), ('v',))
            self.assertEqual(uses.is_united or uses.relies_on_spelling, expected, query)

    def test_parsing_needs_json(self):
        self.check({'as_json'}, "SELECT upper(v->>'k'), v->'k', v.k, v.n::INT FROM t")
        self.check({'as_json', 'expects_json'}, 'SELECT json_type(v) FROM t', 'SELECT v[0] FROM t')


if __name__ == '__main__':
    unittest.main()
