"""Writes the seeded input of a job.   data.py logs|events|orders|visits|readings RECORDS FILE"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from random import Random

START = 1_772_323_200
PAGES = [f'/{section}/{number}' for section in ('shop', 'blog', 'help', 'static') for number in range(50)]
COUNTRIES = 'DE FR US GB IT ES NL PL SE CH AT BE DK NO FI PT IE CZ CA AU'.split()
CATEGORIES = 'books games garden music office sports tools toys'.split()


def logs(count: int, rng: Random) -> Iterator[str]:
    """100 requests a second, up to two seconds out of order."""
    stamps = [time.strftime('%d/%b/%Y:%H:%M:%S', time.gmtime(START + at)) for at in range(count // 100 + 3)]
    for number in range(count):
        bits = rng.getrandbits(64)
        at = stamps[number // 100 + (bits % 3 if bits % 10 == 0 else 0)]
        method, status = 'GET' if bits % 17 else 'HEAD', 200 if bits % 23 else 503
        yield (f'10.0.{bits >> 8 & 255}.{bits >> 16 & 255} - - [{at} +0000] '
               f'"{method} {PAGES[(bits >> 24) % 200]}?ref={bits >> 32 & 1023} HTTP/1.1" {status} {bits >> 44 & 65535} '
               '"-" "Mozilla/5.0 (X11; Linux x86_64)"\n')


def events(count: int, rng: Random) -> Iterator[str]:
    kinds, systems = ('view', 'view', 'click', 'click', 'purchase', 'ping'), ('ios', 'android', 'linux', 'mac', 'bot')
    for number in range(count):
        bits = rng.getrandbits(64)
        yield (f'{{"id": {number}, "user": "user-{bits % 100_000}", "type": "{kinds[(bits >> 20) % 6]}", '
               f'"page": "{PAGES[(bits >> 28) % 200]}", "amount": {(bits >> 40) % 20_000 / 100}, '
               f'"device": {{"os": "{systems[(bits >> 56) % 5]}", "version": {bits >> 60}}}}}\n')


def orders(count: int, rng: Random) -> Iterator[str]:
    yield 'id,at,customer,country,category,quantity,price,currency,status\n'
    currencies = 'EUR', 'EUR', 'USD', 'GBP'
    for number in range(count):
        bits = rng.getrandbits(64)
        yield (f'{number},{START + number // 50},c{bits % 50_000},{COUNTRIES[(bits >> 16) % 20]},'
               f'{CATEGORIES[bits >> 24 & 7]},{1 + (bits >> 28) % 5},{1 + (bits >> 32) % 29_999 / 100:.2f},'
               f'{currencies[bits >> 52 & 3]},{"paid" if bits >> 56 > 25 else "cancelled"}\n')


def visits(count: int, rng: Random) -> Iterator[str]:
    """100 clicks a second, in order. About 500 visitors are active at a time."""
    for number in range(count):
        bits = rng.getrandbits(64)
        at = time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(START + number // 100))
        yield (f'{{"at": "{at}.{number % 100:02}{bits % 10}Z", "visitor": {number // 20 + (bits >> 8) % 500}, '
               f'"url": "https://shop.example{PAGES[(bits >> 24) % 200]}", "millis": {bits >> 52}, '
               f'"agent": "{"Mozilla/5.0" if bits >> 40 & 15 else "searchbot"}"}}\n')


def readings(count: int, rng: Random) -> Iterator[str]:
    """20 readings a second, in order."""
    for number in range(count):
        bits = rng.getrandbits(64)
        at = time.strftime('%d.%m.%Y %H:%M:%S', time.gmtime(START + number // 20))
        yield (f'{at} | sensor=s{bits % 300} value={(bits >> 16) % 900 / 10} unit={"CF"[bits >> 40 & 1]} '
               f'state={"ok" if bits >> 56 > 12 else "fault"}\n')


if __name__ == '__main__':
    kind, records, path = sys.argv[1:]
    with open(path, 'w') as file:
        file.writelines(globals()[kind](int(records), Random(1)))
