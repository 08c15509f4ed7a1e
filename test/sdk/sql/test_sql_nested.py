"""Queries over JSON Lines with nested objects and arrays."""

import contextlib
import io
import json
import unittest

from rainstorm.sql.api import JSON_LINES, Table, View, compile_query, infer_columns


class NestedJson(unittest.TestCase):
    def read(self, sample, *lines, query='FROM t'):
        """The results of the query and the numbers of the rejected lines. Each line is a batch."""
        columns, _ = infer_columns(sample.encode(), JSON_LINES)
        plan = compile_query(query, {'t': Table(columns, True, inferred=tuple(columns), is_open=True)})
        with contextlib.closing(View(plan)) as view:
            batches = (f'{line}\n'.encode() for line in lines)
            rejected = [n for n, data in enumerate(batches) if view.absorb('t', data, JSON_LINES).rejected]
            view.flush()
            return b''.join(one.data for one in view.results('rows')).decode().splitlines(), rejected

    def test_a_field_that_is_there_twice_rejects_its_row(self):
        lines = '{"u":{"n":1,"n":2}}', '{"u":{"in":{"n":1,"n":2}}}', '{"l":[{"n":1,"n":2}]}', '{"u":{"n":3}}'
        found = self.read('{"u":{"n":1,"in":{"n":1}},"l":[{"n":1}]}', *lines)
        self.assertEqual(found, (['{"u":{"n":3,"in":null},"l":null}'], [0, 1, 2]))

    def test_a_malformed_line_does_not_change_which_others_are_accepted(self):
        accepted = ['1,', '1 , ', '1,"u":1,"u":2', '1,"u":{"x":1,"x":2}', '1,"u":[1,],"v":",]"', '1,"u":[nan,-Inf]']
        accepted += ['1,"u":INFINITY', '1,"u":-nan', r'1,"u":"\\ud800\ud83d\ude00"']
        rejected = ['1,"a":2', '1,,', '1,"u":[,]', '1,"u":{ ,}', '1,"u":nano', '1,"u":+inf', r'1,"u":"\ud800","u":1']
        lines = [f'{{"a":{one}}}' for one in accepted + rejected]
        lines[0] = f'\f{lines[0]}\v'
        expected = ['{"a":1}'] * len(accepted), list(range(len(accepted), len(lines)))
        self.assertEqual(self.read('{"a":1}', *lines, query='SELECT a FROM t'), expected)
        self.assertEqual(self.read('{"a":1}', '\n'.join(lines), query='SELECT a FROM t'), (expected[0], [0]))

    def test_a_sample_whose_lines_all_repeat_a_field_has_columns(self):
        columns, _ = infer_columns(b'{"level":"a","n":1,"level":"b"}\n', JSON_LINES)
        self.assertEqual(columns, {'level': 'string', 'n': 'int64'})

    def test_another_shape_rejects_its_row(self):
        odd = '5', '[]', '{"in":[1]}', '{"in":"{}"}', '{"in":{"0":1.5}}', '{"l":{}}', '{"l":[[1],2]}'
        lines = (f'{{"u":{one}}}' for one in (*odd, '{"in":{},"l":[null,[null]]}'))
        found = self.read('{"u":{"in":{"0":1},"l":[[1]]}}', *lines)
        self.assertEqual(found, (['{"u":{"in":{"0":null},"l":[null,[null]]}}'], list(range(len(odd)))))

    def test_an_array_or_object_in_a_text_field_keeps_its_long_numbers(self):
        short_as_doubles = '[0.10000000000000000001]', '{"x":1.00000000000000000001e30}'
        for value in ('[0.30000000000000004]', '{"x":0.12345678901234567891}', *short_as_doubles):
            shapes = '{"s":%s,"u":null}', '{"s":null,"u":{"s":%s}}'
            found, _ = self.read('{"s":null,"u":{"s":null}}', *(one % value for one in shapes))
            self.assertEqual(found, [one % json.dumps(value) for one in shapes])

    def test_text_is_not_taken_for_a_marked_number(self):
        line = '{"s":"\ufdd0123","l":["\ufdd01"],"j":{"a":"\ufdd012","b":0.12345678901234567891}}'
        self.assertEqual(self.read('{"s":"a","l":["a"],"j":{}}\n{"j":[1]}', line), ([line], []))

    def test_a_misfit_shows_a_long_number_as_it_was_written(self):
        with contextlib.closing(View(compile_query('FROM t', {'t': Table({'l': 'list<int64>'}, True)}))) as view:
            rejected = view.absorb('t', b'{"l":[0.12345678901234567891]}\n', JSON_LINES).rejected
        self.assertIn('"[0.12345678901234567891]" does not fit', str(rejected))

    def run_query(self, query, sample, later=''):
        """The results, the messages of the plan, and those printed while the rows were read."""
        columns, doubts = infer_columns(sample.encode(), JSON_LINES)
        table = Table(columns, True, inferred=tuple(columns), doubts=doubts, is_open=True)
        plan = compile_query(query, {'t': table})
        with contextlib.closing(View(plan)) as view, contextlib.redirect_stderr(io.StringIO()) as text:
            self.assertEqual(view.absorb('t', (sample + later).encode(), JSON_LINES).rejected, [])
            view.flush()
            rows = b''.join(one.data for one in view.results('rows')).decode().splitlines()
        return [json.loads(one) for one in rows], ' '.join(plan.warnings + plan.notes), text.getvalue()

    def test_the_index_zero_gets_a_note_for_a_list_but_not_for_json(self):
        table = Table({'l': 'list<struct<tags:list<string>>>', 'j': 'json', 's': 'struct<l:json>'}, True)
        for query, name in (
            ('SELECT l[0].tags FROM t', 'l'),
            ('SELECT t.L[0] AS l FROM t', 'l'),
            ('SELECT l[1].tags[0] FROM t', 'tags'),
            ('SELECT item.tags[0] FROM (SELECT unnest(l) AS item FROM t)', 'tags'),
            ('SELECT l[1], j[0], s.l[0], (l::JSON)[0] FROM t', None),
            ('SELECT l[0] FROM (SELECT l::JSON AS l FROM t)', None),
        ):
            found = [text.partition(',')[0] for text in compile_query(query, {'t': table}).notes]
            self.assertEqual(found, [f'{name}[0] is always NULL'] if name else [], query)

    def test_nested_times_compare_as_times(self):
        times = '2026-05-04T12:00:00+09:00', '2026-05-04T08:00:00Z'
        sample = ''.join(json.dumps({'o': {'at': one}, 'l': [{'at': one}], 'm': [one]}) + '\n' for one in times)
        late = ', '.join(f"{one} > '2026-05-04 07:00:00'" for one in ('o.at', 'l[1].at', 'm[1]'))
        rows, warnings, _ = self.run_query(f'SELECT [{late}] AS late FROM t', sample)
        self.assertEqual((rows, warnings), ([{'late': [False] * 3}, {'late': [True] * 3}], ''))

    def test_a_new_field_rejects_its_row_if_the_query_reads_its_object_as_json(self):
        reads = "o->>'f0'", "o->'f1'", "json_extract_string(o.u, '$.f2')", 'o::VARCHAR', 'o.u.n'
        for n, read in enumerate(reads):
            later = f'{{"o":{{"f{n}":1,"u":{{"f{n}":1}}}}}}'
            _, rejected = self.read('{"o":{"u":{"n":1}}}', later, query=f'SELECT ({read}) IS NULL FROM t')
            self.assertEqual(rejected, [] if read == 'o.u.n' else [0], read)

    def test_any_depth_can_be_planned(self):
        for opening, closing in (('{"a":', '}'), ('[{"a":', '}]')):
            line = '{"a":' + opening * 40 + '1' + closing * 40 + '}'
            self.assertEqual(self.read(line, line, '{"a":1}'), ([line], [1]))

    def test_a_new_field_rejects_its_row_however_deep_its_value_is(self):
        found = self.read('{"u":{"l":[{"n":1}]}}', '{"u":{"l":[{"n":2,"deep":' + '[' * 200 + ']' * 200 + '}]}}')
        self.assertEqual(found, ([], [0]))


if __name__ == '__main__':
    unittest.main()
