"""`LOAD 'names.py'` in a script, and the context in which functions run."""

import json
import sqlite3
import sys
import tempfile
import threading
import unittest
from contextlib import closing
from decimal import ROUND_DOWN, Decimal, localcontext
from pathlib import Path
from unittest import mock

import rainstorm
from rainstorm.api import running
from rainstorm.api.script import declare_script
from rainstorm.api.sql_functions import declared_functions
from rainstorm.graph.nodes import GraphError
from rainstorm.sql.api import JSON_LINES, Handover, SqlError, Table, View, compile_query, holds_calls
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.python_calls import PythonCalls
from rainstorm.variables.code_digest import setup_digest

NAMES = """from functools import cache
from statistics import median
from load_test_suffix import SUFFIX

def helper(text):
    return text.title()

@cache
def Tidy(name: str) -> str:
    return helper(name) + SUFFIX
"""


class Loads(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(running.declared.clear)
        self.folder = Path(folder.name)
        (self.folder / 'lib').mkdir()
        self.write('lib/names.py', NAMES)
        self.write('lib/load_test_suffix.py', 'SUFFIX = "!"')
        path = mock.patch.object(sys, 'path', list(sys.path))
        path.start()
        self.addCleanup(path.stop)

    def write(self, name, text):
        (self.folder / name).write_text(text)

    def declare(self, script):
        return declare_script(script, {}, {}, str(self.folder))

    def test_a_script_calls_only_the_functions_that_its_files_define(self):
        self.write('json.py', 'def twice(n: int) -> int: return 2 * n')
        script = """load 'lib/names.py'; LOAD './json.py'; LOAD 'lib/names.py';
            CREATE MACRO greeting(name) AS 'Hi ' || tidy(name);
            SELECT greeting('ann') AS a, median(twice(n)) AS b FROM range(3) AS t(n)"""
        self.assertEqual(self.declare(script).collect(), [{'a': 'Hi Ann!', 'b': 2}])
        self.assertIs(sys.modules['json'], json)

    def test_only_statements_with_effects_and_what_they_name_are_the_setup(self):
        def digest(text):
            self.write('tariff.py', text)
            return setup_digest(str(self.folder / 'tariff.py'))

        text = 'DIGITS = 5\ndef prepare(): getcontext().prec = DIGITS\nprepare()\n'
        for old, new in ('5', '6'), ('prec', 'Emax'), ('\nprepare()', ''):
            self.assertNotEqual(digest(text.replace(old, new)), digest(text), old)
        for added in '# why', 'import re', 'RATE = 2', 'def fee(): pass', 'if __name__ == "__main__": prepare()':
            self.assertEqual(digest(text + added), digest(text), added)

    def test_state_depends_on_a_function_unless_its_results_leave_at_once(self):
        def fee(n: int) -> int:
            return n

        for query, changing, is_held in (
            ('SELECT fee(n) FROM t', False, False),
            ('SELECT sum(n) AS fee FROM t', False, False),
            ('SELECT fee(n) FROM t', True, True),
            ('SELECT DISTINCT FEE(n) FROM t', False, True),
            ('SELECT count(*) FROM t WHERE n.fee() > 0', False, True),
            ('SELECT fee(max(n)) FROM t', False, True),
            ('SELECT a.n FROM t a JOIN t b ON fee(a.n) = b.n', False, True),
        ):
            tables = {'t': Table({'n': 'int64'}, followed=True, changing=changing)}
            plan = compile_query(query, tables, functions=declared_functions([fee], ()))
            self.assertEqual(holds_calls(Handover(plan)), is_held, query)

    def test_each_refusal_points_at_its_place(self):
        self.write('other.py', 'def tidy(name: str) -> str: return name\ndef lower(name: str) -> str: return name')
        self.write('broken.py', 'x = 1\nimport no_such_package')
        self.write('exits.py', 'raise SystemExit(0)')
        self.write('unpins.py', 'RAINSTORM_UNPINNED = "certifi"')
        for script, message in {
            '→LOAD httpfs; SELECT 1': "cannot load DuckDB's extensions",
            "→LOAD /* why */ 'other.py'; SELECT 1": 'LOAD takes a Python file',
            "→LOAD 'lib/../../other.py'; SELECT 1": 'within the folder',
            "→LOAD '/other.py'; SELECT 1": 'within the folder',
            "CREATE VIEW v AS SELECT 1; →LOAD 'missing.py'; FROM v": 'no file missing.py',
            "→LOAD 'broken.py'; SELECT 1": "broken.py failed at line 2:\nModuleNotFoundError: .*'no_such_package'",
            "→LOAD 'exits.py'; SELECT 1": 'SystemExit',
            "→LOAD 'unpins.py'; SELECT 1": 'must be a list',
            "LOAD 'lib/names.py'; SELECT 'é', →helper('a')": 'text of helper has no type annotation',
            "LOAD 'lib/names.py'; LOAD 'other.py'; SELECT →tidy('a')": 'defined in lib/names.py and in other.py',
            "LOAD 'other.py'; SELECT →lower('A')": 'already has a function or keyword named lower',
        }.items():
            with self.subTest(script), self.assertRaisesRegex(SqlError, message) as caught:
                self.declare(script.replace('→', ''))
            *_, line, caret = str(caught.exception).split('\n')
            self.assertEqual(line[len(caret) - 1 :], script.partition('→')[2])

    def test_only_a_file_can_load(self):
        with self.assertRaisesRegex(SqlError, r'only in a \.sql file'):
            declare_script("LOAD 'other.py'; SELECT 1", {}, {})
        with self.assertRaisesRegex(GraphError, 'takes no LOAD'):
            rainstorm.sql("LOAD 'other.py'; SELECT 1")


class Context(unittest.TestCase):
    def test_a_function_keeps_its_rounding_and_its_connection_on_several_threads(self):
        def cents(n: int) -> Decimal:
            [(divisor,)] = connection.execute('SELECT 3')
            return (Decimal(n) / divisor).quantize(Decimal('0.01'))

        functions = declared_functions([cents])
        plan = compile_query('SELECT sum(cents(n)) AS total FROM t', {'t': Table({'n': 'int64'}, True)}, functions)
        with (
            localcontext() as context,
            closing(sqlite3.connect(':memory:')) as connection,
            closing(View(plan, 3, functions=functions)) as view,
        ):
            context.rounding = ROUND_DOWN
            self.assertEqual(view.absorb('t', b'{"n": 2}\n' * 5000, JSON_LINES).rejected, [])
            view.flush()
            [lines] = view.results('upserts')
        self.assertEqual(json.loads(lines.data), {'total': 3300})

    def test_all_threads_of_a_large_statement_call_on_the_first(self):
        threads = set()

        def noted(n: int) -> int:
            threads.add(threading.get_ident())
            if n == -1:
                raise KeyboardInterrupt
            return n

        with closing(Database(threads=4)) as database:
            PythonCalls(database, declared_functions([noted]))
            database.run('CREATE TABLE t AS SELECT range AS n FROM range(1_000_000)')
            total = database.value('SELECT sum(noted(n))::BIGINT FROM t WHERE n % 1000 = 0')
            self.assertEqual((total, threads), (499_500_000, {threading.get_ident()}))
            with self.assertRaises(KeyboardInterrupt):
                database.value('SELECT max(noted(n - 1)) FROM t WHERE n % 1000 = 0')


if __name__ == '__main__':
    unittest.main()
