"""Nexmark queries in RainStorm's SQL and in Flink SQL, from JSON Lines files to JSON Lines files, exactly once.

    bench/sql-peers/install.sh
    dist/sql-peers/bin/python bench/sql-peers/nexmark.py bin/rainstorm [QUERY...] [--events 5000000] [--rounds 1]

The two take turns, and their results must be equal. RainStorm's time is that of the whole command. Flink's is that of
the job alone, in a JVM that has already run the same query on a small input. The ratio *without startup* subtracts
from each side its own time on that small input. Where results change, Flink writes a changelog, in mini-batches, and
RainStorm writes only the final rows.
"""

from __future__ import annotations

import argparse
import os
import resource
import subprocess
import tempfile
import time
from pathlib import Path
from statistics import median
from string import Template
from typing import NamedTuple

import duckdb
from inputs import HOME, ROOT, cached, nexmark

SCRIPTS = Path(__file__).resolve().parent / 'flink'
WARM_UP_EVENTS = 50_000
MINI_BATCHES = """SET 'table.exec.mini-batch.enabled' = 'true';
SET 'table.exec.mini-batch.allow-latency' = '2s';
SET 'table.exec.mini-batch.size' = '50000';"""
BID = {'auction': 'BIGINT', 'bidder': 'BIGINT', 'price': 'BIGINT', 'at': 'TIMESTAMP'}


def counts(*names: str) -> dict[str, str]:
    """The columns of each count, overall and by price band."""
    return {f'{band}{name}': 'BIGINT' for name in names for band in ('', 'low_', 'mid_', 'high_')}


PRICES = {'lowest': 'BIGINT', 'highest': 'BIGINT', 'average': 'DECIMAL(18, 4)', 'total': 'BIGINT'}
# The columns of each result, and Flink's parallelism. The queries that read no bids have only one file for each table.
QUERIES = {
    'q0': (BID, 2),
    'q1': ({**BID, 'price': 'DECIMAL(23, 3)'}, 2),
    'q2': ({'auction': 'BIGINT', 'price': 'BIGINT'}, 2),
    'q3': ({'name': 'VARCHAR', 'city': 'VARCHAR', 'state': 'VARCHAR', 'auction': 'BIGINT'}, 1),
    'q4': ({'category': 'BIGINT', 'average': 'DECIMAL(18, 4)'}, 2),
    'q5': ({'start': 'TIMESTAMP', 'auction': 'BIGINT', 'bids': 'BIGINT'}, 2),
    'q7': (BID, 2),
    'q8': ({'id': 'BIGINT', 'name': 'VARCHAR', 'start': 'TIMESTAMP'}, 1),
    'q9': ({**BID, 'item': 'VARCHAR', 'seller': 'BIGINT', 'category': 'BIGINT'}, 2),
    'q11': ({'bidder': 'BIGINT', 'start': 'TIMESTAMP', 'end': 'TIMESTAMP', 'bids': 'BIGINT'}, 2),
    'q13': ({**BID, 'value': 'VARCHAR'}, 2),
    'q15': ({'day': 'VARCHAR', **counts('bids', 'bidders', 'auctions')}, 2),
    'q17': ({'auction': 'BIGINT', 'day': 'VARCHAR', **counts('bids'), **PRICES}, 2),
    'q18': ({**BID, 'channel': 'VARCHAR'}, 2),
    'q19': ({**BID, 'rank': 'BIGINT'}, 2),
    'q20': ({**BID, 'item': 'VARCHAR', 'seller': 'BIGINT'}, 2),
}

Run = tuple[float, str]  # wall seconds, and a digest of the results


def digest(query: str, files: str, is_changelog: bool = False) -> str:
    """The number of rows and a hash of them that ignores their order."""
    columns = QUERIES[query][0]
    row = 'STRUCT(' + ', '.join(f'"{name}" {kind}' for name, kind in columns.items()) + ')'
    fields = {'op': 'VARCHAR', 'before': row, 'after': row} if is_changelog else columns
    source = f"read_ndjson('{files}', columns = {fields})"
    if is_changelog:
        rows = f"""SELECT hash(coalesce("after", "before")) AS h, if(op = 'd', -1, 1) AS w FROM {source}"""
    else:
        rows = f'SELECT hash(t) AS h, 1 AS w FROM {source} AS t'
    ((count, total),) = duckdb.execute(f'SELECT sum(w), sum(h::HUGEINT * w) FROM ({rows})').fetchall()
    return f'{count:,} rows, {total % 16**12:012x}'


def run_rainstorm(executable: str, query: str, data: Path) -> tuple[Run, float]:
    """Also returns the processor seconds."""
    with tempfile.TemporaryDirectory(prefix='rainstorm-sql-') as work:
        text = (ROOT / f'operators/examples/nexmark/{query}.sql').read_text().split('\n', 1)[1]
        command = [executable, 'sql', text, '--to', f'{work}/out.jsonl', '--data', f'{work}/data', '--quiet']
        cached(data)
        began, before = time.perf_counter(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        done = subprocess.run(command, cwd=data, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        wall, processor = time.perf_counter() - began, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
        if done.returncode != 0:
            raise SystemExit(done.stderr)
        return (wall, digest(query, f'{work}/out.jsonl')), processor


def run_flink(jvm: subprocess.Popen[str], query: str, data: Path, parallelism: int) -> Run:
    """One task reads a whole file, so two tasks get the bids in two partitions."""
    assert jvm.stdin and jvm.stdout
    with tempfile.TemporaryDirectory(prefix='rainstorm-flink-') as work:
        script = Template((SCRIPTS / 'tables.sql').read_text() + (SCRIPTS / f'{query}.sql').read_text()).substitute(
            parallelism=parallelism,
            work=work,
            data=cached(data),
            bids=cached(data / ('bid.jsonl' if parallelism == 1 else 'bids')),
            json="'format' = 'json', 'json.timestamp-format.standard' = 'ISO-8601'",
            changes="'format' = 'debezium-json', 'debezium-json.timestamp-format.standard' = 'ISO-8601'",
            mini_batches=MINI_BATCHES,
        )
        Path(work, 'job.sql').write_text(script)
        print(f'{work}/job.sql', file=jvm.stdin, flush=True)
        seconds = jvm.stdout.readline()
        if not seconds:
            raise SystemExit(f'Flink failed on {query}')
        return float(seconds), digest(query, f'{work}/results/part-*', 'debezium-json' in script)


class Round(NamedTuple):
    ours: Run
    processor: float
    theirs: Run


def run_round(options: argparse.Namespace, jvm: subprocess.Popen[str], query: str, events: int) -> Round:
    data = nexmark(events)
    ours, processor = run_rainstorm(options.executable, query, data)
    theirs = run_flink(jvm, query, data, options.parallelism or QUERIES[query][1])
    if ours[1] != theirs[1]:
        raise SystemExit(f'{query}: the results differ: RainStorm {ours[1]}, Flink {theirs[1]}')
    return Round(ours, processor, theirs)


def compare(options: argparse.Namespace, jvm: subprocess.Popen[str], query: str) -> None:
    run_round(options, jvm, query, WARM_UP_EVENTS)
    rounds = []
    small_rounds = []
    for _ in range(options.rounds):
        rounds.append(run_round(options, jvm, query, options.events))
        small_rounds.append(run_round(options, jvm, query, WARM_UP_EVENTS))
    ours = median(each.ours[0] for each in rounds)
    theirs = median(each.theirs[0] for each in rounds)
    our_work = ours - median(each.ours[0] for each in small_rounds)
    their_work = theirs - median(each.theirs[0] for each in small_rounds)
    print(
        f'{query}  RainStorm {ours:6.2f} s ({median(each.processor for each in rounds):5.2f} s CPU)'
        f'  Flink {theirs:6.2f} s  {median(each.theirs[0] / each.ours[0] for each in rounds):5.2f} times as fast;'
        f'  without startup {our_work:6.2f} s and {their_work:6.2f} s, {their_work / our_work:5.2f} times'
        f'  {rounds[0].ours[1]}',
        flush=True,
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('queries', nargs='*', default=[*QUERIES], help=f'of {", ".join(QUERIES)} (default: all)')
    parser.add_argument('--events', type=int, default=5_000_000)
    parser.add_argument('--rounds', type=int, default=1)
    parser.add_argument('--parallelism', type=int, choices=(1, 2), help="Flink's (default: see QUERIES)")
    options = parser.parse_args()
    os.environ.pop('PYTHONUNBUFFERED', None)
    # On two cores the parallel collector takes less time from the job than the default one.
    java = ['java', '-Xms6g', '-Xmx6g', '-XX:+UseParallelGC', '-cp', f'{HOME}/flink/*:{HOME}/build/classes', 'RunJobs']
    with subprocess.Popen(java, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as jvm:
        for query in options.queries:
            compare(options, jvm, query)


if __name__ == '__main__':
    main()
