"""A query reads logs, JSON documents and the dialects of CSV as what they are."""

import contextlib
import datetime
import io
import json
import tempfile
import unittest
import warnings
from pathlib import Path

import rainstorm
from rainstorm import _warnings
from rainstorm._encoding import Unreadable
from rainstorm.graph.nodes import GraphError
from rainstorm.hosts import new_tables
from rainstorm.runtime.context import UnsupportedError
from rainstorm.runtime.query.csv_checks import check_row, retried_row
from rainstorm.sql.api import JSON_LINES, Table, View, are_maps, compile_query, infer_columns

GERMAN = 'Artikel;Umsatz;Menge\nSchraube;1.234,56;1.200\nZange;37,50;3\n'


def run(query, text, name='t.csv', **options):
    """The rows of a query in which FILE has this text, as tuples, and its stderr."""
    _warnings._reported.clear()
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stderr(io.StringIO()) as stderr:
        warnings.simplefilter('ignore', ResourceWarning)
        Path(folder, name).write_bytes(text if isinstance(text, bytes) else text.encode())
        rows = rainstorm.sql(query.replace('FILE', f"'{folder}/{name}'"), **options).collect(max_dead_letters=9)
    return [tuple(row.values()) for row in rows], stderr.getvalue()


def json_lines(rows):
    return ''.join(json.dumps(row) + '\n' for row in rows)


class Logs(unittest.TestCase):
    def test_lines_keeps_every_line_as_it_is(self):
        lines = ['a,b', '{"x": 1}', '', '"open', 'NULL']
        self.assertEqual(run('FROM lines(FILE)', '\n'.join(lines))[0], [(one,) for one in lines])
        self.assertEqual(run('SELECT count(*) FROM lines(FILE, skip := 2)', '\n'.join(lines))[0], [(3,)])

    def test_a_code_page_must_be_declared(self):
        data = 'city,n\nPlzeň,1\n'.encode('cp1250')
        self.assertRaisesRegex(Unreadable, 'set its `encoding`', run, 'FROM FILE', data)
        self.assertEqual(run("FROM csv(FILE, encoding := 'cp1250')", data), ([('Plzeň', 1)], ''))

    def test_a_long_header_is_a_header_unless_the_query_names_line(self):
        text = 'Full name of the customer\nFirst Buyer\nSecond Buyer\n'
        with self.assertRaisesRegex(GraphError, r'may be a message.*header := true.*lines\('):
            run('SELECT count(*) FROM FILE', text, 't.txt')
        self.assertEqual(run('SELECT count(*) FROM csv(FILE, header := true)', text, 't.txt'), ([(2,)], ''))
        self.assertEqual(run('SELECT count("Full name of the customer") FROM FILE', text, 't.txt'), ([(2,)], ''))
        self.assertEqual(run('SELECT count(line) FROM FILE', text, 't.txt'), ([(3,)], ''))

    def test_a_log_without_a_declared_format_is_read_as_lines(self):
        for line in ('Mar  3 10:15:00 web1 sshd[%d]: session opened', '[Sun Dec 04 04:47:44 2005] [notice] child %d'):
            text = ''.join(line % n + '\n' for n in range(3))
            self.assertEqual(run('SELECT min(line), count(*) FROM FILE', text, 'messages')[0], [(line % 0, 3)])

    def test_lines_that_end_with_cr_alone_are_refused(self):
        with self.assertRaisesRegex(Unreadable, 'end with CR alone'):
            run('FROM lines(FILE)', 'first\rsecond\r')
        self.assertEqual(run('SELECT count(*) FROM lines(FILE)', '10%\r20%\ndone\n')[0], [(2,)])


class Documents(unittest.TestCase):
    def sampled(self, value):
        text = json.dumps(value, indent=2).encode()
        return [json.loads(one) for one in new_tables._records({'isAll': False}, text[: len(text) // 2])]

    def test_a_sample_that_ends_inside_a_value_has_no_part_of_it(self):
        items = [{'id': n} for n in range(50)]
        self.assertEqual(self.sampled({'page': 1, 'data': items}), [])
        self.assertEqual(self.sampled([{'data': []}, {'data': items}]), [{'data': []}])

    def test_the_engine_decides_whether_the_only_array_is_a_row(self):
        self.assertEqual(new_tables._records({'isAll': True}, b'[1, 2]', True), ['[1, 2]'])
        self.assertEqual(new_tables._records({'isAll': True, 'hasItems': True}, b'[1, 2]', True), ['1', '2'])

    def test_scalars_and_arrays_are_the_column_json_whatever_the_indentation(self):
        for items in ([1, None, 3], [[[1], [2]], [[3]]]):
            for text in (json.dumps(items), json.dumps(items, indent=1), json_lines(items)):
                self.assertEqual(run('SELECT json FROM FILE', text, 't.json')[0], [(one,) for one in items])


class Maps(unittest.TestCase):
    def type_of(self, objects):
        return infer_columns(json_lines({'o': one} for one in objects).encode(), JSON_LINES)[0]['o']

    def test_each_object_keeps_its_own_keys(self):
        text = json_lines({'cart': {f'sku{n % 30}': n}} for n in range(60))
        query = "SELECT sum(len(json_keys(cart))), sum(cart.sku1), sum(cart['sku2']), max(cart->>'sku3') FROM FILE"
        self.assertEqual(run(query, text, 't.jsonl')[0], [(60, 32, 34, '33')])
        types = {'cart': 'MAP(VARCHAR, BIGINT)'}
        self.assertEqual(run('FROM FILE LIMIT 1', text, 't.jsonl', types=types), ([({'sku0': 0},)], ''))

    def test_optional_fields_are_a_struct_unless_the_query_needs_a_map(self):
        text = json_lines({'id': n, 'props': {f'field{n % 15}': n}, 'tags': {f't{n % 15}': 1}} for n in range(60))
        for query, expected in (
            ('SELECT sum(field1) FROM (SELECT props.* FROM FILE)', 94),
            ('SELECT sum(field1) FROM (SELECT unnest(props) FROM FILE)', 94),
            ('SELECT sum(props.FIELD1) + count(*) FROM FILE', 154),
            ('SELECT sum(cardinality(props)) FROM FILE', 60),
            ('SELECT sum(field1 * n) FROM (SELECT props.*, cardinality(tags) AS n FROM FILE)', 94),
        ):
            self.assertEqual(run(query, text, 't.jsonl'), ([(expected,)], ''), query)
        [(props,)], stderr = run('SELECT props FROM FILE LIMIT 1', text, 't.jsonl')
        self.assertEqual(props, {'field0': 0} | {f'field{n}': None for n in range(1, 15)})
        self.assertEqual(stderr, '')

    def test_an_object_that_becomes_text_has_only_its_own_keys(self):
        text = json_lines({'tags': {f't{n % 15}': 1}} for n in range(60))
        for spelled in ('tags::VARCHAR', 'to_json(tags)', "concat('', tags)"):
            query = f"SELECT count(*) FROM FILE WHERE {spelled} LIKE '%t7%'"
            self.assertEqual(run(query, text, 't.jsonl'), ([(4,)], ''), spelled)

    def test_maps_are_equal_in_any_order_of_their_keys(self):
        pairs = [[f'a{n}', f'b{n}'][::step] for n in range(150) for step in (1, -1)]
        for nested in (lambda tags: tags, lambda tags: {'n': 1, 'all': [tags], 'none': None}):
            rows = [{'o': nested(dict.fromkeys(keys, 1))} for keys in pairs]
            found, _ = run('SELECT o, count(*) FROM FILE GROUP BY o', json_lines([*rows, {'o': None}]), 't.jsonl')
            self.assertCountEqual(found, [*((row['o'], 2) for row in rows[::2]), (None, 1)])

    def test_objects_whose_keys_continue_after_the_sample_are_maps(self):
        rows = [{'pad': 'x' * 5000, 'props': {f'k{n}': n}} for n in range(70)]
        found, stderr = run('SELECT props FROM FILE', json_lines(rows), 't.jsonl')
        self.assertEqual(found, [(row['props'],) for row in rows])
        self.assertEqual(stderr, '')

    def test_the_values_of_a_map_have_a_type(self):
        self.assertEqual(self.type_of([{'7': '2026-01-05'}, {'8': None}]), 'map<string,date>')
        self.assertEqual(self.type_of([{f'u{n}': {'age': n} for n in range(201)}]), 'map<string,struct<age:int64>>')
        self.assertEqual(self.type_of([{f'k{n}': [n, 'a'][n % 2]} for n in range(201)]), 'map<string,json>')

    def test_many_alike_objects_are_the_entries_of_a_map(self):
        entry = {f'f{n}': n for n in range(11)}
        self.assertRegex(self.type_of([{f'id{n}': entry for n in range(20)}]), '^map<string,struct')
        self.assertRegex(self.type_of([{f'id{n}': entry for n in range(19)}]), '^struct')

    def test_a_document_whose_keys_are_data_is_a_map_unless_the_query_names_a_key(self):
        document = {f'k{n}': n for n in range(1001)}
        self.assertEqual(run('FROM FILE', json.dumps(document), 't.json')[0], [(document,)])
        self.assertFalse(are_maps(json_lines([document]).encode(), 'SELECT K7 FROM t'))
        self.assertFalse(are_maps(json_lines([document] * 2).encode(), 'FROM t'))

    def test_wide_or_sparse_records_stay_structs(self):
        self.assertRegex(self.type_of([{f'k{n}': n for n in range(201)}] * 2), '^struct')
        self.assertRegex(self.type_of([{f'k{n}': [n, 'a'][n % 2]} for n in range(30)]), '^struct')


class Nanoseconds(unittest.TestCase):
    TIMES = '2026-01-05T10:05:00.123456789', '2026-01-05T10:59:59.999999999'

    def test_functions_round_down_and_the_column_keeps_its_digits(self):
        query = """SELECT date_trunc('hour', t)::VARCHAR, count(*), epoch_ns(max(t)) % 1000,
                   floor(epoch(max(t) - min(t))), max(hour(t)), count(*) FILTER (t > TIMESTAMPTZ '2026-01-05 10:30:00Z')
                   FROM FILE GROUP BY date_trunc('hour', t)"""
        for zone, shown in (('Z', '+00'), ('', '')):
            rows, _ = run(query, json_lines({'t': one + zone} for one in self.TIMES), 't.jsonl')
            self.assertEqual(rows, [(f'2026-01-05 10:00:00{shown}', 2, 999, 3299, 10, 1)])

    def test_a_zone_can_be_cast_away(self):
        rows, _ = run('SELECT max(t::TIMESTAMP) FROM FILE', f't\n{self.TIMES[1]}Z\n')
        self.assertEqual(rows, [(datetime.datetime(2026, 1, 5, 10, 59, 59, 999999),)])

    def test_a_window_closes_and_keeps_its_name(self):
        for kind in ('timestamptz_ns', 'timestamp_ns'):
            query = "SELECT date_trunc('hour', t), count(*) AS n FROM timed(e, t) GROUP BY 1"
            plan = compile_query(query, {'e': Table({'t': kind}, followed=True)})
            self.assertEqual((list(plan.columns), plan.append_only), (["date_trunc('hour', t)", 'n'], True))
            view = View(plan)
            view.absorb('e', [json_lines({'t': t} for t in (*self.TIMES, '2026-01-05T11:00:00')).encode()], JSON_LINES)
            view.flush()
            self.assertRegex(b''.join(one.data for one in view.results('upserts')), rb'^[^\n]*T10:00:00Z?","n":2}\n$')


class Dates(unittest.TestCase):
    STATEMENT = 'day,booked,amount\n05/01/26,2026-01-06,10\n31/12/25,2026-01-02,20\n'

    def test_a_declared_type_does_not_take_the_day_for_the_year(self):
        for kind in ('DATE', 'TIMESTAMP', 'TIMESTAMPTZ'):
            rows, stderr = run('SELECT count(day) FROM FILE', f'{self.STATEMENT}0005-01-26,,1\n', types={'day': kind})
            self.assertEqual(rows, [(1,)])
            self.assertIn('dateformat', stderr)

    def test_a_cast_is_refused(self):
        self.assertRaisesRegex(UnsupportedError, 'may misread', run, 'SELECT day::DATE FROM FILE', self.STATEMENT)
        self.assertEqual(run('SELECT day::VARCHAR FROM FILE', self.STATEMENT)[1], '')

    def test_the_suggested_format_fits_the_value(self):
        formats = {'13.01.2026': "'%d.%m.%Y'", '01-13-2026': "'%m-%d-%Y'", '05/01/26': "'%d/%m/%y' or '%m/%d/%y'"}
        for value, expected in formats.items():
            with self.assertRaisesRegex(UnsupportedError, f'dateformat := {expected},'):
                run('SELECT max(day) FROM FILE', f'day,amount\n{value},1\n')

    def test_dateformat_reads_inferred_and_declared_columns(self):
        query = "SELECT max(day), max(booked) FROM csv(FILE, dateformat := '%d/%m/%y')"
        for types in ({}, {'day': 'DATE'}):
            rows, _ = run(query, self.STATEMENT, types=types)
            self.assertEqual(rows, [(datetime.date(2026, 1, 5), datetime.date(2026, 1, 6))])

    def test_several_formats_and_a_year_that_is_too_short(self):
        query = "FROM csv(FILE, dateformat := ['%Y%m%d', '%d.%m.%Y %H:%M', '%d/%m/%Y'])"
        rows, _ = run(query, 'a,b,c\n20260105,05.01.2026 10:30,05/01/26\n')
        self.assertEqual(rows, [(datetime.date(2026, 1, 5), datetime.datetime(2026, 1, 5, 10, 30), '05/01/26')])


class Headers(unittest.TestCase):
    TOWNS = 'Anna,Paris\nBob,Rome\nCem,Paris\n'

    def test_a_first_row_that_is_like_a_record_must_be_declared(self):
        with self.assertRaisesRegex(Unreadable, "'Paris' could be data"):
            run('SELECT count(*) FROM FILE', self.TOWNS)
        self.assertEqual(run('SELECT count(*) FROM csv(FILE, header := false)', self.TOWNS), ([(3,)], ''))

    def test_years_above_amounts_and_names_that_the_query_uses_are_a_header(self):
        self.assertEqual(run('SELECT count(*) FROM FILE', 'land,2023\nDE,5\nFR,7\n'), ([(2,)], ''))
        self.assertEqual(run('SELECT count(kind) FROM FILE', 'word,kind\nnice,kind\ncat,noun\n'), ([(2,)], ''))


class Order(unittest.TestCase):
    def largest(self, *values, source='FILE', **options):
        text = 'id;v\n' + ''.join(f'1;{value}\n' for value in values)
        return run(f'SELECT max(v) FROM {source}', text, **options)[0][0][0]

    def test_amounts_dates_and_words_are_not_compared_as_text(self):
        dates = '31/01/2026', '05/02/2026'
        for values in (('1.200', '950'), dates, ('$9', '$10'), ('9', '10', 'ERR'), ('9.5', 'ERR')):
            with self.assertRaisesRegex(UnsupportedError, 'alphabetically', msg=values):
                self.largest(*values)
            self.assertEqual(self.largest(*values, types={'v': 'VARCHAR'}), max(values))
        self.assertEqual(self.largest('1.200', '950', source="csv(FILE, decimal := ',')"), 1200)

    def test_a_word_after_the_sample_is_refused_too(self):
        with self.assertRaisesRegex(UnsupportedError, 'alphabetically'):
            run('SELECT max(v) FROM FILE', 'v,note\n' + f'9,{"x" * 100}\n' * 3000 + 'ERR,x\n')

    def test_codes_keep_their_alphabetical_order(self):
        for values in (('01067', '999'), ('10.0.0.1', '9.0.0.1'), ('53', '54', 'C5'), ('2026/01/31', '2026/02/05')):
            self.assertEqual(self.largest(*values), max(values))

    def test_a_cast_of_a_point_that_may_mark_thousands_is_refused(self):
        self.assertRaisesRegex(UnsupportedError, 'may misread', run, 'SELECT v::DOUBLE FROM FILE', 'id;v\n1;1.200\n')


class Numbers(unittest.TestCase):
    def test_a_point_that_may_mark_thousands_is_not_read(self):
        for text in (GERMAN, 'Artikel;Menge\nZange;3\nSchraube;1.200\n'):
            with self.assertRaisesRegex(UnsupportedError, r'Menge .* such as "1.200".* decimal :='):
                run('SELECT sum(Menge) FROM FILE', text)
        rows, stderr = run('SELECT sum(Menge), sum(Umsatz) FROM FILE', GERMAN, types={'Menge': 'DOUBLE'})
        self.assertEqual(rows, [(3, 37.5)])
        self.assertIn('1.200 could have thousands or decimals', stderr)

    def test_a_point_is_read_where_it_has_one_meaning(self):
        for table, text, total in (
            ('FILE', 'Artikel,Menge\na,1.200\nb,3\n', 4.2),
            ('FILE', 'Preis;Menge\n1.5;1.200\n2;3\n', 4.2),
            ('FILE', 'Preis;Menge\n1,5;1.200\n2;3.0\n', 4.2),
            ("csv(FILE, decimal := '.')", GERMAN, 4.2),
            ("csv(FILE, thousands := '.')", GERMAN, 1203),
        ):
            self.assertEqual(run(f'SELECT sum(Menge) FROM {table}', text)[0], [(total,)])

    def test_thousands_are_removed_from_numbers_only(self):
        text = 'n,x,s\n"1,200","-1,234,567.5","1,200"\n3,1.5,"1,2"\n'
        rows, _ = run("FROM csv(FILE, thousands := ',')", text)
        self.assertEqual(rows, [(1200, -1234567.5, '1,200'), (3, 1.5, '1,2')])
        self.assertEqual(run("FROM csv(FILE, thousands := '''')", "n;s\n1'200.5;a\n")[0], [(1200.5, 'a')])


class Pairs(unittest.TestCase):
    TEXT = 'id,v\n1,"9,5"\n2,"10,10"\n'

    def test_a_pair_is_a_number_or_text_if_the_query_needs_that(self):
        for query, values in (
            ('SELECT v FROM FILE', ['9,5', '10,10']),
            ('SELECT sum(p) FROM (SELECT v AS p FROM FILE)', [19.6]),
            ('SELECT id FROM FILE WHERE v > 9.6', [2]),
            ('SELECT try_cast(v AS DOUBLE) FROM FILE', [9.5, 10.1]),
            ("SELECT split(v, ',')[2] FROM FILE WHERE v = '9,5'", ['5']),
            ('SELECT v FROM FILE WHERE id > 0 ORDER BY id DESC', ['10,10', '9,5']),
            ("SELECT id FROM FILE WHERE v LIKE '%,10'", [2]),
            ("SELECT coalesce(v, 'none') FROM FILE WHERE v <> ''", ['9,5', '10,10']),
            ('SELECT v::TEXT FROM FILE', ['9,5', '10,10']),
        ):
            self.assertEqual(run(query, self.TEXT), ([(one,) for one in values], ''), query)

    def test_a_query_whose_result_depends_on_a_guess_is_refused(self):
        for query in (
            'SELECT v FROM FILE ORDER BY 1',
            'SELECT id FROM (FROM FILE ORDER BY 2 DESC LIMIT 1)',
            'SELECT max(p) FROM FILE AS t(i, p)',
            "SELECT max(COLUMNS('v')) FROM FILE",
            'SELECT list_max(list(v)) FROM FILE',
            "SELECT id FROM FILE WHERE v = '9.5'",
            'SELECT id FROM FILE JOIN (SELECT 10.1 AS v) USING (v)',
        ):
            with self.assertRaisesRegex(UnsupportedError, 'may be decimals or lists', msg=query):
                run(query, self.TEXT)

    def test_a_declaration_or_a_semicolon_settles_it(self):
        self.assertEqual(run('SELECT v FROM FILE', self.TEXT, types={'v': 'DOUBLE'})[0], [(9.5,), (10.1,)])
        self.assertEqual(run('SELECT max(v) FROM FILE', self.TEXT, types={'v': 'VARCHAR'})[0], [('9,5',)])
        self.assertEqual(run('SELECT v FROM FILE', 'id;v\n1;9,5\n')[0], [(9.5,)])
        self.assertEqual(run('SELECT v FROM FILE', 'id\tv\n1\t9,5\n')[0], [('9,5',)])


class Folders(unittest.TestCase):
    def read(self, query, *texts, extension='csv'):
        with tempfile.TemporaryDirectory() as folder:
            for number, text in enumerate(texts):
                Path(folder, f'{number}.{extension}').write_text(text)
            return [tuple(row.values()) for row in rainstorm.sql(query.replace('FOLDER', f"'{folder}'")).collect()]

    def test_a_column_may_appear_and_one_that_is_not_read_may_disappear(self):
        self.assertEqual(self.read('FROM FOLDER', 'id\n1\n', 'id,n\n2,5\n'), [(1, None), (2, 5)])
        self.assertEqual(self.read('SELECT id FROM FOLDER', 'id,n\n1,5\n', 'id\n2\n'), [(1,), (2,)])

    def test_a_column_that_is_read_must_be_optional_to_disappear_or_be_renamed(self):
        for texts in (('id,n\n1,5\n', 'id\n2\n'), ('id,m\n2,7\n', 'id,n\n1,5\n')):
            with self.assertRaisesRegex(UnsupportedError, r"has no column n.*optional := \['n'\]"):
                self.read('SELECT id, n FROM FOLDER', *texts)
            for source in ("source(FOLDER, optional := ['n'])", 'read_csv(FOLDER, union_by_name = true)'):
                self.assertEqual(self.read(f'SELECT id, n FROM {source} ORDER BY 1', *texts), [(1, 5), (2, None)])

    def total(self, later, source='FOLDER', value='n'):
        texts = json_lines([{'n': 5}, {'n': 6}]), json_lines(later)
        return self.read(f'SELECT sum({value}) FROM {source}', *texts, extension='jsonl')

    def test_a_renamed_json_key_is_refused_unless_it_is_read_too_or_optional(self):
        later = [{'m': 7}, {'m': 8}]
        with self.assertRaisesRegex(UnsupportedError, r'1\.jsonl has the key m where other files of its source have n'):
            self.total(later)
        self.assertEqual(self.total(later, value='coalesce(n, m)'), [(26,)])
        self.assertEqual(self.total(later, "source(FOLDER, optional := ['n'])"), [(11,)])

    def test_a_renamed_member_is_refused_if_the_query_names_it(self):
        texts = [json_lines([{'o': {'id': 1, name: 5}}] * 2) for name in 'nm']
        with self.assertRaisesRegex(UnsupportedError, r'has the key o\.m where other files of its source have o\.n'):
            self.read('SELECT sum(o.n) FROM FOLDER', *texts, extension='jsonl')
        for query in ('SELECT 10 * max(o.id) FROM FOLDER', "SELECT sum(o.n) FROM source(FOLDER, optional := 'o.n')"):
            self.assertEqual(self.read(query, *texts, extension='jsonl'), [(10,)])

    def test_a_column_does_not_name_a_member_that_is_spelled_like_it(self):
        texts = [json_lines([{'n': 1, 'o': {'id': 1, name: 5}}] * 2) for name in 'nm']
        for query in ('SELECT sum(n + o.id) FROM FOLDER', 'SELECT sum(t.n + t.o.id) FROM FOLDER AS t'):
            self.assertEqual(self.read(query, *texts, extension='jsonl'), [(8,)])
        with self.assertRaisesRegex(UnsupportedError, r'has the key o\.m'):
            self.read("SELECT sum(o['n']) FROM FOLDER", *texts, extension='jsonl')

    def test_a_sparse_json_key_is_null(self):
        for later in ([{'m': 7}, {'m': 8}, {'id': 1}], [{'url': '/a'}, {'url': '/b'}], [{'m': 7}]):
            self.assertEqual(self.total(later), [(11,)])


class Rows(unittest.TestCase):
    TITLES = 'id\ttitle\n1\tMorning\n2\t"Untitled\n3\tNoon\n4\tThe 12"\n5\tNight\n'

    def test_a_surplus_field_rejects_its_row_and_is_no_column(self):
        rows, stderr = run('FROM FILE', 'id,address,amount\n1,Mill Lane,10,\n2,Park Road, 5,900\n3,Short\n4,a,1\n')
        self.assertEqual(rows, [(1, 'Mill Lane', 10), (4, 'a', 1)])
        self.assertIn('1 more field than', stderr)

    def test_a_markdown_fence_is_no_row(self):
        self.assertEqual(run('FROM FILE', '```csv\na,b\n1,2\n3,4\n```\n')[0], [(1, 2), (3, 4)])
        with self.assertRaisesRegex(UnsupportedError, "Markdown fence.*comment := '`'"):
            run('FROM csv(FILE, header := true)', '```\nname\nAnn\n```\n')

    def test_a_field_may_hold_json_of_a_declared_type(self):
        self.assertEqual(run('SELECT v FROM FILE', 'id,v\n1,[1.50]\n', types={'v': 'VARCHAR[]'})[0], [(['1.50'],)])

    def test_a_retry_finds_the_surplus_field_in_a_dead_letter(self):
        letter = '{"id": "2", "amount": " 5", "2": "900"}'
        with self.assertRaisesRegex(ValueError, '1 more field'):
            check_row(retried_row(letter, ('id', 'amount')), is_quote_declared=False)
        check_row(retried_row(letter, ('id', 'amount', '2')), is_quote_declared=False)

    def test_a_short_row_is_rejected_unless_it_is_padded(self):
        text = 'a,b,c\n1,,3\n4,5\n6,7,8\n'
        rows, stderr = run('FROM FILE', text)
        self.assertEqual(rows, [(1, None, 3), (6, 7, 8)])
        self.assertIn('lacks 1 of the fields of its file', stderr)
        padded = [(1, None, 3), (4, 5, None), (6, 7, 8)]
        self.assertEqual(run('FROM csv(FILE, null_padding := true)', text), (padded, ''))
        with self.assertRaisesRegex(ValueError, 'null_padding := true'):
            check_row(retried_row('{"a": "4", "b": null}', ('a', 'b')), is_quote_declared=False)

    def test_a_cut_last_row_is_rejected(self):
        rows, stderr = run('FROM FILE', 'a,b,c\n1,2,3\n4,5,6\n7,8')
        self.assertEqual(rows, [(1, 2, 3), (4, 5, 6)])
        self.assertIn('lacks 1 of the fields of its file', stderr)

    def test_a_stray_quote_rejects_its_row_with_any_delimiter(self):
        for delimiter in '\t,;':
            rows, stderr = run('SELECT id FROM FILE', self.TITLES.replace('\t', delimiter))
            self.assertEqual(rows, [(1,), (5,)])
            self.assertIn('spans 3 lines that each look like a row', stderr)

    def test_a_line_break_in_quotes_is_no_stray_quote(self):
        self.assertEqual(run('FROM FILE', 'a\tb\tc\n1\t"x\ny"\t2\n'), ([(1, 'x\ny', 2)], ''))
        self.assertEqual(run('FROM FILE', 'a,b\n1,"Main St\nOslo, NO"\n'), ([(1, 'Main St\nOslo, NO')], ''))
        self.assertEqual(run("""SELECT count(*) FROM csv(FILE, quote := '"')""", self.TITLES), ([(3,)], ''))

    def test_quote_and_comment(self):
        rows, _ = run("SELECT title FROM csv(FILE, quote := '') WHERE id IN (2, 4)", self.TITLES)
        self.assertEqual(rows, [('"Untitled',), ('The 12"',)])
        text = "# made by, a, tool\nid;s\n1;'a;''b'''\n#2;x\n3;'c\n#d'\n"
        self.assertEqual(run("FROM csv(FILE, quote := '''', comment := '#')", text)[0], [(1, "a;'b'"), (3, 'c\n#d')])

    def test_invalid_options_are_refused(self):
        for options in ("quote := 'ab'", "comment := '\"'", "thousands := ',', decimal := ','", "dateformat := '%Q'"):
            with self.assertRaisesRegex(GraphError, options.split()[0]):
                run(f'FROM csv(FILE, {options})', 'a\n1\n')

    def test_a_notice_shows_the_escape_sequences_of_a_header(self):
        _, stderr = run('SELECT count(*) FROM FILE', 'Sales\n\x1b[2Ja,n\nb,2\nc,3\n')
        self.assertIn('\\u001b[2Ja', stderr)
        self.assertNotIn('\x1b', stderr)


if __name__ == '__main__':
    unittest.main()
