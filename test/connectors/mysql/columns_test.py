"""A copy has the same values whether its rows come as Arrow tables or as dictionaries."""

import hashlib
import json
import pickle
import random
import unittest
from datetime import datetime
from io import BytesIO
from unittest import mock

import pyarrow as pa
import values_test
from mysql_case import IS_MARIADB, Case, only_if, rows_of
from pyarrow.parquet import ParquetFile

from connectors.mysql import snapshot, table_rows, text_rows
from rainstorm.connectors import Change, TableRecords
from rainstorm.connectors.serving import arrow_rows
from rainstorm.connectors.serving.record_lines import RecordLines
from rainstorm.hosts.plugin_groups import offer_group

SAMPLES = {name: list(samples) for name, samples in values_test.SAMPLES.items()}
SAMPLES['TEXT'] = [f"x'{bytes(range(128)).hex()}'", r"'\\u001F'", "'null'", "'\u2028'"]
SAMPLES['DECIMAL(6,2) ZEROFILL'] = ['1.5']
SAMPLES['DECIMAL(9,6)'] = SAMPLES['DECIMAL(9,7)'] = ['0', '-0.000001', '0.0000001']
SAMPLES['BLOB'] = [f"REPEAT(x'fe', {length})" for length in (0, 250, 251, 65535)]
SAMPLES['DATETIME(4)'] = ["'2024-01-01'", "'0001-01-01 00:00:00.0001'"]


def writer_for(columns, wants_changes=False):
    writer = RecordLines(wants_changes=wants_changes, follow=False, skipped=(), refused={})
    writer.declare(columns)
    return writer


class Columns(Case):
    create, insert = values_test.Values.create, values_test.Values.insert

    def read(self, position=None, decoded=0, **facts):
        """The `TableRecords` of one copy, whose first chunks are `decoded`."""
        found = []
        with mock.patch.object(table_rows, 'DECODED_CHUNKS', decoded):
            for item in self.source(**facts).read(position):
                if isinstance(item, TableRecords):
                    found.append(item)
                    if not item.in_transaction:
                        return found

    def chunks(self, *arguments, **facts):
        return [rows for item in self.read(*arguments, **facts) for rows in item.rows.values() if len(rows)]

    def assert_same(self, **facts):
        tables, lists = (self.chunks(decoded=decoded, **facts) for decoded in (0, 1000))
        self.assertEqual([set(map(type, chunks)) for chunks in (tables, lists)], [{pa.Table}, {list}])
        columns = self.source().check().columns
        for wants_changes, commit in ((False, None), (True, None), (True, 7)):
            writer = writer_for(columns, wants_changes)
            texts = [b''.join(writer.lines(rows, commit)[0] for rows in chunks) for chunks in (tables, lists)]
            # The spelling of numbers counts, but not that of the spaces.
            found, wanted = ([json.loads(line, parse_float=str) for line in text.split(b'\n')[:-1]] for text in texts)
            self.assertEqual(len(found), len(wanted))
            for row, expected in zip(found, wanted):
                self.assertEqual(row, expected)
        return tables

    def test_every_type(self):
        self.create(SAMPLES)
        self.insert(list(SAMPLES.values()))
        self.sql('ALTER TABLE t RENAME COLUMN c0 TO `a"b\\\'``é%`')
        self.assert_same()

    def test_random_numbers_and_times_in_several_chunks(self):
        rng = random.Random(2)
        self.create(['FLOAT NOT NULL', 'DOUBLE', 'DECIMAL(30,10) NOT NULL', 'TIMESTAMP(2) NULL', 'TEXT NOT NULL'])

        def values():
            numbers = [repr(rng.uniform(-1, 1) * 10 ** rng.randint(-digits, digits)) for digits in (38, 300, 18)]
            return f"{', '.join(numbers)}, FROM_UNIXTIME({rng.uniform(1, 2e9):.1f}), REPEAT('x', {rng.randint(0, 400)})"

        self.sql('INSERT INTO t VALUES ' + ', '.join(f'({row}, {values()})' for row in range(1800)))
        with mock.patch.object(text_rows, 'CHUNK_BYTES', 100_000):
            self.assertEqual(len(self.assert_same()), 6)

    def test_every_byte_of_every_character_set_with_one_byte(self):
        names = [name for name, _, _, size in self.sql('SHOW CHARACTER SET') if size == 1]
        self.create([f'VARCHAR(256) CHARSET {name}' for name in names])
        self.insert([[f"x'{bytes(range(256)).hex()}'"] for _ in names])
        self.assert_same()

    def test_invalid_dates(self):
        texts = ('0000-00-00', '2023-02-29', '2024-00-10', '2024-01-00', '0000-01-01')
        self.create([*(kind for kind in ('DATE', 'DATETIME(2)') for _ in texts), 'TIMESTAMP NULL'])
        self.sql("SET sql_mode = 'ALLOW_INVALID_DATES'")
        self.insert([[f"'{text}'", "'2024-01-01'"] for text in (*texts, *texts, texts[0])])
        self.assert_same(options={'zeroDates': 'null'})
        self.assert_fails(self.source(), self.read, 'the column c0 has the invalid date')

    def test_a_virtual_column_that_depends_on_the_zone(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP(3) NULL, day DATE AS (DATE(at)))')
        self.sql("INSERT INTO t (id, at) VALUES (1, '2024-01-01 01:00:00.5'), (2, NULL)")
        with self.setting('time_zone', '-08:00'):
            self.assert_same()

    @only_if(IS_MARIADB)
    def test_text_that_is_not_unicode(self):
        self.create(['TEXT'])
        self.insert([["x'eda080'"]])
        self.assert_fails(self.source(), self.read, 'text that is not Unicode')

    def test_rows_of_several_packets(self):
        self.sql('CREATE TABLE t (text LONGTEXT, id INT PRIMARY KEY)')
        # The second row fills one packet exactly, so an empty one follows.
        lengths = [1, text_rows.PACKET_MAX - 6, 17 << 20, 2]
        self.sql(*(f"INSERT INTO t VALUES (REPEAT('{n}', {length}), {n})" for n, length in enumerate(lengths)))
        rows = [row for table in self.chunks() for row in table.to_pylist()]
        self.assertTrue(rows == [{'text': str(n) * length, 'id': n} for n, length in enumerate(lengths)])

    def test_rows_that_change_during_the_snapshot_come_once(self):
        self.sql('CREATE TABLE t (a FLOAT, b VARCHAR(9), n DOUBLE, PRIMARY KEY (a, b))')
        self.sql("INSERT INTO t VALUES (0.1, 'é\x1f', 1), (0.1, 'b', 2), (2, 'b', 3)")
        read = snapshot._last_versions

        def change_first(*arguments):
            self.sql("UPDATE t SET n = 0 WHERE b <> 'b'", 'DELETE FROM t WHERE a = 2')
            return read(*arguments)

        with mock.patch.object(snapshot, '_last_versions', change_first):
            table, changed = self.chunks(follow=True)
        self.assertEqual(table.to_pylist() + changed, [{'a': 0.1, 'b': 'b', 'n': 2}, {'a': 0.1, 'b': 'é\x1f', 'n': 0}])

    def test_an_interrupted_copy_continues_in_its_form_unless_a_row_has_changed(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY)')
        self.sql('INSERT INTO t VALUES ' + ', '.join(f'({n})' for n in range(1001)))
        # The position that a copy of dictionaries has stored.
        pickler = pickle.Pickler(pickled := BytesIO(), 4)
        pickler.fast = True
        pickler.dump([{'id': n} for n in range(500)])
        *_, last = self.chunks({'copied': hashlib.sha256(pickled.getvalue()).hexdigest()}, decoded=1)
        self.assertEqual(last, [{'id': 1000}])
        self.enterContext(mock.patch.object(table_rows, 'NULL_CHUNK_BYTES', 0))
        position = self.read(decoded=1)[1].position
        self.assertEqual([table.to_pylist() for table in self.chunks(position, decoded=1)], [[{'id': 1000}]])
        self.sql('DELETE FROM t WHERE id = 700')
        self.assertEqual(rows_of(self.read(position, decoded=1)[0])[:2], [Change('truncate'), {'id': 0}])

    def test_part_of_a_row_group_that_no_query_takes_becomes_its_lines(self):
        self.create(['DECIMAL(9,2)', 'TIMESTAMP(3) NULL', 'TEXT'])
        self.insert([['1.50', '-2', '3'], ["'2024-01-01'"], ["'a'", "'\"'"]])
        [table], columns = self.chunks(), self.source().check().columns
        with mock.patch.object(arrow_rows, 'GROUP_ROWS_MIN', 1):
            [(_, file)] = writer_for(columns).groups(table)
        header = json.dumps({'skip': 1, 'until': 3, 'types': list(columns.items()), 'standsForLines': True}).encode()
        runner = mock.Mock(**{'take_group.return_value': False})
        _, lines = offer_group(runner, 0, {'records': 2}, len(header).to_bytes(4, 'little') + header + file)
        self.assertEqual(lines, writer_for(columns).lines(table.slice(1, 2))[0])


class OtherTables(unittest.TestCase):
    """What other sources may yield."""

    def test_any_table_has_the_lines_of_its_rows(self):
        moment = datetime(2024, 1, 2, 3, 4, 5, 6000)
        columns = {
            'boolean': pa.array([True, None, False]),
            'string': pa.array(['a', 'b"', None]).dictionary_encode(),
            'double': pa.array([0.1, float('nan'), None]),
            'list<int64>': pa.array([[1], None, []]),
            'binary(hex)': pa.array([b'a', b':', None]),
            'json': pa.array(['{', None, 'x']),
            'timestamp': pa.array([moment, None, moment], pa.timestamp('ms')),
            'timestamptz': pa.array([moment, moment, None], pa.timestamp('us', '+02:00')),
            'int8': pa.nulls(3),
        }
        writer, table = writer_for({name: name for name in columns}), pa.table(columns)
        for rows in (table, table.to_batches()[0].slice(1), pa.concat_tables([table.slice(2), table[:0], table])):
            found, wanted = (writer.lines(each)[0].splitlines() for each in (rows, rows.to_pylist()))
            self.assertEqual(list(map(json.loads, found)), list(map(json.loads, wanted)))

    def test_a_large_table_becomes_several_row_groups(self):
        table = pa.table({'n': pa.arange(0, 2500)})
        with mock.patch.object(arrow_rows, 'GROUP_BYTES', 8000):
            groups = writer_for({'n': 'int64'}).groups(table)
        self.assertEqual([count for count, _ in groups], [1000, 1000, 500])
        self.assertEqual(pa.concat_tables(ParquetFile(BytesIO(file)).read() for _, file in groups), table)
        self.assertIsNone(writer_for({'n': 'int32'}).groups(table))
