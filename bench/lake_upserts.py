"""The bytes that an upsert writes to a lake table, as a share of the table's bytes.

    "$(test/servers/table-formats.sh bin)/python" bench/lake_upserts.py bin/rainstorm [--format iceberg]
        [--rows 1000000] [--keys 1000] [--rounds 12]

One job loads the table. Each round is another job, which upserts random keys. It is charged with every file that
appears, including metadata and any compaction. At the end, the format's own client must read the expected rows.
"""

from __future__ import annotations

import os
import random
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.csv
from deltalake import DeltaTable
from pyiceberg.catalog.sql import SqlCatalog
from timed_jobs import cpu_seconds, parser_with_executable

URLS = {'iceberg': 'iceberg://shop/orders?warehouse=lake&', 'delta': 'delta://lake/shop/orders?'}
STATUSES = ('new', 'paid', 'sent')


def order(number: int, chance: random.Random) -> dict[str, Any]:
    status, cents = chance.choice(STATUSES), chance.randrange(100_000)
    return {'id': number, 'customer': chance.randrange(50_000), 'status': status, 'cents': cents}


def upsert(executable: str, url: str, folder: Path, rows: list[dict[str, Any]], name: str) -> tuple[int, float]:
    """Returns the bytes of the new files, and the job's CPU time."""
    pyarrow.csv.write_csv(pa.Table.from_pylist(rows), folder / f'{name}.csv')
    table = folder / 'lake/shop/orders'
    before = set(table.rglob('*'))
    command = [executable, 'sql', f"FROM '{name}.csv'", '-o', f'{url}keep=last&keyBy=id&again=append']
    seconds = cpu_seconds([*command, '--data', f'{name}-data'], folder)
    return sum(path.stat().st_size for path in set(table.rglob('*')) - before if path.is_file()), seconds


def read(table_format: str, folder: Path) -> Any:
    if table_format == 'delta':
        return DeltaTable(folder / 'lake/shop/orders').to_pyarrow_table()
    return SqlCatalog('default', uri=f'sqlite:///{folder}/lake/catalog.db').load_table('shop.orders').scan().to_arrow()


def main() -> None:
    parser = parser_with_executable(__doc__)
    parser.add_argument('--format', choices=URLS, default='iceberg')
    parser.add_argument('--rows', type=int, default=1_000_000)
    parser.add_argument('--keys', type=int, default=1000)
    parser.add_argument('--rounds', type=int, default=12)
    options = parser.parse_args()
    os.environ['PYTHON'] = sys.executable
    url, chance = URLS[options.format], random.Random(1)
    rows = [order(number, chance) for number in range(options.rows)]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        table_bytes, seconds = upsert(options.executable, url, folder, rows, 'load')
        print(f'load: {options.rows:,} rows in {table_bytes:,} bytes, {seconds:.1f} s of CPU time')
        shares = []
        for number in range(1, options.rounds + 1):
            changed = [order(key, chance) for key in chance.sample(range(options.rows), options.keys)]
            for row in changed:
                rows[row['id']] = row
            written, seconds = upsert(options.executable, url, folder, changed, f'round-{number}')
            shares.append(written / table_bytes)
            print(f'round {number}: {written:,} bytes, {shares[-1]:.2%} of the table, {seconds:.1f} s of CPU time')
        found = read(options.format, folder).sort_by('id')
        if not found.equals(pa.Table.from_pylist(rows, found.schema)):
            raise SystemExit('the table has wrong rows')
    print(f'the rows are correct; a round writes {statistics.mean(shares):.2%} on average, {max(shares):.2%} at most')


if __name__ == '__main__':
    main()
