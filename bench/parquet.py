"""Compares the processor time of Python jobs on the same rows as CSV and as Parquet.

    test/servers/lake-tools.sh run bench/parquet.py bin/rainstorm [ROWS] [RUNS]

It counts the engine and its Python processes, and keeps the lowest of the runs. Both files are in the page cache.
"""

from __future__ import annotations

import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy  # type: ignore[import-not-found]
import pyarrow
import pyarrow.csv
import pyarrow.parquet

JOBS = {
    'own total': "@rows.aggregate(key='city')\ndef total(row, so_far=0):\n    return so_far + float(row.amount)",
    'built-in total': "rows = rows.aggregate({'total': rainstorm.agg.sum('amount')}, key='city')",
    'filter': '@rows.filter\ndef large(row):\n    return float(row.amount) > 999.9',
    'Polars': "@rows.batch(frame='polars')\ndef large(frame):\n    return frame.filter(frame['amount'] > 999.9)",
}


def write_inputs(folder: Path, rows: int) -> None:
    random = numpy.random.default_rng(7)
    table = pyarrow.table(
        {
            'id': numpy.arange(rows),
            'at': pyarrow.array(1_780_000_000_000_000 + numpy.arange(rows) * 250_007, pyarrow.timestamp('us')),
            'city': numpy.array(['Ghent', 'Lyon', 'Porto', 'Turin', 'Brno'])[random.integers(0, 5, rows)],
            'amount': random.integers(0, 100_000, rows) / 100,
            'items': random.integers(1, 20, rows),
            'customer': [f'customer{number}' for number in random.integers(0, rows, rows)],
            'score': random.random(rows),
            'paid': random.random(rows) < 0.8,
        }
    )
    pyarrow.parquet.write_table(table, folder / 'orders.parquet')
    pyarrow.csv.write_csv(table, folder / 'orders.csv', pyarrow.csv.WriteOptions(quoting_style='none'))


def run(executable: str, folder: Path, name: str) -> tuple[float, int]:
    """The processor seconds, and the number of results."""
    path = f'{Path(sys.executable).parent}{os.pathsep}{os.environ["PATH"]}'
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = subprocess.run(
        [executable, 'run', 'job.py', name], cwd=folder, env={**os.environ, 'PATH': path}, capture_output=True
    )
    if done.returncode != 0:
        raise SystemExit(done.stderr.decode())
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, done.stdout.count(b'\n')


def main(executable: str, rows: str = '2000000', runs: str = '3') -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_inputs(folder, int(rows))
        for title, steps in JOBS.items():
            (folder / 'job.py').write_text(f'import rainstorm\nrows = rainstorm.csv()\n{steps}\nrows.run()\n')
            pairs = [
                [run(os.path.abspath(executable), folder, f'orders.{kind}') for kind in ('csv', 'parquet')]
                for _ in range(int(runs))
            ]
            (text, expected), (columns, results) = map(min, zip(*pairs))
            if results != expected:
                raise SystemExit(f'{title}: {results} results from Parquet, but {expected} from CSV')
            print(f'{title:15} CSV {text:5.2f} s   Parquet {columns:5.2f} s   ratio {columns / text:.2f}', flush=True)


if __name__ == '__main__':
    main(*sys.argv[1:])
