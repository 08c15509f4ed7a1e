"""Each job as one loop, without an engine or recovery.   loops.py JOB IN OUT"""

from __future__ import annotations

import csv
import json
import sys
from collections import namedtuple
from datetime import datetime, timedelta
from functools import cache

import shapes
import steps

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import Any

    Record = dict[str, Any]

Order = namedtuple('Order', 'id at customer country category quantity price currency status')


def logs(lines: Iterable[str]) -> Iterator[Record]:
    """The minute is cut from the text of the time, so the loop parses no time per record."""
    windows: dict[tuple[str, str], tuple[int, int, int]] = {}
    for line in lines:
        request = steps.parse_request(line)
        if request is not None and steps.is_page(request):
            key = request['at'][:17], request['path']
            windows[key] = steps.traffic(request, windows.get(key, (0, 0, 0)))
    starts = {minute: datetime.strptime(minute, '%d/%b/%Y:%H:%M') for minute in {minute for minute, _ in windows}}
    bounds = {at: (f'{start.isoformat()}Z', f'{(start + timedelta(minutes=1)).isoformat()}Z')
              for at, start in starts.items()}
    for (minute, path), traffic in windows.items():
        yield {'path': path, 'start': bounds[minute][0], 'end': bounds[minute][1], 'traffic': traffic}


def events(lines: Iterable[str]) -> Iterator[Record]:
    users: dict[str, tuple[int, int, str]] = {}
    for line in lines:
        event = json.loads(line)
        if steps.is_human(event):
            event = steps.shape_event(event)
            users[event['user']] = steps.activity(event, users.get(event['user'], (0, 0, '')))
    for user, activity in users.items():
        yield {'user': user, 'activity': activity}


def orders(lines: Iterable[str]) -> Iterator[Record]:
    groups: dict[tuple[str, str], tuple[int, int]] = {}
    rows = csv.reader(lines)
    next(rows)
    for row in map(Order._make, rows):
        if steps.is_paid(row):
            order = steps.price_order(row)
            key = order['country'], order['category']
            groups[key] = steps.revenue(order, groups.get(key, (0, 0)))
    for (country, category), revenue in groups.items():
        yield {'country': country, 'category': category, 'revenue': revenue}


def visits(lines: Iterable[str]) -> Iterator[Record]:
    """All sessions stay in memory until the end, unless their visitor returns."""

    def result(visitor: int, session: list[Any]) -> Record:
        start, end = (at.isoformat() + 'Z' for at in session[:2])
        return {'visitor': visitor, 'start': start, 'end': end, 'visit': session[2]}

    sessions: dict[int, list[Any]] = {}
    gap = timedelta(seconds=30)
    for line in lines:
        click = shapes.parse_click(json.loads(line))
        if click is not None:
            at, session = datetime.fromisoformat(click.at[:-1]), sessions.get(click.visitor)
            if session is not None and at - session[1] < gap:
                session[1:] = at, shapes.visit(click, session[2])
                continue
            if session is not None:
                yield result(click.visitor, session)
            sessions[click.visitor] = [at, at, shapes.visit(click)]
    for visitor, session in sessions.items():
        yield result(visitor, session)


def readings(lines: Iterable[str]) -> Iterator[Record]:
    """Each minute is parsed once."""

    @cache
    def bounds(minute: str) -> tuple[str, str]:
        at = datetime.strptime(minute, '%d.%m.%Y %H:%M')
        start = at - timedelta(minutes=at.minute % 5)
        return f'{start.isoformat()}Z', f'{(start + timedelta(minutes=5)).isoformat()}Z'

    windows: dict[tuple[tuple[str, str], str], tuple[int, float, float]] = {}
    for line in lines:
        reading = shapes.parse_reading(line)
        if reading is not None:
            key = bounds(reading[0][:16]), shapes.sensor(reading)
            windows[key] = shapes.spread(reading, windows.get(key, (0, 999.0, -999.0)))
    for ((start, end), sensor), spread in windows.items():
        yield {'sensor': sensor, 'start': start, 'end': end, 'spread': spread}


def balances(lines: Iterable[str]) -> Iterator[Record]:
    customers: dict[str, int] = {}
    rows = csv.reader(lines)
    next(rows)
    for row in map(Order._make, rows):
        entry = shapes.charge(row)
        balance = customers[entry['customer']] = shapes.balance(entry, customers.get(entry['customer'], 0))
        yield {'customer': entry['customer'], 'balance': balance}


def totals(lines: Iterable[str]) -> Iterator[Record]:
    countries: dict[str, list[Any]] = {}
    rows = csv.reader(lines)
    next(rows)
    for row in rows:
        state = countries.get(row[3])
        if state is None:
            state = countries[row[3]] = [0, 0, 0.0]
        state[0] += 1
        state[1] += int(row[5])
        price = float(row[6])
        if price > state[2]:
            state[2] = price
    for country, (count, items, highest) in countries.items():
        yield {'country': country, 'orders': count, 'items': items, 'highest': highest}


if __name__ == '__main__':
    job, source, sink = sys.argv[1:]
    with open(source, newline='') as text, open(sink, 'w') as out:
        for result in globals()[job](text):
            print(json.dumps(result), file=out)
