"""A connector that is written in Python, against a plain loop over the same client. The target is 0.6 of its speed.

    RAINSTORM_BIN=bin/rainstorm python3 bench/plugins.py [--rows N] [--rounds N] [--small] [--postgres URL]

The source copies a table of four columns to a JSON Lines file, and the sink copies such a file to a table. The loop and
the connector share the code that talks to the database, and commit up to 10,000 rows at once. The client is `sqlite3`,
or `psycopg` with `--postgres`. The variants take turns, and each result is compared with the input. Times include
startup; processor time counts all processes except the server's.
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import shutil
import subprocess
import sys
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any

CLIENT = """
import os
ADDRESS = os.environ['ADDRESS']
IS_POSTGRES = '://' in ADDRESS
MARK = '%s' if IS_POSTGRES else '?'
COLUMNS = ('id', 'customer', 'amount', 'note')

def connect():
    return __import__('psycopg' if IS_POSTGRES else 'sqlite3').connect(ADDRESS)

def pages(db, after):
    query = f'SELECT * FROM bench_in WHERE id > {MARK} ORDER BY id LIMIT 2000'
    while rows := db.execute(query, [after]).fetchall():
        after = rows[-1][0]
        yield [dict(zip(COLUMNS, row)) for row in rows], after

def insert(db, rows):
    values = [(row['id'], row['customer'], row['amount'], row['note']) for row in rows]
    db.cursor().executemany(f'INSERT INTO bench_out VALUES ({", ".join([MARK] * 4)})', values)
"""
CONNECTOR = """
from client import MARK, connect, insert, pages
from rainstorm.connectors import Connector, Records, Sink, Source

class TableSource(Source):
    def guarantee(self):
        return 'exactly-once'

    def read(self, position):
        for rows, after in pages(connect(), position or 0):
            yield Records(rows, after)

class TableSink(Sink):
    def guarantee(self):
        return 'exactly-once'

    def open(self):
        self.db = connect()
        query = f'SELECT coalesce(max(number), 0) FROM bench_progress WHERE writer = {MARK}'
        return self.db.execute(query, [self.context.id]).fetchone()[0]

    def write(self, batch):
        self.db.execute(f'INSERT INTO bench_progress VALUES ({MARK}, {MARK})', [self.context.id, batch.number])
        insert(self.db, batch.rows)
        self.db.commit()

connector = Connector(source=TableSource, sink=TableSink)
"""
SOURCE_LOOP = """
import json
from client import connect, pages
with open('out.jsonl', 'w') as out:
    for rows, _ in pages(connect(), 0):
        out.writelines(json.dumps(row) + '\\n' for row in rows)
"""
SINK_LOOP = """
import itertools, json
from client import connect, insert
db, lines = connect(), open('in.jsonl')
while rows := [json.loads(line) for line in itertools.islice(lines, 10_000)]:
    insert(db, rows)
    db.commit()
"""
FILES = {
    'client.py': CLIENT,
    'connectors/table.py': CONNECTOR,
    'source_loop.py': SOURCE_LOOP,
    'sink_loop.py': SINK_LOOP,
    'source_job.py': "import rainstorm\nrainstorm.jsonl('table://in').to('out.jsonl')\nrainstorm.run()\n",
    'sink_job.py': "import rainstorm\nrainstorm.jsonl('in.jsonl').to('table://out')\nrainstorm.run()\n",
}
SHAPE = '(id bigint PRIMARY KEY, customer text, amount double precision, note text)'
PROGRESS = '(writer text, number bigint, UNIQUE (writer, number))'
TABLES = {'bench_in': SHAPE, 'bench_out': SHAPE, 'bench_progress': PROGRESS}


def timed(command: list[str]) -> tuple[float, float]:
    """The wall time and the processor time."""

    def used() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    before, start = used(), time.perf_counter()
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode != 0:
        raise SystemExit(done.stderr)
    return time.perf_counter() - start, used() - before


def prepare(client: dict[str, Any], count: int) -> tuple[Any, list[dict[str, Any]]]:
    rows = [
        {'id': n, 'customer': f'customer-{n * 7919 % 50_000}', 'amount': n % 9973 / 4, 'note': f'order {n} of the shop'}
        for n in range(1, count + 1)
    ]
    Path('in.jsonl').write_text(''.join(f'{json.dumps(row)}\n' for row in rows))
    db = client['connect']()
    for name, shape in TABLES.items():
        db.execute(f'CREATE TABLE {name} {shape}')
    client['insert'](db, rows)
    db.execute('INSERT INTO bench_in SELECT * FROM bench_out')
    db.commit()
    return db, rows


def measure(side: str, command: list[str], db: Any, rows: list[dict[str, Any]]) -> tuple[float, float]:
    db.execute('TRUNCATE bench_out' if '://' in os.environ['ADDRESS'] else 'DELETE FROM bench_out')
    db.commit()
    shutil.rmtree('.rainstorm', ignore_errors=True)
    Path('out.jsonl').unlink(missing_ok=True)
    times = timed(command)
    if side == 'source':
        found = [json.loads(line) for line in Path('out.jsonl').read_text().splitlines()]
    else:
        found = [dict(zip(rows[0], row)) for row in db.execute('SELECT * FROM bench_out ORDER BY id').fetchall()]
    if found != rows:
        raise SystemExit(f'{" ".join(command)} has given wrong results')
    return times


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--rows', type=int, default=1_000_000)
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--small', action='store_true')
    parser.add_argument('--postgres')
    options = parser.parse_args()
    count, rounds = (20_000, 1) if options.small else (options.rows, options.rounds)
    engine = os.path.abspath(os.environ['RAINSTORM_BIN'])
    with TemporaryDirectory() as folder:
        os.chdir(folder)
        os.environ.update(ADDRESS=options.postgres or f'{folder}/bench.db', PYTHON=sys.executable)
        os.mkdir('connectors')
        for name, text in FILES.items():
            Path(name).write_text(text)
        client: dict[str, Any] = {}
        exec(CLIENT, client)
        db, rows = prepare(client, count)
        print(f'{count:,} rows | loop: wall, processor | plug-in: wall, processor | speed by wall, by processor')
        for side in ('source', 'sink'):
            commands = [sys.executable, f'{side}_loop.py'], [engine, 'run', f'{side}_job.py', '--quiet']
            pairs = [[measure(side, command, db, rows) for command in commands] for _ in range(rounds)]
            times = [median(pair[variant][clock] for pair in pairs) for variant in (0, 1) for clock in (0, 1)]
            speeds = [median(loop[clock] / job[clock] for loop, job in pairs) for clock in (0, 1)]
            print('{} | {:.2f} s, {:.2f} s | {:.2f} s, {:.2f} s | {:.2f}, {:.2f}'.format(side, *times, *speeds))
        for name in TABLES:
            db.execute(f'DROP TABLE {name}')
        db.commit()


if __name__ == '__main__':
    main()
