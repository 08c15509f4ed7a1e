"""The CPU time of a flush with one changed row, beside that of an earlier commit.

    python3 bench/sql_flush.py [COMMIT] [--keys 100000] [--rounds 15] [--upserts]

A flush absorbs a row into the grouped sum of `sql_latency.py`, and gives its result and its entry of the changelog.
Each version has a process of its own. They take turns, and their results must be equal. It leaves out the engine.
"""

from __future__ import annotations

import argparse
import os
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from functools import cache
from importlib import import_module
from pathlib import Path
from statistics import median
from typing import Any

from sql_latency import QUERY, row

ROOT = Path(__file__).resolve().parent.parent
FLUSHES_PER_ROUND = 20


@cache
def loaded(root: Path, keys: int, has_upserts: bool) -> tuple[Any, Any]:
    """A view with a row for each key, and the format of its input."""
    sys.path.insert(0, str(root / 'operators'))
    sql, names = import_module('rainstorm.sql.api'), ('id', 'account', 'cents')
    table = sql.Table(dict.fromkeys(names, 'int64'), True, ('id',) * has_upserts, has_upserts, inferred=names)
    view = sql.View(sql.compile_query(QUERY, {'in.jsonl': table}), memory_limit=1 << 30)
    view.absorb('in.jsonl', ''.join(row(key, 1) for key in range(keys)).encode(), sql.JSON_LINES)
    return view, sql.JSON_LINES


def one_round(root: Path, options: argparse.Namespace, number: int) -> tuple[float, list[bytes]]:
    """The milliseconds of a flush, and all results."""
    view, layout = loaded(root, options.keys, options.upserts)
    rng, results, began = random.Random(number), [], time.process_time()
    for _ in range(FLUSHES_PER_ROUND):
        view.absorb('in.jsonl', row(rng.randrange(options.keys), 2 + number).encode(), layout)
        view.flush(True)
        results += [lines.data for lines in view.results('changes')]
        view.checkpoint()
    return 1000 * (time.process_time() - began) / FLUSHES_PER_ROUND, sorted(b''.join(results).splitlines())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('commit', nargs='?', default='6bd4f1f6')
    parser.add_argument('--keys', type=int, default=100_000)
    parser.add_argument('--rounds', type=int, default=15)
    parser.add_argument('--upserts', action='store_true', help='a row replaces that of its key instead of adding to it')
    options, times = parser.parse_args(), []
    with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(1) as ours, ProcessPoolExecutor(1) as theirs:
        archive = subprocess.check_output(['git', 'archive', options.commit, 'operators'], cwd=ROOT)
        subprocess.run(['tar', 'x'], input=archive, cwd=folder, check=True)
        os.symlink(ROOT / 'node_modules', Path(folder, 'node_modules'))  # for DuckDB's library
        for number in range(1 + options.rounds):
            now, results = ours.submit(one_round, ROOT, options, number).result()
            before, expected = theirs.submit(one_round, Path(folder), options, number).result()
            if results != expected:
                raise SystemExit(f'the results of round {number} differ')
            times.append((now, before, now / before))
    now, before, ratio = map(median, zip(*times[1:]))  # the first round has the load
    print(f'{now:.1f} ms, and {before:.1f} ms at {options.commit}: {ratio:.2f}')


if __name__ == '__main__':
    main()
