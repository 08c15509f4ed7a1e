"""One error lists every wrong call of a script."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import rainstorm
from rainstorm.api.mistakes import mistakes_in


def spellings(source: str) -> list[str]:
    return [mistake.spelling for mistake in mistakes_in(f'import rainstorm as rs\n{source}')]


def last_error(source: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        script = Path(folder, 'job.py')
        script.write_text(f'import rainstorm\n{source}\n')
        env = {**os.environ, 'PYTHONPATH': str(Path(rainstorm.__file__).parents[1])}
        ended = subprocess.run([sys.executable, script], env=env, capture_output=True, text=True, check=False)
    return ended.stderr.splitlines()[-1]


class Mistakes(unittest.TestCase):
    def test_calls_are_followed_from_their_source(self) -> None:
        for source, expected in (
            ('rs.text().flat_map(f).key_by(g).count().run()', ['text()', 'flat_map()', 'key_by()', 'count()']),
            ("s = rs.csv(sep=';')\ns = s.map(f)\ns.map(g).timed('at', lateness=1)", ['sep=', 'map()', 'lateness=']),
            ("s = rs.csv()\n@s.aggregate(by='a', hop='1m')\ndef n(r, n=0): pass", ['by=', 'hop=']),
            ('def f(r): pass\nrs.csv().filter(f).run()', ['the chain']),
            ('def f(r): pass\ns = rs.csv().stateful_map(f)\ns.run()', ['stateful_map()', 'the chain']),
            ("s = rs.csv()\ns.join(s, within='1m').run()\ns.process(key='a')", ['within=', 'join()', 'process()']),
            ('s = rs.text()\n@s.flat_map\ndef f(r): pass\n@s.filter\ndef g(r): pass', ['text()', 'flat_map()']),
            ('def main():\n    rs.csv().frobnicate()', ['frobnicate()']),
        ):
            with self.subTest(source):
                self.assertEqual(spellings(source), expected)

    def test_calls_of_other_objects_are_left_alone(self) -> None:
        for source in (
            "rs.csv().to_pandas().groupby('a').sum()",
            "s = rs.csv()\ns = frame\ns.groupby('a')",
            's = rs.csv()\ndef f(s): return s.split()',
            's = rs.csv()\ns.transform(lambda s: s.split()).run()',
            's = rs.csv()\n[s.split() for s in lines]\ns.run()',
            "s = rs.csv()\ns.join(s, key='a')(f)\ns.filter(fn=f)",
            'import other as rs\nrs.text()',
        ):
            with self.subTest(source):
                self.assertEqual(spellings(source), [])

    def test_the_error_that_ends_a_script_has_its_other_mistakes(self) -> None:
        self.assertEqual(
            last_error("lines = rainstorm.text()\nlines.timed('at', lateness='1s')"),
            "AttributeError: module 'rainstorm' has no attribute 'text'; "
            "write rainstorm.lines(), which reads the command's input, or lines(path); "
            'also change lateness= in line 3: write late=',
        )

    def test_a_refused_value_lists_the_other_mistakes_but_an_error_of_the_script_does_not(self) -> None:
        start = "s = rainstorm.csv().timed('at')"
        error = last_error(f"{start}\n@s.aggregate(size='2min')\ndef n(row, n=0): pass\ns.map(len)")
        self.assertRegex(error, r'^ValueError: .*size=.*also change map\(\) in line 5')
        self.assertEqual(last_error(f"{start}\nraise ValueError('own')\ns.map(len)"), 'ValueError: own')

    def test_indexing_a_stream_as_in_pandas_names_the_steps(self) -> None:
        for line in "s = s[s['price'] > 10]", "s['total'] = 1":
            with self.subTest(line):
                error = last_error(f's = rainstorm.csv()\n{line}\ns.map(len)')
                self.assertRegex(error, r'^TypeError: .*stream.filter\(.*also change map\(\) in line 4')

    def test_the_lambda_that_replaces_flat_map_works(self) -> None:
        with self.assertRaisesRegex(AttributeError, r'lambda line: \(yield from line.split\(\)\)'):
            rainstorm.lines().flat_map(str.split)
        self.assertEqual(rainstorm.lines().transform(lambda line: (yield from line.split())).test('a b'), ['a', 'b'])


if __name__ == '__main__':
    unittest.main()
