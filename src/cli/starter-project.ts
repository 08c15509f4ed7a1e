/** The files that `rainstorm init` writes. */

export const IGNORED = ['.rainstorm/', '.venv/', '.env', '__pycache__/'];

/** By path. The package has a fixed name, because one derived from the folder could hide an installed module. */
export function starterProject(folder: string): Readonly<Record<string, string>> {
  const name = folder.replaceAll(/[^A-Za-z0-9]+/g, '-').replaceAll(/^-|-$/g, '') || 'pipeline';
  return {
    'pyproject.toml': `[project]
name = "${name}"
version = "0.1.0"
requires-python = ">=3.9"
dependencies = []

[tool.rainstorm]
exclude = []

[tool.pytest.ini_options]
pythonpath = [".", "src"]
testpaths = ["tests"]
`,
    'job.py': `"""Revenue per country: rainstorm run job.py orders.csv --args='--min 50'"""
import argparse

import rainstorm

from pipeline.revenue import add_steps

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument('--min', type=float, default=0, help='skip smaller orders')
parser.add_argument('files', nargs='*')
args = parser.parse_args()

orders = rainstorm.csv()
add_steps(orders, args.min)
orders.run(*args.files)
`,
    'pipeline/__init__.py': '',
    'pipeline/rates.json': '{"EUR": 1.0, "USD": 0.5}\n',
    'pipeline/revenue.py': `import json
from pathlib import Path

RATES = json.loads(Path(__file__).with_name('rates.json').read_text())


def in_euros(order):
    return float(order.amount) * RATES[order.currency]


def add_steps(orders, minimum):
    @orders.filter
    def is_large(order):
        return in_euros(order) >= minimum

    @orders.aggregate(key='country')
    def revenue(order, total=0):
        return total + in_euros(order)
`,
    'tests/test_revenue.py': `import rainstorm

from pipeline.revenue import add_steps


def test_small_orders_are_skipped():
    orders = rainstorm.csv()
    add_steps(orders, minimum=50)
    results = orders.test('country,amount,currency', 'US,200,USD', 'US,20,USD')
    assert results == [{'country': 'US', 'revenue': 100}]
`,
    'orders.csv': 'country,amount,currency\nDE,80,EUR\nUS,200,USD\nDE,15,EUR\n',
  };
}
