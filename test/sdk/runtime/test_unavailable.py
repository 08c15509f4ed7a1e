"""A step that raises `Unavailable` waits, and a failure that must end the run does so at once."""

import unittest
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import rainstorm
from rainstorm import _waiting
from rainstorm._errors import UnsupportedError
from table_task import TableTask

ALERTS = """
import rainstorm

alerts = rainstorm.changes('postgres://db/shop/alerts', follow=True)

@alerts.batch(OPTIONS)
def send(changes):
    call()
    return changes

alerts.to('out.jsonl', apply=True, key='id')
"""


def insert(number: int) -> dict[str, Any]:
    return {'op': 'insert', 'before': None, 'after': {'id': number}}


class Outages(unittest.TestCase):
    def setUp(self) -> None:
        self.sleep = self.enterContext(mock.patch.object(_waiting, 'sleep'))
        self.enterContext(mock.patch.object(_waiting, 'FIRST_PAUSE_SECONDS', 0.001))
        self.enterContext(mock.patch.multiple(_waiting.waiting, report=mock.Mock(), _backoff=0.001))

    def test_each_kind_of_step_repeats_only_its_own_call(self) -> None:
        def spread(record: Any) -> Iterator[Any]:
            yield record
            service()

        async def awaited(record: Any) -> Any:
            return service() and record

        def counted(record: Any) -> Any:
            record['passes'] += 1
            return record

        steps: dict[str, Callable[[Any], object]] = {
            'filter': lambda stream: stream.filter(lambda record: service()),
            'transform': lambda stream: stream.transform(lambda record: service() and record),
            'generator': lambda stream: stream.transform(spread),
            'batch': lambda stream: stream.batch(lambda records: service() and records),
            'async': lambda stream: stream.transform(awaited),
            'cache': lambda stream: stream.transform(lambda record: service() and record, cache='id'),
            'setup': lambda stream: stream.transform(lambda record, _: record, setup=lambda: service()),
        }
        for kind, add in steps.items():
            with self.subTest(kind):
                service = mock.Mock(side_effect=[rainstorm.Unavailable('503')] * 3 + [True] * 2)
                stream = rainstorm.jsonl()
                stream.transform(counted)
                add(stream)
                found = stream.test({'id': 1, 'passes': 0}, {'id': 2, 'passes': 0})
                self.assertEqual(found, [{'id': 1, 'passes': 1}, {'id': 2, 'passes': 1}])

    def test_the_engine_hears_of_the_outage_and_its_end_and_of_no_failure(self) -> None:
        errors = [rainstorm.Unavailable('503', retry_after=seconds) for seconds in (None, None, 7)]
        self.enterContext(mock.patch('builtins.call', mock.Mock(side_effect=[*errors, None]), create=True))
        task = TableTask(ALERTS.replace('OPTIONS', ''))
        task.send(insert(1))
        self.assertEqual(task.outages, [{'step': 'send', 'reason': '503'}, None])
        self.assertEqual([call.args[0] for call in self.sleep.call_args_list], [0.001, 0.002, 7])
        self.assertEqual((task.written, task.letters), ([{'id': 1}], []))

    def test_a_step_that_cannot_wait_ends_the_run_without_a_dead_letter(self) -> None:
        def total(record: Any, state: int = 0) -> int:
            raise rainstorm.Unavailable('503')

        stream = rainstorm.jsonl()
        stream.aggregate(total)
        with self.assertRaisesRegex(UnsupportedError, 'only filter, transform and batch can wait'):
            stream.test({'id': 1})

    def test_the_first_row_that_fails_alone_before_a_mirror_ends_the_run(self) -> None:
        for options in ('size=32', 'size=32, concurrency=1'):
            with self.subTest(options), mock.patch('builtins.call', create=True, side_effect=OSError) as call:
                task = TableTask(ALERTS.replace('OPTIONS', options))
                task._process.worker._slice_records = 500
                with self.assertRaisesRegex(UnsupportedError, 'a mirror leaves out no change'):
                    task.send(*map(insert, range(500)))
                self.assertEqual(call.call_count, 6)


if __name__ == '__main__':
    unittest.main()
