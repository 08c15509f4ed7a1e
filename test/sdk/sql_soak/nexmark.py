"""The Nexmark queries in SQL follow growing files while the engine is killed. The oracle of the examples judges them.

A kill comes after the present process has written a new result, and moments after more input was appended.
"""

import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from functools import partial
from pathlib import Path

from followed import ROOT, Job, Mismatch, ResultFile, difference, parser_for, run_series

EXAMPLES = ROOT / 'operators/examples/nexmark'
sys.path.insert(0, str(EXAMPLES))
import oracle  # noqa: E402


class Feeder:
    """Copies the files that a query reads, cutting them anywhere, also within a line."""

    def __init__(self, data, folder, query):
        names = [f'{table}.jsonl' for table in oracle.TABLES]
        self._files = {folder / name: (data / name).read_bytes() for name in names if name in query}
        self._share = 0.0
        self.lines = sum(content.count(b'\n') for content in self._files.values())

    def feed(self, share):
        """Appends this share of each file."""
        before, self._share = self._share, min(1.0, self._share + share)
        for path, content in self._files.items():
            with open(path, 'ab') as file:
                file.write(content[int(before * len(content)) : int(self._share * len(content))])


def trial(options, data, name, folder, rng):
    feeder = Feeder(data, folder, Path(shutil.copy(EXAMPLES / f'{name}.sql', folder)).read_text())
    results = ResultFile(folder / 'results.jsonl', oracle.canonical)
    share = 1 / (options.kills + 1)

    def has_grown(size):
        results.rows()
        return results.size > size

    def has_read_all():
        (summary,) = json.loads(job.command('jobs', '--json'))
        return summary['stages'][0]['counts']['in'] >= feeder.lines

    with Job(options.executable, folder, name, 'results.jsonl') as job:
        for is_killed in [True] * options.kills + [False]:
            feeder.feed(share * 0.6)
            results.rows()
            job.start()
            job.wait_until(partial(has_grown, results.size), 'a new result')
            for _ in range(10):
                time.sleep(rng.uniform(0, 0.1))
                feeder.feed(share * 0.04)
            if is_killed:
                time.sleep(rng.uniform(0, 0.1))
                job.kill()
        feeder.feed(1)
        job.wait_until(has_read_all, 'the end of the input')
        job.stop()
    found, expected = results.rows(), Counter(map(oracle.canonical, oracle.expected(data, name)))
    if found != expected:
        raise Mismatch(difference(found, expected))
    return job.kills, f'{sum(found.values())} rows'


def main():
    parser = parser_for(__doc__, list(oracle.QUERIES))
    parser.add_argument('--events', type=int, default=50_000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix='rainstorm-nexmark-') as data:
        sizes = ['--events', str(options.events), '--seed', str(options.seed)]
        subprocess.run([sys.executable, EXAMPLES / 'generate.py', data, *sizes], check=True)
        return run_series(options, partial(trial, options, Path(data)))


if __name__ == '__main__':
    sys.exit(main())
