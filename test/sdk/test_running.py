"""Files that describe a stream, run as people run them: `python3 file.py < data`."""
import json
import math
import os
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from rainstorm._report import cause_of
from rainstorm._rows import row_of
from rainstorm.runtime.context import Failure

REVENUE = """import rainstorm
orders = rainstorm.csv()

@orders.filter
def paid(order):
    print('looking at', order.country)
    return order.status == 'paid'

@orders.aggregate(key='country')
def revenue(order, total=0):
    return total + float(order.price)

orders.run()
print('the end')
"""
ORDERS = 'country,status,price\nDE,paid,2.5\nFR,open,1\nDE,paid,2\n'


class Running(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory()
        self.addCleanup(self.folder.cleanup)
        self.path = Path(self.folder.name)
        self.write('revenue.py', REVENUE)

    def write(self, name, text):
        (self.path / name).write_text(text)

    def run_file(self, *words, given=None, code=0):
        ended = subprocess.run([sys.executable, '-B', *words], cwd=self.path, input=given, capture_output=True, text=True,
                               timeout=60)
        self.assertEqual(ended.returncode, code, ended.stderr)
        self.assertNotIn('Traceback', ended.stderr)
        return ended

    def test_results_are_all_that_is_on_stdout(self):
        ended = self.run_file('revenue.py', given=ORDERS)
        self.assertEqual(ended.stdout, '{"country": "DE", "revenue": 4.5}\n')
        self.assertEqual(ended.stderr.splitlines(), ['looking at DE', 'looking at FR', 'looking at DE', 'the end'])

    def test_records_beside_failed_ones_are_done_once(self):
        self.write('parts.py', 'import rainstorm\nlines = rainstorm.lines()\n'
                               '@lines.transform\ndef parts(line): yield from (line, "1")\n'
                               '@lines.transform\ndef number(part):\n    print("call"); return str(int(part))\n'
                               'lines.run()\n')
        ended = self.run_file('parts.py', given='1\n2\nx\n4\n' * 100, code=4)
        self.assertEqual(ended.stdout, '1\n1\n2\n1\n4\n1\n' * 100)
        self.assertEqual(ended.stderr.count('call\n'), 800)

    def test_records_whose_results_cannot_be_written_are_done_once(self):
        self.write('objects.py', 'import rainstorm\nlines = rainstorm.lines()\n'
                                 '@lines.transform\ndef thing(line):\n    print("call"); return object()\n'
                                 'lines.run()\n')
        ended = self.run_file('objects.py', given='a\n' * 100, code=1)
        self.assertIn('stdin, line 1: TypeError: cannot write a value of type object as JSON', ended.stderr)
        self.assertEqual(ended.stderr.count('call\n'), 100)

    def test_descriptor_1_is_out_of_reach(self):
        self.write('loud.py', 'import os, rainstorm\nlines = rainstorm.lines()\n'
                              '@lines.filter\ndef keep(line):\n    os.system("echo loud"); os.write(1, b"louder\\n"); return True\n'
                              'lines.run()\n')
        ended = self.run_file('loud.py', given='a\n')
        self.assertEqual((ended.stdout, ended.stderr), ('a\n', 'loud\nlouder\n'))

    def test_files_are_named_on_the_command_line(self):
        self.write('one.csv', ORDERS)
        self.write('two.csv', 'price;country;status\n1;DE;paid\n')
        ended = self.run_file('revenue.py', 'one.csv', 'two.csv')
        self.assertEqual(json.loads(ended.stdout), {'country': 'DE', 'revenue': 5.5})
        self.assertIn('cannot read none.csv: No such file', self.run_file('revenue.py', 'none.csv', code=1).stderr)

    def test_two_streams_of_a_file_run_one_after_the_other(self):
        self.write('two.py', 'import rainstorm\nfor keep in "ab":\n    lines = rainstorm.lines()\n'
                             '    lines.filter(lambda line, keep=keep: keep in line)\n    lines.run()\n')
        self.write('in.txt', 'b\na\n')
        self.assertEqual(self.run_file('two.py', 'in.txt').stdout, 'a\nb\n')
        ended = self.run_file('two.py', given='b\na\n', code=1)
        self.assertEqual((ended.stdout, ended.stderr), ('a\n', 'an earlier run() has already read all of stdin; pass files instead\n'))

    def test_a_record_that_fails_is_told_once_and_the_rest_goes_on(self):
        self.write('bad.csv', ORDERS + 'DE,paid,much\nDE,paid,more\nDE,paid,1\n')
        ended = self.run_file('revenue.py', 'bad.csv', code=4)
        self.assertEqual(json.loads(ended.stdout), {'country': 'DE', 'revenue': 5.5})
        said = [line for line in ended.stderr.splitlines() if not line.startswith('looking')]
        self.assertEqual(said, [
            "bad.csv, line 5: ValueError: could not convert string to float: 'much'",
            '  revenue.py, line 11, in revenue: return total + float(order.price)',
            '  record: {"country": "DE", "status": "paid", "price": "much"}',
            '2 of 6 records failed: 2 x ValueError (revenue.py, line 11)',
            'the results lack 2 failed records; see the errors above; '
            'to tolerate failed records, pass max_dead_letters=2 or --max-dead-letters 2'])

    def test_a_stated_number_of_failed_records_is_tolerated(self):
        self.write('bad.csv', ORDERS + 'DE,paid,much\nDE,paid,more\n')
        self.assertIn('the end', self.run_file('revenue.py', 'bad.csv', '--max-dead-letters', '2').stderr)
        self.write('ints.py', 'import rainstorm\nrainstorm.lines().transform(lambda n: int(n)).run(max_dead_letters=1)\n')
        self.assertEqual(self.run_file('ints.py', given='1\nx\n').stdout, '1\n')
        self.run_file('ints.py', '--max-dead-letters=0', given='1\nx\n', code=4)

    def test_a_followed_file_is_read_to_its_present_end_with_a_note(self):
        self.write('app.log', 'one\ntwo\n')
        self.write('tail.py', "import rainstorm\nrainstorm.lines('app.log', follow=True).run()\n")
        ended = self.run_file('tail.py')
        self.assertEqual(ended.stdout, 'one\ntwo\n')
        self.assertIn('only to its present end; use `rainstorm run`', ended.stderr)

    def test_collect_and_to_csv_raise_after_they_have_made_the_other_results(self):
        self.write('in.txt', '1\nx\n')
        self.write('caught.py', """import rainstorm
rows = rainstorm.lines('in.txt').transform(lambda line: {'n': int(line)})
for call in (rows.collect, lambda: rows.to_csv('out.csv')):
    try:
        call()
    except rainstorm.FailedRecordsError as error:
        print(error.count, error.results)
print(rows.collect(max_dead_letters=1))
""")
        self.assertEqual(self.run_file('caught.py').stdout, "1 [{'n': 1}]\n1 None\n[{'n': 1}]\n")
        self.assertEqual((self.path / 'out.csv').read_text(), 'n\n1\n')

    def test_a_run_in_which_nothing_got_through_has_failed(self):
        self.write('bad.csv', 'country,status,price\nDE,paid,much\n')
        self.assertEqual(self.run_file('revenue.py', 'bad.csv', code=1).stdout, '')
        with open(self.path / 'bad.csv') as file:
            ended = subprocess.run([sys.executable, '-B', 'revenue.py'], cwd=self.path, stdin=file, capture_output=True, text=True)
        self.assertIn('\nbad.csv, line 2: ValueError', '\n' + ended.stderr.split('looking at DE\n')[1])

    def test_a_stray_decimal_comma_is_a_failed_record_with_a_hint(self):
        said = self.run_file('revenue.py', given='country;status;price\nDE;paid;a,5\n', code=1).stderr
        self.assertIn("ValueError: could not convert string to float: 'a,5'\n", said)
        self.write('late.csv', 'country;status;price\n' + 'DE;paid;1\n' * 20_000 + 'DE;paid;1.680,86\n')
        said = self.run_file('revenue.py', 'late.csv', code=4).stderr
        self.assertIn("'1.680,86' (csv(decimal=',') reads it as '1680.86')\n", said)

    def test_a_field_is_named_as_the_record_has_it(self):
        text = ('import rainstorm\nrows = rainstorm.csv()\n@rows.transform\ndef more(row): return {**row, "n": 1}\n'
                '@rows.transform\ndef told(row): return FIELD\nrows.run()\n')
        for field, says in (
                ('row.a', "AttributeError: 'dict' object has no attribute 'a' (row is a dictionary: row['a'])"),
                ('row.b', "AttributeError: 'dict' object has no attribute 'b' (the fields of row are a, n)"),
                ('row["b"]', "KeyError: 'b' (the fields of row are a, n)"),
                ('{}[row["a"]]', "KeyError: 'x'"),
                ('row["a"].b', "AttributeError: 'str' object has no attribute 'b'")):
            self.write('field.py', text.replace('FIELD', field))
            self.assertIn(f'stdin, line 2: {says}\n', self.run_file('field.py', given='a\nx\n', code=1).stderr)

    def test_a_csv_field_that_is_used_as_a_number_gets_a_remedy(self):
        def has_remedy(record, use):
            with self.assertRaises(TypeError) as raised:
                eval(use, {'x': '3', 'math': math})
            return "float(row['price'])" in cause_of(Failure(raised.exception, record, {}))

        row = row_of(('x', 'y'), ('3', None))
        for use in 'x * 0.5', 'x * x', '1 + x', 'x + 1', 'x - x', 'x > 1', 'x % 2', '-x', 'abs(x)', 'round(x)', 'range(x)', 'math.sqrt(x)':
            self.assertTrue(has_remedy(row, use), use)
        self.assertTrue(has_remedy([{}, row], 'x > 1'))
        for record, use in (row, 'x()'), (row, 'None + 1'), ({'x': '3'}, 'x > 1'), (row_of(('x', 'y'), ('3', 4)), 'x > 1'):
            self.assertFalse(has_remedy(record, use), (record, use))
        self.write('large.py', 'import rainstorm\nrainstorm.csv().filter(lambda row: row.km > 5).run()\n')
        self.assertIn("'int' (CSV fields are strings: ", self.run_file('large.py', given='km\n3\n', code=1).stderr)

    def test_a_step_that_forgets_to_return_is_told(self):
        text = 'import rainstorm\nlines = rainstorm.lines()\n@lines.filter\ndef known(line):\n    BODY\nlines.run()\n'
        for body, is_told in (('line == "a"', True), ('if line: return\n    print()', True), ('return line == "b"', False),
                              ('if line == "b": return True', False), ('return True if line == "b" else None', False)):
            self.write('known.py', text.replace('BODY', body))
            said = self.run_file('known.py', given='a\n').stderr
            self.assertEqual('known returns nothing, so it dropped every record; make its function `return`' in said, is_told, said)
        self.write('known.py', text.replace('filter', 'transform').replace('BODY', 'line.upper()'))
        self.assertIn('known returns nothing, so it dropped every record', self.run_file('known.py', given='a\n').stderr)

    def test_errors_in_front_of_functions_name_what_they_were_for(self):
        self.write('keys.py', 'import rainstorm\nclicks = rainstorm.jsonl()\n'
                              '@clicks.aggregate(key="user", time="at", every="1min")\ndef seen(click, n=0): return n + 1\nclicks.run()\n')
        said = self.run_file('keys.py', given='{"at": 1}\n{"user": "a", "at": "soon"}\n{oops\n', code=1).stderr
        self.assertIn("stdin, line 1: KeyError: 'user' (the key of seen)", said)
        self.assertIn("stdin, line 2: ValueError: cannot parse the time 'soon'", said)
        self.assertIn('stdin, line 3: ValueError: invalid JSON at character 2', said)

    def test_counters_the_log_and_late_records_are_told(self):
        self.write('tell.py', 'import rainstorm\nlines = rainstorm.lines()\n@lines.transform\ndef number(line):\n'
                              '    rainstorm.count("seen"); rainstorm.count("letters", len(line))\n'
                              '    rainstorm.log.info("line %s", line); return {"at": int(line)}\n'
                              '@lines.aggregate(time="at", time_format="%s", every="1s", late="0s")\ndef n(one, n=0): return n + 1\nlines.run()\n')
        ended = self.run_file('tell.py', given='10\n20\n10\n')
        self.assertEqual([json.loads(line)['n'] for line in ended.stdout.splitlines()], [1, 1])
        self.assertEqual(ended.stderr.splitlines(), [
            'INFO: line 10', 'INFO: line 20', 'INFO: line 10',
            'n: 1 late record was dropped; raise late= to wait longer, or handle them with on_late=',
            'counted: seen 3, letters 6'])

    def test_short_files_may_have_any_order(self):
        text = 'import rainstorm\nrows = rainstorm.csv()\n@rows.aggregate(time="at", every="1d"LATE)\ndef n(row, n=0): return n + 1\nrows.run()\n'
        self.write('days.py', text.replace('LATE', ''))
        self.write('exact.py', text.replace('LATE', ', late="0s"'))
        self.write('newest.csv', 'at,x\n2026-12-25,1\n2026-12-24,1\n2026-12-23,1\n')
        self.assertEqual(len(self.run_file('days.py', 'newest.csv').stdout.splitlines()), 3)
        self.assertEqual(len(self.run_file('exact.py', 'newest.csv').stdout.splitlines()), 1)
        piped = self.run_file('days.py', given=(self.path / 'newest.csv').read_text(), code=4)
        self.assertIn('2 of 3 records failed: 2 x TooLateError', piped.stderr)

    def test_what_a_live_pipe_says_is_answered_at_once(self):
        self.write('upper.py', 'import rainstorm\nlines = rainstorm.lines()\nlines.transform(str.upper)\nlines.run()\n')
        with subprocess.Popen([sys.executable, '-B', 'upper.py'], cwd=self.path, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
            for word in (b'one\n', b'two\n'):
                child.stdin.write(word)
                child.stdin.flush()
                self.assertEqual(child.stdout.readline(), word.upper())
            os.kill(child.pid, signal.SIGINT)
            self.assertEqual(child.wait(60), 130)

    def test_a_reader_that_has_enough_ends_the_run_quietly(self):
        self.write('same.py', 'import rainstorm\nlines = rainstorm.lines()\nlines.run()\n')
        ended = subprocess.run(f'yes | "{sys.executable}" -B same.py | head -n 1', shell=True, cwd=self.path, capture_output=True, text=True)
        self.assertEqual((ended.stdout, ended.stderr), ('y\n', ''))

    def test_results_are_lines(self):
        self.write('odd.py', '''import dataclasses, datetime, decimal, rainstorm
@dataclasses.dataclass
class Point: x: int
rows = rainstorm.csv()
@rows.transform
def odd(row):
    yield row
    yield {'row': row, 'nan': float('nan'), 'point': Point(1), 'time': datetime.datetime(2026, 1, 1), 'set': {1}}
    yield {('a', 1): decimal.Decimal('1.5')}
    yield 'one\\nline'
    yield 'plain'
    yield {'byte': '\\udcff'}
    yield '\\udcff'
    if row.a == '3':
        yield {'object': object()}
rows.run()
''')
        ended = subprocess.run([sys.executable, '-B', 'odd.py'], cwd=self.path, input=b'a,b\n1,2\n3,4\n', capture_output=True)
        self.assertIn(b'stdin, line 3: TypeError: cannot write a value of type object as JSON; convert it to a dict', ended.stderr)
        self.assertEqual(ended.stdout.split(b'\n'), [
            b'{"a": "1", "b": "2"}',
            b'{"row": {"a": "1", "b": "2"}, "nan": null, "point": {"x": 1}, "time": "2026-01-01T00:00:00", "set": [1]}',
            b'{"[\\"a\\", 1]": 1.5}', b'"one\\nline"', b'plain', b'{"byte": "\\udcff"}', b'\xff', b''])


if __name__ == '__main__':
    unittest.main()
