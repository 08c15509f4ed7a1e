"""The audit hook that notes a job's files must not change what the job's own calls do."""

import os
import subprocess
import sys
import unittest

PROGRAM = """
import os, tempfile
import rainstorm.api.running
root = os.open('/', os.O_RDONLY)
with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
os.open('dev', os.O_RDONLY, dir_fd=root)
"""


class OpenedFiles(unittest.TestCase):
    def test_a_file_opens_after_the_working_directory_was_removed(self):
        env = {**os.environ, 'RAINSTORM_SPARK': 'local'}
        ended = subprocess.run([sys.executable, '-c', PROGRAM], env=env, capture_output=True, text=True, check=False)
        self.assertEqual(ended.returncode, 0, ended.stderr)
