"""What a change costs if a query's memory limit is a quarter of its state. All times are CPU times.

    PYTHONPATH=operators python3 bench/sql_memory.py [--rows 2000000] [--changes 1,100] [--rounds 30]

A join of orders with their customers feeds a grouped sum, and stores about `--rows` rows. It runs twice, each time in a
new process: without a limit, and then with a quarter of the memory that its stores took. Each change updates random
orders, and is absorbed, flushed, handed out and logged. The final result must equal DuckDB's batch answer.

`tracked` is the most that DuckDB's buffer manager held after a step, and `resident` is the peak of the whole process.
Not measured: the engine, and the disk, because the page cache holds the spilled blocks.
"""

from __future__ import annotations

import argparse
import json
import random
import re
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from rainstorm.sql import api as sql
from rainstorm.sql.duckdb.database import Database

QUERY = 'SELECT region, count(*) AS n, sum(cents) AS total FROM orders JOIN customers c ON customer = c.id GROUP BY 1'
ORDERS_PER_CUSTOMER = 10
BATCH_ROWS = 100_000
# The first changes after a load also pay for sorting the stores.
WARM_UP_CHANGES = 5
CENTS_MAX = 10_000_000


@dataclass
class Figures:
    stored_rows: int = 0
    state_bytes: int = 0
    tracked_bytes: int = 0
    resident_bytes: int = 0
    loading_seconds: float = 0
    slowest_seconds: float = 0
    change_seconds: dict[int, float] = field(default_factory=dict)


class Shop:
    """Feeds a view, and remembers what it needs to check the results."""

    def __init__(self, view: sql.View, orders: int) -> None:
        self._view, self._orders, self._customers = view, orders, orders // ORDERS_PER_CUSTOMER
        self._generator = random.Random(1)
        self._updated: dict[int, dict[str, int]] = {}
        self._result: Counter[tuple[int, ...]] = Counter()

    def _rows(self, table: str, start: int, end: int) -> str:
        columns = 'n % 100 AS region'
        if table == 'orders':
            columns = f'(hash(n) % {self._customers})::BIGINT AS customer, (hash(n, 1) % {CENTS_MAX})::BIGINT AS cents'
        return f'SELECT n AS id, {columns} FROM range({start}, {end}) t(n)'

    def load(self) -> None:
        with closing(Database()) as maker:
            for table, count in (('customers', self._customers), ('orders', self._orders)):
                for start in range(0, count, BATCH_ROWS):
                    rows = self._rows(table, start, min(count, start + BATCH_ROWS))
                    maker.run(f"COPY ({rows}) TO '{maker.file.path}' (FORMAT parquet, USE_TMP_FILE false)")
                    self._view.absorb(table, maker.file.read(), sql.PARQUET)
                    self._view.checkpoint()
        self._commit()

    def change(self, count: int) -> float:
        """Updates so many orders, and returns the seconds that it took."""
        generator, lines = self._generator, []
        for order in generator.sample(range(self._orders), count):
            customer, cents = generator.randrange(self._customers), generator.randrange(CENTS_MAX)
            self._updated[order] = {'id': order, 'customer': customer, 'cents': cents}
            lines.append(json.dumps({'op': 'update', 'after': self._updated[order]}) + '\n')
        began = time.process_time()
        self._view.absorb('orders', ''.join(lines).encode(), sql.CHANGES)
        self._commit()
        return time.process_time() - began

    def _commit(self) -> None:
        view = self._view
        view.flush(in_parts=True)
        while view.is_logging_flush:
            view.checkpoint()
        while True:
            for lines in view.results('changes'):
                self._apply(lines.data)
            view.checkpoint()
            if not view.has_parts:
                return

    def _apply(self, lines: bytes) -> None:
        for change in map(json.loads, lines.splitlines()):
            for side, weight in (('before', -1), ('after', 1)):
                if change[side] is not None:
                    self._result[tuple(map(int, change[side].values()))] += weight

    def check(self) -> None:
        shape = '[{"id": "BIGINT", "customer": "BIGINT", "cents": "BIGINT"}]'
        listed = json.dumps(list(self._updated.values()))
        updated = f"SELECT unnest(from_json('{listed}', '{shape}'), recursive := true)"
        orders = f'FROM ({self._rows("orders", 0, self._orders)}) ANTI JOIN updated USING (id) UNION ALL FROM updated'
        customers = self._rows('customers', 0, self._customers)
        tables = f'updated AS ({updated}), orders AS ({orders}), customers AS ({customers})'
        with closing(Database()) as oracle:
            expected = Counter(oracle.rows(f'WITH {tables} SELECT COLUMNS(*)::BIGINT FROM ({QUERY})'))
        if +self._result != expected or -self._result:
            raise SystemExit('the result differs from the batch answer')


def measure(options: argparse.Namespace, memory_limit: int | None) -> Figures:
    tables = {}
    for name, columns in (('orders', ('id', 'customer', 'cents')), ('customers', ('id', 'region'))):
        tables[name] = sql.Table(dict.fromkeys(columns, 'int64'), followed=True, key=('id',), changing=True)
    plan, figures = sql.compile_query(QUERY, tables), Figures()
    # Each order and customer is stored twice: as a row of its table, and for the join.
    orders = options.rows * ORDERS_PER_CUSTOMER // (2 * ORDERS_PER_CUSTOMER + 2)
    with TemporaryDirectory() as folder, closing(sql.View(plan, 1, memory_limit, folder)) as view:
        shop, began = Shop(view, orders), time.process_time()
        shop.load()
        figures.loading_seconds = time.process_time() - began

        def change(count: int) -> float:
            seconds = shop.change(count)
            figures.slowest_seconds = max(figures.slowest_seconds, seconds)
            figures.tracked_bytes = max(figures.tracked_bytes, tracked_bytes(view))
            return seconds

        for _ in range(WARM_UP_CHANGES):
            change(1)
            for store in view._state.stores.values():
                store.await_compaction()
        figures.stored_rows, figures.state_bytes = view.state_rows, tracked_bytes(view)  # without indexes
        for count in options.changes:
            figures.change_seconds[count] = median(change(count) for _ in range(options.rounds))
        figures.resident_bytes = int(re.findall(r'VmHWM:\s+(\d+)', Path('/proc/self/status').read_text())[0]) << 10
    shop.check()
    return figures


def tracked_bytes(view: sql.View) -> int:
    return int(view._database.value('SELECT sum(memory_usage_bytes)::BIGINT FROM duckdb_memory()'))


def report(title: str, options: argparse.Namespace, memory_limit: int | None, ample: Figures | None = None) -> Figures:
    with ProcessPoolExecutor(1) as process:
        figures = process.submit(measure, options, memory_limit).result()
    print(
        f'{title}: {figures.stored_rows:,} stored rows, tracked {figures.tracked_bytes >> 20} MiB,'
        f' resident {figures.resident_bytes >> 20} MiB; loading {figures.loading_seconds:.1f} s,'
        f' the slowest change {figures.slowest_seconds:.1f} s'
    )
    for count, seconds in figures.change_seconds.items():
        ratio = f', {seconds / ample.change_seconds[count]:.1f} times as much' if ample else ''
        print(f'  a change of {count}: {1000 * seconds:.0f} ms{ratio}', flush=True)
    return figures


def integers(text: str) -> list[int]:
    return [int(part) for part in text.split(',')]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--rows', type=int, default=2_000_000)
    parser.add_argument('--changes', type=integers, default=[1, 100])
    parser.add_argument('--rounds', type=int, default=30)
    options = parser.parse_args()
    ample = report('no limit', options, None)
    memory_limit = ample.state_bytes // 4
    report(f'a limit of {memory_limit >> 20} MiB', options, memory_limit, ample)


if __name__ == '__main__':
    main()
