"""loops.py STEP FILE does the work of `steps.py` in a plain loop, and writes out.csv."""

import csv
import gzip
import heapq
import sys
from collections import deque
from collections.abc import Iterable, Iterator
from datetime import datetime
from operator import itemgetter
from typing import Any

Row = dict[str, Any]


def read(path: str) -> Iterator[Row]:
    with (gzip.open if path.endswith('.gz') else open)(path, 'rt', newline='') as file:
        yield from csv.DictReader(file)


def cheap(orders: Iterable[Row]) -> Iterator[Row]:
    return (order for order in orders if int(order['cents']) < 3000)


def priced(orders: Iterable[Row]) -> Iterator[Row]:
    return ({'id': order['id'], 'euros': int(order['cents']) / 100} for order in orders)


def totals(orders: Iterable[Row]) -> Iterator[Row]:
    sums: dict[str, int] = {}
    for order in orders:
        sums[order['buyer']] = sums.get(order['buyer'], 0) + int(order['cents'])
    return ({'buyer': buyer, 'cents': cents} for buyer, cents in sums.items())


def firsts(orders: Iterable[Row]) -> Iterator[Row]:
    seen = set()
    for order in orders:
        if order['buyer'] not in seen:
            seen.add(order['buyer'])
            yield order


def running(orders: Iterable[Row]) -> Iterator[Row]:
    sums: dict[str, int] = {}
    for order in orders:
        total = sums[order['buyer']] = sums.get(order['buyer'], 0) + int(order['cents'])
        yield {'id': order['id'], 'total': total}


def located(orders: Iterable[Row]) -> Iterator[Row]:
    cities = {user['buyer']: user['city'] for user in read('users.csv')}
    return ({'id': order['id'], 'city': cities[order['buyer']]} for order in orders)


def timed(rows: Iterable[Row], column: str) -> Iterator[tuple[float, Row]]:
    return ((datetime.fromisoformat(row[column] + 'Z').timestamp(), row) for row in rows)


def idle(orders: Iterable[Row]) -> Iterator[Row]:
    states: dict[str, tuple[int, int]] = {}
    timers: deque[tuple[float, int, str]] = deque()
    for number, (now, order) in enumerate(timed(orders, 'placed')):
        while timers and timers[0][0] < now:
            _, setter, buyer = timers.popleft()
            if states[buyer][1] == setter:
                yield {'buyer': buyer, 'orders': states.pop(buyer)[0]}
        buyer = order['buyer']
        states[buyer] = states.get(buyer, (0,))[0] + 1, number
        timers.append((now + 1800, number, buyer))
    yield from ({'buyer': buyer, 'orders': count} for buyer, (count, _) in states.items())


def charged(orders: Iterable[Row]) -> Iterator[Row]:
    waiting: dict[str, list[Row]] = {}
    ages: deque[tuple[float, str]] = deque()
    for now, row in heapq.merge(timed(orders, 'placed'), timed(read('payments.csv'), 'paid'), key=itemgetter(0)):
        while ages and ages[0][0] < now - 60:
            key = ages.popleft()[1]
            del waiting[key][0]
            if not waiting[key]:
                del waiting[key]
        if 'fee' in row:
            for order in waiting.get(row['id'], ()):
                yield {'id': order['id'], 'cents': order['cents'], 'fee': row['fee']}
        else:
            waiting.setdefault(row['id'], []).append(row)
            ages.append((now, row['id']))


STEPS = {
    'filter': cheap,
    'transform': priced,
    'aggregate': totals,
    'unique': firsts,
    'process': running,
    'join': located,
    'timers': idle,
    'timed-join': charged,
}


def main(step: str, path: str) -> None:
    results = STEPS[step](read(path))
    first = next(results)
    with open('out.csv', 'w', newline='') as file:
        writer = csv.DictWriter(file, list(first), lineterminator='\n')
        writer.writeheader()
        writer.writerow(first)
        writer.writerows(results)


if __name__ == '__main__':
    main(*sys.argv[1:])
