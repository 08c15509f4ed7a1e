"""CSV text that goes straight to DuckDB gives the same rows and failures as the package's reader."""

import json
import random
import unittest
from unittest import mock

from local_process import LocalProcess
from rainstorm.hosts import combining
from rainstorm.runtime.query import tables as query
from soak import scaled

SCRIPT = """import rainstorm
rows = rainstorm.csv('in', follow=True)
rainstorm.sql('SELECT n, s FROM t', types={'n': 'INTEGER', 's': 'VARCHAR'}, t=rows).to('out')
"""
PLAN = {'parallel': False, 'splitSources': []}
LAYOUT = {'format': 'csv', 'delimiter': ',', 'names': ['n', 's'], 'repeated': ['n', 's']}
TEXTS = ['a', '', '""', '"b,c"', '"d""e"', '"f\ng"', ' "h"', '"i" ', '"j"k', 'l"m', '5" nail', '\t"o"', '"p, "', ' q ']
TEXTS += ['  r', '"2,5"', '"-1.234,5"', '1.234', '1.23', '1\u00a0234', "1'234", '"1,2,3"', '"0.123,4"']
TEXTS += ['"s\r\nt"', '"u\rv"', '"\r"']
ODD_ROWS = ['', ' ,', '7', '7,a,', '7,a,b', '7,a,""', 'n,s', '"n","s"', '\ufeffn,s', '\ufeff7,a', '1.5,a', '"7",a']
ODD_ROWS += [' 7,a', '1.500,a', '"7,0",a']


def outcome(batches, layout=LAYOUT, own=None):
    """`own` is the layout that comes with each batch."""
    process = LocalProcess(SCRIPT)
    [part] = process.ask({'kind': 'plan', **PLAN})[0][0]['parts']
    [name] = part['sources']
    source = {'source': name, 'name': 'in', 'records': layout, 'bounded': False, 'splits': False}
    wanted = {'name': part['name'], 'plan': PLAN, 'outputs': part['outputs']}
    process.ask({'kind': 'open', 'part': wanted, 'inputs': [source], 'followed': [name], 'dataFormat': 4})
    lines, failed, marks, answered = b'', [], 0, 0
    for number, rows in enumerate(batches):
        process.has_batch = mock.Mock(return_value=number + 1 < len(batches))
        text = ''.join(f'{row}\n' for row in rows).encode()
        frame = {'kind': 'batch', 'records': len(rows), 'input': 0, 'layout': {'csv': own} if own else {}}
        for head, data in process.ask(frame, text):
            lines += data
            failed += [answered + one['record'] for one in head.get('failed', ())]
            marks, answered = marks + head.get('marks', 0), answered + head['records']
    return lines.splitlines(), sorted(failed), marks, answered


class DirectCsv(unittest.TestCase):
    @mock.patch.object(combining, 'monotonic', lambda: 1.0)
    def test_random_batches_equal_those_of_the_reader(self):
        rng = random.Random(1)

        def row():
            return rng.choice(ODD_ROWS) if rng.random() < 0.2 else f'{rng.randrange(99)},{rng.choice(TEXTS)}'

        batches = [[line] for line in ('0,first', *(f'1,{text}' for text in TEXTS), *ODD_ROWS)]
        batches += [[row() for _ in range(rng.randint(2, 3))] for _ in range(scaled(10, 90))]
        spaced = [{**LAYOUT, 'delimiter': delimiter, 'decimals': [0, 1]} for delimiter in (', ', ', "')]
        for layout in (LAYOUT, *spaced):
            with mock.patch.object(query, 'plain_csv', lambda *_: None):
                expected = outcome(batches, layout)
            self.assertEqual(outcome(batches, layout), expected)
            self.assertTrue(len(expected[0]) > len(TEXTS) and expected[1] and expected[2])

    def test_quoted_carriage_returns_need_no_python_reader(self):
        batches = [['1,"a\r\nb"', '2,c'], ['3,"d\re"', '4,"f\n"'], ['5,g', '6,"\r\n"']]
        with mock.patch.object(query.QueryTables, 'with_empty_strings', side_effect=AssertionError):
            lines, *_ = outcome(batches)
        self.assertEqual([json.loads(line)['s'] for line in lines], ['a\r\nb', 'c', 'd\re', 'f\n', 'g', '\r\n'])

    def test_partition_folders_add_fields_that_a_file_lacks(self):
        fields = [{'name': 'S', 'value': "it's"}, {'name': 'n', 'value': '9'}]
        layout = {'delimiter': ',', 'names': ['n', 'x'], 'fields': fields}
        lines, failed, *_ = outcome([['1,a'], ['2,b', 'x,c'], [' "3",d', '4,e']], own=layout)
        self.assertEqual([line[:18] for line in lines], [b'{"n":%d,"s":"it\'s"}' % n for n in (1, 2, 4)])
        self.assertEqual(failed, [2, 3])

    def test_a_header_may_differ_from_the_columns_in_case(self):
        batches = [['a,1'], ['b,2'], [' "c",3']]  # DuckDB does not read the last one itself
        lines, *_ = outcome(batches, {**LAYOUT, 'names': ['S', 'N']})
        self.assertEqual([line[:7] for line in lines], [b'{"n":1,', b'{"n":2,', b'{"n":3,'])

    def test_both_routes_reject_a_surplus_field_and_a_stray_quote(self):
        tabs = {**LAYOUT, 'delimiter': '\t'}
        batches = [['1\ta'], ['2\tb\tc', '3\td\t'], ['4\t"e\n5\tf"', '6\tg'], ['7\t"h\ni"']]
        with mock.patch.object(query, 'plain_csv', lambda *_: None):
            expected = outcome(batches, tabs)[:2]
        self.assertEqual(outcome(batches, tabs)[:2], expected)
        self.assertEqual(([line[5:6] for line in expected[0]], expected[1]), ([b'1', b'3', b'6', b'7'], [1, 3]))


if __name__ == '__main__':
    unittest.main()
