"""Whether memory grows with the length of a history, or with the age of a job.

    PYTHONPATH=operators python3 bench/plateau.py bin/rainstorm history.py 1000000 3000000
    PYTHONPATH=operators python3 bench/plateau.py bin/rainstorm application.sql 500000 1000000

`history.py` and `history.sql` count the events of each hour in a Parquet archive, once for each size. The archive is
shuffled, which is the worst case: all sorted runs overlap.

`rebuild.sql` also deduplicates the events, and keeps 640 bytes of each. It replaces the rows of a table, so like a
rebuild it holds its first flush until the history ends. Set RAINSTORM_STATE_MEMORY to see it spill.

`application.sql` follows a file, deduplicates and archives its events, and finds sessions. It runs once, gets an hour
of events at a time, and reports at each size. Its live state is level.

The figures are peaks of resident memory since the start. The counts of each hour are checked.
"""

from __future__ import annotations

import json
import re
import signal
import sqlite3
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from process_usage import cpu_seconds_of, process_tree
from timed_jobs import POLL_SECONDS, parser_with_executable

from rainstorm.sql.duckdb.database import Database

HOUR_ROWS = 10_000
PART_ROWS = 100_000
# Multiplying by a prime shuffles the numbers below any smaller size.
PRIME = 2_654_435_761
COLUMNS = f"""id, 1700002800000 + id * {3_600_000 // HOUR_ROWS} AS ms, epoch_ms(ms)::TIMESTAMPTZ AS ts,
    id // 5000 * 500 + id % 500 AS visitor, '/products/' || id % 997 AS page"""
HOURS = "SELECT count(*) AS n FROM tumble(events, ts, INTERVAL '1 hour') GROUP BY window_start"
OLD_TABLE = "CREATE TABLE texts (digit INTEGER PRIMARY KEY, text TEXT); INSERT INTO texts VALUES (0, '')"
JOBS = {
    'history.py': """import rainstorm
events = rainstorm.jsonl('events.jsonl', follow=True).timed('ms', history='archive/', key='id')
events.aggregate({'n': rainstorm.agg.count()}, every='1h').to('hours.jsonl')
rainstorm.run()""",
    'history.sql': f"""CREATE VIEW events AS FROM timed('events.jsonl', 'ts', history := 'archive/', key := 'id');
COPY ({HOURS}) TO 'hours.jsonl'""",
    'rebuild.sql': f"""CREATE VIEW events AS
  FROM (
    SELECT id, ts, repeat(md5(id::VARCHAR), 20) AS text
    FROM timed('events.jsonl', 'ts', history := 'archive/', key := 'id')
  )
  QUALIFY row_number() OVER (PARTITION BY id, ts ORDER BY ts) = 1;
COPY (SELECT id % 10 AS digit, max(text) AS text FROM events GROUP BY digit) TO 'sqlite:texts.db/texts';
COPY ({HOURS}) TO 'hours.jsonl'""",
    'application.sql': f"""CREATE VIEW events AS
  FROM timed('events.jsonl', 'ts') QUALIFY row_number() OVER (PARTITION BY id, ts ORDER BY ts) = 1;
COPY (SELECT *, ts::DATE AS day FROM events) TO 'archive/?roll.every=2s' (format 'parquet', partition_by (day));
COPY (
  SELECT visitor, window_start, count(*) AS n FROM session(events, ts, INTERVAL '30 minutes', key := visitor)
  GROUP BY visitor, window_start
) TO 'sessions.jsonl';
COPY ({HOURS}) TO 'hours.jsonl'""",
}


class Trial:
    def __init__(self, executable: str, name: str, folder: Path, maker: Database) -> None:
        self._executable = executable
        self._name = name
        self._folder = folder
        self._maker = maker
        (folder / name).write_text(JOBS[name])

    def read_history(self, rows: int) -> None:
        (self._folder / 'archive').mkdir()
        for start in range(0, rows, PART_ROWS):
            ids = f'SELECT range * {PRIME} % {rows} FROM range({start}, {min(rows, start + PART_ROWS)})'
            self._append(f'archive/{start}.parquet', 'parquet', ids)
        self._send_hour(rows - HOUR_ROWS)
        with self._running() as job:
            self._await_counts(job, rows)
            self._report(job, rows)

    def follow(self, sizes: list[int]) -> None:
        self._send_hour(0)
        with self._running() as job:
            for rows in range(HOUR_ROWS, max(sizes) + 1, HOUR_ROWS):
                self._await_counts(job, rows)
                if rows in sizes:
                    self._report(job, rows)
                self._send_hour(rows)

    def _send_hour(self, start: int) -> None:
        """With the first event of the next hour, which closes the window and later comes again."""
        self._append('events.jsonl', 'json', f'FROM range({start}, {start + HOUR_ROWS + 1})')

    def _append(self, name: str, form: str, ids: str) -> None:
        events = f'SELECT {COLUMNS} FROM ({ids}) t(id)'
        self._maker.run(f"COPY ({events}) TO '{self._maker.file.path}' (FORMAT {form}, USE_TMP_FILE false)")
        with open(self._folder / name, 'ab') as file:
            file.write(self._maker.file.read())

    @contextmanager
    def _running(self) -> Iterator[subprocess.Popen[bytes]]:
        options = ['--follow', '--freshness', '0'] if self._name.endswith('.sql') else []
        if self._name == 'rebuild.sql':
            with closing(sqlite3.connect(self._folder / 'texts.db')) as database:
                database.executescript(OLD_TABLE)
            options.append('--replace-rows')
        with subprocess.Popen([self._executable, 'run', self._name, '--quiet', *options], cwd=self._folder) as job:
            try:
                yield job
            finally:
                job.send_signal(signal.SIGINT)

    def _await_counts(self, job: subprocess.Popen[bytes], rows: int) -> None:
        path = self._folder / 'hours.jsonl'
        hours = rows // HOUR_ROWS
        while not path.exists() or path.read_text().count('\n') < hours:
            if job.poll() is not None:
                raise SystemExit('the job has ended early')
            time.sleep(POLL_SECONDS)
        if [json.loads(line)['n'] for line in path.read_text().splitlines()] != [HOUR_ROWS] * hours:
            raise SystemExit('the counts are wrong')

    def _report(self, job: subprocess.Popen[bytes], rows: int) -> None:
        pids = process_tree(job.pid)
        engine, *others = map(peak_mebibytes, pids)
        print(f'{rows:,} rows: Python {max(others)} MiB, engine {engine} MiB, {cpu_seconds_of(pids):.0f} CPU s')


def peak_mebibytes(pid: int) -> int:
    return int(re.findall(r'VmHWM:\s+(\d+)', Path(f'/proc/{pid}/status').read_text())[0]) >> 10


@contextmanager
def new_trial(executable: str, name: str) -> Iterator[Trial]:
    with TemporaryDirectory() as folder, closing(Database()) as maker:
        yield Trial(executable, name, Path(folder), maker)


def main() -> None:
    parser = parser_with_executable(__doc__)
    parser.add_argument('job', choices=JOBS)
    parser.add_argument('sizes', type=int, nargs='+')
    options = parser.parse_args()
    if any(rows < 1 or rows % HOUR_ROWS for rows in options.sizes):
        parser.error(f'each size must be a multiple of {HOUR_ROWS}')
    if options.job == 'application.sql':
        with new_trial(options.executable, options.job) as trial:
            trial.follow(options.sizes)
        return
    for rows in options.sizes:
        with new_trial(options.executable, options.job) as trial:
            trial.read_history(rows)


if __name__ == '__main__':
    main()
