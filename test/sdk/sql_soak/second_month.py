"""Product analytics from one SQL file (month/app.sql) runs for thirty days of event time, on Kafka and S3.

Producers send poison values, and add and retype fields. The topic gains partitions and loses old messages. The job is
edited ten times, retries its dead letters and is killed, and a second job starts from its archive. No command drops
state or starts over. In the end, every output must equal that of month/oracle.py.
"""

from __future__ import annotations

import argparse
import os
import random
import shutil
import sys
import tempfile
import time
from pathlib import Path

from followed import difference
from month.edits import BACKFILL_EDIT, EDITS, Edit
from month.jobs import App, Backfill, EditedJob
from month.oracle import AppOracle, BackfillOracle, Intake, Tables
from month.servers import Topics, s3_environment, server
from month.traffic import DAYS, TEXT_BUILD_DAY, Message, Traffic

RETENTION_DAYS = 3
PARTITION_DAYS = (8, 22)
BACKFILL_DAY = 21
BACKFILL_EDIT_DAY = 26
KILLS_UNDER_LOAD = 6
KILLS_DURING_EDITS = 3
PLANTED_DAY = 16
AFFECTED_BY_PLANT = {'archive', 'totals', 'kinds', 'sdks', 'sessions', 'days'}


class Month:
    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self._random = random.Random(options.seed)
        self._plants = options.plants
        self._traffic = Traffic(options.seed, options.events)
        self._topics = Topics(f'127.0.0.1:{options.port}', len(self._traffic.ends))
        self._app = App(options.executable, folder / 'app', self._topics)
        self._backfill = Backfill(options.executable, folder / 'backfill', self._topics)
        self._oracle = AppOracle()
        self._oracles: dict[EditedJob, Intake] = {self._app: self._oracle}  # of the jobs that have started
        self._last_offsets: dict[int, dict[int, int]] = {}  # by day and partition
        quiet_days = [day for day in range(2, DAYS + 1) if day not in (*EDITS, TEXT_BUILD_DAY)]
        self._kill_days = self._random.sample(quiet_days, KILLS_UNDER_LOAD)
        self._interrupted_edits = self._random.sample(list(EDITS.values()), KILLS_DURING_EDITS)

    def run(self) -> list[str]:
        """Returns the names of the outputs that differ from the oracle."""
        began = time.monotonic()
        with self._app, self._backfill:
            for day in range(1, DAYS + 1):
                self._run_day(day)
                print(f'day {day} after {time.monotonic() - began:.0f} s: {self._app.usage}', flush=True)
            self._app.await_offsets(DAYS, 'refunds')
            self._app.drain()  # `verify` refuses a job that has gained a source
            self._backfill.stop()
        self._summarize()
        return [name for job, oracle in self._oracles.items() for name in compare(job.tables(), oracle.tables())]

    def _run_day(self, day: int) -> None:
        self._send(self._traffic.next_day(), is_planted=self._plants and day == PLANTED_DAY)
        self._oracle.refunds.append(self._random.randrange(9000))
        self._topics.refund(self._oracle.refunds[-1])
        if day == 1:
            self._app.start()
        if day == TEXT_BUILD_DAY:
            self._app.resume_as_advised()
        if day in self._kill_days:
            for job in self._oracles:
                job.crash(self._random.uniform(0, 2))
                job.start()
        if day in EDITS:
            self._edit(self._app, EDITS[day])
        if day == BACKFILL_EDIT_DAY:
            self._edit(self._backfill, BACKFILL_EDIT)
        self._catch_up()
        if day in PARTITION_DAYS:
            self._add_partition()
        self._last_offsets[day] = {partition: end - 1 for partition, end in enumerate(self._traffic.ends)}
        if day > RETENTION_DAYS:
            self._topics.expire(self._last_offsets[day - RETENTION_DAYS])
        if day == BACKFILL_DAY:
            self._start_backfill()

    def _send(self, messages: list[Message], is_planted: bool = False) -> None:
        for oracle in self._oracles.values():
            oracle.read(messages)
        self._topics.send(with_missed_duplicate(messages) if is_planted else messages)

    def _catch_up(self) -> None:
        for job in self._oracles:
            job.await_offsets(sum(self._traffic.ends))

    def _edit(self, job: EditedJob, edit: Edit) -> None:
        if not edit.is_under_load:
            self._catch_up()
            self._app.await_total(self._oracle.released())  # offsets are committed before the results are computed
        job.edit(edit, self._random.uniform(0, 5) if edit in self._interrupted_edits else None)
        self._oracles[job].edit(edit.name)
        if edit.is_correction:
            job.command('dlq', 'retry', 'app')
            self._oracle.retry()

    def _add_partition(self) -> None:
        """A day passes in seconds here, so the jobs must find the partition before the next, or its rows are late."""
        first = self._traffic.add_partition()
        self._topics.grow(first.partition + 1)
        self._app.watch_until(lambda: self._topics.partition_count() > first.partition, 'the new partition')
        self._send([first])
        self._catch_up()

    def _start_backfill(self) -> None:
        """In a large run, the first kill comes while the job sorts the archive, and the second while it emits it."""
        job = self._backfill
        self._oracles[job] = BackfillOracle(self._oracle.events)
        self._oracles[job].read(self._topics.retained)
        job.start()
        job.crash(self._random.uniform(5, 15))
        job.start()
        job.watch_until(job.has_results, 'the first day of the backfill')
        job.crash(0)
        job.start()
        self._catch_up()

    def _summarize(self) -> None:
        oracle = self._oracle
        print(
            f'{sum(self._traffic.ends)} messages: {len(oracle.events)} events, {oracle.duplicates} duplicates, '
            f'{len(oracle.late)} late rows and {len(oracle.dead)} dead letters\n'
            f'application: {len(EDITS)} edits, {self._app.kills} kills, {self._app.usage}\n'
            f'backfill: {self._backfill.kills} kills, {self._backfill.usage}'
        )


def with_missed_duplicate(day: list[Message]) -> list[Message]:
    """A day begins with a duplicate. With another id, it counts twice, as if the job had lost one key."""
    duplicate, *others = day
    return [duplicate._replace(event=duplicate.event._replace(id=0)), *others]


def compare(found: Tables, expected: Tables) -> list[str]:
    wrong = [name for name in expected if found[name] != expected[name]]
    for name, rows in expected.items():
        outcome = difference(found[name], rows) if name in wrong else f'all {sum(rows.values())} rows are equal'
        print(f'{name}: {outcome}')
    return wrong


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('events', type=int, nargs='?', default=1_000_000)
    parser.add_argument('seed', type=int, nargs='?', default=1)
    parser.add_argument('--plants', action='store_true', help='pass only if the oracle finds a planted fault')
    parser.add_argument('--port', type=int, default=19_192, help='the first of twelve for the servers')
    options = parser.parse_intermixed_args()
    folder = Path(tempfile.mkdtemp(prefix='rainstorm-month-'))
    print(f'working in {folder}, which is kept after a failure', flush=True)
    s3_port = options.port + 4
    os.environ.update(s3_environment(s3_port))
    with server('kafka.sh', options.port, folder / 'kafka'), server('s3.sh', s3_port, folder / 's3'):
        wrong = Month(options, folder).run()
    if options.plants and not AFFECTED_BY_PLANT.issubset(wrong):
        sys.exit(f'FAILED: the planted fault shows only in {wrong}')
    if wrong and not options.plants:
        sys.exit(f'FAILED: {", ".join(wrong)}')
    shutil.rmtree(folder)


if __name__ == '__main__':
    main()
