"""The job whose only step is named by the variable STEP. `loops.py` does the same work."""

import os
from collections.abc import Generator
from typing import Any

import rainstorm

Row = dict[str, Any]


def priced(order: Any) -> Row:
    return {'id': order.id, 'euros': int(order.cents) / 100}


def cents(order: Any, total: int = 0) -> int:
    return total + int(order.cents)


def running(order: Any, total: int = 0) -> Generator[Row, None, int]:
    total += int(order.cents)
    yield {'id': order.id, 'total': total}
    return total


def located(order: Any, user: Any) -> Row:
    return {'id': order.id, 'city': user.city}


def active(order: Any, count: int = 0) -> Generator[Any, None, int]:
    yield rainstorm.timer('30min')
    return count + 1


def idle(timer: Any, count: int) -> Generator[Row, None, int]:
    yield {'buyer': timer.key, 'orders': count}
    return 0


def charged(order: Any, payment: Any) -> Row:
    return {'id': order.id, 'cents': order.cents, 'fee': payment.fee}


orders: Any = rainstorm.csv()
match os.environ['STEP']:
    case 'filter':
        orders.filter(lambda order: int(order.cents) < 3000)
    case 'transform':
        orders.transform(priced)
    case 'aggregate':
        orders.aggregate(cents, key='buyer')
    case 'unique':
        orders.unique('buyer')
    case 'process':
        orders.process(running, key='buyer')
    case 'join':
        orders.join(rainstorm.csv(os.path.realpath('users.csv')), key='buyer')(located)
    case 'timers':
        orders.timed('placed', late='0s').process(active, key='buyer', on_timer=idle)
    case 'timed-join':
        payments = rainstorm.csv(os.path.realpath('payments.csv')).timed('paid', late='0s')
        orders.timed('placed', late='0s').join(payments, key='id', after='1min')(charged)
orders.run()
