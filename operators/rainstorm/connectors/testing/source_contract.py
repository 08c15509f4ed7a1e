"""The failure contract of a source. Its records go to a SQLite table, which is exactly-once."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Sequence
from contextlib import closing
from functools import partial
from itertools import cycle, islice
from unittest import SkipTest

from ..discovery import find_connector
from ..source import Source
from .contract import Contract, Row, check_guarantee, missing, rows
from .faults import SOURCE_POINTS
from .job import Job

ROUND_ROWS = 30
# More than a source usually yields at once.
TRANSACTION_ROWS = 2500
TABLE = 'sqlite:out.db/results'


class SourceContract(Contract):
    """The tests of a source. A subclass defines `create` and `add`.

    Example:
        >>> from rainstorm.connectors.testing import SourceContract
        >>> class TestQueue(SourceContract):
        ...     def create(self):
        ...         return 'queue://localhost/orders'
        ...     def add(self, url, records): ...
    """

    def add(self, url: str, records: Sequence[Row]) -> None:
        """Add these records to the source. For a table, `id` is the primary key."""
        raise NotImplementedError(f'{type(self).__name__} must define add()')

    def change(self, url: str, puts: Sequence[Row], deletes: Sequence[int]) -> None:
        """For a source with `has_changes`: upsert these records and delete these ids, in one transaction."""
        raise NotImplementedError

    def test_a_bounded_job_reads_all_records(self) -> None:
        """A job without `follow` reads what the source has, and ends."""
        url = self.create()
        if _source_of(url).is_endless:
            raise SkipTest('the source is endless')
        self.add(url, expected := rows(0, TRANSACTION_ROWS))
        with self._job(url) as job:
            job.start(f'rainstorm.jsonl({url!r}).to({TABLE!r})')
            job.finish()
            check_guarantee(job, expected, _results(job))

    def test_no_record_is_lost_or_repeated_through_kills(self) -> None:
        """The connector or the engine dies before records are committed, and before and after `committed`."""
        url = self.create()
        with self._job(url) as job:
            self._follow(job, url)
            expected: list[Row] = []
            for point in islice(cycle(SOURCE_POINTS), self.kills):
                job.markers.write('point', point)
                self._add_round(job, url, expected)
                job.until(partial(_unreached, job))
            self._add_round(job, url, expected)
            job.stop()
            check_guarantee(job, expected, _results(job))

    def test_a_mirror_gets_whole_transactions_through_kills(self) -> None:
        """A mirror follows large transactions through the same kills, and never shows a part of one."""
        self._needs('change', SourceContract)
        url = self.create()
        self.add(url, expected := rows(0, TRANSACTION_ROWS))
        states = [[], expected]

        def problem() -> str | None:
            found = sorted(_results(job), key=lambda row: row['id'])
            job.check(found in states, 'the mirror has rows that the table never had at one time')
            return None if found == states[-1] else 'the mirror lacks the last transaction'

        with self._job(url) as job:
            job.start(f"rainstorm.changes({url!r}, follow=True).to({TABLE!r}, apply=True, key='id')")
            job.until(problem)
            for number, point in enumerate(islice(cycle(SOURCE_POINTS), self.kills), 1):
                job.markers.write('point', point)
                states.append(rows(number, TRANSACTION_ROWS, f'version {number} of row'))
                self.change(url, states[-1], [number - 1])
                job.until(problem)
                job.until(partial(_unreached, job))
            job.stop()

    def test_the_job_waits_while_the_server_is_down(self) -> None:
        """The job notices an outage, outlasts it, and continues where it was."""
        self._needs('stop_server', Contract)
        url = self.create()
        with self._job(url) as job:
            self._follow(job, url)
            expected: list[Row] = []
            self._add_round(job, url, expected)
            self._outage(job, lambda: None)
            self._add_round(job, url, expected)
            job.stop()
            check_guarantee(job, expected, _results(job))

    def _follow(self, job: Job, url: str) -> None:
        """A source may get only the records that are added once it is reading."""
        job.start(f'rainstorm.jsonl({url!r}, follow=True).to({TABLE!r})')
        job.until(lambda: None if job.markers.read('reading') else 'the source has yielded neither Records nor Idle')

    def _add_round(self, job: Job, url: str, expected: list[Row]) -> None:
        added = rows(len(expected), ROUND_ROWS)
        self.add(url, added)
        expected += added
        job.until(lambda: missing(expected, _results(job)))


def _source_of(url: str) -> type[Source]:
    connector = find_connector(url.partition(':')[0], [os.getcwd()])
    assert connector is not None and connector.source is not None, f'there is no source for {url}'
    return connector.source


def _unreached(job: Job) -> str | None:
    point = job.markers.read('point')
    return point and f'the source has not reached the point {point}; it must yield Idle() while it has nothing'


def _results(job: Job) -> list[Row]:
    path = job.folder / 'out.db'
    if not path.exists():
        return []
    with closing(sqlite3.connect(path, timeout=60)) as database:
        if not database.execute("SELECT 1 FROM sqlite_master WHERE name = 'results'").fetchall():
            return []
        return [{'id': number, 'text': text} for number, text in database.execute('SELECT id, text FROM results')]
