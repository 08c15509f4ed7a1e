"""The per-user bytecode cache is shared by copies of the package, and never runs stale or damaged code."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[3] / 'operators/rainstorm'
PROBE = """
import sys
compiled = []
sys.addaudithook(lambda event, args: event == 'compile' and compiled.append(str(args[1])))
from rainstorm import _code_cache
_code_cache.install()
with _code_cache.Bundle('probes'):
    from rainstorm.sub import probe
print(probe.value(), probe.value.__code__.co_filename == probe.__file__, probe.__file__ in compiled)
"""


class CodeCache(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        self.cache = self.root / '.cache/rainstorm'

    def run_copy(self, value, home=None):
        """Imports a module from a new copy of the package. Returns its value and whether it was compiled."""
        self.folder = folder = Path(tempfile.mkdtemp(dir=self.root))
        (folder / 'rainstorm/sub').mkdir(parents=True)
        shutil.copy(PACKAGE / '_code_cache.py', folder / 'rainstorm')
        for name in ('__init__.py', 'sub/__init__.py'):
            (folder / 'rainstorm' / name).touch()
        (folder / 'rainstorm/sub/probe.py').write_text(f'def value(): return {value}\n')
        return self.run_again(home)

    def run_again(self, home=None):
        env = {'PYTHONPATH': str(self.folder), 'HOME': str(self.root) if home is None else home}
        printed = subprocess.check_output([sys.executable, '-BS', '-c', PROBE], env=env, cwd=self.root, text=True)
        found, has_own_path, was_compiled = printed.split()
        self.assertEqual(has_own_path, 'True')
        return int(found), was_compiled == 'True'

    def test_another_copy_is_compiled_only_if_its_source_differs(self):
        runs = [self.run_copy(value) for value in (1, 1, 2, 1, 2)]
        self.assertEqual(runs, [(1, True), (1, False), (2, True), (1, False), (2, False)])

    def test_a_bundle_needs_no_other_file(self):
        self.run_copy(1)
        for path in self.cache.glob('rainstorm.*'):
            path.unlink()
        self.assertEqual([self.run_again(), self.run_copy(1)], [(1, False), (1, False)])

    def test_an_edit_that_keeps_the_size_and_mtime_is_noticed(self):
        self.run_copy(1)
        source = self.folder / 'rainstorm/sub/probe.py'
        before = source.stat()
        source.write_text(source.read_text().replace('1', '2'))
        os.utime(source, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.assertEqual(self.run_again(), (2, True))

    def test_a_damaged_file_is_replaced(self):
        self.run_copy(0x41424344)
        for damage in (lambda _: b'', lambda whole: whole[:40], lambda whole: whole.replace(b'DCBA', b'DCBB')):
            for path in self.cache.iterdir():
                path.write_bytes(damage(path.read_bytes()))
            self.assertEqual(self.run_copy(0x41424344), (0x41424344, True))
        self.assertEqual(self.run_copy(0x41424344), (0x41424344, False))

    def test_a_folder_that_others_can_write_is_not_used(self):
        self.run_copy(1)
        os.chmod(self.cache, 0o777)
        self.assertEqual(self.run_copy(1), (1, True))

    def test_it_runs_without_a_home_directory(self):
        for home in ('', str(self.root / 'missing')):
            self.assertEqual(self.run_copy(1, home), (1, True))
            self.assertEqual(self.run_again(home), (1, False))
        self.assertEqual(list(self.root.glob('**/.cache')), [])


if __name__ == '__main__':
    unittest.main()
