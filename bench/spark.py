"""CPU time per record of a Python job and a query on one machine, on three nodes and on Spark. See README.md.

Each variant runs on a tiny input and on a large one. The first gives the start-up cost, and the difference the cost of
the records. Orphans such as Spark's Python workers are adopted, so that their time is counted.
"""

from __future__ import annotations

import ctypes
import hashlib
import os
import resource
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
TINY = 1000
JOB = """
import rainstorm

readings = rainstorm.jsonl().timed('at', late='5s', time_format='%s')

@readings.aggregate(key='sensor', every='1h')
def smoothed(reading, average=0.0):
    return 0.9 * average + 0.1 * reading['value']

readings.run()
"""
QUERY = """
SELECT sensor, "at" // 3600 AS hour, count(*) AS readings, max(value) AS highest FROM 'in.jsonl' GROUP BY ALL
"""
SPARK = ['--spark=local[2]', '--spark-conf=spark.ui.enabled=false', '--spark-conf=spark.driver.host=127.0.0.1']


def call(*words: str) -> bytes:
    env = {**os.environ, 'SPARK_LOCAL_IP': '127.0.0.1'}
    ended = subprocess.run([RAINSTORM, *words], capture_output=True, env=env)
    if ended.returncode:
        sys.exit(ended.stderr.decode())
    return ended.stdout


def on_one_machine() -> bytes:
    return call('run', 'job.py', 'in.jsonl')


def on_three_nodes() -> bytes:
    with ExitStack() as stack:
        ports = [free_port() for _ in range(3)]
        first = f'127.0.0.1:{ports[0]}'
        logs = []
        for port in ports:
            words = ['node', f'--data=node-{port}', f'--port={port}', *([f'--join={first}'] * (port != ports[0]))]
            node = stack.enter_context(subprocess.Popen([RAINSTORM, *words], stderr=subprocess.PIPE))
            stack.callback(node.terminate)
            logs.append(node.stderr)
            next(line for line in logs[0] or () if f'node-admit 127.0.0.1:{port}'.encode() in line)
        call('fs', 'create', 'in.jsonl', 'in.jsonl', f'--cluster={first}')
        call('run', 'job.py', 'in.jsonl', '--to=out.jsonl', '--tasks=3', f'--cluster={first}')
        return call('fs', 'cat', 'out.jsonl', f'--cluster={first}')


def on_spark() -> bytes:
    return call('run', 'job.py', 'in.jsonl', *SPARK)


def query_on_one_machine() -> bytes:
    return call('sql', QUERY)


def query_on_spark() -> bytes:
    return call('sql', QUERY, *SPARK)


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(('127.0.0.1', 0))
        return int(probe.getsockname()[1])


def measure(run: Callable[[], bytes], records: int) -> tuple[float, str]:
    """CPU seconds, and a hash of the sorted results."""
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        Path('job.py').write_text(JOB)
        with open('in.jsonl', 'w') as file:
            for n in range(records):
                time, sensor, value = 1_800_000_000 + n // 10, n * 7919 % 1000, n * 104729 % 10007 / 100
                file.write(f'{{"sensor": "sensor-{sensor}", "at": {time}, "value": {value}, "unit": "celsius"}}\n')
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        results = run()
        with suppress(ChildProcessError):
            while True:
                os.wait()
        seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    return seconds, hashlib.sha256(b''.join(sorted(results.splitlines()))).hexdigest()[:12]


if __name__ == '__main__':
    RAINSTORM = os.path.abspath(os.environ.get('RAINSTORM_BIN', 'bin/rainstorm'))
    large = 100_000 if '--small' in sys.argv else 2_000_000
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    for variant in (on_one_machine, on_three_nodes, on_spark, query_on_one_machine, query_on_spark):
        (start, _), (total, digest) = measure(variant, TINY), measure(variant, large)
        each = (total - start) / (large - TINY) * 1e6
        print(f'{variant.__name__:20} start-up {start:5.1f} s, {each:5.1f} µs per record, results {digest}', flush=True)
