"""The Python values that steps hand to a query reach it exactly."""

from __future__ import annotations

import json
import unittest
from collections import namedtuple
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, ClassVar

import rainstorm
from query_task import Task
from rainstorm._errors import UnsupportedError

TENTHS = [Decimal('0.10'), Decimal('0.20')]
RAW = b'\x00\xff\xfe'


def queried(query: str, rows: list[Any], **options: Any) -> list[Any]:
    """The results of a query over a step that returns `rows`."""
    stream = rainstorm.jsonl()
    stream.transform(lambda record: rows[record['n']])
    return rainstorm.sql(query, t=stream, **options).test(*({'n': n} for n in range(len(rows))))


def column(*values: Any) -> list[dict[str, Any]]:
    return [{'v': one} for one in values]


class Bounded(unittest.TestCase):
    def test_decimals_are_summed_exactly(self) -> None:
        [row] = queried('SELECT sum(v) AS total FROM t', column(*TENTHS, None, 0))
        self.assertEqual(repr(row['total']), "Decimal('0.30')")

    def test_values_return_as_they_were(self) -> None:
        moment = datetime(2026, 3, 1, 10, 0, 0, 123456)
        row = {
            'long': Decimal('123456789012345678.12345678901234567891'),
            'small': Decimal('0.00001'),
            'whole': Decimal(7),
            'large': 2**100 + 1,
            'day': date(2026, 3, 1),
            'clock': time(10, 0, 1, 5),
            'naive': moment,
            'aware': moment.replace(tzinfo=UTC),
            'raw': RAW,
            'items': [{'price': Decimal('1.10'), 'raw': RAW}],
            'ratio': 0.1,
        }
        [found] = queried('FROM t', [row])
        self.assertEqual(repr(dict(found)), repr(row))

    def test_other_kinds_of_rows_and_containers(self) -> None:
        order = namedtuple('order', 'prices')
        self.assertEqual(queried('SELECT list_sum(prices) AS v FROM t', [order((*TENTHS,))]), column(Decimal('0.3')))

    def test_text_stays_text_and_durations_stay_seconds(self) -> None:
        rows = [{'word': b'tea', 'whole': timedelta(minutes=1), 'part': timedelta(seconds=n / 10)} for n in (1, 2)]
        found = queried('SELECT upper(word) AS word, sum(whole) AS whole, sum(part) AS part FROM t GROUP BY 1', rows)
        self.assertEqual(found, [{'word': 'TEA', 'whole': 120, 'part': Decimal('0.3')}])

    def test_declared_types_take_bytes_and_durations_as_they_are(self) -> None:
        row = {'raw': b'abcd', 'span': timedelta(days=1, microseconds=5)}
        self.assertEqual(queried('FROM t', [row], types={'raw': 'BLOB', 'span': 'INTERVAL'}), [row])

    def test_a_decimal_is_rounded_only_to_a_declared_double(self) -> None:
        query, third = 'SELECT v * v AS v FROM t', column(Decimal(1) / 3)
        with self.assertRaisesRegex(UnsupportedError, 'would round the Decimal 0.3333'):
            queried(query, third)
        self.assertEqual(queried(query, third, types={'v': 'DOUBLE'}), column(1 / 9))

    def test_short_decimals_beside_floats_are_doubles(self) -> None:
        self.assertEqual(queried('FROM t', column(1 / 3, Decimal('0.1'))), column(1 / 3, 0.1))

    def test_a_step_between_two_queries(self) -> None:
        first = rainstorm.sql('SELECT v::DECIMAL(9,2) AS v FROM t', t=rainstorm.jsonl())
        first.transform(lambda row: {'v': row.v})
        total = rainstorm.sql('SELECT sum(v) AS v FROM first', first=first)
        self.assertEqual(total.test(*column(0.1, 0.2)), column(Decimal('0.3')))


class Stepped(Task):
    """Each record is the source text of what the step returns."""

    options = ''

    def text_of(self, rows: list[Any]) -> bytes:
        return b''.join(json.dumps({'text': repr(one)}).encode() + b'\n' for one in rows)

    def script(self, types: dict[str, str]) -> str:
        return (
            'import datetime, rainstorm\nfrom decimal import Decimal\nt = rainstorm.jsonl("in")\n'
            f't.transform(lambda one: eval(one["text"]))\nrainstorm.sql({self.query!r}, t=t, {self.options}).to("out")'
        )


class Changing(Stepped):
    options = 'changes=["t"], keys={"t": "id"}'


class Filtered(Stepped):
    """A filter passes on the typed values of a source that declares its types."""

    facts: ClassVar[dict[str, Any]] = {'types': [['raw', 'binary(hex)'], ['span', 'duration(ms)']]}

    def script(self, types: dict[str, str]) -> str:
        return (
            'import datetime, rainstorm\nt = rainstorm.jsonl("in")\n'
            't.filter(lambda one: one.update(eval(one.pop("text"))) is None)\n'
            f'rainstorm.sql({self.query!r}, t=t).to("out")'
        )


class Followed(unittest.TestCase):
    def assert_result(self, task: Task, value: Any) -> None:
        self.assertEqual((task.results, task.failed), ([(repr({'v': value}), 1)], 0))

    def test_decimals_after_the_first_rows_and_a_restart(self) -> None:
        for first in (None, 0, Decimal(0), Decimal('0.0')):
            with self.subTest(first):
                task = Stepped('SELECT sum(v) AS v FROM t', None).send(column(first)).restart()
                task.send(column(Decimal('0.01'), Decimal('0.05'))).restart().send(column(Decimal('0.007')))
                self.assert_result(task, 0.067)

    def test_a_late_float_makes_a_double(self) -> None:
        task = Stepped('SELECT sum(v) AS v FROM t', None).send(column(Decimal('0.5'))).send(column(1 / 3, Decimal(1)))
        self.assert_result(task, 0.5 + (1 / 3 + 1))

    def test_bytes_after_nulls(self) -> None:
        task = Stepped('SELECT max(v) AS v FROM t', None).send(column(None)).send(column(RAW))
        self.assert_result(task, 'AP/+')

    def test_changes(self) -> None:
        one, two = ({'id': RAW + bytes([n]), 'v': TENTHS[n]} for n in range(2))
        task = Changing('SELECT sum(v) AS v FROM t', None)
        task.send([{'op': 'insert', 'before': None, 'after': row} for row in (one, two)])
        self.assert_result(task, 0.3)
        self.assert_result(task.restart().send([{'op': 'delete', 'before': two, 'after': None}]), 0.1)

    def test_values_take_the_spelling_that_their_source_declares(self) -> None:
        task = Filtered("SELECT hex(raw) || ' ' || span AS v FROM t", None)
        self.assert_result(task.send([{'raw': RAW, 'span': timedelta(seconds=1.5)}]), '00FFFE 00:00:01.5')


if __name__ == '__main__':
    unittest.main()
