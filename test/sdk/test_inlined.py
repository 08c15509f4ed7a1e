"""Functions that are written into the loop of a stream do what they do when they are called."""
import tempfile
import unittest
import warnings
from pathlib import Path
from unittest import mock

from harness import Pipeline, graph_of, loops_of
from rainstorm._batch import lines_in
from rainstorm.hosts.worker import Worker

HEAD = '''
from __future__ import annotations
import re
import rainstorm
from collections import Counter
LEAST, RATES, WORD, COUNTER = 2, {'a': 10, 'b': 0}, re.compile(r'\\w+'), Counter()
rows = rainstorm.SOURCE
'''
LINES = ['a,1', 'b,2', 'a,3', 'x', 'c,x', '', 'a,5', 'b,0', 'a,-1', 'é,7', 'a,4']

# Steps for lines that look like 'a,1', some of which fail.
STREAMS = {
    'fields of a dictionary, a running total and a text': '''
@rows.filter
def long(line):
    """Those with a number."""
    return len(line) > LEAST
@rows.transform
def shape(line) -> dict:
    return {'key': line.split(',')[0], 'number': int(line.split(',')[1]),
            'rate': RATES[line[0]]}
@rows.aggregate(key='key', emit='each')
def total(row, sum=0):
    return sum + row['number'] * row['rate']
@rows.filter
def some(row):
    return 100 // row['total'] != 9
@rows.transform
def text(row):
    return f"{row['key']!r:>5}: {row['total']}"
''',
    'a dictionary that is needed as a whole': '''
@rows.transform
def shape(line):
    return {'key': line[0], 'text': line}
@rows.transform
def more(row):
    return {**row, 'size': len(row), 'number': float(row['text'][2:])}
@rows.transform
def fields(row):
    return {'text': row['number'], 'number': row['text'], 'all': row}
@rows.filter
def called(row):
    return row.get('text') and row['none']
''',
    'fields that are not there': '''
@rows.transform
def shape(line):
    return {'key': line[:1] or None}
@rows.transform
def wrong(row):
    return row['key'] if row['key'] == 'a' else row['name']
''',
    'fields of a line': '''
@rows.transform
def shape(line):
    return {'last': line.split(',')[-1], 'first': line.split()[0], 'second': line.split(',')[1], 'none': line.split(None)[0],
            'all': line.split(','), 'wrong': line.split('')[0] if line == 'x' else 1}
@rows.transform
def wrong(row):
    return row['second'].split('1')[1]
''',
    'a key that is not there': '''
@rows.transform
def shape(line):
    return {'name': line}
@rows.aggregate(key='key')
def total(row, sum=0):
    return sum + 1
''',
    'states that change in place': '''
@rows.transform
def shape(line):
    return {'key': line[0], 'number': line[2]}
@rows.aggregate(key=['key', 'number'], emit='each')
def seen(row, all=[]):
    return all + [row['number']]
@rows.transform
def last(row):
    return row['seen'][-2:]
''',
    'a transform without a result': '''
@rows.transform
def shape(line):
    return RATES.get(line[0])
@rows.aggregate
def total(rate, sum=0):
    return sum + LEAST / rate
''',
    'a forgotten state': '''
@rows.aggregate(emit='each')
def last(line, state=0):
    return RATES.get(line[:1])
@rows.transform
def half(row):
    return 1 / row['last']
''',
    'global names that the loop has for something else': '''
r = w1 = 5
@rows.filter
def long(line):
    return len(line) < r + w1
@rows.transform
def number(line):
    return RATES[line[0]] / len(line)
''',
    'functions with a memory, and calls of others': '''
def number_of(line):
    return int(line[2:])
@rows.filter
def warned(line):
    return line is not 'a'
@rows.transform
def number(line):
    return number_of(line)
@rows.transform
def counted(number):
    return COUNTER.update([number]) or (number, COUNTER[number])
@rows.transform
def shape(pair, more=(1, 2)):
    return {'key': pair[0] / (pair[1] - 1 or 1), 'more': more}
''',
    'windows that overlap': '''
@rows.transform
def shape(line):
    return {'key': line[0], 'at': int(line[2:]) * 10}
@rows.aggregate(key='key', time='at', every='10s', last='30s', late='1min', emit='each')
def total(row, sum=0):
    return sum + 60 // (row['at'] - 10)
@rows.transform
def text(row):
    return f"{row['key']} {row['start'][14:19]} {1 / row['total']}"
''',
}


class Answers:
    def __init__(self):
        self.frames = []

    def write(self, kind, data=b'', **members):
        self.frames.append((kind, data, members))


class Inlined(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.path = Path(folder.name) / 'stream.py'

    def load(self, steps, source='lines()'):
        """The names in a file."""
        text = HEAD.replace('SOURCE', source) + steps
        self.path.write_text(text, 'utf-8')
        names = {'__name__': 'stream'}
        with warnings.catch_warnings():
            warnings.simplefilter('ignore')
            exec(compile(text, self.path, 'exec', dont_inherit=True), names)
        return names

    @mock.patch('rainstorm.hosts.worker.PART_SECONDS', 1e9)  # one answer for each batch, however slow the machine is
    def outcome(self, steps, many_records, source='lines()', lines=LINES, **records):
        """All that the engine is told, and how many loops have functions in them."""
        names = self.load(steps, source)
        worker = Worker(graph_of(names['rows']), Answers())
        worker.on_open({'records': {'format': 'lines', **records}}, b'')
        with mock.patch('rainstorm.runtime.runner.MANY_RECORDS', many_records):
            for part in (lines[:2], lines[2:], lines):
                worker.on_batch({'records': len(part)}, ''.join(line + '\n' for line in part).encode())
        worker.on_end({}, b'')
        return worker.connection.frames, sum(loop.__globals__ is names for loop in loops_of(worker.runner))

    def test_results_counts_and_failures_are_those_of_calls(self):
        for name, steps in STREAMS.items():
            with self.subTest(name):
                called, inlined = self.outcome(steps, 1000), self.outcome(steps, 0)
                self.assertEqual(inlined[0], called[0])
                self.assertEqual((called[1], inlined[1]), (0, 2 if 'time=' in steps else 1))
                failed = [one for _, _, members in called[0] for one in members.get('failed', ())]
                self.assertGreater(len(failed), 1)

    def test_rows_of_a_table_stay_rows(self):
        steps = '''
@rows.filter
def paid(order):
    return order.status != 'open'
@rows.aggregate(key='country')
def revenue(order, total=0):
    return total + float(order.price) * int(order['amount'])
'''
        table = {'format': 'csv', 'delimiter': ',', 'names': ['country', 'status', 'price', 'amount']}
        lines = ['DE,paid,2.5,2', 'DE,open,1,1', 'FR,paid,x,1', 'FR,paid,1', 'FR,,4,"3"']
        called, inlined = (self.outcome(steps, many, 'csv()', lines, **table) for many in (1000, 0))
        self.assertEqual(inlined[0], called[0])
        self.assertEqual((called[1], inlined[1]), (0, 1))

    def test_names_of_the_module_may_change_while_it_runs(self):
        names = self.load('''
@rows.transform
def rate(line):
    return str(RATES[line]) + len(line) * '!'
''')
        chain = Pipeline(names['rows'], self.fail)
        with mock.patch('rainstorm.runtime.runner.MANY_RECORDS', 0):
            self.assertEqual(chain.take(lines_in('a\n')), ['10!'])
            names.update(RATES={'a': 3}, len=lambda line: 2)
            self.assertEqual(chain.take(lines_in('a\n')), ['3!!'])
        self.assertIs(loops_of(chain.runner)[0].__globals__, names)

    def test_functions_are_called_when_nobody_can_tell_what_they_say_or_each_call_counts(self):
        steps = '''
@rows.transform
def size(line):
    return len(line)
'''
        def loop_of(names):
            chain = Pipeline(names['rows'], self.fail)
            with mock.patch('rainstorm.runtime.runner.MANY_RECORDS', 0):
                self.assertEqual(chain.take(lines_in('abc\n')), [3])
            return loops_of(chain.runner)[0]

        names = self.load(steps)
        self.assertIs(loop_of(names).__globals__, names)
        hiding = self.load('TypeError = None' + steps)
        self.assertIs(loop_of(hiding).__globals__, hiding)
        names = self.load(steps)
        with mock.patch('sys.getprofile', return_value=print):
            self.assertIsNot(loop_of(names).__globals__, names)
        for text in (HEAD + steps.replace('len(line)', 'len(line) + 1'), 'no Python', None):
            names = self.load(steps)
            if text is None:
                self.path.unlink()
            else:
                self.path.write_text(text)
            with self.subTest(text):
                self.assertIsNot(loop_of(names).__globals__, names)


if __name__ == '__main__':
    unittest.main()
