"""What a dashboard of eight views over a shop costs (`shop.py`), as CPU time of all the job's processes.

    test/servers/lake-tools.sh run bench/dashboard.py bin/rainstorm [change] [trickle] [idle] [refresh]
        [--baseline OTHER] [--orders 10000,500000] [--rounds 5] [--rates 20] [--freshness 1,10]
        [--seconds 30] [--port 21950]

| Case | Measures |
|---|---|
| change | One transaction of seven rows, with `--freshness 0`. A round has ten, and each waits for its results. |
| trickle | The share of a core at a steady rate of such transactions, at the first size, and how far results trail. |
| idle | The share of a core for one view that compares with `current_date`, over 1,500,000 rows that do not change. |
| refresh | The server's time for `REFRESH MATERIALIZED VIEW` of the same eight queries. |

The jobs take turns, or in `idle` run at the same time, and the figures are medians of the rounds. `trickle` also
prints the time of the server's processes that work for the job. Each result table must equal its query in PostgreSQL.
Not measured: the first load, and what logical replication adds to the writers' own work.
"""

from __future__ import annotations

import argparse
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import NamedTuple

from idle_view import idle_shares
from process_usage import cpu_seconds_of
from shop import Dashboard, Shop, dashboard
from steady_load import steady_load
from tables import server
from timed_jobs import parser_with_executable

TRANSACTIONS_PER_ROUND = 10
# The first changes after a load also pay for sorting the state and for a snapshot.
WARM_UP_ROUNDS = 2
# A shorter measurement would depend on where it cuts the rests.
RESTS_MIN = 3


class Trickle(NamedTuple):
    job_share: float
    server_share: float
    lags: list[float]


def seconds_per_transaction(job: Dashboard) -> float:
    before = job.cpu_seconds()
    for _ in range(TRANSACTIONS_PER_ROUND):
        job.shop.commit()
        job.catch_up()
    return (job.cpu_seconds() - before) / TRANSACTIONS_PER_ROUND


def median_ratio(times: list[float], others: list[float]) -> float:
    return median(seconds / other for seconds, other in zip(times, others))


def sides(options: argparse.Namespace) -> dict[str, str]:
    executables = {'ours': options.executable}
    if options.baseline:
        executables['baseline'] = options.baseline
    return executables


def change(options: argparse.Namespace, folder: Path) -> None:
    times = defaultdict(list)
    with ExitStack() as running:
        jobs = {}
        for side, executable in sides(options).items():
            for orders in options.orders:
                name = f'{side}_{orders}'
                shop = Shop(options.port, name, orders)
                jobs[side, orders] = running.enter_context(dashboard(executable, shop, folder / name, 0))
        for number in range(-WARM_UP_ROUNDS, options.rounds):
            for key, job in jobs.items():
                seconds = seconds_per_transaction(job)
                if number >= 0:
                    times[key].append(seconds)
    for (side, orders), rounds in times.items():
        line = f'change, {side}, {orders:,} orders: {1000 * median(rounds):.0f} ms'
        line += f', {median_ratio(rounds, times[side, options.orders[0]]):.2f} times the first size'
        if side == 'ours' and options.baseline:
            line += f', {median_ratio(rounds, times["baseline", orders]):.2f} times the baseline'
        print(line, flush=True)


def trickle_round(job: Dashboard, rate: float, freshness: float, seconds: float) -> Trickle:
    steady_load(job, rate, max(5, freshness))
    backends = job.shop.other_backends()
    began, job_before, server_before = time.monotonic(), job.cpu_seconds(), cpu_seconds_of(backends)
    lags = steady_load(job, rate, max(seconds, RESTS_MIN * freshness))
    elapsed = time.monotonic() - began
    job_share = (job.cpu_seconds() - job_before) / elapsed
    server_share = (cpu_seconds_of(backends) - server_before) / elapsed
    job.catch_up()
    return Trickle(job_share, server_share, lags)


def print_trickle(title: str, rounds: list[dict[str, Trickle]]) -> None:
    shares = {side: [trial[side].job_share for trial in rounds] for side in rounds[0]}
    for side in shares:
        lags = [lag for trial in rounds for lag in trial[side].lags]
        server_share = median(trial[side].server_share for trial in rounds)
        line = f'{title}, {side}: {median(shares[side]):.1%} of a core'
        if side == 'ours' and 'baseline' in shares:
            line += f', {median_ratio(shares[side], shares["baseline"]):.2f} times the baseline'
        print(f'{line}, the server {server_share:.1%}; lag {median(lags):.2f} s, at most {max(lags):.2f} s', flush=True)


def trickle(options: argparse.Namespace, folder: Path) -> None:
    shops = {side: Shop(options.port, f'trickle_{side}', options.orders[0]) for side in sides(options)}
    if options.server_views:
        for shop in shops.values():
            shop.define_views_in_server()
    for freshness in options.freshness:
        with ExitStack() as running:
            jobs = {}
            for side, executable in sides(options).items():
                jobs[side] = running.enter_context(dashboard(executable, shops[side], folder / side, freshness))
                # The tables of a job that resumes are already current, so only a new change shows that it has started.
                shops[side].commit()
                jobs[side].catch_up()
            for rate in options.rates:
                rounds = [
                    {side: trickle_round(job, rate, freshness, options.seconds) for side, job in jobs.items()}
                    for _ in range(options.rounds)
                ]
                print_trickle(f'trickle, {rate:g} a second, freshness {freshness:g} s', rounds)


def idle(options: argparse.Namespace, folder: Path) -> None:
    for side, shares in idle_shares(sides(options), options, folder).items():
        print(f'idle, {side}: {median(shares):.1%} of a core', flush=True)


def refresh(options: argparse.Namespace, _folder: Path) -> None:
    for orders in options.orders:
        shop = Shop(options.port, f'refresh_{orders}', orders)
        seconds = median(shop.refresh_seconds() for _ in range(options.rounds))
        print(f'refresh, {orders:,} orders: {1000 * seconds:.0f} ms', flush=True)


CASES = {'change': change, 'trickle': trickle, 'idle': idle, 'refresh': refresh}


def integers(text: str) -> list[int]:
    return [int(part) for part in text.split(',')]


def numbers(text: str) -> list[float]:
    return [float(part) for part in text.split(',')]


def main() -> None:
    parser = parser_with_executable(__doc__)
    parser.add_argument('cases', nargs='*', default=list(CASES))
    parser.add_argument('--baseline', type=lambda path: str(Path(path).resolve()))
    parser.add_argument('--orders', type=integers, default=[10_000, 500_000])
    parser.add_argument('--server-views', action='store_true', help='in trickle, follow views of PostgreSQL')
    parser.add_argument('--rates', type=numbers, default=[20])
    parser.add_argument('--freshness', type=numbers, default=[1, 10])
    for name, default in (('rounds', 5), ('seconds', 30), ('port', 21950)):
        parser.add_argument(f'--{name}', type=int, default=default)
    options = parser.parse_args()
    with server(options.port) as folder:
        for name in options.cases:
            CASES[name](options, folder)


if __name__ == '__main__':
    main()
