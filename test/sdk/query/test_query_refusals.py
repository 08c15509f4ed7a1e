"""Every refusal of a query has its position in the user's file. In the examples, → marks it."""

import tempfile
import unittest
from pathlib import Path
from unittest import mock

from rainstorm.api import running
from rainstorm.api.query import sql
from rainstorm.api.script import declare_script
from rainstorm.graph.followed_views import use_views
from rainstorm.graph.fusion import Fusions
from rainstorm.graph.graph import Graph
from rainstorm.graph.nodes import GraphError, Sink
from rainstorm.graph.query_files import QueryFile
from rainstorm.hosts.compiling import compile_queries
from rainstorm.runtime.context import UnsupportedError
from rainstorm.sql.api import SqlError
from rainstorm.sql.compile.builder import Builder
from timed_job import TimedJob

FACTS = {'follow': True, 'envelope': False, 'types': [['k', 'int64'], ['s', 'string'], ['ts', 'timestamptz']]}
POSTGRES = {**FACTS, 'connector': 'postgres', 'envelope': True, 'isSole': True, 'key': ['k']}
BEFORE = "-- größe\nCREATE VIEW fine AS FROM 'f.jsonl';\nCOPY fine TO 'first.jsonl';\n"
AFTER = ";\nCREATE VIEW later AS FROM v;\nCOPY later TO 'second.jsonl';\nCOPY fine TO 'third.jsonl';"
COUNTS = "(SELECT k, count(*) FROM 'a' GROUP BY 1)"
# Without a mark, the whole statement is at fault.
QUERIES = {
    f"FROM {COUNTS} /* lookup( */ JOIN →lookup('b') USING (k)": 'can be retracted',
    "SELECT 'ü', →nope FROM 'a'": 'not found',
    'FROM →orders': 'no table orders',
    "FROM →source('postgres://db/shop/t', key := 'nope')": 'no column nope',
    "SELECT k FROM 'a' UNION SELECT k, s FROM 'a'": 'same number',
    "FROM 'a' JOIN 'b' USING (nope)": 'nope',
    "SELECT k, FROM →FROM": 'syntax error at or near "FROM"(?!. If)',
    "SELECT at→, k FROM 'a'": 'If at is a name, write "at"',
    "FROM 'a' ORDER BY at →DESC": 'write "at"',
    "FROM 'a' WHERE →end > 1 AND end < 3": 'write "end"',
    "SELECT k s →ts FROM 'a'": 'syntax error at or near "ts"(?!. If)',
    "FROM →sqlite_scan('a.db', 't')": "FROM 'sqlite:FILE/TABLE'",
    "SELECT →nope(k) FROM 'a'": 'does not exist',
    "SELECT →s, count(*) FROM 'a' GROUP BY k": 'GROUP BY',
    "SELECT →random() FROM 'a'": 'followed input',
    "SELECT →now() FROM 'a'": 'current time|now',
    "FROM 'a' WHERE k = →$1": 'parameter',
    "FROM →read_text('a')": 'not available',
    "FROM →read_csv(['a', 'b'])": 'UNION ALL BY NAME',
    "FROM →read_csv('a', comment = '#')": 'comment :=',
    "FROM →read_csv('a', header = false)": 'header :=',
    "FROM →read_csv('a', sep = ';', delim = ',')": 'delimiter twice',
    "FROM →read_json('a', columns = {k: 'INT'})": 'types :=',
    "FROM →read_json('a', header = true)": 'choose from: filename',
    "FROM →read_parquet('a', filename = 'file')": 'true or false',
    "FROM →read_parquet('a', union_by_name = false)": 'remove union_by_name',
    "FROM →read_parquet('a', filename = true)": 'cannot be added',
    "FROM 'a', →read_parquet('a', filename = true) b": 'different options',
    "FROM →timed('a', 's')": 'has the type',
    "FROM →timed('a', 'nope')": 'no column',
    "FROM →timed('a')": 'needs a source and a column',
    "FROM →late('a')": 'no late rows',
    "FROM →tumble('a', ts, INTERVAL 0 HOUR)": 'positive',
    "FROM →csv('a', encoding := 'bytes', comment := '#')": 'decoded text',
    "FROM →source('a', types := {k: 'NOPE'})": 'not a type',
    "FROM →source('a', types := {nope: 'INT'}) SELECT k": 'no such column',
    "FROM →source('a', migration := 'old')": 'only to a table in lookup',
    "FROM →source('a', key := 'k', inserts := true)": 'needs changes',
    "FROM source('a', key := 'k') JOIN →lookup('b') USING (k)": 'can be replaced',
    "FROM 'a' FULL JOIN 'b' ON a.k = b.k AND a.ts > →now()": 'current time|now',
    f"SELECT {'k + ' * 450} 1 FROM 'a'": 'nested more than',
}
SCRIPTS = {
    "CREATE VIEW a AS FROM 'a';\n→CREATE VIEW b AS FROM a": 'writes nothing',
    "→DROP VIEW a;\nFROM 'a'": 'cannot run in a job',
    "COPY (FROM 'a') TO 'x';\nCOPY (FROM 'a') TO →'x'": 'two outputs',
    "COPY (FROM →'${B}') TO 'y'": 'no value',
    "→COPY (FROM 'a' JOIN 'b' USING (nope)) TO 'x';\nFROM 'a'": 'nope',
    "→LOAD 'missing.py';\nFROM 'a'": 'missing.py',
    "CREATE MACRO m(x) AS →nope(x);\nSELECT m(k) FROM 'a'": 'does not exist',
    "FROM 'a'\nWHERE →\0": 'NUL',
    '→': 'single query',
}
PROGRAMS = [
    'q = sql("""\n    SELECT k,\n      →nope\n    FROM t""", t=t)',
    'q = sql(\n    "SELECT 1 AS nope_1,\\n\\t"\n    "→nope FROM t", t=t)',
    'TEXT = "SELECT →nope FROM t"\n\nq = sql(TEXT, t=t)',
    'q = sql(f"SELECT {10**9}, →nope FROM t", t=t)',
    'text = "SELECT no" + "pe FROM t"\nq = sql(→text, t=t)',
    'first = sql("SELECT k FROM t", t=t)\nq = sql("SELECT →nope FROM u", u=first)',
    'first = sql("SELECT →nope FROM t", t=t)\nq = sql("SELECT k FROM u", u=first)',
]


def answer(declare, views=()):
    """The refusal of a job, or else its warnings and notes."""
    try:
        with mock.patch.object(running, 'declared', []) as declared:
            if final := declare():
                final.to('out')
        graph = Graph([node for node in declared if isinstance(node, Sink)], {})
        graph.fusions = Fusions(graph)
        graph.fusions.fuse_new(())
        use_views(graph, views)
    except (SqlError, GraphError) as error:
        return str(error)
    sources = {graph.names[source]: POSTGRES if source.envelope else FACTS for source in graph.sources}
    compiled = compile_queries(graph, {'sources': sources, 'stored': {}}, b'')
    if 'error' in compiled:
        return compiled['error']
    plan = compiled['queries'][0]['plan']
    return str(plan['warnings'] + plan.get('notes', []))


class Positions(unittest.TestCase):
    def check(self, message, name, marked, problem):
        before = marked[: marked.index('→')].split('\n')
        self.assertRegex(message, rf'(?s)({problem}).* {name}:{len(before)}:{len(before[-1]) + 1}\b')

    def check_script(self, marked, problem, views=()):
        text, file = marked.replace('→', ''), QueryFile('/jobs/app.sql')
        message = answer(lambda: declare_script(text, {}, {'follow': True}, '/jobs', file), views)
        self.check(message, 'app.sql', marked, problem)

    def check_program(self, marked, problem):
        marked = f'from rainstorm import jsonl, sql\nt = jsonl("t", follow=True)\n{marked}\nq.to("out")\n'
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, 'job.py')
            path.write_text(marked.replace('→', ''), 'utf-8')
            message = answer(lambda: exec(compile(path.read_bytes(), str(path), 'exec'), {}))
        self.check(message, 'job.py', marked, problem)

    def test_in_a_view_among_many_statements_and_in_a_python_file(self):
        for query, problem in QUERIES.items():
            whole = '' if '→' in query else '→'
            with self.subTest(query[:70]):
                self.check_script(f'{BEFORE}{whole}CREATE VIEW v AS\n  {query}{AFTER}', problem)
                self.check_program(f'q = sql("{whole}{query}", follow=True)', problem)

    def test_in_other_statements(self):
        for script, problem in SCRIPTS.items():
            with self.subTest(script):
                self.check_script(script, problem)

    def test_in_each_form_of_python_string_and_in_fused_queries(self):
        for program in PROGRAMS:
            with self.subTest(program):
                self.check_program(program, 'nope')

    def test_a_new_refusal_in_a_rule_gets_its_statement(self):
        def describe(_, name, *details, **more):
            if 'aggregate' in name:
                raise SqlError('no aggregates')

        with mock.patch.object(Builder, 'describe', describe):
            self.check_script(f'{BEFORE}→CREATE VIEW v AS FROM {COUNTS}{AFTER}', 'no aggregates')

    def test_beside_a_followed_view_and_in_the_warning_about_nulls(self):
        url = 'postgres://db/shop/sales'
        base = {'name': 'db/orders', 'table': 'orders', 'path': 'postgres://db/shop/orders'}
        view = {'path': url, 'name': 'sales', 'sql': "SELECT k, s\nFROM 'db/orders'", 'tables': [base]}
        view['meanings'] = {}
        view['columns'] = [{'name': 'k', 'type': 'int64'}, {'name': 's', 'type': 'string'}]
        self.check_script(f"SELECT k,\n →nope FROM '{url}'", 'not found', [view])
        for broken in ("SELECT nope FROM 'db/orders'", 'FROM FROM'):
            self.check_script(f"SELECT k\nFROM →'{url}'", 'cannot follow the view', [{**view, 'sql': broken}])
        ranked = f"SELECT t.s FROM '{url}' JOIN 'postgres://db/shop/t' USING (k)\nORDER BY →t.s DESC LIMIT 1"
        for views in ([], [view]):
            self.check_script(ranked, 'puts nulls last', views)
        self.check_script("FROM 'postgres://db/shop/t' ORDER BY →s DESC LIMIT 3", 'puts nulls last')

    def test_read_parquet_of_a_csv_file_in_plain_python(self):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, 'a.csv').write_text('k,s\n1,a\n')
            with self.assertRaisesRegex(GraphError, 'because it is not Parquet'):
                sql(f"FROM '{folder}' a, read_parquet('{folder}') b")

    def test_once_the_first_rows_have_shown_the_columns(self):
        job = TimedJob("from rainstorm import jsonl, sql\nsql('FROM t JOIN t u USING (x)', t=jsonl('t')).to('out')")
        with self.assertRaisesRegex(UnsupportedError, r'\^ <string>:2'):
            job.send('a', 1)
            job.end()


if __name__ == '__main__':
    unittest.main()
