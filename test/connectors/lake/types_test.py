"""The columns of a table that RainStorm created follow the types of the results, and the migrations of a mirror."""

from __future__ import annotations

import itertools
import os
import random
import shutil
import sys
import tempfile
import unittest
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import pyarrow as pa
from deltalake import Field
from pyiceberg.types import StringType
from tables import Delta, Iceberg

from rainstorm.connectors import Batch, RejectedRows

sys.path.append(str(Path(__file__).parent.parent))
from type_pairs import SAMPLES, means


class Types:
    table_class: Any

    def setUp(self) -> None:
        self.home = tempfile.mkdtemp(prefix='rainstorm-types-')
        self.addCleanup(shutil.rmtree, self.home)
        self.table = self.table_class(self.home)

    def types(self) -> dict[str, str]:
        fields = self.table.arrow().schema
        return {field.name: str(field.type).removeprefix('large_').removesuffix('_view') for field in fields}

    def test_a_column_holds_the_values_of_any_two_types(self) -> None:
        pairs = list(itertools.permutations(SAMPLES, 2))
        # The clients are slow with so many columns, so the default is a part. MySQL's test has all pairs.
        chosen = random.Random(self.table_class.__name__).sample(pairs, int(os.environ.get('LAKE_PAIRS', 150)))
        columns = {f'c{number}': pair for number, pair in enumerate(chosen)}
        sink = self.table.sink()
        for side in (0, 1):
            row = {'side': side, **{name: pair[side][1] for name, pair in columns.items()}}
            sink.write(Batch(side + 1, [row], columns={name: pair[side][0] for name, pair in columns.items()}))
        rows = sorted(self.table.rows(), key=lambda row: row['side'])
        self.assertEqual(len(rows), 2)
        for (name, pair), side in itertools.product(columns.items(), (0, 1)):
            self.assertTrue(means(rows[side][name], pair[side][1]), (pair, rows[side][name]))

    def test_text_without_a_value_takes_the_type_of_its_first_ones(self) -> None:
        sink = self.table.sink()
        texts = {'id': 'int64', 'fee': 'string', 'code': 'string', 'more': 'struct<fee:string,code:string>'}
        numbers = {name: kind.replace('string', 'int64') for name, kind in texts.items()}
        first = {'id': 1, 'fee': None, 'code': 'x', 'more': {'fee': None, 'code': 'x'}}
        sink.write(Batch(1, [first], columns=texts))
        sink.write(Batch(2, [{'id': 2, 'fee': 10, 'code': 7, 'more': {'fee': 10, 'code': 7}}], columns=numbers))
        second = {'id': 2, 'fee': 10, 'code': '7', 'more': {'fee': 10, 'code': '7'}}
        self.assertEqual(self.table.rows(), [first, second])

    def test_a_rewrite_keeps_deletions_partitions_and_keys(self) -> None:
        sink = self.table.sink(['id'], partitionBy='part')
        sink.write(Batch(1, [{'id': n, 'part': n % 2, 'price': n} for n in range(4)]))
        sink.write(Batch(2, deletes=[{'id': 0}]))
        sink.write(Batch(3, [{'id': 'x', 'part': 0, 'price': 19.99}, {'id': 1, 'part': 1, 'price': 5}], [{'id': 2}]))
        self.assertEqual(self.types(), {'id': 'string', 'part': 'int64', 'price': 'double'})
        rows = [tuple(row.values()) for row in self.table.rows()]
        self.assertEqual(rows, [('1', 1, 5), ('3', 1, 3), ('x', 0, 19.99)])
        self.assertEqual(self.table.sink().open(), 3)
        self.assertRaises(RejectedRows, sink.write, Batch(4, [{'id': 'y', 'part': 0.5}]))

    def test_a_new_copy_takes_exactly_its_columns_in_one_commit(self) -> None:
        sink = self.table.sink(['id'])
        old = {'id': 'int32', 'name': 'string', 'price': 'decimal(9,2)', 'code': 'string'}
        sink.write(Batch(1, [{'id': 1, 'name': 'tea', 'price': Decimal('2.50'), 'code': 'x'}], columns=old))
        self.add_column('note')
        commits = self.commits()
        new = {'id': 'int32', 'title': 'string', 'price': 'decimal(12,4)', 'code': 'int32', 'at': 'timestamp'}
        row = {'id': 1, 'title': 'tea', 'price': Decimal('2.4975'), 'code': 7, 'at': datetime(2026, 1, 1)}
        sink.write(Batch(2, [row], truncates=True, columns=new, replaces_columns=True))
        self.assertEqual((self.table.rows(), self.commits()), ([{**row, 'note': None}], commits + 1))
        self.assertEqual(list(self.types().values())[:4], ['int32', 'string', 'decimal128(12, 4)', 'int32'])
        sink.write(Batch(3, truncates=True, columns={'id': 'string'}, replaces_columns=True))
        self.assertEqual((self.table.rows(), self.types()), ([], {'id': 'string', 'note': 'string'}))

    def test_the_table_of_another_program_keeps_its_columns(self) -> None:
        self.table.create(pa.schema([('n', pa.int64()), ('old', pa.string())]))
        sink = self.table.sink()
        sink.write(Batch(1, [{'n': 1, 'added': 1}], truncates=True, replaces_columns=True))
        for row in ({'n': 0.5}, {'added': 'x'}):
            self.assertRaises(RejectedRows, sink.write, Batch(2, [row], truncates=True, replaces_columns=True))
        self.assertEqual(self.table.rows(), [{'n': 1, 'old': None, 'added': 1}])


class IcebergTypes(Types, unittest.TestCase):
    table_class = Iceberg

    def add_column(self, name: str) -> None:
        self.table.load().update_schema().add_column(name, StringType()).commit()

    def commits(self) -> int:
        return len(self.table.load().metadata.metadata_log)

    def test_a_promotion_rewrites_no_file(self) -> None:
        sink = self.table.sink()
        sink.write(Batch(1, [{'n': 1, 'p': Decimal('1.50')}], columns={'n': 'int32', 'p': 'decimal(3,2)'}))
        first = self.table.load().inspect.files()['file_path'][0]
        sink.write(Batch(2, [{'n': 2**40, 'p': Decimal('100.50')}], columns={'n': 'int64', 'p': 'decimal(9,2)'}))
        self.assertEqual(self.types(), {'n': 'int64', 'p': 'decimal128(9, 2)'})
        self.assertIn(first, self.table.load().inspect.files()['file_path'])


class DeltaTypes(Types, unittest.TestCase):
    table_class = Delta

    def add_column(self, name: str) -> None:
        self.table.load().alter.add_columns([Field(name, 'string')])

    def commits(self) -> int:
        return int(self.table.version())

    def test_a_rewrite_keeps_the_properties_and_the_protocol(self) -> None:
        sink = self.table.sink(keepSeconds=3600)
        sink.write(Batch(1, [{'n': 1}]))
        before = self.table.load()
        sink.write(Batch(2, [{'n': 0.5}]))
        after = self.table.load()
        self.assertEqual(
            *((table.metadata().id, table.metadata().configuration, table.protocol()) for table in (before, after))
        )

    def test_a_local_timestamp_does_not_raise_the_protocol_of_another_program(self) -> None:
        before = self.table.create(pa.schema([('n', pa.int64())])).protocol()
        self.table.sink().write(Batch(1, [{'at': datetime(2026, 1, 1)}], columns={'at': 'timestamp'}))
        self.assertEqual(self.table.rows(), [{'n': None, 'at': '2026-01-01T00:00:00'}])
        self.assertEqual(self.table.load().protocol(), before)
