"""Writes the same rows of many types into a partition of a folder, with row groups of a given size: FOLDER ROWS."""

import decimal
import random
import sys
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq

COUNT = 17_000
rng = random.Random(1)


def column(kind, make):
    values = [None, *(make() for _ in range(40))]
    return pa.array([values[n % len(values)] for n in range(COUNT)], kind)


def micros():
    return rng.choice([1, 1000, 10**6]) * rng.randrange(-(10**9), 10**9)


def number():
    return rng.choice([rng.random(), float('nan'), float('inf'), -0.0, 1e20])


table = pa.table(
    {
        'id': range(COUNT),
        'flag': column(pa.bool_(), lambda: rng.random() < 0.5),
        'small': column(pa.int8(), lambda: rng.randrange(-128, 128)),
        'large': column(pa.uint64(), lambda: rng.randrange(2**64)),
        'single': column(pa.float32(), number),
        'double': column(pa.float64(), number),
        'text': column(pa.string(), lambda: rng.choice(['', 'ä\n"x', 'NA'])),
        'note': pa.array([b'caf\xe9' if n == 12_000 else b'why?' for n in range(COUNT)]).view(pa.string()),
        'day': column(pa.date32(), lambda: rng.randrange(-99_999, 99_999)),
        'local': column(pa.timestamp('ms'), lambda: micros() // 1000),
        'exact': column(pa.timestamp('ns'), lambda: micros() * 1001),
        'zoned': column(pa.timestamp('us', 'Europe/Berlin'), micros),
        'price': column(pa.decimal128(38, 20), lambda: decimal.Decimal(rng.randrange(-(10**25), 10**25)) / 10**20),
    }
)
folder = Path(sys.argv[1], 'year=2026', 'shop=a b')
folder.mkdir(parents=True)
pq.write_table(table, folder / 'part.parquet', row_group_size=int(sys.argv[2]), write_page_checksum=True)
print('null')
