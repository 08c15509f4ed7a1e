"""Where `run()` runs, what `collect()` accepts, and steps that are defined twice."""

import contextlib
import io
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import rainstorm

PIPELINE = """import argparse, rainstorm
def main():
    parser = argparse.ArgumentParser()
    parser.add_argument('--out')
    stops = rainstorm.lines('stops.txt')
    stops.transform(str.upper)
    stops.to(parser.parse_args().out)
    rainstorm.run()
"""
JOB = "import rainstorm\nstops = rainstorm.lines()\nstops.run()\n"


class Programs(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.path = Path(folder.name)
        self.write('stops.txt', 'pier\n')

    def write(self, name, text):
        (self.path / name).parent.mkdir(exist_ok=True)
        (self.path / name).write_text(text)

    def python(self, *words):
        done = subprocess.run([sys.executable, '-B', *words], cwd=self.path, input='', capture_output=True, text=True)
        return done.returncode, done.stderr

    def test_an_imported_main_runs_with_its_own_options(self):
        self.write('bus/pipeline.py', PIPELINE)
        self.write('bus/__main__.py', "from .pipeline import main\nmain()\nmain()\nprint(open('out.txt').read())")
        self.assertEqual(self.python('-m', 'bus', '--out', 'out.txt'), (0, 'PIER\n\n'))

    def test_a_program_that_only_imports_a_job_says_so(self):
        self.write('job.py', JOB)
        self.write('main.py', 'import job')
        code, said = self.python('main.py')
        self.assertEqual(code, 1)
        self.assertIn('run() did nothing, because job.py was being imported', said)
        self.write('main.py', 'import job\nprint(1)')
        self.assertEqual(self.python('main.py'), (0, said))
        self.write('main.py', "from job import stops\nassert stops.test('a') == ['a']")
        self.assertEqual(self.python('main.py'), (0, ''))

    def test_a_sink_without_run_fails_unless_the_program_exits_by_itself(self):
        self.write('job.py', "import rainstorm\nrainstorm.lines('stops.txt').to('out.txt')")
        code, said = self.python('job.py')
        self.assertEqual(code, 2)
        self.assertIn('never called run()', said)
        self.write('job.py', "import rainstorm\nrainstorm.lines('stops.txt').to('out.txt')\nraise SystemExit")
        self.assertEqual(self.python('job.py'), (0, ''))

    def test_options_are_not_taken_for_files(self):
        self.write('job.py', JOB)
        code, said = self.python('job.py', '--least', '5', 'stops.txt')
        self.assertEqual(code, 1)
        self.assertIn('run(*args.files)', said)

    def test_the_command_line_names_the_output_unless_the_program_names_its_input(self):
        self.write('job.py', "import rainstorm\nrainstorm.lines('stops.txt').run()")
        self.assertIn('run(output=...)', self.python('job.py', '-o', 'out.txt')[1])
        self.assertFalse((self.path / 'out.txt').exists())
        self.write('job.py', JOB)
        self.assertEqual(self.python('job.py', '-o', 'out.txt', 'stops.txt'), (0, ''))
        self.assertEqual((self.path / 'out.txt').read_text(), 'pier\n')

    def test_an_output_file_is_replaced_only_with_overwrite(self):
        self.write('job.py', JOB)
        self.write('out.txt', 'mine\n')
        code, said = self.python('job.py', 'stops.txt', '-o', 'out.txt')
        self.assertNotEqual(code, 0)
        self.assertIn('replace it with --overwrite', said)
        self.assertEqual((self.path / 'out.txt').read_text(), 'mine\n')
        self.assertEqual(self.python('job.py', 'stops.txt', '-o', 'out.txt', '--overwrite'), (0, ''))
        self.assertEqual((self.path / 'out.txt').read_text(), 'pier\n')

    def test_a_program_replaces_only_the_file_that_it_has_left(self):
        self.write('job.py', "import rainstorm\nrainstorm.lines('stops.txt').to('out.txt')\nrainstorm.run()")
        self.assertEqual(self.python('job.py'), (0, ''))
        self.write('stops.txt', 'quay\n')
        self.assertEqual(self.python('job.py'), (0, ''))
        self.write('other.py', "import rainstorm\nrainstorm.lines('job.py').run(output='out.txt')")
        self.assertIn('out.txt already exists', self.python('other.py')[1])
        self.assertEqual((self.path / 'out.txt').read_text(), 'quay\n')
        self.write('out.txt', 'edited\n')
        self.assertIn('out.txt already exists', self.python('job.py')[1])
        self.assertEqual((self.path / 'out.txt').read_text(), 'edited\n')
        self.assertEqual(self.python('job.py', '--overwrite'), (0, ''))

    def test_a_column_that_no_result_has_leaves_no_file(self):
        self.write('in.jsonl', '{"id": 1}\n')
        self.write('job.py', "import rainstorm\nrainstorm.jsonl('in.jsonl').to('o.csv', columns='ID')\nrainstorm.run()")
        code, said = self.python('job.py')
        self.assertEqual(code, 1)
        self.assertIn("no result has the field 'ID'", said)
        self.assertFalse((self.path / 'o.csv').exists())

    def test_branches_are_written_one_after_another(self):
        lines = (
            "import rainstorm\nstops = rainstorm.lines('stops.txt')",
            "rows = stops.branch().transform(lambda stop: {'stop': stop})",
            "stops.run(output='out.txt')\nrows.to_csv('out.csv')\nprint('to stdout')",
        )
        self.write('job.py', '\n'.join(lines))
        self.assertEqual(self.python('job.py', 'an argument of its own'), (0, ''))
        self.assertEqual((self.path / 'out.txt').read_text(), 'pier\n')
        self.assertEqual((self.path / 'out.csv').read_text(), 'stop\npier\n')

    def test_to_csv_runs_in_an_imported_file_and_raises_its_failure(self):
        lines = (
            "import rainstorm\nrainstorm.csv('stops.txt').to_csv('out.csv')",
            "try:\n    rainstorm.csv('missing.csv').to_csv('out.csv')",
            'except ValueError:\n    raise SystemExit(7)',
        )
        self.write('job.py', '\n'.join(lines))
        code, said = self.python('-c', 'import job', '--output=other.csv')
        self.assertEqual((code, (self.path / 'out.csv').exists()), (2, False))
        self.assertIn('-o does not apply', said)
        code, _ = self.python('-c', 'import job', '-h', 'host')
        self.assertEqual((code, (self.path / 'out.csv').read_text()), (7, 'pier\n'))

    def test_a_sink_beside_named_outputs_gets_each_input_once(self):
        self.write('more.txt', 'park\n')
        lines = (
            'import rainstorm\nseen = []',
            'stops = rainstorm.lines().to(lambda records, number: seen.extend(records))',
            "for file in 'stops.txt', 'stops.txt', 'more.txt':\n    stops.run(file, output='out.txt')",
            "rainstorm.run('more.txt')\nassert seen == ['pier', 'park'], seen",
        )
        self.write('job.py', '\n'.join(lines))
        self.assertEqual(self.python('job.py'), (0, ''))

    def test_a_load_of_new_files_needs_a_job(self):
        self.write('job.py', JOB)
        code, said = self.python('job.py', 'stops.txt', '-o', 'sqlite:out.db/stops?again=new-files')
        self.assertEqual(code, 1)
        self.assertIn('history of earlier runs; use `rainstorm run job.py`', said)

    def test_a_plain_program_keeps_two_steps_of_one_name(self):
        for file, expected in (('job.py', ['aaaa']), ('<string>', ['aaaa']), ('<cell>', ['aa'])):
            names = {'words': rainstorm.lines()}
            with contextlib.redirect_stderr(io.StringIO()):
                for _ in range(2):
                    exec(compile('@words.transform\ndef twice(word): return word * 2', file, 'exec'), names)
            self.assertEqual(names['words'].test('a'), expected, file)

    def test_collect_takes_paths_and_lists(self):
        stops, path = rainstorm.lines(), self.path / 'stops.txt'
        self.assertEqual(stops.collect(path, ['mill'], [path]), ['pier', 'mill', 'pier'])
        rows = rainstorm.csv('absent.csv').collect([{'a': 1, 'b': None}, {'c': 'x\n"y"'}])
        self.assertEqual(rows, [{'a': '1', 'b': '', 'c': ''}, {'a': '', 'b': '', 'c': 'x\n"y"'}])
        self.assertEqual(rainstorm.jsonl().collect([]), [])
        with self.assertRaisesRegex(TypeError, r'collect\(\*names\)'):
            rainstorm.csv().collect([str(self.path / 'stops.txt')])
        with self.assertRaisesRegex(TypeError, 'not dict'):
            stops.collect({'a': 1})


if __name__ == '__main__':
    unittest.main()
