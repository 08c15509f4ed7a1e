"""Loading and mirroring tables, against the tools of the database itself.

    test/servers/lake-tools.sh run bench/tables.py bin/rainstorm [--rows 1000000] [--rounds 3]
        [--cases copy,backlog,adjacent,csv,sqlite,join] [--shapes plain,wide,text,json,types,nulls] [--port 21600]

| Case | RainStorm | Peer |
|---|---|---|
| copy | a mirror's first copy | a PostgreSQL subscription |
| backlog | the stopped mirror applies a fifth as many updates, ten to a transaction | the same subscription |
| adjacent | the same, but each transaction updates ten adjacent rows instead of scattered ones | the same |
| csv | `FROM 'in.csv'` into a PostgreSQL table with a primary key | `\\copy` |
| sqlite | the same into SQLite | Python's `csv` and `executemany` |
| join | the first grouped sum over a join of followed tables, one with 3 times the rows | `\\copy`, then DuckDB |

Each round runs the peer and RainStorm in turn, and compares their results. Times are wall-clock times from the start
of the command until a reader sees the last row. The ratio is the peer's time divided by RainStorm's. The script starts
one PostgreSQL server, which holds both sources and copies. The shapes `wide` and `text` have a fifth of the rows.
Memory is the peak of RainStorm's largest process in any round.
"""

from __future__ import annotations

import argparse
import csv
import os
import signal
import sqlite3
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import duckdb
import psycopg  # type: ignore[import-not-found]
from timed_jobs import parser_with_executable

SERVER_SCRIPT = Path(__file__).parent.parent / 'test/servers/postgres.sh'
PASSWORD = 'test-secret'
POLL_SECONDS = 0.02
UPDATES_PER_TRANSACTION = 10
BACKLOG_STRIDES = {'adjacent': 1, 'backlog': 7919}

# Each column has a type, and its value in the row with the number n.
KEYS = {'id': ('bigint PRIMARY KEY', 'n'), 'customer': ('integer', 'n * 7919 % 50000')}
PLAIN = {
    'status': ('text', "(ARRAY['new', 'paid', 'sent'])[n % 3 + 1]"),
    'amount': ('numeric(12,2)', 'n % 90001 / 100.0'),
    'created': ('timestamptz', "timestamptz '2026-01-01 00:00+00' + n * interval '1.25 s'"),
}
OTHERS = {
    'ratio': ('double precision', 'n / 7.0::float8'),
    'day': ('date', "date '2020-01-01' + (n % 2000)::int"),
    'open': ('boolean', 'n % 2 = 0'),
    'token': ('uuid', 'md5(n::text)::uuid'),
}
DOCUMENT = """jsonb_build_object(
    'sku', 'p' || n % 997, 'tags', jsonb_build_array('a', n % 5), 'box', jsonb_build_object('w', n))"""
RARE = {
    'tags': ('text[]', "ARRAY['a', 'tag ' || n % 40]"),
    'sizes': ('integer[]', 'ARRAY[n % 7, n % 1000]'),
    'digest': ('bytea', "decode(md5(n::text), 'hex')"),
    'address': ('inet', "inet '10.0.0.0' + n"),
    'opens': ('time', "time '00:00' + n * interval '1 s'"),
    'took': ('interval', "n % 5000 * interval '1.5 s'"),
}


def mostly_null(columns: dict[str, tuple[str, str]]) -> dict[str, tuple[str, str]]:
    """The same columns, each with a value in only every fourth row."""
    sparse = {}
    for position, (name, (kind, value)) in enumerate(columns.items()):
        sparse[name] = (kind, f'CASE WHEN (n + {position}) % 4 = 0 THEN {value} END')
    return sparse


SHAPES = {
    'plain': KEYS | PLAIN,
    'wide': KEYS | {f'{name}{i}': column for i in range(6) for name, column in (PLAIN | OTHERS).items()},
    'text': KEYS | {'body': ('text', """repeat(md5(n::text) || ' said "größer", ', 20) || E'\\n' || n""")},
    'json': KEYS | {'document': ('jsonb', DOCUMENT)},
    'types': KEYS | RARE,
    'nulls': KEYS | mostly_null(PLAIN | OTHERS),
}
LARGE_SHAPES = ('wide', 'text')
MIRROR = "import rainstorm\nrainstorm.changes('{}', follow=True).to('{}', apply=True)\nrainstorm.run()\n"
JOIN = """SELECT o.customer % 100 AS region, count(*) AS n, sum(i.cents) AS cents
    FROM {} i JOIN {} o ON o.id = i.order_id GROUP BY 1"""


class Seconds(NamedTuple):
    ours: float
    peer: float


Times = dict[str, Seconds]  # by case


class Round:
    """One run of each side, in new databases: `source`, `ours` and `peer`."""

    def __init__(self, options: argparse.Namespace, shape: str, folder: Path) -> None:
        self.options = options
        self.folder = folder
        self.rows = options.rows // 5 if shape in LARGE_SHAPES else options.rows
        self.columns = SHAPES[shape]
        self.definition = f'CREATE TABLE t ({", ".join(f"{name} {kind}" for name, (kind, _) in self.columns.items())})'
        self.connections: dict[str, psycopg.Connection[Any]] = {}
        self.peak_mebibytes: list[int] = []  # of each job

    def __enter__(self) -> Round:
        for name in ('source', 'ours', 'peer'):
            self.sql('postgres', f'CREATE DATABASE {name}')
        values = ', '.join(value for _, value in self.columns.values())
        self.sql(
            'source', f'{self.definition}; INSERT INTO t SELECT {values} FROM generate_series(1, {self.rows}::bigint) n'
        )
        self.sql('source', 'VACUUM ANALYZE t')
        return self

    def __exit__(self, *_: object) -> None:
        self.sql('peer', 'DROP SUBSCRIPTION IF EXISTS copy')
        self.wait(lambda: self.value('source', 'SELECT count(*) FROM pg_replication_slots WHERE active') == 0)
        for name in ('source', 'ours', 'peer'):
            self.sql('postgres', f'DROP DATABASE {name} WITH (FORCE)')
        for connection in self.connections.values():
            connection.close()

    def url(self, database: str) -> str:
        return f'postgres://test@127.0.0.1:{self.options.port}/{database}'

    def sql(self, database: str, text: str) -> list[tuple[Any, ...]]:
        if database not in self.connections:
            self.connections[database] = psycopg.connect(self.url(database), autocommit=True)
        cursor = self.connections[database].execute(text.encode())
        return cursor.fetchall() if cursor.description else []

    def value(self, database: str, text: str) -> Any:
        """None while the table or the row is missing."""
        try:
            return next((row[0] for row in self.sql(database, text)), None)
        except psycopg.errors.UndefinedTable:
            return None

    def psql(self, database: str, command: str) -> None:
        subprocess.run(['psql', '-qX', self.url(database), '-c', command], cwd=self.folder, check=True)

    def wait(self, is_done: Callable[[], object], job: subprocess.Popen[bytes] | None = None) -> None:
        while not is_done():
            if job is not None and job.poll() is not None:
                raise SystemExit((self.folder / 'log').read_text())
            time.sleep(POLL_SECONDS)

    @contextmanager
    def timer(self, seconds: list[float]) -> Iterator[None]:
        """Appends the time of its block to `seconds`. The checkpoint keeps earlier writes out of that time."""
        self.sql('postgres', 'CHECKPOINT')
        start = time.perf_counter()
        yield
        seconds.append(time.perf_counter() - start)

    def rainstorm(
        self, seconds: list[float], arguments: Sequence[str], is_done: Callable[[], object] | None = None
    ) -> None:
        """Times a job until it ends, or until it `is_done` and is interrupted."""
        with open(self.folder / 'log', 'wb') as log:
            with self.timer(seconds):
                command = [self.options.executable, *arguments]
                job = subprocess.Popen(command, cwd=self.folder, stdin=subprocess.DEVNULL, stderr=log)
                if is_done is None:
                    # WNOWAIT leaves the process for `wait4`, which reports its memory.
                    os.waitid(os.P_PID, job.pid, os.WEXITED | os.WNOWAIT)
                else:
                    self.wait(is_done, job)
            os.kill(job.pid, signal.SIGINT)
            _, job.returncode, usage = os.wait4(job.pid, 0)
            self.peak_mebibytes.append(usage.ru_maxrss >> 10)
            if job.returncode:
                raise SystemExit((self.folder / 'log').read_text())

    def compare(self) -> None:
        digest = 'SELECT count(*), sum(hashtextextended(t::text, 0)) FROM t'
        check(self.sql('ours', digest), self.sql('peer', digest))

    def mirror(self) -> Times:
        (self.folder / 'mirror.py').write_text(MIRROR.format(f'{self.url("source")}/t', f'{self.url("ours")}/t'))
        self.sql('source', 'CREATE PUBLICATION copy FOR TABLE t')
        self.sql('peer', self.definition)
        login = f'host=127.0.0.1 port={self.options.port} user=test password={PASSWORD} dbname=source'

        def subscribe() -> None:
            # A subscription cannot create its slot in its own server.
            self.sql('source', "SELECT pg_create_logical_replication_slot('copy', 'pgoutput')")
            self.sql(
                'peer', f"CREATE SUBSCRIPTION copy CONNECTION '{login}' PUBLICATION copy WITH (create_slot = false)"
            )

        times = {'copy': self.catch_up(subscribe, f'SELECT 1 FROM t WHERE id = {self.rows}')}
        for case, stride in BACKLOG_STRIDES.items():
            if case in self.options.cases:
                times[case] = self.backlog(stride)
        return times

    def backlog(self, stride: int) -> Seconds:
        self.wait(lambda: self.value('peer', "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel"))
        self.sql('peer', 'ALTER SUBSCRIPTION copy DISABLE')
        self.wait(lambda: self.value('peer', 'SELECT count(pid) FROM pg_stat_subscription') == 0)
        self.update(stride)
        last_row = f'SELECT 1 FROM t WHERE id = 1 AND customer = -{stride}'
        return self.catch_up(lambda: self.sql('peer', 'ALTER SUBSCRIPTION copy ENABLE'), last_row)

    def catch_up(self, start_peer: Callable[[], object], last_row: str) -> Seconds:
        """Times the mirror and then the subscription, each until the query `last_row` finds a row in its copy."""
        seconds: list[float] = []
        self.rainstorm(seconds, ['run', 'mirror.py'], lambda: self.value('ours', last_row))
        with self.timer(seconds):
            start_peer()
            self.wait(lambda: self.value('peer', last_row))
        self.compare()
        return Seconds(*seconds)

    def update(self, stride: int) -> None:
        """Creates the backlog: updates of rows whose keys are `stride` apart, and a last one that marks its end."""
        key = f'(n + i) * {stride} % {self.rows} + 1'
        ids = f'ARRAY(SELECT {key} FROM generate_series(1, {UPDATES_PER_TRANSACTION}) i)'
        self.sql('source', 'SET synchronous_commit = off')
        self.sql(
            'source',
            f"""DO $$ DECLARE n bigint := 0; BEGIN WHILE n < {self.rows // 5} LOOP
                  UPDATE t SET customer = customer + 1 WHERE id = ANY ({ids});
                  COMMIT; n := n + {UPDATES_PER_TRANSACTION};
                END LOOP; END $$""",
        )
        self.sql('source', f'SET synchronous_commit = on; UPDATE t SET customer = -{stride} WHERE id = 1')

    def csv(self) -> Times:
        self.psql('source', r"\copy t TO 'in.csv' CSV HEADER")
        for database in ('ours', 'peer'):
            self.sql(database, self.definition)
        seconds: list[float] = []
        self.rainstorm(seconds, ['sql', "FROM 'in.csv'", '--to', f'{self.url("ours")}/t'])
        with self.timer(seconds):
            self.psql('peer', r"\copy t FROM 'in.csv' CSV HEADER")
        self.compare()
        return {'csv': Seconds(*seconds)}

    def sqlite(self) -> Times:
        self.psql('source', r"\copy t TO 'in.csv' CSV HEADER")
        seconds: list[float] = []
        with (
            closing(sqlite3.connect(self.folder / 'ours.db')) as ours,
            closing(sqlite3.connect(self.folder / 'peer.db')) as peer,
        ):
            for database in (ours, peer):
                database.executescript(f'PRAGMA journal_mode = WAL; {self.definition}')
            self.rainstorm(seconds, ['sql', "FROM 'in.csv'", '--to', 'sqlite:ours.db/t'])
            with self.timer(seconds), open(self.folder / 'in.csv', newline='') as file, peer:
                rows = csv.reader(file)
                peer.executemany(f"""INSERT INTO t VALUES ({', '.join("nullif(?, '')" for _ in next(rows))})""", rows)
            # The peer keeps the file's spelling of times and booleans.
            digest = f'SELECT sum(id * customer), {", ".join(f"count({name})" for name in self.columns)} FROM t'
            check(ours.execute(digest).fetchall(), peer.execute(digest).fetchall())
        return {'sqlite': Seconds(*seconds)}

    def join(self) -> Times:
        self.sql(
            'source',
            f"""CREATE TABLE items (id bigint PRIMARY KEY, order_id bigint, product integer, cents integer);
                INSERT INTO items SELECT n, n * 7919 % {self.rows} + 1, n % 997, n % 9001
                FROM generate_series(1, {3 * self.rows}::bigint) n""",
        )
        self.sql('source', 'VACUUM ANALYZE items')
        seconds: list[float] = []
        query = JOIN.format(*(f"'{self.url('source')}/{name}'" for name in ('items', 't')))
        arguments = ['sql', query, '--follow', '--to', f'{self.url("ours")}/sums']
        self.rainstorm(seconds, arguments, lambda: self.value('ours', 'SELECT 1 FROM sums LIMIT 1'))
        with self.timer(seconds), duckdb.connect() as database:
            for name in ('items', 't'):
                self.psql('source', rf"\copy {name} TO '{name}.csv' CSV HEADER")
            files = (f"'{self.folder}/{name}.csv'" for name in ('items', 't'))
            expected = database.sql(f'{JOIN.format(*files)} ORDER BY 1').fetchall()
        check(self.sql('ours', 'SELECT region, n, cents FROM sums ORDER BY 1'), expected)
        return {'join': Seconds(*seconds)}


METHODS = {
    **dict.fromkeys(('copy', *BACKLOG_STRIDES), Round.mirror),
    'csv': Round.csv,
    'sqlite': Round.sqlite,
    'join': Round.join,
}


def check(ours: object, peers: object) -> None:
    if ours != peers:
        raise SystemExit(f'the results differ:\n{ours}\n{peers}')


@contextmanager
def server(port: int) -> Iterator[Path]:
    """Runs PostgreSQL, and yields a folder for other files."""
    os.environ['PGPASSWORD'] = PASSWORD
    with tempfile.TemporaryDirectory() as name:
        os.chmod(name, 0o755)
        subprocess.run([SERVER_SCRIPT, 'start', str(port), f'{name}/server'], check=True)
        try:
            with psycopg.connect(f'postgres://test@127.0.0.1:{port}/postgres', autocommit=True) as connection:
                # A subscription would otherwise wait up to five seconds for its worker.
                connection.execute("ALTER SYSTEM SET wal_retrieve_retry_interval = '20ms'")
                connection.execute('SELECT pg_reload_conf()')
            yield Path(name)
        finally:
            subprocess.run([SERVER_SCRIPT, 'stop', f'{name}/server'], check=True)


def measure(options: argparse.Namespace, shape: str, method: Callable[[Round], Times], root: Path) -> None:
    """Runs all rounds of a method, and prints a row for each of its cases."""
    times: dict[str, list[Seconds]] = {}
    peaks: dict[str, int] = {}
    for _ in range(options.rounds):
        with tempfile.TemporaryDirectory(dir=root) as folder, Round(options, shape, Path(folder)) as run:
            measured = method(run)
        for case, peak in zip(measured, run.peak_mebibytes):
            times.setdefault(case, []).append(measured[case])
            peaks[case] = max(peak, peaks.get(case, 0))
    for case, rounds in times.items():
        ours = statistics.median(seconds.ours for seconds in rounds)
        peer = statistics.median(seconds.peer for seconds in rounds)
        ratio = statistics.median(seconds.peer / seconds.ours for seconds in rounds)
        print(f'| {case} | {shape} | {ours:.1f} s | {peer:.1f} s | {ratio:.2f} | {peaks[case]} MiB |', flush=True)


def main() -> None:
    parser = parser_with_executable(__doc__)
    parser.add_argument('--rows', type=int, default=1_000_000)
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--cases', type=lambda text: text.split(','), default=list(METHODS))
    parser.add_argument('--shapes', type=lambda text: text.split(','), default=['plain'])
    parser.add_argument('--port', type=int, default=21600)
    options = parser.parse_args()
    with server(options.port) as root:
        print('| Case | Shape | RainStorm | Peer | Ratio | Memory |\n|---|---|---|---|---|---|')
        for shape in options.shapes:
            for method in dict.fromkeys(METHODS[case] for case in options.cases):
                measure(options, shape, method, root)


if __name__ == '__main__':
    main()
