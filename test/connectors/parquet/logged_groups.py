"""Writes the output log of each query into a folder: NAME.json, and NAME.parquet with row groups on offer.

by-COLUMN.parquet is the log of `keys` for a sink that is partitioned by that column.
"""

import json
import sys
from collections.abc import Iterable
from pathlib import Path

from rainstorm.sql import api as sql
from rainstorm.sql.read import parquet_results
from rainstorm.sql.run import result_reader
from rainstorm.sql.run import view as views
from runner import speedups

ROWS = 700
TIMES = [
    '1970-01-01',
    '2026-03-04 05:06:10.5',
    '1969-12-31 23:59:59.999999',
    '0001-01-01 (BC) 01:02:03',
    '0044-03-15 (BC) 00:00:00.25',
    '12345-06-07 08:09:10',
    'infinity',
    '-infinity',
]
VALUES = {
    'BOOLEAN': ['true', 'false'],
    'TINYINT': ['-128', '127'],
    'SMALLINT': ['-32768', '32767'],
    'INTEGER': ['-2147483648', '2147483647'],
    'BIGINT': ['-9223372036854775808', '9223372036854775807', '9007199254740993'],
    'DOUBLE': '0 -0.0 0.1 1e-4 9e-5 1e-10 1e15 9999999999999998 1e16 1.5e21 5e-324 -1.7e308 nan inf -inf'.split(),
    'DECIMAL(4,4)': ['0.9999', '-0.0001', '0'],
    'DECIMAL(9,2)': ['9999999.99', '-0.50'],
    'DECIMAL(18,0)': ['999999999999999999', '-7'],
    'DECIMAL(38,4)': ['9' * 34 + '.9999', '-' + '9' * 34, '-0.0001'],
    'VARCHAR': ['', 'NaT', 'null', 'é\n"\\\t😀\x01\x1f\x7f', '2026-01-02', '😀' * 200],
    'BLOB': ['', r'\xFF\x00\x0A', r'\xFF' * 300],
    'UUID': ['00000000-0000-0000-0000-000000000000', 'ffffffff-ffff-4fff-8fff-0123456789ab'],
    'DATE': TIMES,
    'TIMESTAMP': TIMES,
    'TIMESTAMPTZ': TIMES,
}


def cycled(kind: str) -> str:
    texts = ', '.join(f"'{text}'" for text in VALUES[kind])
    return f'([{texts}, NULL][1 + n % {len(VALUES[kind]) + 1}])::{kind}'


def each_type(template: str, kinds: Iterable[str] = VALUES) -> str:
    return ', '.join(f'{template.format(cycled(kind))} AS "{kind}"' for kind in kinds)


PARTITION_TYPES = ['BOOLEAN', 'BIGINT', 'DECIMAL(38,4)', 'DATE', 'TIMESTAMPTZ']
QUERIES = {
    'keys': f'SELECT n, {each_type("{0}", PARTITION_TYPES)} FROM t',
    'flat': f'SELECT {each_type("{0}")}, n::HUGEINT AS "1", n / -7 AS "a.b" FROM t',
    'nested': f'SELECT {each_type("if(n % 17 = 0, NULL, {{a: [{0}, NULL][:n % 3], b: {0}}})")} FROM t',
    'late': f'SELECT {each_type("if(n > 600, {0}, NULL)")}, if(n > 600, n::HUGEINT, NULL) AS total FROM t',
    'empty': f'SELECT {each_type("if(n < 0, {0}, NULL)")}, if(n < 0, n::HUGEINT, NULL) AS total FROM t',
    'sorted': "SELECT n AS c1, repeat(md5(n::VARCHAR), n % 3) AS c0 FROM t ORDER BY 2 DESC, 1",
    'skewed': "SELECT [md5((n * i)::VARCHAR) FOR i IN range(if(n < 30, 500, 0))] AS hashes FROM t",
    'long': "SELECT 'a' || repeat('é', n % 2 * 200) AS text FROM t",
    'huge': 'SELECT n::HUGEINT << 60 AS total FROM t',
    'rare': 'SELECT n, to_days(n::INTEGER) AS span FROM t',
}


def log_of(plan: sql.Plan, encoding: str, partition_by: tuple[str, ...] = ()) -> bytes:
    view, pieces = sql.View(plan), []
    view.absorb('t', b''.join(b'{"n":%d}\n' % n for n in range(ROWS)), sql.JSON_LINES)
    view.end('t')
    forms = view.result_forms = [sql.ResultForm('rows', (), encoding, partition_by)]
    view.flush(in_parts=True)
    entries = [view.checkpoint()]
    while view.is_logging_flush:
        entries.append(view.checkpoint())
    pieces += view.results_in(forms, False)
    if view.has_parts:  # another process hands out the rest
        entries.append(view.checkpoint())
        view = sql.View(plan)
        view.restore(b''.join(entries))
    while view.has_parts:
        pieces += view.results_in(forms, False)
    types = json.dumps(plan.columns)
    return b''.join(b'\xffT%s\n%s' % ((lines.encoding + types).encode(), lines.data) for lines in pieces)


speedups.install()
result_reader.GROUP_ROWS_MIN = parquet_results.GROUP_ROWS_MIN = 1
parquet_results.LINE_BYTES_MAX = 192 << 10
for name, query in QUERIES.items():
    views.PART_BYTES = 4 << 10 if name == 'sorted' else 96 << 10
    compiled = sql.compile_query(query, {'t': sql.Table({'n': 'int64'})})
    for form in ('', 'parquet'):
        Path(sys.argv[1], f'{name}.{form or "json"}').write_bytes(log_of(compiled, form))
    if name == 'keys':
        for kind in PARTITION_TYPES:
            Path(sys.argv[1], f'by-{kind}.parquet').write_bytes(log_of(compiled, 'parquet', (kind,)))
