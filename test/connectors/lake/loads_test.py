"""A scheduled load notices a rollback between two of its runs, although the table keeps its properties."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from tables import Delta, Iceberg

COMMAND = json.loads(os.environ['LAKE_COMMAND'])


class Loads:
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ('in', 'lake'):
            (self.home / name).mkdir()
        self.table = self.table_class(str(self.home / 'lake'))

    def load(self, *words):
        options = '&'.join(f'{name}={value}' for name, value in {**self.table.options, 'again': 'new-files'}.items())
        command = [*COMMAND, 'sql', "FROM 'in'", '--name', 'load', '-o', f'{self.table.url}?{options}', *words]
        return subprocess.run(command, cwd=self.home, capture_output=True, text=True)

    def night(self, number):
        (self.home / f'in/{number}.csv').write_text(f'n,text\n{number},a\n')
        return self.load()

    def test_a_run_after_a_rollback_is_refused_until_a_reload(self):
        self.assertEqual(self.night(1).returncode, 0)
        first = self.table.version()
        self.assertEqual(self.night(2).returncode, 0)
        self.table.restore(first)
        refused = self.night(3)
        self.assertEqual(refused.returncode, 2, refused.stderr)
        self.assertIn('--replace-rows', refused.stderr)
        reloaded = self.load('--replace-rows')
        self.assertEqual(reloaded.returncode, 0, reloaded.stderr)
        self.assertEqual([row['n'] for row in self.table.rows()], [1, 2, 3])


class DeltaTest(Loads, unittest.TestCase):
    table_class = Delta


class IcebergTest(Loads, unittest.TestCase):
    table_class = Iceberg
