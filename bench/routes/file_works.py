"""Jobs that read files to their end."""

from __future__ import annotations

import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

from .jobs import Job, Outcome
from .program import ROOT

WINDOWS = "s.aggregate({'orders': agg.count()}, key='country', time='ts', every='1min', late='5s')"
MUTABLE_STATE = """
@s.aggregate(key='customer')
def basket(order, state={'orders': 0, 'countries': {}}):
    state['orders'] += 1
    state['countries'][order.country] = state['countries'].get(order.country, 0) + 1
"""
SUM = """SELECT country, count(*) AS n, sum(quantity) AS items, max(price) AS top
    FROM '{}' WHERE status = 'paid' GROUP BY 1"""


def _script(job: Job, source: Path, steps: str, keywords: str = '') -> str:
    reader = 'jsonl' if source.suffix == '.jsonl' else 'csv'
    head = f"import rainstorm\nfrom rainstorm import agg\ns = rainstorm.{reader}('{source}', {keywords})"
    return job.write('job.py', f"{head}\n{steps}\ns.to('out.jsonl')\nrainstorm.run()\n")


def _stream(job: Job, source: Path, steps: str, *options: str) -> Outcome:
    return Outcome(job.run('run', _script(job, source, steps), *options), job.digest('out.jsonl'))


def _plain_stream(job: Job, source: Path, steps: str, keywords: str = '') -> Outcome:
    return Outcome(job.run_plain_python(_script(job, source, steps, keywords)), job.digest('out.jsonl'))


def _query(job: Job, text: str, output: str = 'out.jsonl') -> Outcome:
    return Outcome(job.run('sql', text, '-o', output), job.digest(output))


def windows(job: Job) -> Outcome:
    return _stream(job, job.orders('orders.csv', 500_000), WINDOWS)


def windows_in_two_tasks(job: Job) -> Outcome:
    return _stream(job, job.orders('orders.csv', 500_000), WINDOWS, '--tasks', '2')


def one_line_functions(job: Job) -> Outcome:
    steps = """
@s.filter
def is_paid(order):
    return order.status == 'paid'
@s.transform
def shape(order):
    return {'country': order.country, 'items': int(order.quantity)}
@s.aggregate(key='country')
def items(order, total=0):
    return total + order['items']
"""
    return _stream(job, job.orders('narrow.csv', 2_000_000, 'country, status, quantity'), steps)


def filtered_csv(job: Job) -> Outcome:
    return _stream(job, job.orders('orders.csv', 1_000_000), "s.filter(lambda order: order.customer == 'c7')")


def reshaped_json(job: Job) -> Outcome:
    steps = """
@s.transform
def shape(order):
    return {'id': order['id'], 'customer': order['customer'], 'items': order['quantity'], 'price': order['price'] * 2}
"""
    return _stream(job, job.orders('narrow.jsonl', 600_000, 'id, customer, quantity, price'), steps)


def totals_of_parquet(job: Job) -> Outcome:
    steps = "s.aggregate({'orders': agg.count(), 'items': agg.sum('quantity')}, key='country')"
    return _stream(job, job.orders('orders.parquet', 1_000_000), steps)


def mutable_state(job: Job) -> Outcome:
    return _stream(job, job.orders('orders.csv', 500_000), MUTABLE_STATE)


def mutable_state_in_plain_python(job: Job) -> Outcome:
    steps = "@s.aggregate(key='country')\ndef ids(order, seen=[]):\n    seen.append(order.id)"
    return _plain_stream(job, job.orders('orders.csv', 30_000), steps)


def compiled_filter(job: Job) -> Outcome:
    source = ROOT / 'bench/operators/filter.c'
    subprocess.run(['gcc', '-std=c23', '-O2', '-o', job.folder / 'pick', source], check=True)
    text = f"""name: pick
sources: [{{ file: {job.orders('narrow.csv', 4_000_000, 'country, status, quantity')}, format: lines }}]
stages: [{{ name: pick, type: filter, run: ./pick, args: ['DE,new'] }}]
sink: {{ file: out.txt }}
"""
    return Outcome(job.run('run', job.write('job.yaml', text)), job.digest('out.txt'))


def windows_of_folder(job: Job) -> Outcome:
    folder = job.orders('statuses', 300_000, options='(FORMAT csv, PARTITION_BY status)')
    timed = f"timed('{folder}/', 'ts', late := '2h')"
    return _query(job, f"SELECT window_start, count(*) AS n FROM tumble({timed}, ts, INTERVAL '1 minute') GROUP BY 1")


def one_partition(job: Job) -> Outcome:
    folder = job.orders('countries', 3_000_000, options='(FORMAT csv, PARTITION_BY country)')
    return _query(job, f"SELECT customer, sum(quantity) AS items FROM '{folder}/' WHERE country = 'DE' GROUP BY 1")


def text_functions(job: Job) -> Outcome:
    group = "left(sha256(regexp_replace(ts || customer, '[^0-9]', '', 'g')), 2)"
    return _query(
        job, f"SELECT {group} AS bucket, count(*) AS n FROM '{job.orders('orders.parquet', 2_000_000)}' GROUP BY 1"
    )


def distinct_counts(job: Job) -> Outcome:
    counts = 'count(DISTINCT customer) AS customers, count(DISTINCT price) AS prices'
    return _query(job, f"SELECT status, {counts} FROM '{job.orders('orders.parquet', 2_000_000)}' GROUP BY 1")


def sum_of_csv(job: Job) -> Outcome:
    return _query(job, SUM.format(job.orders('orders.csv', 1_000_000)))


def sum_of_large_csv(job: Job) -> Outcome:
    return _query(job, SUM.format(job.orders('many.csv', 8_000_000)))


def sum_of_parquet(job: Job) -> Outcome:
    return _query(job, SUM.format(job.orders('narrow.parquet', 8_000_000, 'country, status, quantity, price')))


def tiny_queries(job: Job) -> Outcome:
    """One process runs many queries, as a notebook or a user's tests do."""
    script = f"""import rainstorm
with open('out.txt', 'w') as file:
    for least in range({1 + int(20 * job.scale)}):
        query = rainstorm.sql(f"SELECT id, price FROM '{job.orders('orders.csv', 100)}' WHERE price > {{least}}")
        print(query.collect(), file=file)
"""
    return Outcome(job.run_plain_python(job.write('job.py', script)), job.digest('out.txt'))


def query_to_parquet(job: Job) -> Outcome:
    return _query(job, f"FROM '{job.orders('orders.parquet', 1_000_000)}'", 'out.parquet')


def query_to_csv(job: Job) -> Outcome:
    return _query(job, f"FROM '{job.orders('orders.parquet', 1_000_000)}'", 'out.csv')


def json_results_to_parquet(job: Job) -> Outcome:
    """A column of a rarer type makes the query log JSON."""
    source = job.orders('orders.parquet', 500_000)
    return _query(job, f"SELECT *, quantity::UTINYINT AS small FROM '{source}'", 'out.parquet')


def csv_to_sqlite(job: Job) -> Outcome:
    seconds = job.run('sql', f"FROM '{job.orders('orders.csv', 200_000)}'", '-o', 'sqlite:out.db/orders')
    with closing(sqlite3.connect(job.folder / 'out.db')) as database:
        return Outcome(seconds, sum(map(hash, database.execute('SELECT * FROM orders'))))
