"""What comes with the package: the examples, and the wheel that pip makes of the folder."""
import importlib.util
import json
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
OPERATORS = ROOT / 'operators'


def load(path):
    spec = importlib.util.spec_from_file_location(path.stem, path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


class Package(unittest.TestCase):
    def test_the_examples_pass_their_own_tests(self):
        paths = sorted((OPERATORS / 'examples').glob('*.py'))
        self.assertGreater(len(paths), 2)
        for path in paths:
            module = load(path)
            tests = [value for name, value in vars(module).items() if name.startswith('test_')]
            self.assertTrue(tests, path)
            for test in tests:
                test()

    def test_a_wheel_is_made_without_a_network_and_works_alone(self):
        with tempfile.TemporaryDirectory() as folder:
            name = load(OPERATORS / 'wheel' / 'backend.py').build_wheel(folder)
            version = json.loads((ROOT / 'package.json').read_text())['version']
            self.assertEqual(name, f'rainstorm-{version}-py3-none-any.whl')
            wheel = Path(folder) / name
            self.assertIn('rainstorm/py.typed', zipfile.ZipFile(wheel).namelist())
            given = b'country,status,price,quantity\nDE,paid,2.5,2\n'
            ended = subprocess.run([sys.executable, '-B', OPERATORS / 'examples/revenue_per_country.py'], input=given,
                                   env={'PYTHONPATH': str(wheel)}, capture_output=True, check=True)
            self.assertEqual(ended.stdout, b'{"country": "DE", "revenue": 5.0}\n')

    def test_a_source_distribution_keeps_the_version_outside_the_tree(self):
        with tempfile.TemporaryDirectory() as folder:
            name = load(OPERATORS / 'wheel' / 'backend.py').build_sdist(folder)
            subprocess.run(['tar', '-xzf', name], cwd=folder, check=True)
            version = json.loads((ROOT / 'package.json').read_text())['version']
            backend = load(Path(folder) / f'rainstorm-{version}/wheel/backend.py')
            self.assertEqual(backend.build_wheel(folder), f'rainstorm-{version}-py3-none-any.whl')

    def test_the_bench_runs_and_its_loops_agree(self):
        said = subprocess.run([sys.executable, '-B', ROOT / 'bench/stream.py', '--small'], capture_output=True, check=True).stdout
        self.assertEqual(len(said.splitlines()), 4)

    def test_the_bench_of_routes_finds_the_place_of_each_switch(self):
        patch = 'from routes.program import patched_sources; patched_sources()'
        subprocess.run([sys.executable, '-B', '-c', patch], cwd=ROOT / 'bench', check=True)


if __name__ == '__main__':
    unittest.main()
