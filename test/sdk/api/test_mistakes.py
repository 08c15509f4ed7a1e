"""A mistake that would do nothing, or something else than it says, is an error with its line and the remedy."""

import copy
import json
import os
import pickle
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import rainstorm
from rainstorm import agg
from rainstorm._errors import UnsupportedError
from rainstorm.graph.nodes import GraphError
from rainstorm.hosts.functions import batch_of

TRIPS = [
    {'line': 'U1', 'at': '2026-03-01T10:00:00Z', 'riders': 2},
    {'line': 'U2', 'at': '2026-03-01T10:09:00Z', 'riders': 3},
    {'line': 'U1', 'at': '2026-03-01T10:01:00Z', 'riders': 4},
]
COUNT = {'n': agg.count()}


def here(offset=0):
    return f'test_mistakes.py, line {sys._getframe(1).f_lineno + offset}: '


def run_script(body):
    """The exit code and stderr of a job under plain Python. `body` begins in line 3."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, 'job.py').write_text(f'import rainstorm\ntrips = rainstorm.lines()\n{body}\n')
        environment = {**os.environ, 'PYTHONPATH': str(Path(rainstorm.__file__).parent.parent)}
        command = [sys.executable, 'job.py']
        done = subprocess.run(command, cwd=folder, env=environment, input='1\n', text=True, capture_output=True)
    return done.returncode, done.stderr


async def lookup(*_):
    return False


def parts(*_):
    yield False


class StepsWithoutFunction(unittest.TestCase):
    def test_each_kind_is_refused_by_test_and_collect(self):
        line = here(2)
        for method in ('filter', 'transform', 'batch', 'aggregate', 'process', 'join'):
            getattr(trips := rainstorm.jsonl(), method)(*[rainstorm.jsonl('stops')][: method == 'join'])
            trips.unique('line')
            for run in (trips.test, trips.collect):
                with self.subTest(method), self.assertRaisesRegex(GraphError, f'^{line}{method}.. has no function'):
                    run()

    def test_a_run_names_the_join_rather_than_its_unused_table(self):
        code, said = run_script("trips.to('out')\ntrips.join(rainstorm.csv('stops.csv'), key='id')\nrainstorm.run()")
        self.assertEqual(code, 1)
        self.assertRegex(said, r'^job.py, line 4: join\(\) has no function.*@stream.join')

    def test_its_value_is_no_stream(self):
        with self.assertRaisesRegex(AttributeError, 'aggregate.. has no function'):
            rainstorm.jsonl().aggregate(key='line').to('out')

    def test_a_decorator_may_be_applied_later_and_twice(self):
        words = rainstorm.lines()
        step = words.transform()
        step(str.upper)
        step(str.strip)
        self.assertEqual(words.test(' a'), ['A'])


class UnfinishedResults(unittest.TestCase):
    def steps(self, call):
        """Ways to add a step whose function returns `call(...)`."""
        line = here(1)
        hidden = lambda record, state=0: call(record)  # noqa: E731
        window = {'time': 'at', 'every': '1min', 'late': '0s'}
        return line, {
            'filter': lambda s: s.filter(hidden),
            'transform': lambda s: s.transform(hidden),
            'key': lambda s: s.unique(hidden),
            'time': lambda s: s.timed(hidden),
            'where': lambda s: s.aggregate({'n': agg.count(where=hidden)}),
            'aggregate': lambda s: s.aggregate(hidden),
            'session': lambda s: s.aggregate(hidden, time='at', gap='1min'),
            'on_late': lambda s: s.aggregate(COUNT, **window, on_late=hidden),
            'join': lambda s: s.join(s.branch(), key='line')(hidden),
        }

    def check(self, add, message):
        trips = rainstorm.jsonl()
        add(trips)
        with self.assertRaisesRegex(UnsupportedError, message):
            trips.test(*TRIPS)

    def test_a_coroutine_ends_the_run(self):
        line, steps = self.steps(lookup)
        for name, add in steps.items():
            with self.subTest(name):
                self.check(add, f'^{line}.* returned the coroutine lookup.., which is never awaited; await it')

    def test_a_generator_ends_the_run_unless_it_may_be_a_record(self):
        line, steps = self.steps(parts)
        for name in steps.keys() - {'transform', 'join'}:
            with self.subTest(name):
                self.check(steps[name], f'^{line}.* returned the generator parts.., which is never run')

    def test_a_coroutine_is_found_in_any_branch(self):
        def early(trip):
            if trip['riders'] == 4:
                return lookup()
            return trip['riders'] + 1

        for fn in (early, lambda trip: lookup() if trip else trip[0], lambda trip: lookup() or trip[0]):
            self.check(lambda s, fn=fn: s.transform(fn), 'coroutine lookup')

    def test_a_timer_function_must_not_return_a_coroutine(self):
        def remind(trip, state=None):
            yield rainstorm.timer('1s')

        self.check(lambda s: s.timed('at', '1h').process(remind, on_timer=lambda *_: lookup()), 'coroutine lookup')

    def test_a_filter_must_not_return_a_lazy_filter(self):
        stream = rainstorm.lines()
        stream.filter(lambda line: filter(str.isdigit, line))
        with self.assertRaisesRegex(UnsupportedError, r'line \d+: the lambda returned filter.*always true'):
            stream.test('a')

    def test_a_sink_function_gets_a_string_as_it_is(self):
        self.assertEqual(batch_of(1, b'two words\n{"n": 1}\n', False).rows, ['two words', {'n': 1}])

    def test_a_sink_must_not_return_a_coroutine(self):
        code, said = run_script('async def save(rows): pass\ntrips.to(lambda rows, n: save(rows))\nrainstorm.run()')
        self.assertEqual(code, 1)
        self.assertIn('job.py, line 4: the lambda returned the coroutine save()', said)

    def test_what_is_certain_is_refused_before_any_record(self):
        with self.assertRaisesRegex(GraphError, here(1) + 'parts yields.*write return'):
            rainstorm.jsonl().filter(parts)
        with self.assertRaisesRegex(GraphError, here(1) + 'lookup is an async function'):
            rainstorm.jsonl().aggregate(COUNT, time='at', every='1min', on_late=lookup)

    def test_other_true_and_false_values_still_decide_a_filter(self):
        values = rainstorm.jsonl()
        values.filter(lambda value: value[0])
        self.assertEqual(values.test('[1]', '[0]', '["a"]', '[[]]', '[true]', '[null]'), [[1], ['a'], [True]])


def sold(result):
    return f'sold {result.items}'


class HiddenFields(unittest.TestCase):
    def test_any_use_as_a_value_ends_the_run(self):
        uses = [str, repr, bool, len, float, copy.copy, pickle.dumps, lambda x: 1 + x, lambda x: x == 9]
        uses += [lambda x: x.upper(), lambda x: x[0], lambda x: isinstance(x, int), lambda x: {x}]
        for name in ('items', 'keys', 'values', 'get', 'copy', 'update', 'pop'):
            for use in uses:
                with self.assertRaisesRegex(UnsupportedError, here(1) + rf".*write \['{name}'\]"):
                    use(getattr(rainstorm.Record({name: 9}), name))

    def test_the_methods_still_work(self):
        fields = {'items': 1, 'keys': 2, 'values': 3, 'get': 4, 'copy': 5}
        record = rainstorm.Record(fields)
        copies = [dict(record.items()), {**record}, dict(record), record.copy(), copy.deepcopy(record)]
        copies += [json.loads(json.dumps(record)), pickle.loads(pickle.dumps(record))]
        self.assertEqual(copies, [fields] * 7)
        self.assertEqual((record['items'], record.get('get'), sum(record.values())), (1, 4, 15))

    def test_the_line_is_right_where_functions_are_inlined(self):
        for count in (1, 25_000):
            numbers = rainstorm.jsonl().aggregate({'items': agg.count()})
            numbers.transform(sold)
            with self.assertRaisesRegex(UnsupportedError, f'line {sold.__code__.co_firstlineno + 1}: .items is a'):
                numbers.test(*['1'] * count)

    def test_a_column_wins_over_a_method_of_a_row_except_keys(self):
        rows = rainstorm.csv(header=True)
        rows.transform(lambda row: [row.count, row.index, row['keys'], {**row}['keys']])
        self.assertEqual(rows.test('count,index,keys', '1,2,3'), [['1', '2', '3', '3']])
        rows = rainstorm.csv(header=True)
        rows.filter(lambda row: row.keys)
        with self.assertRaisesRegex(UnsupportedError, here(-1) + '.keys is a method'):
            rows.test('count,keys', '1,')


class TwoVariablesOfOneStream(unittest.TestCase):
    def test_a_use_of_the_superseded_one_is_refused(self):
        steps = [lambda s: s.aggregate(COUNT, key='line'), lambda s: s.unique('line'), lambda s: s.timed('at')]
        uses = [lambda a: a.test(), lambda a: a.to('out'), lambda a: a.filter(bool), lambda a: rainstorm.union(a, a)]
        for first in steps:
            for second in steps:
                trips = rainstorm.jsonl()
                a, _b = first(trips), second(trips)
                for use in uses:
                    with self.assertRaisesRegex(GraphError, r'line \d+: this .* reads the results.*branch\(\)'):
                        use(a)

    def test_so_is_one_that_a_decorated_aggregate_has_superseded(self):
        trips = rainstorm.jsonl()
        by_line = trips.aggregate(COUNT, key='line')
        trips.aggregate(lambda trip, n=0: n + 1)
        with self.assertRaisesRegex(GraphError, here(-1)):
            by_line.test(*TRIPS)

    def test_branches_are_independent(self):
        trips = rainstorm.jsonl()
        by_line, overall = trips.branch().aggregate(COUNT, key='line'), trips.aggregate(COUNT)
        self.assertEqual(by_line.test(*TRIPS), [{'line': 'U1', 'n': 2}, {'line': 'U2', 'n': 1}])
        self.assertEqual(overall.test(*TRIPS), [{'n': 3}])

    def test_steps_in_a_row_work_through_any_variable(self):
        trips = rainstorm.jsonl().timed('at', '1h')
        by_line = trips.aggregate(COUNT, key='line')
        overall = by_line.aggregate(COUNT)
        trips.transform(lambda result: result.n)
        self.assertEqual([trips.test(trips=TRIPS), by_line.test(*TRIPS), overall.test(*TRIPS)], [[2]] * 3)

    def test_a_step_whose_value_is_ignored_is_meant_to_change_the_stream(self):
        trips = rainstorm.jsonl()
        timed = trips.timed('at')
        trips.unique('line')
        trips.aggregate(lambda trip, n=0: n + 1, name='n')
        self.assertEqual(timed.test(*TRIPS), [{'n': 2}])

    def test_late_records_belong_to_the_timed_step(self):
        trips = rainstorm.jsonl()
        timed, _counts = trips.timed('at'), trips.aggregate(COUNT)
        self.assertEqual(timed.late().test(*TRIPS), TRIPS[2:])


class Messages(unittest.TestCase):
    def test_one_of_several_lines_starts_with_its_type_and_first_line(self):
        _, said = run_script("@trips.filter\ndef valid(trip): raise ValueError('\\n no fare\\nzone')\ntrips.run()")
        self.assertEqual(said.splitlines()[:2], ['stdin, line 1: ValueError: no fare', '    zone'])


class OtherLibraries(unittest.TestCase):
    def test_their_methods_name_ours(self):
        remedies = {'map': 'transform', 'flatMap': 'yields', 'key_by': 'key=', 'window': 'every=', 'sink': 'stream.to'}
        for name, remedy in {**remedies, 'frobnicate': 'its methods are aggregate, batch'}.items():
            with self.assertRaisesRegex(AttributeError, f'no method {name}.*{remedy}'):
                getattr(rainstorm.lines(), name)

    def test_a_chain_is_told_to_use_separate_lines(self):
        chains = ['trips.filter(len).transform(len)', 'trips = trips.transform(str.upper)\ntrips.map(len)']
        for chain in chains:
            self.assertRegex(run_script(chain)[1], r'line [34](.|\n)*a line of its own: write stream.transform\(')

    def test_a_collected_stream_needs_no_sink(self):
        body = "rainstorm.lines().collect(['a'])\ntrips.to(lambda records, number: None)\nrainstorm.run()"
        self.assertEqual(run_script(body), (0, ''))

    def test_other_attribute_errors_are_unchanged(self):
        self.assertTrue(run_script("trips.filter(len)\n''.transform")[1].endswith("has no attribute 'transform'\n"))


class WrongArguments(unittest.TestCase):
    def test_the_error_names_the_option(self):
        for option, call in (
            ('skip', lambda: rainstorm.csv(skip='1')),
            ('delimiter', lambda: rainstorm.csv(delimiter=-3)),
            ('frame', lambda: rainstorm.csv().batch(list, frame=['x'])),
            ('size', lambda: rainstorm.csv().batch(list, size='9')),
            ('key', lambda: rainstorm.csv().unique(1)),
            ('types', lambda: rainstorm.csv().to('out.parquet', types='n=int64')),
            ('columns', lambda: rainstorm.csv().to('out.csv', columns=3)),
        ):
            with self.subTest(option), self.assertRaisesRegex(TypeError, f'{option}= must be'):
                call()


if __name__ == '__main__':
    unittest.main()
