"""The jobs, with their input and a check of their results."""

from __future__ import annotations

import json
import re
import time
from collections import Counter
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass
from functools import cache, partial
from typing import Any

from .nodes import Cluster
from .topics import Broker

USERS = 50_000
ITEMS = 5000
PAGES = 200
REQUESTS_PER_SECOND = 200
FIRST_SECOND = 1_767_225_600
# One in so many records waits for all of them, because a short sleep is inexact.
WAIT_RECORDS = 97

Order = dict[str, Any]
Totals = dict[Hashable, tuple[int, int]]

RUNNING_TOTALS = """import rainstorm

orders = rainstorm.jsonl()

@orders.transform
def score(order):
    risk = order['id']
    for _ in range(%d):
        risk = (risk * 31 + 7) %% 1009
    # wait for order['id']
    return {'user': order['user'], 'cents': order['cents'], 'risk': risk}

@orders.process(key='user')
def running(order, total=(0, 0)):
    total = total[0] + 1, total[1] + order['cents']
    yield {'user': order['user'], 'n': total[0], 'cents': total[1]}
    return total

orders.run()
"""

FINAL_TOTALS = """import rainstorm

orders = rainstorm.jsonl()

@orders.transform
def pick(order):
    return {'user': order['user'], 'cents': order['cents']}

@orders.aggregate(key='user')
def totals(order, total=(0, 0)):
    return total[0] + 1, total[1] + order['cents']

orders.run()
"""

TRAFFIC = r"""import re
from datetime import datetime

import rainstorm

REQUEST = re.compile(r'(\S+) \S+ \S+ \[([^\]]+)\] "(\S+) (\S+) [^"]*" (\d{3}) (\d+) "[^"]*" "([^"]*)"')

requests = rainstorm.lines()

@requests.transform
def parse(line):
    client, at, method, target, status, size, agent = REQUEST.match(line).groups()
    at = datetime.strptime(at, '%d/%b/%Y:%H:%M:%S %z')
    # wait for int(size)
    return {'page': target.partition('?')[0], 'at': at, 'size': int(size)}

@requests.aggregate(key='page', time='at', every='1min', late='5s')
def traffic(request, total=(0, 0)):
    return total[0] + 1, total[1] + request['size']

requests.run()
"""

GROUP = "SELECT o.user AS k, count(*) AS n, sum(cents) AS cents FROM '{orders}' o GROUP BY k"
JOINS = """SELECT region * 100 + shelf AS k, count(*) AS n, sum(cents) AS cents
FROM '{orders}' o JOIN '{users}' u ON u.user = o.user JOIN '{items}' i ON i.item = o.item GROUP BY k"""


@dataclass(frozen=True)
class Site:
    cluster: Cluster
    broker: Broker
    name: str
    records: int
    wait_seconds: float
    """For each record, in the first step of a Python job."""

    def program(self, suffix: str, text: str) -> list[str]:
        """Writes the job's file. Returns the arguments that run it with a task for each node."""
        if self.wait_seconds:
            waiting = rf'if (\1) % {WAIT_RECORDS} == 0: time.sleep({WAIT_RECORDS * self.wait_seconds})'
            text = re.sub('# wait for (.*)', waiting, text).replace('import rainstorm', 'import time, rainstorm')
        (self.cluster.folder / f'{self.name}{suffix}').write_text(text)
        return ['--tasks', str(self.cluster.size), f'{self.name}{suffix}']


@dataclass(frozen=True)
class Work:
    arguments: list[str]
    """Those of `rainstorm run`."""
    input_bytes: int
    is_right: Callable[[], bool]


def _order(n: int) -> Order:
    note = f'order {n} from the web shop'
    return {'id': n, 'user': n * 7919 % USERS, 'item': n * 31 % ITEMS, 'cents': n % 997, 'note': note}


def _orders(site: Site) -> tuple[str, int]:
    return site.broker.input('orders', site.records, lambda n: json.dumps(_order(n)))


def _request(n: int) -> tuple[str, int, int]:
    """Its page, time and size. Times are out of order by up to two seconds."""
    return f'/shop/page-{n * 7919 % PAGES}', FIRST_SECOND + n // REQUESTS_PER_SECOND + n % 7 % 3, 200 + n % 9001


def _log_line(n: int) -> str:
    page, second, size = _request(n)
    at = time.strftime('%d/%b/%Y:%H:%M:%S +0000', time.gmtime(second))
    return f'10.0.{n % 251}.{n % 241} - - [{at}] "GET {page}?visit={n} HTTP/1.1" 200 {size} "-" "Mozilla/5.0"'


def _totals(amounts: Iterable[tuple[Hashable, int]]) -> Totals:
    totals: Totals = {}
    for key, amount in amounts:
        count, total = totals.get(key, (0, 0))
        totals[key] = count + 1, total + amount
    return totals


@cache
def _order_totals(records: int, key_of: Callable[[Order], int]) -> Totals:
    return _totals((key_of(order), order['cents']) for order in map(_order, range(records)))


@cache
def _traffic_totals(records: int) -> Totals:
    requests = map(_request, range(records))
    return _totals(((page, _minute_text(second // 60)), size) for page, second, size in requests)


@cache
def _minute_text(minute: int) -> str:
    return time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(60 * minute))


def _are_totals(rows: list[tuple[Hashable, tuple[int, int]]], expected: Totals) -> bool:
    """Whether each key has exactly one row, with its total."""
    return len(rows) == len(expected) and dict(rows) == expected


def _by_user(order: Order) -> int:
    return int(order['user'])


def _by_region_and_shelf(order: Order) -> int:
    return int(order['user'] % 40 * 100 + order['item'] % 25)


def positional(site: Site) -> Work:
    """Two bundled operators, a filter and a count, from and to HyDFS."""
    cluster, source, sink = site.cluster, f'{site.name}.csv', f'{site.name}.txt'
    lines = [f'{n} {"Main Street" if n % 3 else "Oak Avenue"},kind{n * 7919 % 499}' for n in range(site.records)]
    input_bytes = (cluster.folder / source).write_text('\n'.join(lines) + '\n')
    cluster.ask('fs create', source, f'./{source}')

    def is_right() -> bool:
        counts = Counter(line.partition(',')[2] for line in lines if 'Street' in line)
        expected = sorted(f'{kind}: {n + 1}' for kind, count in counts.items() for n in range(count))
        return sorted(cluster.ask('fs cat', sink).splitlines()) == expected

    stages = f'2 {cluster.size} filter.py Street filter count_by_column.py 1 aggregate'
    files = f'1 {source} false 0 0 0 {sink} true'
    return Work([cluster.executable, *stages.split(), *files.split()], input_bytes, is_right)


def running_totals(rounds: int, site: Site) -> Work:
    """A step with `rounds` of arithmetic for each order, and then a result for each order, in its user's order."""
    source, input_bytes = _orders(site)
    sink = site.broker.output(site.name)

    def is_right() -> bool:
        last: Totals = {}
        for row in site.broker.results(sink):
            count, _ = last.get(row['user'], (0, 0))
            if row['n'] != count + 1:
                return False
            last[row['user']] = row['n'], row['cents']
        return last == _order_totals(site.records, _by_user)

    program = site.program('.py', RUNNING_TOTALS % rounds)
    return Work([*program, source, '-o', f'{sink}?keyBy=user'], input_bytes, is_right)


def file_totals(site: Site) -> Work:
    """The orders of one HyDFS file are parsed, and summed for each user."""
    cluster, source, sink = site.cluster, f'{site.name}.jsonl', f'{site.name}-totals.jsonl'
    lines = (f'{json.dumps(_order(n))}\n' for n in range(site.records))
    input_bytes = (cluster.folder / source).write_text(''.join(lines))
    cluster.ask('fs create', source, f'./{source}')

    def is_right() -> bool:
        rows = map(json.loads, cluster.ask('fs cat', sink).splitlines())
        totals = _order_totals(site.records, _by_user)
        return _are_totals([(row['user'], tuple(row['totals'])) for row in rows], totals)

    return Work([*site.program('.py', FINAL_TOTALS), source, '-o', sink], input_bytes, is_right)


def windows(site: Site) -> Work:
    """An access log is parsed, and summed for each page and minute of event time."""
    source, input_bytes = site.broker.input('requests', site.records, _log_line)
    sink = site.broker.output(site.name)

    def is_right() -> bool:
        rows = site.broker.results(sink)
        totals = _traffic_totals(site.records)
        return _are_totals([((row['page'], row['start']), tuple(row['traffic'])) for row in rows], totals)

    return Work([*site.program('.py', TRAFFIC), source, '-o', sink], input_bytes, is_right)


def _query(site: Site, query: str, inputs: dict[str, tuple[str, int]], key_of: Callable[[Order], int]) -> Work:
    sink = site.broker.output(site.name)

    def is_right() -> bool:
        rows = site.broker.results(sink)
        return _are_totals([(row['k'], (row['n'], row['cents'])) for row in rows], _order_totals(site.records, key_of))

    program = site.program('.sql', query.format(**{name: url for name, (url, _) in inputs.items()}))
    return Work([*program, '-o', sink], sum(size for _, size in inputs.values()), is_right)


def sql_group(site: Site) -> Work:
    return _query(site, GROUP, {'orders': _orders(site)}, _by_user)


def sql_joins(is_broadcast: bool, site: Site) -> Work:
    """The joins and the grouping share no key."""
    inputs = {
        'orders': _orders(site),
        'users': site.broker.input('users', USERS, lambda n: json.dumps({'user': n, 'region': n % 40})),
        'items': site.broker.input('items', ITEMS, lambda n: json.dumps({'item': n, 'shelf': n % 25})),
    }
    small = ', '.join(inputs[name][0].rpartition('/')[2] for name in ('users', 'items'))
    hint = f'/*+ BROADCAST({small}) */ ' if is_broadcast else ''
    return _query(site, hint + JOINS, inputs, _by_region_and_shelf)


JOBS: dict[str, Callable[[Site], Work]] = {
    'positional': positional,
    'python': partial(running_totals, 0),
    'python-costly': partial(running_totals, 400),
    'python-file': file_totals,
    'windows': windows,
    'sql-group': sql_group,
    'sql-joins': partial(sql_joins, False),
    'sql-broadcast': partial(sql_joins, True),
}
