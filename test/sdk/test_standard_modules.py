"""A user's file with the name of a standard module does not hide that module from the package."""

import os
import pkgutil
import subprocess
import sys
import sysconfig
import tempfile
import unittest
from pathlib import Path

OPERATORS = Path(__file__).resolve().parents[2] / 'operators'
LIBRARY = [sysconfig.get_path('stdlib'), *(folder for folder in sys.path if folder.endswith('lib-dynload'))]
FILE_NAMES = [module.name for module in pkgutil.iter_modules(LIBRARY)]
# A future statement precedes all code of the package.
STANDARD_NAMES = {*FILE_NAMES, *sys.builtin_module_names} - {'__future__'}
LOAD = 'from rainstorm.api.loaded_functions import _module_at as load\n'
# These need array, csv, html, select and uuid, among many others.
LATE_IMPORTS = """
import rainstorm.state.spill, rainstorm.formats.result_files, rainstorm.api.display
import rainstorm.hosts.relay, rainstorm.sql.script.parameters
"""


class StandardModules(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name, 'job')
        self.folder.mkdir()

    def write_modules(self, names):
        for name in names:
            (self.folder / f'{name}.py').write_text(f'print("{name}.py")\nclass Own: pass')

    def printed_by(self, program, path):
        script = self.folder / path
        script.write_text(program)
        env = {**os.environ, 'PYTHONPATH': str(OPERATORS)}
        return subprocess.check_output([sys.executable, '-B', script], cwd=self.folder, env=env, text=True).split()

    def test_no_file_beside_a_job_is_imported(self):
        self.write_modules(STANDARD_NAMES)
        self.assertEqual(self.printed_by(LATE_IMPORTS, 'job.py'), [])

    def test_neither_a_loaded_file_nor_one_beside_it_hides_a_module(self):
        self.write_modules(STANDARD_NAMES)
        loads = ''.join(f'load("{self.folder}/{name}.py")\n' for name in ('queue', 'array', 'html'))
        own_imports = 'import dataclasses, difflib, hashlib, heapq, logging, pickle, queue, string'
        printed = self.printed_by(LOAD + loads + own_imports + LATE_IMPORTS, '../query.py')
        self.assertEqual(printed, ['queue.py', 'array.py', 'html.py'])

    def test_a_job_still_imports_its_own_file_and_so_does_a_pickle_of_its_state(self):
        self.write_modules(['statistics', 'mailbox'])
        program = """
import pickle, rainstorm, statistics
exec('loads(data)', {'__name__': 'rainstorm.state', 'loads': pickle.loads, 'data': b'cmailbox\\nOwn\\n.'})
"""
        self.assertEqual(self.printed_by(program, 'job.py'), ['statistics.py', 'mailbox.py'])

    def test_a_loaded_file_that_another_imports_runs_once(self):
        self.write_modules(['statistics'])
        program = f'loaded = load("{self.folder}/statistics.py")\nimport statistics\nprint(statistics is loaded)'
        self.assertEqual(self.printed_by(LOAD + program, '../query.py'), ['statistics.py', 'True'])


if __name__ == '__main__':
    unittest.main()
