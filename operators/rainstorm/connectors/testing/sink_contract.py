"""The failure contract of a sink. Its records come from a file, which is exactly-once."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from random import Random
from typing import Any
from unittest import SkipTest

from ..discovery import find_connector
from .contract import Contract, Row, check_guarantee, missing, rows
from .faults import BATCH_ROWS, TIMED_BATCH
from .job import Job

KEYS = 50
TRUNCATION = {'op': 'truncate', 'before': None, 'after': None}


class SinkContract(Contract):
    """The tests of a sink. A subclass defines `create` and `read`.

    Example:
        >>> from rainstorm.connectors.testing import SinkContract
        >>> class TestQueue(SinkContract):
        ...     def create(self):
        ...         return 'queue://localhost/results'
        ...     def read(self, url): ...
    """

    def read(self, url: str) -> Iterable[Mapping[str, Any]]:
        """Return all records that the sink holds, in any order and with any repeats. Do not use the connector."""
        raise NotImplementedError(f'{type(self).__name__} must define read()')

    def refused_record(self) -> Row:
        """Return a record that the sink rejects. Without this method, the test of a rejection is skipped."""
        raise NotImplementedError

    def test_no_record_is_lost_or_repeated_through_kills(self) -> None:
        """The connector or the engine dies after `write`, and inside it after each of its slowest lines."""
        url = self.create()
        with self._job(url) as job:
            job.append(expected := rows(0, self._rows_for_kills()))
            self._run_with_kills(job, f"rainstorm.jsonl('in.jsonl').to({url!r})")
            check_guarantee(job, expected, self.read(url))

    def test_a_table_applies_changes_through_kills(self) -> None:
        """A table gets upserts, deletions and a truncation through the same kills."""
        url = self._create_table()
        changes, expected = _changes(self._rows_for_kills())
        with self._job(url) as job:
            job.append(changes)
            self._run_with_kills(job, f"rainstorm.changes('in.jsonl').to({url!r}, apply=True, key='id')")
            check_guarantee(job, expected, self.read(url))

    def test_a_job_stops_when_another_takes_over_its_table(self) -> None:
        """A mirror fails at its next batch after a second one has replaced the rows. This needs `Batch.claim`."""
        url = self._create_table()
        statement = "rainstorm.changes('in.jsonl', follow={}).to({!r}, apply=True, key='id')"
        with self._job(url) as first, self._job(url) as second:
            first.append(_inserts(rows(0, 1)))
            first.start(statement.format(True, url))
            first.until(lambda: None if first.markers.take('written') else 'the sink has not written a batch')
            second.append([TRUNCATION, *_inserts(expected := rows(1, 1))])
            second.start(statement.format(False, url), '--overwrite')
            second.finish()
            first.markers.take('written')
            first.append(_inserts(rows(2, 1)))
            first.until_failure('has taken over this table', lambda: first.markers.read('written'))
            check_guarantee(first, expected, self.read(url))

    def test_a_replaced_attempt_cannot_repeat_a_batch(self) -> None:
        """An instance with a lower epoch writes a batch again after its successor has written it."""
        url = self.create()
        with self._job(url) as job:
            job.append(expected := rows(0, (TIMED_BATCH + 1) * BATCH_ROWS))
            job.markers.write('zombie')
            job.start(f"rainstorm.jsonl('in.jsonl').to({url!r})")
            job.finish()
            job.check(job.markers.read('repeated'), 'no batch was repeated')
            check_guarantee(job, expected, self.read(url))

    def test_a_rejected_record_becomes_a_dead_letter(self) -> None:
        """The other records of its batch arrive."""
        self._needs('refused_record', SinkContract)
        url = self.create()
        expected = rows(0, 2 * BATCH_ROWS)
        with self._job(url) as job:
            job.append([*expected[: BATCH_ROWS + 3], self.refused_record(), *expected[BATCH_ROWS + 3 :]])
            job.start(f"rainstorm.jsonl('in.jsonl').to({url!r})", '--max-dead-letters=1')
            job.finish()
            check_guarantee(job, expected, self.read(url))
            letters = json.loads(job.run('dlq', 'ls', 'job', '--json'))
            job.check(len(letters) == 1, f'there should be one dead letter, but there are {len(letters)}')

    def test_the_job_waits_while_the_server_is_down(self) -> None:
        """The job notices an outage, outlasts it, and then delivers the rest."""
        self._needs('stop_server', Contract)
        url = self.create()
        expected = rows(0, 2 * BATCH_ROWS)
        with self._job(url) as job:
            job.append(expected[:BATCH_ROWS])
            job.start(f"rainstorm.jsonl('in.jsonl', follow=True).to({url!r})")
            job.until(lambda: None if job.markers.read('written') else 'the sink has not written a batch')
            self._outage(job, lambda: job.append(expected[BATCH_ROWS:]))
            job.until(lambda: missing(expected, self.read(url)))
            job.stop()
            check_guarantee(job, expected, self.read(url))

    def _create_table(self) -> str:
        url = self.create()
        connector = find_connector(url.partition(':')[0], [os.getcwd()])
        if not (connector and connector.sink and connector.sink.is_table):
            raise SkipTest('the sink is no table')
        return url

    def _rows_for_kills(self) -> int:
        """Each batch is killed once at most."""
        return (TIMED_BATCH + self.kills + 1) * BATCH_ROWS

    def _run_with_kills(self, job: Job, statement: str) -> None:
        job.markers.write('budget', self.kills)
        job.start(statement)
        job.finish()
        job.check(bool(job.markers.kills), 'nothing was killed')


def _inserts(added: Iterable[Row]) -> list[Row]:
    return [{'op': 'insert', 'before': None, 'after': row} for row in added]


def _changes(count: int) -> tuple[list[Row], list[Row]]:
    """Upserts and deletions of a few keys, with a truncation in the middle; and the rows that they leave."""
    random = Random(1)
    table: dict[int, Row] = {}
    changes: list[Row] = []
    for number in range(count):
        [row] = rows(random.randrange(KEYS), 1, f'version {number} of row')
        if number == count // 2:
            changes.append(TRUNCATION)
            table.clear()
        elif row['id'] in table and random.random() < 0.4:
            changes.append({'op': 'delete', 'before': {'id': table.pop(row['id'])['id']}, 'after': None})
        else:
            changes.append({'op': 'update' if row['id'] in table else 'insert', 'before': None, 'after': row})
            table[row['id']] = row
    return changes, list(table.values())
