"""A cluster whose nodes are processes on this machine."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from process_usage import process_tree

SETTLE_SECONDS = 240
REPLICAS = 3


class Cluster:
    """Restarts would add work, so tasks keep their nodes, the failure detector is patient, and there is one voter.

    `options` for the nodes replace those settings.
    """

    def __init__(self, executable: str, folder: Path, size: int, first_port: int, options: Sequence[str] = ()) -> None:
        self.executable = executable
        self.folder = folder / f'cluster-{size}'
        self.size = size
        self.addresses = [f'127.0.0.1:{first_port + n}' for n in range(size)]
        self._options = list(options)
        self._nodes: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> Cluster:
        self.folder.mkdir()
        usage = subprocess.run([self.executable, 'node', '--help'], capture_output=True, text=True, check=True).stdout
        patience = ['--dead-after', '30s'] if '--dead-after' in usage else []
        self._options = self._options or ['--voters', '1', '--keep-placement', *patience]
        try:
            for n in range(self.size):
                self._nodes.append(self._start(n, self.addresses[0] if n else None))
            self._wait_until_settled()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for address in self.addresses[: len(self._nodes)]:
            self.kill(address)
        shutil.rmtree(self.folder)

    def kill(self, address: str) -> None:
        node = self._nodes[self.addresses.index(address)]
        for pid in process_tree(node.pid) if node.poll() is None else []:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        node.wait()

    def restart(self, address: str) -> None:
        """Starts a killed node again, and waits until it has its replicas."""
        n = self.addresses.index(address)
        self._nodes[n] = self._start(n, self.addresses[n - 1])
        self._wait_until_settled()

    @property
    def pids(self) -> list[int]:
        return [node.pid for node in self._nodes]

    def command(self, name: str, *words: str) -> list[str]:
        return [self.executable, *name.split(), '--cluster', ','.join(self.addresses), *words]

    def ask(self, name: str, *words: str) -> str:
        """The output of a command. Exits if it fails."""
        done = self._run(name, *words)
        if done.returncode:
            raise SystemExit(done.stderr)
        return done.stdout

    def try_ask(self, name: str, *words: str) -> str | None:
        """The output of a command, or None if it fails."""
        done = self._run(name, *words)
        return None if done.returncode else done.stdout

    def tasks_of(self, job: str) -> list[dict[str, Any]]:
        """Empty until the job has been submitted."""
        done = self._run('tasks', job, '--json')
        return [] if done.returncode else list(json.loads(done.stdout))

    def _run(self, name: str, *words: str) -> subprocess.CompletedProcess[str]:
        command = self.command(name, *words)
        return subprocess.run(command, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def _start(self, n: int, join: str | None) -> subprocess.Popen[bytes]:
        port = self.addresses[n].partition(':')[2]
        command = [self.executable, 'node', '--port', port, '--data', f'node-{port}', *self._options]
        if join is not None:
            command += ['--join', join]
        with open(self.folder / f'node-{n}.log', 'ab') as log:
            return subprocess.Popen(
                command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )

    def _wait_until_settled(self) -> None:
        replicated = f'points have {REPLICAS} copies' if self.size >= REPLICAS else 'too few nodes'
        deadline = time.monotonic() + SETTLE_SECONDS
        while self._run('members').stdout.count('alive') < self.size or replicated not in self._run('points').stdout:
            for n, node in enumerate(self._nodes):
                if node.poll() is not None:
                    raise SystemExit((self.folder / f'node-{n}.log').read_text())
            if time.monotonic() > deadline:
                raise SystemExit(f'{self.size} nodes did not form a cluster within {SETTLE_SECONDS} s')
            time.sleep(1)
