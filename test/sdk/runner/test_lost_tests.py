"""A module must fail if unittest would overlook one of its tests or failures."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

RUN = Path(__file__).resolve().parents[1] / 'run.py'
START = """import threading, unittest
class Good(unittest.TestCase):
    def test_a(self): pass
"""
UNREACHABLE = """    def test_a(self): pass
def test_free(): pass
class Plain:
    def test_plain(self): pass
"""
IN_THREAD = """    def test_b(self):
        thread = threading.Thread(target=self.fail)
        thread.start()
        thread.join()
"""


class LostTests(unittest.TestCase):
    def error_of(self, text):
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, 'test_sample.py')
            path.write_text(START + text)
            ended = subprocess.run([sys.executable, RUN, path], capture_output=True, text=True, check=False)
        self.assertEqual(ended.returncode, 1)
        return ended.stderr

    def test_unreachable_tests_are_named(self):
        self.assertIn('test_free, test_a, test_plain', self.error_of(UNREACHABLE))

    def test_an_assertion_in_a_thread_counts(self):
        self.assertIn('failed in a thread', self.error_of(IN_THREAD))
