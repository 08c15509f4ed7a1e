"""The CPU time of resuming a query after many small flushes, beside that of one which has loaded the same rows at once.

    python3 bench/sql_resume.py bin/rainstorm [--flushes 1500] [--kills 5] [--keys 10000]

The job keeps sums over a followed file whose rows replace those of their key. Each flush is a real one: the script
appends one row, and waits for its result. `--flushes 50000` therefore takes an hour or more. The job is
killed at even intervals, which fall at different distances from its last snapshot. A resume lasts until a further row
has its result, and counts all of the job's processes. The other job has had no small flush, so it only reads its state.
"""

from __future__ import annotations

import os
import random
import signal
import subprocess
import tempfile
from pathlib import Path
from statistics import median

from process_usage import cpu_seconds_of, process_tree
from sql_latency import lines_of, row
from timed_jobs import parser_with_executable

QUERY = "SELECT sum(total) AS total FROM (SELECT account % 100, sum(cents) AS total FROM 'in.jsonl' GROUP BY 1)"


class Job:
    """Each row starts with one cent, and each change adds one, so the result shows how many have been applied."""

    def __init__(self, executable: str, folder: Path, keys: int) -> None:
        folder.mkdir()
        self._executable, self._folder = executable, folder
        self._cents, self._total, self._generator = [1] * keys, keys, random.Random(1)
        (folder / 'in.jsonl').write_text(''.join(row(key, 1) for key in range(keys)))

    def start(self) -> None:
        options = ['--key', 'in.jsonl=id', '--follow', '--to', 'out.jsonl', '--quiet']
        environment = {**os.environ, 'RAINSTORM_FRESHNESS': '0'}  # an option would fail in an earlier release
        with open(self._folder / 'log', 'ab') as log:
            command = [self._executable, 'sql', QUERY, *options]
            self._process = subprocess.Popen(command, cwd=self._folder, env=environment, stderr=log)
        self._results = lines_of(self._folder / 'out.jsonl', self._process)

    def await_result(self) -> None:
        expected = b'"after":{"total":%d}' % self._total
        while expected not in next(self._results):
            pass

    def append_change(self) -> None:
        key = self._generator.randrange(len(self._cents))
        self._cents[key] += 1
        self._total += 1
        with open(self._folder / 'in.jsonl', 'a') as file:
            file.write(row(key, self._cents[key]))

    def kill(self) -> None:
        for pid in process_tree(self._process.pid):
            os.kill(pid, signal.SIGKILL)
        self._process.wait()

    def resume_seconds(self) -> float:
        self.kill()
        self.append_change()
        self.start()
        self.await_result()
        return cpu_seconds_of(process_tree(self._process.pid))


def main() -> None:
    parser = parser_with_executable(__doc__)
    for name, default in (('flushes', 1500), ('kills', 5), ('keys', 10_000)):
        parser.add_argument(f'--{name}', type=int, default=default)
    options, ratios = parser.parse_args(), []
    with tempfile.TemporaryDirectory() as folder:
        aged, fresh = (Job(options.executable, Path(folder, name), options.keys) for name in ('aged', 'fresh'))
        aged.start()
        fresh.start()
        try:
            aged.await_result()
            fresh.await_result()
            for flushes in range(1, options.flushes + 1):
                aged.append_change()
                aged.await_result()
                if flushes % (options.flushes // options.kills) == 0:
                    seconds, least = aged.resume_seconds(), fresh.resume_seconds()
                    ratios.append(seconds / least)
                    print(f'after {flushes:,} flushes: {seconds:.2f} s, and {least:.2f} s without them', flush=True)
        finally:
            aged.kill()
            fresh.kill()
    print(f'resuming takes {median(ratios):.2f} times as long, and at most {max(ratios):.2f} times')


if __name__ == '__main__':
    main()
