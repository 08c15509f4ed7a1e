"""The telemetry job of src/manual/cookbook.md follows faulty readings, while the job and the broker are killed.

Each message must become a result, a late row or a dead letter, as `readings.py` says. A second job then reads the whole
topic as a backlog, and must have the same outcome. One partition is always silent, and another for a third of the time.
"""

import argparse
import json
import os
import random
import re
import subprocess
import tempfile
import time
from collections import Counter
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from followed import PATIENCE_SECONDS, ROOT, Job, Mismatch, difference
from readings import ACTIVE_PARTITIONS, Outcome, bursts, expected_outcome, minute_row
from shop_topics import broker

BURSTS_PER_ROUND = 24
# The outage itself is the fault, and it outlasts the guide's `skip_idle`.
OUTAGE_SECONDS = 8
ARCHIVED_IDS = """
import sys, pyarrow.dataset
print(pyarrow.dataset.dataset(sys.argv[1], partitioning='hive').to_table(['id'])['id'].to_pylist())
"""


class Application(Job):
    def __init__(self, executable, folder, address):
        folder.mkdir()
        guide = (ROOT / 'src/manual/cookbook.md').read_text()
        for name in ('devices.py', 'telemetry.sql'):
            (folder / name).write_text(re.search(rf'`{name}`:\n\n```\w+\n(.*?)```', guide, re.DOTALL)[1])
        options = ['--env', f'KAFKA=kafka://{address}']
        super().__init__(executable, folder, 'telemetry', 'minutes.jsonl', options, is_strict=False)

    def rows(self, name):
        path = self._folder / name
        return [json.loads(line) for line in path.read_bytes().split(b'\n')[:-1]] if path.exists() else []

    def await_more_minutes(self, known):
        self.wait_until(lambda: len(self.rows('minutes.jsonl')) > known, 'a minute to close', 0.2)

    def finish(self, expected):
        """Each partition ends with a late row, so the job has read everything once it has written all of those."""
        self.wait_until(lambda: expected.late.keys() <= self._late().keys(), 'the last late rows', 0.5)
        self.stop()
        for name, found in vars(self._outcome()).items():
            if found != getattr(expected, name):
                raise Mismatch(f'{self._folder.name}, {name}: {difference(found, getattr(expected, name))}')

    def _late(self):
        return Counter(row['id'] for row in self.rows('late.jsonl'))

    def _outcome(self):
        read_archive = [ROOT / 'test/servers/lake-tools.sh', 'run', '-c', ARCHIVED_IDS, self._folder / 'archive']
        letters = json.loads(self.command('dlq', 'show', 'telemetry', '--json'))
        return Outcome(
            minutes=Counter(minute_row(*row.values()) for row in self.rows('minutes.jsonl')),
            archived=Counter(json.loads(subprocess.check_output(read_archive))),
            late=self._late(),
            dead=Counter(int(re.search(r'"id": ?(\d+)', letter['value'])[1]) for letter in letters),
        )


class Topic:
    def __init__(self, address):
        admin = AdminClient({'bootstrap.servers': address})
        admin.create_topics([NewTopic('readings', ACTIVE_PARTITIONS + 1, 1)])['readings'].result(PATIENCE_SECONDS)
        self._producer = Producer({'bootstrap.servers': address, 'enable.idempotence': True, 'log_level': 0})
        self.messages = []

    def send(self, burst):
        for partition, message in burst:
            self._producer.produce('readings', message.encode(), partition=partition)
        if self._producer.flush(PATIENCE_SECONDS):
            raise TimeoutError('the broker has not taken a burst')
        self.messages += burst

    def end(self):
        for partition in range(ACTIVE_PARTITIONS):
            reading = {'id': len(self.messages), 'device': 'oven-0', 'ts': '2000-01-01T00:00:00Z', 'temp': 0.5}
            self.send([(partition, json.dumps(reading))])


def interrupt_broker(port, folder):
    script = ROOT / 'test/servers/kafka.sh'
    subprocess.run([script, 'stop', folder], check=True)
    time.sleep(OUTAGE_SECONDS)
    subprocess.run([script, 'start', str(port), folder], check=True)


def run(options, folder, address):
    rng, topic = random.Random(options.seed), Topic(address)
    faults = ['kill'] * options.kills + ['outage'] * options.outages
    rng.shuffle(faults)
    count = BURSTS_PER_ROUND * len(faults) + 1
    unsent = bursts(options.seed, count, options.messages // count)

    def send_a_third_of_a_round():
        for _ in range(BURSTS_PER_ROUND // 3):
            topic.send(next(unsent))

    topic.send(next(unsent))
    with Application(options.executable, folder / 'live', address) as live:
        live.start()
        for fault in faults:
            known = len(live.rows('minutes.jsonl'))
            send_a_third_of_a_round()
            live.await_more_minutes(known)
            send_a_third_of_a_round()
            time.sleep(rng.uniform(0, 1))  # varies the moment of the fault
            if fault == 'kill':
                live.kill()
                send_a_third_of_a_round()
                live.start()
            else:
                interrupt_broker(options.port, folder / 'kafka')
                send_a_third_of_a_round()
        topic.end()
        expected = expected_outcome(topic.messages)
        live.finish(expected)
    with Application(options.executable, folder / 'rerun', address) as rerun:
        rerun.start()
        rerun.finish(expected)
    print(
        f'{len(topic.messages)} messages: {len(expected.archived)} in results, {len(expected.late)} late rows and'
        f' {len(expected.dead)} dead letters; equal after {live.kills} kills, {options.outages} outages and a rerun'
    )


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('executable', type=os.path.abspath)
    parser.add_argument('--messages', type=int, default=200_000)
    parser.add_argument('--kills', type=int, default=6)
    parser.add_argument('--outages', type=int, default=2)
    parser.add_argument('--seed', type=int, default=1)
    parser.add_argument('--port', type=int, default=19_092, help='the first of four for the broker')
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix='rainstorm-telemetry-') as name:
        with broker(options.port, Path(name) / 'kafka') as address:
            run(options, Path(name), address)


if __name__ == '__main__':
    main()
