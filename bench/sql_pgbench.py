"""The time from a commit in PostgreSQL until three views over pgbench's tables show it, under pgbench's load.

    test/servers/lake-tools.sh run bench/sql_pgbench.py bin/rainstorm [--rate 1000] [--seconds 60] [--scale 10]

A probe updates an account in a branch that pgbench never touches, and polls the result table of that branch until it
has the new balance. A random pause of up to 50 ms follows. At the end, each result table must equal its query in
PostgreSQL. The server, pgbench and the job share the machine.
"""

from __future__ import annotations

import argparse
import random
import re
import subprocess
import time
from pathlib import Path
from statistics import median
from typing import Any

import psycopg  # type: ignore[import-not-found]
from tables import server
from timed_jobs import parser_with_executable, without_rest

POLL_SECONDS = 0.002
VIEWS = {
    'branch_totals': 'SELECT bid, count(*) AS accounts, sum(abalance) AS total FROM {accounts} GROUP BY 1',
    'teller_shares': 'SELECT tid, tbalance, bbalance FROM {tellers} JOIN {branches} USING (bid)',
    'overdrawn': 'SELECT aid, abalance FROM {accounts} WHERE abalance < -4000',
}
TABLES = ('accounts', 'tellers', 'branches')


def script(url: str) -> str:
    tables = {name: f"'{url}/pgbench_{name}'" for name in TABLES}
    return ''.join(f"COPY ({query.format(**tables)}) TO '{url}/{name}';\n" for name, query in VIEWS.items())


def probe(database: psycopg.Connection[Any], job: subprocess.Popen[bytes]) -> float:
    update = 'UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = 0 RETURNING abalance'
    balance, began = database.execute(update).fetchall(), time.perf_counter()
    while job.poll() is None:
        try:
            if database.execute('SELECT total FROM branch_totals WHERE bid = 0').fetchall() == balance:
                return time.perf_counter() - began
        except psycopg.errors.UndefinedTable:
            time.sleep(0.1)
        time.sleep(POLL_SECONDS)
    raise SystemExit(f'the job exited with {job.returncode}')


def under_load(
    options: argparse.Namespace, url: str, database: psycopg.Connection[Any], job: subprocess.Popen[bytes]
) -> tuple[list[float], float]:
    """The time of each probe, and the transactions that pgbench achieved in a second."""
    command = ['pgbench', '-n', '-c4', '-Mprepared', f'-R{options.rate}', f'-T{options.seconds}', url]
    generator, times = random.Random(1), []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as load:
        while load.poll() is None:
            times.append(probe(database, job))
            time.sleep(generator.uniform(0, 0.05))
        found = re.search(r'tps = ([\d.]+)', load.communicate()[0])
    if load.returncode or found is None:
        raise SystemExit('pgbench failed')
    return times, float(found[1])


def check(database: psycopg.Connection[Any]) -> None:
    for name, query in VIEWS.items():
        expected = query.format(**{one: f'pgbench_{one}' for one in TABLES})
        if sorted(database.execute(f'TABLE {name}'.encode())) != sorted(database.execute(expected.encode())):
            raise SystemExit(f'{name} differs from its query in PostgreSQL')


def measure(options: argparse.Namespace, folder: Path) -> None:
    url = f'postgres://test@127.0.0.1:{options.port}/postgres'
    subprocess.run(['pgbench', '-iq', f'-s{options.scale}', url], check=True, capture_output=True)
    (folder / 'views.sql').write_text(script(url))
    with psycopg.connect(url, autocommit=True) as database:
        database.execute('INSERT INTO pgbench_accounts VALUES (0, 0, 0); CHECKPOINT')
        command = [options.executable, 'run', 'views.sql', '--follow', '--quiet', *without_rest(options.executable)]
        with subprocess.Popen(command, cwd=folder) as job:
            try:
                probe(database, job)
                times, rate = under_load(options, url, database, job)
                probe(database, job)
                check(database)
            finally:
                job.kill()
    ranked, third = sorted(times), len(times) // 3 or 1
    figures = (f'p{share} {1000 * ranked[(len(ranked) - 1) * share // 100]:.0f} ms' for share in (50, 99, 100))
    print(f'{rate:.0f} transactions a second, {len(times)} probes: {", ".join(figures)}')
    first, last = (1000 * median(part) for part in (times[:third], times[-third:]))
    print(f'median of the first third of the probes {first:.0f} ms, of the last third {last:.0f} ms')


def main() -> None:
    parser = parser_with_executable(__doc__)
    for name, default in (('rate', 1000), ('seconds', 60), ('scale', 10), ('port', 21900)):
        parser.add_argument(f'--{name}', type=int, default=default)
    options = parser.parse_args()
    with server(options.port) as folder:
        measure(options, folder)


if __name__ == '__main__':
    main()
