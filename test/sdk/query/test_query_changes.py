"""Tables of `rainstorm.sql` that are upserts from Kafka or changes from Debezium."""

import json
import unittest
from base64 import b64encode
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from types import SimpleNamespace

import rainstorm
from rainstorm._errors import UnsupportedError
from rainstorm.formats.connect import is_placeholder
from rainstorm.hosts.compiling import compile_queries
from rainstorm.runtime.query.rows import is_plain_json, rows_of

UNAVAILABLE = '__debezium_unavailable_value'
DECIMAL = {'type': 'bytes', 'name': 'org.apache.kafka.connect.data.Decimal', 'parameters': {'scale': '2'}}


def named(kind, name):
    return {'type': kind, 'name': f'io.debezium.{name}'}


def struct(**fields):
    return {'type': 'struct', 'fields': [{'field': name, **schema} for name, schema in fields.items()]}


def changes(query, *records):
    return rainstorm.sql(query, keys={'t': 'id'}, changes=['t'], t=rainstorm.jsonl()).test(*records)


def upserts(*messages, options=''):
    topic = rainstorm.jsonl(f'kafka://broker/stock{options}', envelope=True)
    stock = rainstorm.sql('FROM t ORDER BY id', keys={'t': 'id'}, t=topic)
    return stock.test(*({'key': key, 'value': value} for key, value in messages))


class StepsBeforeQuery(unittest.TestCase):
    def test_a_row_whose_update_a_filter_drops_leaves_the_table(self):
        large = rainstorm.jsonl()
        large.filter(lambda change: change['after']['n'] > 1)
        query = rainstorm.sql('FROM t', keys={'t': 'id'}, changes=['t'], t=large)
        rows = [('c', 1, 5), ('c', 2, 6), ('u', 1, 0), ('u', 3, 0)]
        records = [{'op': op, 'before': None, 'after': {'id': key, 'n': n}} for op, key, n in rows]
        self.assertEqual(query.test(*records), [{'id': 2, 'n': 6}])


class Debezium(unittest.TestCase):
    def test_the_schema_decodes_decimals_and_times(self):
        columns = {
            'id': ({'type': 'int32'}, 1, 1),
            'price': (DECIMAL, 'B8Y=', Decimal('19.90')),
            'refunds': ({'type': 'array', 'items': DECIMAL}, ['+w==', None], [Decimal('-0.05'), None]),
            'rate': (named('struct', 'data.VariableScaleDecimal'), {'scale': 3, 'value': 'fQ=='}, Decimal('0.125')),
            'born': (named('int32', 'time.Date'), -1, date(1969, 12, 31)),
            'opens': (named('int64', 'time.MicroTime'), 3_600_000_001, time(1, 0, 0, 1)),
            'paid': (named('int64', 'time.MicroTimestamp'), 1772359500000007, datetime(2026, 3, 1, 10, 5, 0, 7)),
            'sent': (named('int64', 'time.Timestamp'), 1500, datetime(1970, 1, 1, 0, 0, 1, 500000)),
            'took': (named('int64', 'time.MicroDuration'), 2_000_000, timedelta(seconds=2)),
            'tags': (named('string', 'data.Json'), '{"a": [1]}', {'a': [1]}),
            'code': ({'type': 'string'}, '2026-03-01', '2026-03-01'),
        }
        schemas, sent, expected = ({name: one[n] for name, one in columns.items()} for n in range(3))
        schema = struct(before=struct(**schemas), after=struct(**schemas))
        payloads = [{'op': 'r', 'after': sent}, {'op': 'c', 'after': {'id': 2}}, {'op': 'd', 'before': {'id': 2}}]
        records = [*({'schema': schema, 'payload': one} for one in payloads), 'null', {'schema': None, 'payload': None}]
        self.assertEqual(changes('FROM t', *records), [expected])

    def test_a_time_may_be_outside_the_years_of_python(self):
        row = struct(id={'type': 'int32'}, day=named('int32', 'time.Date'), seen=named('int64', 'time.Timestamp'))
        afters = [{'id': n, 'day': days, 'seen': days * 86_400_000 + 1} for n, days in enumerate((2_932_897, -719_529))]
        records = [{'schema': struct(after=row), 'payload': {'op': 'c', 'after': one}} for one in afters]
        found = changes("SELECT day - DATE '1970-01-01' AS days, epoch_ms(seen) AS ms FROM t ORDER BY id", *records)
        self.assertEqual(found, [{'days': one['day'], 'ms': one['seen']} for one in afters])

    def test_each_change_has_the_scale_of_its_own_schema(self):
        def created(key, scale):
            row = struct(id={'type': 'int32'}, fee={**DECIMAL, 'parameters': {'scale': scale}})
            return {'schema': struct(after=row), 'payload': {'op': 'c', 'after': {'id': key, 'fee': 'ZA=='}}}

        found = changes('SELECT sum(fee) AS fee FROM t', created(1, '1'), created(2, '2'))
        self.assertEqual(found, [{'fee': Decimal(11)}])

    def test_a_column_widens_for_the_values_of_another_schema(self):
        def created(key, kind, count):
            row = struct(id={'type': 'int32'}, n={'type': kind})
            return {'schema': struct(after=row), 'payload': {'op': 'c', 'after': {'id': key, 'n': count}}}

        found = changes('SELECT sum(n) AS n FROM t', created(1, 'int64', 2**40), created(2, 'int32', 1))
        self.assertEqual(found, [{'n': 2**40 + 1}])

    def test_a_schema_that_loses_a_column_fails_the_query_that_reads_it(self):
        def created(key, ms=None, **more):
            row = struct(**dict.fromkeys(('id', *more), {'type': 'int32'}))
            payload = {'op': 'c', 'after': {'id': key, **more}, 'source': {'ts_ms': ms}}
            return {'schema': struct(after=row), 'payload': payload}

        for records in ([created(1, fee=5), created(2)], [created(1, 10, fee=5), created(2, 11)]):
            with self.assertRaisesRegex(UnsupportedError, 'no longer has the column fee'):
                changes('SELECT sum(fee) FROM t', *records)
            self.assertEqual(changes('SELECT sum(id) AS n FROM t', *records), [{'n': 3}])
        for records in ([created(2), created(1, fee=5)], [created(1, 11, fee=5), created(2, 10)]):
            self.assertEqual(changes('SELECT sum(fee) AS fee FROM t', *records), [{'fee': 5}])

    def test_a_decimal_without_a_scale_keeps_its_digits(self):
        row = struct(id={'type': 'int32'}, rate=named('struct', 'data.VariableScaleDecimal'))
        payload = {'op': 'c', 'after': {'id': 1, 'rate': {'scale': 12, 'value': 'fQ=='}}}
        found = changes('SELECT rate FROM t', {'schema': struct(after=row), 'payload': payload})
        self.assertEqual(found, [{'rate': Decimal('125e-12')}])

    def test_a_placeholder_keeps_the_large_value(self):
        row = {'id': 1, 'n': 1, 'body': 'long', 'words': ['a'], 'codes': [7]}
        update = {'id': 1, 'n': 2, 'body': UNAVAILABLE, 'words': [UNAVAILABLE], 'codes': list(UNAVAILABLE.encode())}
        found = changes('FROM t', {'op': 'c', 'after': row}, {'op': 'u', 'after': update})
        self.assertEqual(found, [{**row, 'n': 2}])

    def test_no_placeholder_bypasses_the_decoder(self):
        codes = list(UNAVAILABLE.encode())
        forms = UNAVAILABLE, b64encode(bytes(codes)).decode(), codes, [*map(float, codes)], {UNAVAILABLE: UNAVAILABLE}
        for value in forms:
            self.assertTrue(is_placeholder(value), value)
            line = json.dumps({'op': 'u', 'after': {'body': value}}, separators=(',', ':'))
            self.assertFalse(is_plain_json(line.encode(), 'changes'), value)

    def test_an_unknown_operation_is_no_upsert(self):
        with self.assertRaisesRegex(ValueError, 'no known op'):
            changes('FROM t', {'op': 'c', 'after': {'id': 1}}, {'op': 'remove', 'after': {'id': 1}})


class Upserts(unittest.TestCase):
    def test_a_tombstone_deletes_its_key_in_each_spelling(self):
        wrapped = json.dumps({'schema': struct(id={'type': 'string'}), 'payload': {'id': 'tea'}})
        for key in ('tea', '"tea"', '{"id": "tea"}', wrapped):
            rows = ('rum', {'id': 'rum', 'n': 6}), (key, {'n': 5}), (key, None), ('rum', {'id': 'rum', 'n': 7})
            self.assertEqual(upserts(*rows), [{'id': 'rum', 'n': 7}], key)

    def test_a_declared_text_key_keeps_its_quotes(self):
        found = upserts(('a', {'id': 'a'}), ('"a"', {'id': '"a"'}), ('"a"', None), options='?keyFormat=text')
        self.assertEqual(found, [{'id': 'a'}])

    def test_a_binary_key_is_not_taken_for_text(self):
        with self.assertRaisesRegex(ValueError, 'keyFormat=avro'):
            upserts(('tea', {'id': 'tea'}), ('\0\0\0\0\x01\x06tea', None))

    def test_a_value_that_is_no_row_deletes_its_key(self):
        table = SimpleNamespace(key=['id'], origin=None, has_lines=False)
        rows = rows_of([{'key': 'tea', 'value': [1]}, {'key': None, 'value': [2]}], table, 'messages', is_csv=False)
        self.assertEqual(json.loads(rows.data), {'op': 'delete', 'before': {'id': 'tea'}, 'after': None})
        self.assertEqual([index for index, *_ in rows.failed], [0, 1])

    def test_a_value_may_have_a_schema(self):
        value = {'schema': struct(id={'type': 'int32'}, fee=DECIMAL), 'payload': {'id': 1, 'fee': 'ZA=='}}
        self.assertEqual(upserts(('1', value)), [{'id': 1, 'fee': Decimal(1)}])


class Submission(unittest.TestCase):
    def compiled(self, query, is_partitioned=False, **options):
        stream = rainstorm.sql(query, follow=True, **options)
        graph = stream._graph({})
        facts = {'follow': True, 'connector': 'kafka', 'envelope': graph.sources[0].envelope, 'partitions': []}
        sources = {graph.names[graph.sources[0]]: {**facts, 'isPartitioned': is_partitioned}}
        return compile_queries(graph, {'stored': {}, 'sources': sources}, b'')

    def test_changes_in_several_partitions_have_a_watermark_for_each(self):
        query = "SELECT seen::DATE, count(id) FROM timed('kafka://broker/stock', 'seen') GROUP BY 1"
        types, keys = {'id': 'INTEGER', 'seen': 'TIMESTAMP'}, {'stock': 'id'}
        for options in ({'keys': keys}, {'keys': keys, 'changes': ['stock']}):
            [compiled] = self.compiled(query, True, types=types, **options)['queries']
            self.assertEqual(len(compiled.get('upserts', ())), 'changes' not in options)

    def test_without_a_sample_only_a_plain_select_is_known_not_to_change(self):
        def may_change(query, **options):
            answer = self.compiled(query.replace('TOPIC', "'kafka://broker/stock'"), **options)
            return 'mayChange' in answer['queries'][0]

        self.assertFalse(may_change('SELECT *, upper(item) FROM TOPIC WHERE n > 1'))
        self.assertTrue(may_change('FROM TOPIC', keys={'stock': 'id'}))
        for selected in ('max(n)', 'DISTINCT n', 'rank() OVER ()', 'n IN (SELECT m FROM TOPIC)', 'geomean(n)'):
            self.assertTrue(may_change(f'SELECT {selected} FROM TOPIC'), selected)


if __name__ == '__main__':
    unittest.main()
