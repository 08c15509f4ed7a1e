"""The CPU time that three nodes need for a trickle of events, and the latency of the results.

    $(test/servers/kafka.sh install) bench/trickle.py bin/rainstorm [--baseline EXECUTABLE] [--rounds 3] [--tasks 3]

A Python job with a running total and a grouped query follow one Kafka topic, and write to topics of their own.
Each event is produced by itself, at a steady rate. The nodes have three voters, three replicas and TLS.
CPU time is that of all processes of the nodes, after a warm-up: first without events, and then with them.
Latency runs from producing an event until a consumer has read the first committed result that includes it.
With --baseline, two executables take turns. Not measured: the broker, and a network.
"""

from __future__ import annotations

import argparse
import json
import os
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median, quantiles
from tempfile import TemporaryDirectory

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from process_usage import cpu_seconds_of, own_cpu_seconds_of, process_tree
from scale.nodes import Cluster
from scale.topics import PARTITIONS, Broker, started_broker
from timed_jobs import parser_with_executable

NODES = 3
USERS = 50
KAFKA_PORTS = 4
RESULT_SECONDS = 120

PYTHON_JOB = """import rainstorm

events = rainstorm.jsonl()

@events.process(key='user')
def running(event, n=0):
    yield {'user': event['user'], 'n': n + 1}
    return n + 1

events.run()
"""
QUERY = """SELECT e.user, count(*) AS n FROM '{events}' e GROUP BY 1"""


class Results:
    """Reads a job's counts for each user, and times the events that they include."""

    def __init__(self, address: str, url: str, sent_at: list[float]) -> None:
        settings = {'group.id': 'bench', 'enable.auto.commit': False, 'isolation.level': 'read_committed'}
        self._consumer = Consumer({'bootstrap.servers': address, 'log_level': 0, **settings})
        topic = url.rpartition('/')[2]
        self._consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(PARTITIONS)])
        self._sent_at = sent_at
        self._counts = [0] * USERS
        self.latencies: list[float] = []

    @property
    def is_complete(self) -> bool:
        return sum(self._counts) == len(self._sent_at)

    def read(self) -> None:
        for message in self._consumer.consume(1000, 0):
            if message.error() is not None:
                raise KafkaException(message.error())
            result = json.loads(message.value())
            row = result.get('after', result)
            user = row['user']
            for count in range(self._counts[user], row['n']):
                self.latencies.append(time.monotonic() - self._sent_at[count * USERS + user])
            self._counts[user] = max(self._counts[user], row['n'])

    def close(self) -> None:
        self._consumer.close()


class Events:
    """Produces events for one user after another."""

    def __init__(self, address: str, url: str) -> None:
        self._producer = Producer({'bootstrap.servers': address, 'log_level': 0, 'linger.ms': 0})
        self._topic = url.rpartition('/')[2]
        self.sent_at: list[float] = []

    def send(self) -> None:
        user = len(self.sent_at) % USERS
        self.sent_at.append(time.monotonic())
        self._producer.produce(self._topic, json.dumps({'user': user}), partition=user % PARTITIONS)
        self._producer.flush()


def trickle(events: Events, results: list[Results], rate: float, seconds: float) -> None:
    """Returns once every job has counted every event."""
    began = time.monotonic()
    count = round(rate * seconds)
    for number in range(count):
        time.sleep(max(0, began + number / rate - time.monotonic()))
        events.send()
        for each in results:
            each.read()
    deadline = time.monotonic() + RESULT_SECONDS
    while not all(each.is_complete for each in results):
        if time.monotonic() > deadline:
            raise SystemExit(f'results are still missing after {RESULT_SECONDS} s')
        time.sleep(1 / rate)
        for each in results:
            each.read()


class CpuMeter:
    """The cores that a cluster has used since this was made."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._began = time.monotonic()
        self._before = self._seconds()

    def cores(self) -> tuple[float, float]:
        """Those of all processes, and those of the engines alone."""
        elapsed = time.monotonic() - self._began
        total, engines = self._seconds()
        return (total - self._before[0]) / elapsed, (engines - self._before[1]) / elapsed

    def _seconds(self) -> tuple[float, float]:
        total = sum(cpu_seconds_of(process_tree(pid)) for pid in self._cluster.pids)
        return total, sum(own_cpu_seconds_of(pid) for pid in self._cluster.pids)


def start_jobs(cluster: Cluster, broker: Broker, source: str, tasks: int) -> dict[str, str]:
    """Returns the URL of each job's results."""
    (cluster.folder / 'python.py').write_text(PYTHON_JOB)
    (cluster.folder / 'query.sql').write_text(QUERY.format(events=source))
    sinks = {'python': broker.output('python'), 'query': broker.output('query')}
    options = ['--follow', '--detach', '--tasks', str(tasks)]
    cluster.ask('run', 'python.py', source, '-o', sinks['python'], *options)
    cluster.ask('run', 'query.sql', '-o', sinks['query'], *options)
    return sinks


def measure(cluster: Cluster, address: str, options: argparse.Namespace) -> dict[str, float]:
    broker = Broker(address, 'trickle')
    source = broker.output('events')
    events = Events(address, source)
    for _ in range(USERS):
        events.send()  # the query takes its types from these
    sinks = start_jobs(cluster, broker, source, options.tasks)
    results = {job: Results(address, url, events.sent_at) for job, url in sinks.items()}
    with ExitStack() as stack:
        for each in results.values():
            stack.callback(each.close)
        trickle(events, list(results.values()), options.rate, options.warm_up)
        meter = CpuMeter(cluster)
        time.sleep(options.seconds / 3)
        figures = {'cores without events': meter.cores()[0]}
        for each in results.values():
            each.latencies.clear()
        meter = CpuMeter(cluster)
        trickle(events, list(results.values()), options.rate, options.seconds)
        figures['cores'], figures['cores of the engines'] = meter.cores()
    for job, each in results.items():
        figures[f'{job} p50, ms'] = 1000 * median(each.latencies)
        figures[f'{job} p99, ms'] = 1000 * quantiles(each.latencies, n=100)[-1]
    return figures


def parse_options() -> argparse.Namespace:
    parser = parser_with_executable(__doc__)
    parser.add_argument('--baseline', type=Path, metavar='EXECUTABLE', help='take turns with this executable')
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--rate', type=float, default=100, help='events a second')
    parser.add_argument('--tasks', type=int, default=NODES, help='of each job')
    parser.add_argument('--seconds', type=float, default=30)
    parser.add_argument('--warm-up', type=float, default=30, metavar='SECONDS')
    parser.add_argument('--broker', metavar='HOST:PORT', help='use a running broker')
    parser.add_argument('--port', type=int, default=7400, help='the first of the ports for the broker and the nodes')
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    os.environ.pop('RAINSTORM_CLUSTER', None)
    executables = [str(Path(path).resolve()) for path in (options.executable, options.baseline) if path]
    rounds: dict[str, list[dict[str, float]]] = {executable: [] for executable in executables}
    with TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        address = options.broker or stack.enter_context(started_broker(options.port, folder / 'kafka'))
        for executable in executables * options.rounds:
            with Cluster(executable, folder, NODES, options.port + KAFKA_PORTS, ['--voters', '3']) as cluster:
                rounds[executable].append(measure(cluster, address, options))
    for executable, measured in rounds.items():
        print(executable)
        for figure in measured[0]:
            print(f'  {figure:22}{median(each[figure] for each in measured):9.2f}')


if __name__ == '__main__':
    main()
