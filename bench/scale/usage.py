"""What each node of a cluster uses while a job runs."""

from __future__ import annotations

import subprocess
import time
from collections import defaultdict
from dataclasses import dataclass

from process_usage import cpu_seconds_of, own_cpu_seconds_of, process_tree, written_bytes_of

from .nodes import Cluster

SAMPLE_SECONDS = 0.3
# Listing the tasks costs the leader a little, so it happens rarely, and only for an unknown process.
LISTING_SECONDS = 3


@dataclass(frozen=True)
class NodeUsage:
    seconds: float
    engine_seconds: float
    operator_seconds: dict[str, float]
    """By task. These are sampled, so a short-lived process may be missing here, but not from `seconds`."""


@dataclass(frozen=True)
class Usage:
    nodes: list[NodeUsage]
    input_bytes: int
    written_bytes: int
    wall_seconds: float
    restarts: int

    @property
    def total_seconds(self) -> float:
        return sum(node.seconds for node in self.nodes)

    @property
    def busiest_seconds(self) -> float:
        return max(node.seconds for node in self.nodes)


@dataclass(frozen=True)
class _Counters:
    seconds: float
    engine_seconds: float
    written_bytes: int

    @staticmethod
    def of(pid: int) -> _Counters:
        tree = process_tree(pid)
        return _Counters(cpu_seconds_of(tree), own_cpu_seconds_of(pid), written_bytes_of(tree))


def measure(cluster: Cluster, job: str, arguments: list[str], input_bytes: int) -> Usage:
    """Runs a job to its end. Exits if it fails."""
    before = [_Counters.of(pid) for pid in cluster.pids]
    began = time.monotonic()
    command = cluster.command('run', '--silent', *arguments)
    with subprocess.Popen(command, cwd=cluster.folder, stdin=subprocess.DEVNULL) as run:
        operator_seconds = _sample_operators(cluster, job, run)
    wall_seconds = time.monotonic() - began
    after = [_Counters.of(pid) for pid in cluster.pids]
    if run.returncode:
        raise SystemExit(f'{job} has failed')
    tasks = cluster.tasks_of(job)
    nodes = []
    for address, first, last in zip(cluster.addresses, before, after):
        names = [task['name'] for task in tasks if task['vm'] == address]
        shares = {name.partition('/')[2]: operator_seconds.get(name, 0) for name in names}
        nodes.append(NodeUsage(last.seconds - first.seconds, last.engine_seconds - first.engine_seconds, shares))
    written_bytes = sum(last.written_bytes - first.written_bytes for first, last in zip(before, after))
    return Usage(nodes, input_bytes, written_bytes, wall_seconds, sum(task['epoch'] - 1 for task in tasks))


def _sample_operators(cluster: Cluster, job: str, run: subprocess.Popen[bytes]) -> dict[str, float]:
    """The CPU seconds of each task's processes, until `run` ends."""
    seconds: dict[int, float] = {}
    task_of: dict[int, str] = {}
    next_listing = 0.0
    while run.poll() is None:
        operators = [pid for node in cluster.pids for pid in process_tree(node)[1:]]
        for pid in operators:
            seconds[pid] = max(own_cpu_seconds_of(pid), seconds.get(pid, 0))
        if time.monotonic() > next_listing and not task_of.keys() >= set(operators):
            task_of.update({pid: task['name'] for task in cluster.tasks_of(job) for pid in task['pids']})
            next_listing = time.monotonic() + LISTING_SECONDS
        time.sleep(SAMPLE_SECONDS)
    by_task: dict[str, float] = defaultdict(float)
    for pid, task in task_of.items():
        by_task[task] += seconds.get(pid, 0)
    return by_task
