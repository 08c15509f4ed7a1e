"""The longest gap in output when a query with a large state changes its node: in a drain, and after a SIGKILL.

    python3 bench/state_move.py bin/rainstorm [--megabytes 350] [--rounds 3] [--small]

Three nodes run a query that joins clicks with profiles, whose rows are the state. A click is appended every 20 ms.
Each round drains the query's node, and then kills its next one. A gap counts from that command until the query has
answered a click that was sent after its new attempt had started. Every click must get its profile exactly once.
The target is a gap in a drain of at most a fifth of that after a kill.

Not measured: a network, a disk for each node, and state that changes quickly during the move.
"""

from __future__ import annotations

import argparse
import base64
import hashlib
import json
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any

from scale.nodes import Cluster
from timed_jobs import parser_with_executable

JOB = 'enrich'
QUERY = "SELECT n, k, profile FROM 'hydfs:clicks.jsonl' JOIN 'hydfs:profiles.jsonl' USING (k)"
PROFILE_BYTES = 400
CLICK_SECONDS = 0.02
WAIT_SECONDS_MAX = 600
# The task leaves a node for no other reason, and dead nodes are detected as soon as usual.
NODE_OPTIONS = ('--keep-placement', '--stay-member')


def profile_of(key: int) -> str:
    """Random text, so that compression gains little."""
    return 'x' + base64.b64encode(hashlib.shake_128(str(key).encode()).digest(PROFILE_BYTES * 3 // 4)).decode()


def wait_until(holds: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not holds():
        if time.monotonic() > deadline:
            raise SystemExit(f'timed out waiting for {what}')
        time.sleep(1)


class Traffic:
    """Sends clicks, and notes when their results arrive. Both commands talk to the node at `address`."""

    def __init__(self, cluster: Cluster, address: str, profiles: int, first: int) -> None:
        self.sent = first
        self._profiles = profiles
        self._answered = -1
        self._arrivals: list[float] = []
        self._stops = threading.Event()
        fs = [cluster.executable, 'fs']
        appending = [*fs, 'append', 'clicks.jsonl', '--quiet', '--cluster', address]
        self._writer = subprocess.Popen(appending, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0)
        self._reader = subprocess.Popen([*fs, 'tail', 'out.jsonl', '--cluster', address], stdout=subprocess.PIPE)
        self._threads = [threading.Thread(target=work, daemon=True) for work in (self._send, self._receive)]
        for thread in self._threads:
            thread.start()

    def _send(self) -> None:
        assert self._writer.stdin is not None
        with self._writer.stdin as clicks:
            while not self._stops.wait(CLICK_SECONDS):
                clicks.write(click_of(self.sent, self._profiles).encode())
                self.sent += 1

    def _receive(self) -> None:
        assert self._reader.stdout is not None
        for line in self._reader.stdout:
            self._arrivals.append(time.monotonic())
            self._answered = max(self._answered, json.loads(line)['n'])

    def await_answer(self, click: int) -> None:
        wait_until(lambda: self._answered >= click, f'the result of click {click}')

    def longest_gap(self, change: Callable[[], None]) -> float:
        self.await_answer(self.sent + 50)
        start = len(self._arrivals) - 1
        change()
        self.await_answer(self.sent + 50)
        times = self._arrivals[start:]
        return max(later - earlier for earlier, later in zip(times, times[1:]))

    def finish(self) -> None:
        """Waits for the results of all clicks."""
        self._stops.set()
        self._threads[0].join()
        if self._writer.wait():
            raise SystemExit('cannot append the clicks')
        self.await_answer(self.sent - 1)

    def close(self) -> None:
        self._stops.set()
        for process in (self._writer, self._reader):
            process.kill()
            process.wait()


def click_of(number: int, profiles: int) -> str:
    return json.dumps({'n': number, 'k': (profiles - 1 + number * 7919) % profiles}) + '\n'


class Trial:
    def __init__(self, cluster: Cluster, profiles: int) -> None:
        self._cluster = cluster
        self._profiles = profiles
        self._clicks = 1

    @property
    def query(self) -> dict[str, Any]:
        """Empty while no leader answers."""
        tasks = self._cluster.tasks_of(JOB)
        return tasks[-1] if tasks else {}

    def load(self) -> None:
        """Starts the job. The first click is for the last profile, so its result shows that all are stored."""
        cluster = self._cluster
        with open(cluster.folder / 'profiles.jsonl', 'w') as file:
            file.writelines(json.dumps({'k': k, 'profile': profile_of(k)}) + '\n' for k in range(self._profiles))
        (cluster.folder / 'clicks.jsonl').write_text(click_of(0, self._profiles))
        (cluster.folder / f'{JOB}.sql').write_text(QUERY)
        for name in ('profiles.jsonl', 'clicks.jsonl'):
            cluster.ask('fs create', name, f'./{name}')
        cluster.ask('run', f'{JOB}.sql', '--follow', '--freshness', '0', '--detach', '-o', 'out.jsonl')
        wait_until(lambda: bool(cluster.try_ask('fs cat', 'out.jsonl')), 'the first result')

    def gap_of(self, leave: Callable[[str], object], restore: Callable[[str], object]) -> float:
        """The longest gap while the query's node is made to `leave`."""
        wait_until(lambda: self.query.get('state') == 'running', 'the query')
        before = self.query
        other = next(address for address in self._cluster.addresses if address != before['vm'])

        def has_moved() -> bool:
            now = self.query
            return now.get('state') == 'running' and now['epoch'] > before['epoch']

        def move() -> None:
            leave(before['vm'])
            wait_until(has_moved, 'the next attempt')

        traffic = Traffic(self._cluster, other, self._profiles, self._clicks)
        try:
            gap = traffic.longest_gap(move)
            traffic.finish()
        finally:
            traffic.close()
        self._clicks = traffic.sent
        restore(before['vm'])
        return gap

    def count_takeovers(self) -> int:
        # Not `**`, which fails if a node removes a folder of HyDFS meanwhile.
        logs = self._cluster.folder.glob('node-*/logs/*/*.log')
        return sum(log.read_text().count('took over the state from a standby') for log in logs)

    def check(self) -> None:
        results = [json.loads(line) for line in self._cluster.ask('fs cat', 'out.jsonl').splitlines()]
        clicks = [json.loads(click_of(number, self._profiles)) for number in range(self._clicks)]
        expected = [{**click, 'profile': profile_of(click['k'])} for click in clicks]
        if sorted(results, key=lambda result: result['n']) != expected:
            raise SystemExit('the results differ from the join of the clicks and the profiles')
        print(f'all {len(expected):,} clicks have got their profile exactly once')


def parse_options() -> argparse.Namespace:
    parser = parser_with_executable(__doc__)
    parser.add_argument('--megabytes', type=int, default=350, help='the size of the profiles')
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--small', action='store_true', help='2 MB and one round')
    parser.add_argument('--port', type=int, default=7300, help='the first of three ports')
    options = parser.parse_args()
    if options.small:
        options.megabytes, options.rounds = 2, 1
    return options


def main() -> None:
    options = parse_options()
    with TemporaryDirectory() as folder:
        with Cluster(options.executable, Path(folder), 3, options.port, NODE_OPTIONS) as cluster:
            trial = Trial(cluster, options.megabytes * 1_000_000 // PROFILE_BYTES)
            trial.load()
            ratios = []
            for _ in range(options.rounds):
                planned = trial.gap_of(
                    lambda node: cluster.ask('drain', node), lambda node: cluster.ask('drain', node, '--undo')
                )
                killed = trial.gap_of(cluster.kill, cluster.restart)
                ratios.append(planned / killed)
                print(f'drain {planned:.2f} s, kill {killed:.2f} s, ratio {ratios[-1]:.2f}', flush=True)
            trial.check()
            print(f'{trial.count_takeovers()} of {options.rounds} drains used a standby')
    print(f'{options.megabytes} MB: median ratio {median(ratios):.2f} (target: at most 0.2)')


if __name__ == '__main__':
    main()
