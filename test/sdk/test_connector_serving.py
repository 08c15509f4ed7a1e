"""What the engine gets from the source of a plug-in, and what it gives back."""

from __future__ import annotations

import json
import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from rainstorm.connectors import Change, ConnectorError, Context, Idle, Records, Sink, Source, TableRecords
from rainstorm.connectors.serving.delivered_batch import DeliveredBatch
from rainstorm.connectors.serving.runs import Runs
from rainstorm.connectors.serving.sink_server import settings_of
from rainstorm.connectors.testing.faults import Markers

CHANGES = [{'id': 1}, Change('update', after={'id': 1, 'n': 2}), Change('delete', before={'id': 1})]


class Table(Source):
    has_changes = True


def runs(**rules: Any) -> Runs:
    request = {'tables': [{'url': 'table://', 'wantsChanges': False, 'columns': None, 'isNew': True, 'rules': rules}]}
    return Runs(Table(Context('table://', follow=True)), request)


def group() -> Runs:
    tables = [{'url': url, 'wantsChanges': False, 'columns': None, 'isNew': True} for url in ('db://a', 'db://b')]
    tables[1]['rules'] = {'refused': {'delete': 'no delete'}}
    return Runs(Table(Context('db://a', follow=True)), {'tables': tables, 'isGroup': True})


class ServingTest(unittest.TestCase):
    def test_a_position_comes_back_with_its_keys(self) -> None:
        served = runs()
        for position in ({0: 50, '0': 7}, [{'items': {1.5: {None: []}}}], {'a': [1]}, 'pairs:', 3):
            self.assertEqual(served.restore(served.saved(served.freeze(position))), position)

    def test_a_position_that_an_earlier_release_stored_is_json(self) -> None:
        self.assertEqual(runs().restore('{"items": [[1, 2]]}'), {'items': [[1, 2]]})

    def test_plain_rows_leave_out_only_the_changes_that_are_skipped(self) -> None:
        for skipped, text in ((['delete'], b'{"id": 1}\n{"id": 1, "n": 2}\n'), (['update', 'delete'], b'{"id": 1}\n')):
            self.assertEqual(runs(skipped=skipped).run(Records(CHANGES, 1)).shares[0].text, text)

    def test_a_refused_change_fails_the_source(self) -> None:
        for op in ('update', 'delete'):
            with self.assertRaisesRegex(ConnectorError, f'no {op}'):
                runs(refused={op: f'no {op}'}).run(Records(CHANGES, 1))

    def test_a_refused_change_names_its_table(self) -> None:
        with self.assertRaises(ConnectorError) as raised:
            group().run(TableRecords({'db://a': CHANGES, 'db://b': CHANGES}, 1))
        self.assertEqual(raised.exception.table, 'db://b')

    def test_a_new_table_is_looked_up_from_the_start_of_its_copy_but_not_so_after_a_migration(self) -> None:
        table = {'wantsChanges': True, 'columns': None, 'needsOrder': True}
        orders = {**table, 'url': 'db://orders', 'isNew': False}
        prices = {**table, 'url': 'db://prices', 'isNew': True, 'lookup': {'streams': [0], 'refusal': 'declare it'}}
        served = Runs(Table(Context('db://orders', follow=True)), {'tables': [orders, prices], 'commits': 7})
        order = {'db://orders': [Change('insert', after={'id': 1})]}
        in_gap = TableRecords(order, 1, in_transaction=True, stale=['db://prices'], ends_commit=True)
        items = in_gap, in_gap, TableRecords({'db://prices': [{'id': 1}]}, 2)
        self.assertEqual([json.loads(served.run(item).shares[0].text)['commit'] for item in items], [8, 9, 8])
        with self.assertRaisesRegex(ConnectorError, 'declare it'):
            served.run(in_gap)

    def test_mistakes_of_a_source_with_several_tables(self) -> None:
        for items, problem in (
            ([Records([], 1)], 'must yield TableRecords'),
            ([TableRecords({'a': []}, 1)], "'a', which is not the URL"),
            ([TableRecords({}, 1, columns={'db://a': {}})], 'its rows must name that table too'),
            ([TableRecords({'db://a': []}, 1), Idle()], 'named the new table db://b'),
        ):
            with self.assertRaisesRegex((TypeError, ValueError), problem):
                list(map(group().item, items))


class MirrorBatchTest(unittest.TestCase):
    def batch(self, lines: list[bytes], truncations: Any = (), deletions: Any = ()) -> DeliveredBatch:
        """A later batch of a mirror that had the column `dropped` at submission."""
        settings = {'upserts': True, 'hasNullKeys': False, 'takesCopies': True, 'key': ['id'], 'selected': []}
        settings['columns'] = {'id': 'int32', 'dropped': 'string'}
        types = [{'from': 0, 'to': len(lines), 'types': {}, 'likely': {}}]
        head = {'number': 2, 'truncates': False, 'types': types, 'truncations': truncations, 'deletions': deletions}
        return DeliveredBatch(settings, head, b''.join(line + b'\n' for line in lines))

    def test_a_batch_without_rows_brings_no_dropped_column_back(self) -> None:
        self.assertEqual(self.batch([b'{"id": 1}'], deletions=[0]).columns, {'id': 'int32'})
        self.assertEqual(self.batch([b''], truncations=[0]).columns, {})

    def test_a_truncation_after_a_new_copy_keeps_its_columns(self) -> None:
        batch = self.batch([b'[["id", null, "int64"]]', b''], truncations=[0, 1])
        self.assertEqual((batch.replaces_columns, batch.columns), (True, {'id': 'int64'}))


class ArrowSinkBatchTest(unittest.TestCase):
    def test_even_a_batch_of_json_has_no_lines(self) -> None:
        class Table(Sink):
            takes_arrow = True

        settings = settings_of(Table, {'upserts': False, 'selected': [], 'columns': {}})
        head = {'number': 1, 'truncates': False, 'types': [{'from': 0, 'to': 1, 'types': {}, 'likely': {}}]}
        batch = DeliveredBatch(settings, head, b'{"id": 1}\n')
        self.assertEqual(batch.rows, [{'id': 1}])
        with self.assertRaisesRegex(ConnectorError, 'takes_arrow has no batch.lines'):
            list(batch.lines)


class KitMarkers(unittest.TestCase):
    def test_the_threads_of_a_process_may_write_the_same_one(self) -> None:
        markers = Markers(Path(self.enterContext(TemporaryDirectory())))
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(partial(markers.write, 'number'), range(400)))
        self.assertIn(markers.read('number'), range(400))


if __name__ == '__main__':
    unittest.main()
