"""Seeded auction data in the shape of Nexmark.   python3 generate.py DATA [--events N] [--seed S]"""
import argparse
import json
import random
from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

Record = dict[str, Any]

STEP_MS = 10  # one event per step, so no two events share a time
DISORDER_MS = 3000  # an event arrives up to this much after its time
SIDE_KEYS = 1000
STATES = ('OR', 'ID', 'CA', 'WA', 'AZ', 'WY')
CITIES = ('Salem', 'Boise', 'Fresno', 'Tacoma', 'Yuma', 'Casper')
NAMES = ('Ada', 'Ben', 'Chloé', 'Dev', 'Eve', 'Finn', 'Gus', 'Hana')
CHANNELS = ('web', 'app', 'phone', 'partner')
MIDNIGHT = datetime(2026, 3, 2)


def events(count: int, rng: random.Random) -> Iterator[tuple[int, str, Record]]:
    """(arrival, kind, record) in time order: 1 person, 3 auctions and 46 bids in every 50, around midnight."""
    origin = MIDNIGHT - timedelta(milliseconds=count // 2 * STEP_MS)

    def stamp(step: int) -> str:
        return (origin + timedelta(milliseconds=step * STEP_MS)).isoformat(timespec='milliseconds') + 'Z'

    def recent(newest: int, spread: int) -> int:
        """Mostly a new id; now and then one that is still to come, or a very old one."""
        if rng.random() < 0.05:
            return rng.randint(1, newest + 3)
        return max(1, newest + 1 - int(rng.expovariate(1 / spread)))

    people = auctions = 0
    for step in range(count):
        if step % 50 == 0:
            people += 1
            kind, record = 'person', {'id': people, 'name': f'{rng.choice(NAMES)} {people}',
                                      'city': rng.choice(CITIES), 'state': rng.choice(STATES)}
        elif step % 50 <= 3:
            auctions += 1
            kind, record = 'auction', {'id': auctions, 'item': f'lot {auctions}', 'seller': recent(people, 15),
                                       'category': rng.randint(10, 14),
                                       'expires': stamp(step + rng.randint(100, 2000))}
        else:
            # Two digits, so that equal prices occur and ties have to be handled.
            price = rng.randint(10, 99) * 10 ** rng.randint(1, 5)
            kind, record = 'bid', {'auction': recent(auctions, 25), 'bidder': recent(people, 40),
                                   'price': price, 'channel': rng.choice(CHANNELS)}
        delay = rng.randrange(DISORDER_MS) if rng.random() < 0.2 else 0
        yield step * STEP_MS + delay, kind, {**record, 'at': stamp(step)}


def write(path: Path, records: Iterable[Record]) -> None:
    path.write_text(''.join(json.dumps(record, ensure_ascii=False) + '\n' for record in records), encoding='utf-8')


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('data', type=Path, help='the folder to write')
    parser.add_argument('--events', type=int, default=50_000)
    parser.add_argument('--seed', type=int, default=1)
    options = parser.parse_args()
    arrived = sorted(events(options.events, random.Random(options.seed)), key=lambda event: event[0])
    options.data.mkdir(parents=True, exist_ok=True)
    for name in ('person', 'auction', 'bid'):
        write(options.data / f'{name}.jsonl', (record for _, kind, record in arrived if kind == name))
    write(options.data / 'side.jsonl', ({'key': key, 'value': f'label {key}'} for key in range(SIDE_KEYS) if key % 10))


if __name__ == '__main__':
    main()
