"""Whether the lag, memory and disk use of the shop's dashboard (`shop.py`) stay level over hours.

    test/servers/lake-tools.sh run bench/dashboard_level.py bin/rainstorm [--minutes 120] [--periods 12]
        [--orders 100000] [--rate 10] [--freshness 5] [--port 21951]

The tables keep their size. Each period prints one line, and ends by comparing each result table with its query in
PostgreSQL. Memory is the sum of the job's processes, disk is its data directory, and WAL is what its slot retains on
the server. These three are sampled every few seconds.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import time
from pathlib import Path
from statistics import median

from process_usage import process_tree, resident_bytes_of
from shop import Dashboard, Shop, dashboard
from steady_load import steady_load
from tables import server
from timed_jobs import parser_with_executable

SAMPLE_SECONDS = 7
MIB = 1024 * 1024
RETAINED_WAL = 'SELECT max(pg_current_wal_lsn() - restart_lsn) FROM pg_replication_slots'


def disk_bytes(folder: Path) -> int:
    # du exits with 1 if the job deletes a file meanwhile, and still prints the total.
    listing = subprocess.run(['du', '-sB1', folder], capture_output=True, text=True).stdout
    return int(listing.split()[0])


def span(samples: list[int]) -> str:
    return f'{min(samples) / MIB:.0f} to {max(samples) / MIB:.0f} MiB'


def measure_period(options: argparse.Namespace, job: Dashboard, folder: Path, end: float) -> str:
    lags, memory, disk, wal = [], [], [], []
    began, before = time.monotonic(), job.cpu_seconds()
    while time.monotonic() < end:
        lags += steady_load(job, options.rate, SAMPLE_SECONDS)
        memory.append(resident_bytes_of(process_tree(job.process.pid)))
        disk.append(disk_bytes(folder))
        [(retained,)] = job.shop.database.execute(RETAINED_WAL).fetchall()
        wal.append(int(retained))
    share = (job.cpu_seconds() - before) / (time.monotonic() - began)
    lag = f'lag {median(lags):.1f} s, p99 {sorted(lags)[len(lags) * 99 // 100]:.1f} s'
    usage = f'memory {span(memory)}; disk {span(disk)}; WAL {span(wal)}'
    return f'{lag}; {share:.1%} of a core; {usage}; load {os.getloadavg()[1]:.1f}'


def main() -> None:
    parser = parser_with_executable(__doc__)
    defaults = {'minutes': 120, 'periods': 12, 'orders': 100_000, 'rate': 10, 'freshness': 5, 'port': 21951}
    for name, default in defaults.items():
        parser.add_argument(f'--{name}', type=int, default=default)
    options = parser.parse_args()
    with server(options.port) as folder:
        shop = Shop(options.port, 'shop', options.orders)
        with dashboard(options.executable, shop, folder / 'job', options.freshness) as job:
            began = time.monotonic()
            for period in range(1, options.periods + 1):
                minutes = options.minutes * period / options.periods
                line = measure_period(options, job, folder / 'job', began + 60 * minutes)
                job.catch_up()
                shop.check()
                print(f'{minutes:4.0f} min: {line}', flush=True)


if __name__ == '__main__':
    main()
