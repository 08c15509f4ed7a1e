"""The functions of three everyday jobs. RainStorm, Bytewax and the plain loop all call these."""

from __future__ import annotations

import re

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    Record = dict[str, Any]

REQUEST = re.compile(r'(\S+) \S+ \S+ \[([^\]]+)\] "(\S+) (\S+) [^"]*" (\d{3}) (\d+|-)')
RATES = {'EUR': 1.0, 'USD': 0.92, 'GBP': 1.17}


def parse_request(line: str) -> Record | None:
    found = REQUEST.match(line)
    if found is None:
        return None
    client, at, method, target, status, size = found.groups()
    path = target.partition('?')[0]
    return {
        'client': client,
        'at': at,
        'method': method,
        'path': path,
        'status': int(status),
        'size': 0 if size == '-' else int(size),
    }


def is_page(request: Record) -> bool:
    if request['method'] == 'HEAD':
        return False
    return not request['path'].startswith('/static/')


def traffic(request: Record, totals: tuple[int, int, int] = (0, 0, 0)) -> tuple[int, int, int]:
    requests, errors, size = totals
    if request['status'] >= 500:
        errors += 1
    return requests + 1, errors, size + request['size']


def is_human(event: Record) -> bool:
    if event['type'] == 'ping':
        return False
    return bool(event['device']['os'] != 'bot')


def shape_event(event: Record) -> Record:
    cents = 0
    if event['type'] == 'purchase':
        cents = round(event['amount'] * 100)
    return {'user': event['user'], 'page': event['page'].lower(), 'cents': cents}


def activity(event: Record, seen: tuple[int, int, str] = (0, 0, '')) -> tuple[int, int, str]:
    events, cents, _ = seen
    return events + 1, cents + event['cents'], event['page']


def is_paid(order: Any) -> bool:
    if order.status == 'cancelled':
        return False
    return int(order.quantity) > 0


def price_order(order: Any) -> Record:
    total = float(order.price) * int(order.quantity) * RATES[order.currency]
    if total > 500:
        total *= 0.95
    return {'country': order.country, 'category': order.category, 'cents': round(total * 100)}


def revenue(order: Record, totals: tuple[int, int] = (0, 0)) -> tuple[int, int]:
    orders, cents = totals
    return orders + 1, cents + order['cents']
