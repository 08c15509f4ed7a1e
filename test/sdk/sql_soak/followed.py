"""What the SQL soak tests share: a followed query that is really killed, its stream of changes, and a series."""

import argparse
import json
import os
import random
import signal
import subprocess
import tempfile
import time
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# For jobs whose dead letters are compared with an oracle.
TOLERANT = '--max-dead-letters=1000000'
PATIENCE_SECONDS = 180
POLL_SECONDS = 0.02


class Mismatch(Exception):
    """The job has broken a promise."""


class Job:
    """`rainstorm run NAME.sql --follow` in a folder of its own."""

    patience_seconds = PATIENCE_SECONDS

    def __init__(self, executable, folder, name, sink, options=(), is_strict=True):
        self._executable, self._folder, self._name, self._sink = executable, folder, name, sink
        self._options = [*options, '--strict'] if is_strict else [*options, TOLERANT]
        self._process = None
        self.kills = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self._process is not None and self._process.poll() is None:
            self._process.kill()
            self._process.wait()

    def start(self):
        command = [self._executable, 'run', f'{self._name}.sql', '--follow', '--quiet', '--to', self._sink]
        with open(self._folder / 'run.log', 'ab') as log:
            self._process = subprocess.Popen(
                [*command, *self._options, '--data', 'data'],
                cwd=self._folder,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def command(self, *words):
        done = subprocess.run(
            [self._executable, *words, '--data', 'data'],
            cwd=self._folder,
            capture_output=True,
            text=True,
            timeout=self.patience_seconds,
        )
        if done.returncode != 0:
            raise Mismatch(f'rainstorm {" ".join(words)} exited with {done.returncode}: {done.stdout}{done.stderr}')
        return done.stdout

    def wait_until(self, condition, what, poll_seconds=POLL_SECONDS):
        """`what` is a text, or a function that returns one."""
        deadline, is_overdue = time.monotonic() + self.patience_seconds, False
        while not condition():
            if self._process.poll() is not None:
                raise self._exited()
            if is_overdue:
                raise Mismatch(f'timed out waiting for {what() if callable(what) else what}')
            is_overdue = time.monotonic() > deadline  # a slow comparison has seen old results, so one more follows
            time.sleep(poll_seconds)

    def kill(self):
        """Call this once the present process has shown progress. Fails unless it is the signal that ends it."""
        self._process.send_signal(signal.SIGKILL)
        if self._process.wait() != -signal.SIGKILL:
            raise self._exited()
        self.kills += 1

    def stop(self):
        self.drain()
        self.command('verify', self._name)

    def drain(self):
        """Also checks that the job was a single one."""
        stopped = json.loads(self.command('stop', self._name, '--json'))
        if self._process.wait(self.patience_seconds) != 0:
            raise self._exited()
        jobs = [one['job'] for one in json.loads(self.command('jobs', '--json'))]
        if jobs != [stopped['job']]:
            raise Mismatch(f'a restart did not resume the job: there are {len(jobs)} jobs')

    def _exited(self):
        log = (self._folder / 'run.log').read_text()
        return Mismatch(f'the job exited by itself with {self._process.returncode}: {log[-2000:]}')


class ResultFile:
    """The rows that a growing file of plain rows or of changes stands for. `canonical` makes a row hashable."""

    def __init__(self, path, canonical):
        self._path, self._canonical = path, canonical
        self._rows = Counter()
        self.size = 0

    def rows(self):
        if self._path.exists():
            with open(self._path, 'rb') as file:
                file.seek(self.size)
                data = file.read()
            for line in data.split(b'\n')[:-1]:
                self._apply(json.loads(line))
                self.size += len(line) + 1
        return +self._rows

    def _apply(self, record):
        before, after = (record['before'], record['after']) if 'op' in record else (None, record)
        if before is not None:
            if not self._rows[self._canonical(before)]:
                raise Mismatch(f'a change retracts a row that is not in the result: {record}')
            self._rows[self._canonical(before)] -= 1
        if after is not None:
            self._rows[self._canonical(after)] += 1


def difference(found, expected):
    missing, extra = list(expected - found), list(found - expected)
    return f'{len(missing)} rows are missing, such as {missing[:2]}; {len(extra)} are unexpected, such as {extra[:2]}'


def parser_for(description, queries):
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('queries', nargs='*', default=queries, help='such as q3 q7 (default: all)')
    parser.add_argument('--seed', type=int, default=1)
    parser.add_argument('--kills', type=int, default=2, help='for each query, after it has written a new result')
    parser.add_argument('--jobs', type=int, default=2, help='queries that run at the same time')
    return parser


def run_series(options, trial):
    """Calls `trial(name, folder, rng)`, which returns its kills and a summary, for each query. Returns an exit code."""

    def attempt(name):
        began = time.monotonic()
        with tempfile.TemporaryDirectory(prefix=f'rainstorm-{name}-') as folder:
            try:
                kills, summary = trial(name, Path(folder), random.Random(f'{options.seed} {name}'))
            except Exception as error:
                print(f'{name} FAILED: {error if isinstance(error, Mismatch) else traceback.format_exc()}', flush=True)
                return None
        print(f'{name} equal after {kills} kills: {summary}, {time.monotonic() - began:.0f} s', flush=True)
        return kills

    with ThreadPoolExecutor(options.jobs) as pool:
        passed = [kills for kills in pool.map(attempt, options.queries) if kills is not None]
    print(f'{len(passed)} of {len(options.queries)} queries equal DuckDB, after {sum(passed)} kills of running jobs')
    return int(len(passed) != len(options.queries))
