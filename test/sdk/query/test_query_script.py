"""Scripts of views, macros and outputs."""

import json
import tempfile
import unittest
from pathlib import Path

import rainstorm
from rainstorm.api import running
from rainstorm.api.script import declare_script
from rainstorm.graph.nodes import GraphError
from rainstorm.sql.api import SqlError, Table, can_convert, compile_query, outline_of

COLUMNS = {'id': 'int64', 'k': 'string', 'v': 'int64'}
TABLES = dict.fromkeys('ab', Table(COLUMNS, followed=True))


def value_of(script):
    return rainstorm.sql(script, t=rainstorm.jsonl()).test({'x': 2, 'o': {'n': 5}, 's': 'Ab'})


class Jobs(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(running.declared.clear)
        self.folder = Path(folder.name, "it's; ${HERE}")
        self.folder.mkdir()
        self.write('t.csv', 'id,k,v\n1,x,10\n2,y,30\n3,x,5\n4,z,07\n')

    def write(self, name, text):
        (self.folder / name).write_text(text)

    def read(self, name):
        return (self.folder / name).read_text().split()

    def declare(self, script, **options):
        return declare_script(script, {'D': str(self.folder)}, options)

    def run_script(self, script):
        self.declare(script)
        rainstorm.run()

    def test_each_output_has_its_own_columns_and_order(self):
        for volatile in ('', 'WHERE random() < 2'):  # such a script is computed as a whole
            self.run_script(f"""
                CREATE VIEW "the; rows" (id, kind) AS FROM source('${{D}}/t.csv', types := {{v: 'INT'}}) {volatile};
                CREATE VIEW unused AS FROM 'missing.csv'; /* a /* nested; */ comment; */
                CREATE VIEW sums AS SELECT kind, sum(v) AS v FROM "the; rows" GROUP BY 1; -- it's shared;
                COPY (FROM sums ORDER BY v) TO '${{D}}/up.csv';
                COPY (SELECT kind, $$;'$$ || E'\\';' AS kind FROM sums ORDER BY v DESC) TO '${{D}}/down.csv';
                COPY (FROM sums WHERE false) TO '${{D}}/none.csv';
                COPY "the; rows" TO '${{D}}/last' WITH (FORMAT CSV, keep last, key (kind), columns [kind, 'id'])
            """)
            self.assertEqual(self.read('up.csv'), ['kind,v', 'z,7', 'x,15', 'y,30'])
            self.assertEqual(self.read('down.csv'), ['kind,kind_1', "y,;'';", "x,;'';", "z,;'';"])
            self.assertEqual(self.read('none.csv'), ['kind,v'])
            self.assertEqual(self.read('last'), ['kind,id', 'x,3', 'y,2', 'z,4'])

    def test_a_source_has_options_which_the_command_overrides(self):
        changes = [{'op': 'c', 'after': {'id': n, 'v': n}} for n in (1, 2)] + [{'op': 'd', 'before': {'id': 2}}]
        self.write('log.jsonl', '\n'.join(map(json.dumps, changes)))
        query = "SELECT v FROM source('${D}/log.jsonl', key := 'id', changes := true, types := {v: 'VARCHAR'})"
        self.assertEqual(self.declare(query).collect(), [{'v': '1'}])
        self.assertEqual(self.declare(query, types={'log.v': 'INT'}).collect(), [{'v': 1}])

    def test_a_source_says_whether_it_is_followed(self):
        query = "FROM source('a.csv', follow := true), source(csv('b.csv', skip := 1), follow := false), 'c.csv'"
        for follow in (False, True):
            sources = self.declare(query, follow=follow)._node.inputs
            self.assertEqual([one.follow for one in sources], [True, False, follow])

    def test_only_a_lone_select_reads_a_missing_variable_as_text(self):
        self.assertEqual(self.declare("FROM '${A}/${D}'")._node.inputs[0].path, f'${{A}}/{self.folder}')
        for script in ("FROM source('${A}')", "CREATE VIEW v AS FROM '${A}'; FROM v", "COPY (SELECT 1) TO '${A}'"):
            with self.subTest(script), self.assertRaisesRegex(SqlError, 'the variable A has no value'):
                self.declare(script)

    def test_a_variable_outside_of_a_url_is_refused_instead_of_being_compared_as_text(self):
        for script in ("FROM '${D}/t.csv' WHERE k = '${D}'", "CREATE MACRO m() AS '${D}'; SELECT m()"):
            with self.subTest(script), self.assertRaisesRegex(SqlError, 'D is replaced only in paths and URLs'):
                self.declare(script)
        text = "CREATE VIEW v AS SELECT '${OTHER}' AS a, '$' || '{D}' AS b; FROM v"
        self.assertEqual(self.declare(text).collect(), [{'a': '${OTHER}', 'b': '${D}'}])

    def test_a_sink_is_named_after_its_table_or_file(self):
        self.declare("COPY (SELECT 1) TO 'postgres://db/shop/sales.totals?x=a/b'; COPY (SELECT 2) TO 'a/b.csv'")
        self.assertEqual([one.label for one in running.declared if one.kind == 'sink'], ['totals', 'b'])


class Plans(unittest.TestCase):
    SCRIPT = """
        CREATE VIEW joined AS SELECT a.id, a.k, b.v FROM a JOIN b USING (id);
        COPY (SELECT k, sum(v) AS v FROM joined GROUP BY 1) TO 'sums';
        COPY (FROM joined ORDER BY v LIMIT 3) TO 'top';
        COPY joined TO 'rows';
        SELECT count(*) FROM joined
    """

    def test_a_shared_join_is_done_once_and_each_output_keeps_its_key(self):
        plan = compile_query(self.SCRIPT, TABLES)
        self.assertEqual([one.name for one in plan.operators], ['inner join', 'aggregate', 'limit', 'aggregate'])
        found = [(one.key, one.append_only) for one in plan.each_output()]
        self.assertEqual(found, [(('k',), False), (None, False), (None, True), ((), False)])

    def test_one_output_has_the_plan_of_its_query(self):
        query = 'SELECT k, sum(v) FROM a GROUP BY 1'
        self.assertEqual(compile_query(f"COPY ({query}) TO 'x';", TABLES), compile_query(query, TABLES))

    def test_state_is_converted_only_if_no_output_or_macro_can_tell(self):
        for body, is_convertible in (('x + 1', True), ("length(x || '')", False)):
            script = f"CREATE MACRO f(x) AS {body}; COPY (SELECT k FROM a) TO 'k'; SELECT max(f(v)) FROM a"
            old, new = (compile_query(script, {'a': Table({**COLUMNS, 'v': v}, True)}) for v in ('int64', 'double'))
            self.assertEqual(can_convert(script, old, new, only_numbers=True), is_convertible)


class Macros(unittest.TestCase):
    def test_a_call_is_replaced_with_the_body(self):
        found = value_of("""
            CREATE MACRO times(a, b := 3) AS a * b;
            CREATE OR REPLACE FUNCTION total(v) AS sum(times(v + 1));
            CREATE MACRO member(p, q) AS p.n || q.lower();
            CREATE MACRO shifted(n) AS list_transform([10], lambda x: x + n)[1];
            SELECT total(x), times(b := 2, a := x) AS a, x.times() AS b, member(o, s) AS c, shifted(x) AS d
            FROM t GROUP BY ALL
        """)
        self.assertEqual(found, [{'total(x)': 9, 'a': 4, 'b': 6, 'c': '5ab', 'd': 12}])

    def test_a_call_never_names_a_column_of_the_result(self):
        start = "\ufeffCREATE MACRO same(x) AS x; CREATE VIEW v(id, n) AS VALUES (1, 30), (2, 10), (3, 20);"
        for query, ids in {
            'SELECT id, n FROM v ORDER BY same(2), id': [1, 2, 3],
            "SELECT id FROM v ORDER BY same('a') COLLATE nocase, id DESC": [3, 2, 1],
            'SELECT id, -n AS n FROM v ORDER BY same(n)': [2, 3, 1],
            'SELECT DISTINCT ON (same(1)) id FROM v ORDER BY id': [1],
            'SELECT count(*) AS id, same(1) FROM v GROUP BY same(1)': [3],
            'SELECT same(id) AS id FROM v GROUP BY same(id) ORDER BY same(id)': [1, 2, 3],
        }.items():
            with self.subTest(query):
                self.assertEqual([row['id'] for row in rainstorm.sql(start + query).collect()], ids)

    def test_a_macro_does_not_replace_a_table_function(self):
        found = rainstorm.sql('CREATE MACRO range(x, y => 1) AS x + y; SELECT range(i) AS r FROM range(range(1)) t(i)')
        self.assertEqual(found.collect(), [{'r': 1}, {'r': 2}])


class Errors(unittest.TestCase):
    def test_an_error_points_at_its_place(self):
        """Each script has an arrow before the place."""
        doubling = ''.join(f'CREATE MACRO m{n + 1}(x) AS m{n}(m{n}(x));' for n in range(3))
        for script, message in {
            "CREATE VIEW v AS SELECT 'é', →nope FROM a; COPY v TO 'x'; FROM v": 'nope',
            'CREATE VIEW v AS SELECT 1 FROM a WHERE →GROUP; FROM v': 'syntax error',
            'CREATE MACRO m(x) AS x + →random(); SELECT m(v) FROM a': r'random\(\) cannot be used',
            'CREATE MACRO m(x) AS x; SELECT →m(1, 2)': r'do not fit the macro m\(x\)',
            'CREATE MACRO m(x := 1, y := 2) AS x; SELECT →m(x := 3, 4)': 'do not fit',
            'CREATE MACRO m(x) AS [x]; SELECT →m(*COLUMNS(*)) FROM a': 'do not fit',
            'CREATE MACRO m(x) AS x + →v; CREATE MACRO n(v) AS m(v); SELECT n(id) FROM a': 'cannot use the name v',
            'CREATE MACRO m(x) AS x || →k.lower(); SELECT 1': 'cannot use the name k',
            'CREATE MACRO m(x, y := →x) AS y; SELECT 1': 'cannot use the name x',
            'CREATE MACRO m(x) AS x, →(x, y) AS x + y; SELECT 1': 'single body',
            'CREATE MACRO m(x) AS x→) FROM (SELECT 1; SELECT m(1)': 'never opened',
            'CREATE VIEW w AS SELECT abs(v) FROM a; CREATE MACRO →abs(x) AS x; FROM w': 'earlier statement calls abs',
            'CREATE MACRO m(x) AS →(SELECT x); SELECT 1': 'subquery',
            'CREATE MACRO m(x) AS →TABLE FROM a; SELECT 1': 'Use CREATE VIEW',
            f'CREATE MACRO m0(x) AS [x, x, x, x, x];{doubling}'.replace('AS m2', 'AS →m2'): 'too large',
            '→CREATE MATERIALIZED VIEW v AS FROM a': 'Write CREATE VIEW, and keep a table up to date with COPY',
            '→INSERT INTO t FROM a': r'INSERT INTO cannot run in a job. Write COPY \(SELECT',
            "→create source s (id INT) WITH (connector = 'kafka')": r'Write CREATE VIEW orders AS FROM source\(',
            '→CREATE TABLE t (ts TIMESTAMP, WATERMARK FOR ts AS ts)': r'WATERMARK, write .* FROM timed\(',
            '→FROM a; FROM b': 'only the last statement',
            "COPY a →FROM 'x'": 'invalid COPY',
            "COPY a TO 'x' (→escape ';')": 'no option escape',
            "COPY a TO 'x' (→header off)": 'header of COPY is invalid',
            "COPY a TO 'x' (→compression xz)": 'must be one of: auto',
            "COPY a TO 'x' (→format xml)": 'must be one of',
            "COPY a TO 'x' WITH →CSV HEADER": 'need parentheses',
            "COPY a TO 'x' →COPY a TO 'y'": 'semicolon',
            'CREATE VIEW v AS FROM a; CREATE VIEW →V AS FROM b; FROM v': 'defined twice',
            "COPY (FROM timed(a, ts)) TO 'x'; FROM →a": r'with and without timed\(\)',
            'CREATE VIEW v AS FROM a; FROM source(→v)': 'v is a view',
            "FROM →source('a', keys := 'id')": 'invalid option keys',
        }.items():
            with self.subTest(script), self.assertRaisesRegex(SqlError, message) as caught:
                compile_query('-- ü\n' + script.replace('→', ''), TABLES)
            line, caret = str(caught.exception).partition('\n\nLINE 2: ')[2].split('\n')[:2]
            shown = line[len(caret) - len('LINE 2: ^') :]
            self.assertEqual(shown[:12], script.partition('→')[2][:12], script)

    def test_the_key_of_a_copy_must_be_a_column_of_its_own_query(self):
        copy = "COPY (SELECT id FROM a) TO 'sqlite:x.db/t' (key (id, k));"
        for script in (copy, f"COPY (FROM a) TO 'a.csv' (key k); {copy}"):
            with self.assertRaisesRegex(SqlError, "the key of COPY is 'k', but the query has only id\n"):
                compile_query(script, {'a': Table(COLUMNS)})

    def test_a_view_cannot_name_more_columns_than_it_has(self):
        with self.assertRaisesRegex(SqlError, '3 columns available but 4'):
            compile_query('CREATE VIEW v(id, name, k, v) AS FROM a; FROM v', TABLES)

    def test_an_error_shows_no_password(self):
        for url in ('postgres://a:hunter2@db/', 'postgres://a:b/ hunter2@db/', 'kafka://db/t?sasl.password=hunter2&'):
            for length in range(0, 70, 6):  # the excerpt may begin inside the URL
                quoted = f"'{url}{'x' * length}'"
                for script in (f'FROM {quoted} WHERE GROUP', f'SELECT 1 a {quoted}', f'FROM {quoted[:-1]}'):
                    with self.subTest(script), self.assertRaises(SqlError) as caught:
                        outline_of(script)
                    self.assertNotIn('ter2', str(caught.exception))

    def test_a_script_needs_an_output_and_python_takes_no_copy(self):
        with self.assertRaisesRegex(SqlError, 'writes nothing'):
            outline_of('CREATE VIEW v AS SELECT 1')
        with self.assertRaisesRegex(GraphError, 'takes no COPY'):
            rainstorm.sql("COPY (SELECT 1) TO 'x'")


if __name__ == '__main__':
    unittest.main()
