"""Which reports of a lookup table let a query flush after its start."""

from __future__ import annotations

import unittest
from types import SimpleNamespace
from typing import Any
from unittest import mock

from rainstorm.runtime.context import Input
from rainstorm.runtime.query.table_backlogs import TableBacklogs


class Backlogs(unittest.TestCase):
    def setUp(self) -> None:
        self.table, self.stored = Input('prices'), dict[str, Any]()
        self.table.is_awaited = True

    def started(self, seconds: int) -> TableBacklogs:
        state: Any = SimpleNamespace(task=SimpleNamespace(data=self.stored, put=self.stored.__setitem__))
        with mock.patch('rainstorm.runtime.query.table_backlogs.time', return_value=seconds):
            return TableBacklogs(state, {Input('orders'): 'orders', self.table: 'prices'})

    def test_a_report_from_before_the_start_does_not_count(self) -> None:
        backlogs = self.started(100)
        backlogs.report(self.table, {'readUntil': 99_000})
        self.assertEqual(backlogs.behind, [self.table])
        backlogs.report(self.table, {'readUntil': 100_000})
        self.assertEqual(backlogs.behind, [])
        self.assertEqual(self.started(200).behind, [self.table])

    def test_a_table_is_awaited_again_after_its_source_has_failed_or_started(self) -> None:
        for outage in ({'failedAt': 105_200}, {'startedAt': 106_200}):
            backlogs = self.started(100)
            for notice in ({'readUntil': 100_000}, outage, {'readUntil': 105_000}):
                backlogs.report(self.table, notice)
            self.assertEqual(backlogs.behind, [self.table])
            backlogs.report(self.table, {'readUntil': 106_000})
            self.assertEqual(backlogs.behind, [])

    def test_a_table_that_has_ended_is_not_awaited_after_a_restart(self) -> None:
        backlogs = self.started(100)
        for notice in ({'readUntil': 100_000}, {'readUntil': 101_000, 'isFinal': True}):
            backlogs.report(self.table, notice)
        self.assertEqual(self.started(200).behind, [])


if __name__ == '__main__':
    unittest.main()
