"""The Nexmark examples in SQL give the oracle's rows. `npm run soak -- sql-nexmark` runs them as jobs, under kills."""

import json
import subprocess
import sys
import tempfile
import unittest
from collections import Counter
from contextlib import closing
from pathlib import Path

from examples.nexmark import oracle
from rainstorm.sql.api import JSON_LINES, Table, View, compile_query

EXAMPLES = Path(oracle.__file__).parent
TYPES = {'BIGINT': 'int64', 'TEXT': 'string', 'TIMESTAMP': 'timestamptz'}
TABLES = {
    f'{name}.jsonl': Table({column: TYPES[kind] for column, kind in columns.items()}, followed=True)
    for name, columns in oracle.TABLES.items()
}


def flush_into(rows, view):
    view.flush()
    for lines in view.results('changes'):
        for change in map(json.loads, lines.data.splitlines()):
            for side, weight in (('before', -1), ('after', 1)):
                if change[side] is not None:
                    rows[oracle.canonical(change[side])] += weight
    view.checkpoint()


def followed_rows(query, data):
    """The count of each row, after the files have arrived in two halves."""
    plan = compile_query((EXAMPLES / f'{query}.sql').read_text(), TABLES)
    files = {name: (data / name).read_bytes().splitlines(keepends=True) for name in plan.used}
    rows = Counter()
    with closing(View(plan)) as view:
        for name, lines in files.items():
            view.absorb(name, b''.join(lines[: len(lines) // 2]), JSON_LINES)
        flush_into(rows, view)
        for name, lines in files.items():
            view.absorb(name, b''.join(lines[len(lines) // 2 :]), JSON_LINES)
            view.end(name)
        flush_into(rows, view)
    return {row: count for row, count in rows.items() if count}


class Nexmark(unittest.TestCase):
    def test_each_query_gives_the_rows_of_the_oracle(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([sys.executable, EXAMPLES / 'generate.py', folder, '--events', '2500'], check=True)
            for query in oracle.QUERIES:
                with self.subTest(query):
                    expected = Counter(map(oracle.canonical, oracle.expected(Path(folder), query)))
                    self.assertTrue(expected)
                    self.assertEqual(followed_rows(query, Path(folder)), expected)


if __name__ == '__main__':
    unittest.main()
