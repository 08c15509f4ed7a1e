"""Seeded rows with a value of each type, or None. A row depends only on the seed and its id."""

from __future__ import annotations

import random
import struct
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any
from uuid import UUID

ROWS = 300
ZONES = [timezone(timedelta(seconds=offset)) for offset in (0, 7200, -12600, 3208)]


def _moment(rng: random.Random) -> datetime:
    micros = rng.randrange(9997 * 365 * 86400 * 10**6)
    return datetime(1, 1, 3) + timedelta(microseconds=micros - micros % rng.choice([1, 1000, 10**6]))


def _double(rng: random.Random) -> float:
    (value,) = struct.unpack('d', rng.randbytes(8))
    return rng.choice([0.0, -0.0, 3.0, rng.random(), value if value - value == 0 else 1.5])


def _decimal(rng: random.Random, digits: int, scale: int) -> Decimal:
    return Decimal(f'{rng.randint(-(10 ** rng.randrange(digits)), 10 ** rng.randrange(digits))}E-{scale}')


def _bytes(rng: random.Random) -> bytes:
    return rng.choice([b'', b'abcd', b'\\x41', b'\xed\xa0\x80', 'é😀'.encode(), rng.randbytes(rng.randrange(20))])


def _text(rng: random.Random) -> str:
    return ''.join(rng.choices('a0 "\\\n\t{,é😀\ufffd', k=rng.randrange(6)))


def _maybe(rng: random.Random, make: Callable[[random.Random], Any]) -> Any:
    return None if rng.random() < 0.15 else make(rng)


MAKERS: dict[str, Callable[[random.Random], Any]] = {
    'flag': lambda rng: rng.random() < 0.5,
    'whole': lambda rng: rng.choice([-(2**63), 2**63 - 1, rng.getrandbits(rng.randrange(1, 63))]),
    'ratio': _double,
    'note': _text,
    'price': lambda rng: _decimal(rng, 9, 2),
    'wide': lambda rng: _decimal(rng, 38, 10),
    'day': lambda rng: _moment(rng).date(),
    'clock': lambda rng: _moment(rng).time(),
    'local': _moment,
    'instant': lambda rng: _moment(rng).replace(tzinfo=rng.choice(ZONES)),
    'wait': lambda rng: timedelta(microseconds=rng.randint(-(10 ** rng.randrange(18)), 10 ** rng.randrange(18))),
    'token': lambda rng: UUID(int=rng.getrandbits(128)),
    'blob': _bytes,
    'days': lambda rng: [_maybe(rng, lambda _: _moment(rng).date()) for _ in range(rng.randrange(3))],
    'blobs': lambda rng: [_bytes(rng) for _ in range(rng.randrange(3))],
    'grid': lambda rng: [[_maybe(rng, _double) for _ in range(rng.randrange(3))] for _ in range(rng.randrange(3))],
    'item': lambda rng: {'name': _maybe(rng, _text), 'sent': _maybe(rng, _moment), 'cost': _decimal(rng, 5, 1)},
}
# So that a table has seen each type after the first row.
FIRST = {'days': [date(2026, 1, 2)], 'blobs': [b'\xff'], 'clock': time(0)}


def row_of(seed: int, number: int) -> dict[str, Any]:
    rng = random.Random(f'{seed} {number}')
    if number == 0:
        return {'id': 0, **{name: make(rng) for name, make in MAKERS.items()}, **FIRST}
    return {'id': number, **{name: _maybe(rng, make) for name, make in MAKERS.items()}}
