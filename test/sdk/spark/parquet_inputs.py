"""Writes the Parquet files of `against_spark.py` that Spark's own types would misread. It needs the lake tools."""

import os
from decimal import Decimal

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq

DUCK = """
SELECT *, {'j': doc, 'm': [MAP {9: MAP {'z': 1, 'a': 2}, 1: NULL}]} AS nested FROM (VALUES
  ('{"a": 1.50}'::JSON, uuid(), INTERVAL '1 month 2 days 3 ms', DATE '0044-03-15 (BC)',
    TIMESTAMPTZ '0001-01-01 00:00:00Z'),
  ('null', NULL, NULL, 'infinity', '2026-11-01 06:30:00Z'),
  (NULL, NULL, NULL, '1582-10-10', '12000-01-01 00:00:00Z')
) AS t(doc, id, span, day, instant)
"""


def write(path, columns, **options):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    pq.write_table(pa.table(columns), path, **options)


nanos = pa.array([1_700_000_000_123_456_789, -1, None], pa.timestamp('ns'))
write('kinds/1.parquet', {'old': nanos, 'count': pa.array([1, 2, 3], pa.int8())}, use_deprecated_int96_timestamps=True)
write(
    'kinds/2.parquet',
    {
        'Count': [1 << 40, 0, None],
        'nanos': nanos,
        'millis': pa.array([1, -1, None], pa.timestamp('ms', 'Asia/Tokyo')),
        'clock': pa.array([1, 86_399_999, None], pa.time32('ms')),
        'took': pa.array([1, -90_000, None], pa.duration('ms')),
        'huge': pa.array([2**64 - 1, 0, None], pa.uint64()),
        'large': pa.array([2**32 - 1, 0, None], pa.uint32()),
        'half': pa.array([1.5, -0.0, None], pa.float32()).cast(pa.float16()),
        'real': [[float('nan'), float('-inf'), -0.0, 1e-5, 1e-7, 1e17, 1e21], [], None],
        'exact': pa.array([Decimal('-0.01'), Decimal(f'{"9" * 36}.99'), None], pa.decimal128(38, 2)),
        'nothing': [None] * 3,
        '_metadata': ['é\u2028\n', '', None],
        'a.`b 5% ${env:HOME}': [b'\xff', b'', None],
    },
)
duckdb.sql(DUCK).write_parquet('kinds/3.parquet')
write('kinds/4.parquet', {'text': pa.array([b'fine', b'\xff']).view(pa.string())})
write('cases/1.parquet', {'a': [1], 'A': [2], '': [3]})
for unit in ('s', 'ms'):
    write(f'units/{unit}.parquet', {'took': pa.array([90], pa.duration(unit))})

write('damaged/1.parquet', {'word': ['intact']}, compression='none', write_page_checksum=True)
with open('damaged/1.parquet', 'r+b') as file:
    file.seek(file.read().index(b'intact'))
    file.write(b'broken')
