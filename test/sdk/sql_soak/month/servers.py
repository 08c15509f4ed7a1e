"""A real broker with the application's topics, and an S3 server for its archive."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic
from followed import PATIENCE_SECONDS, ROOT

from .traffic import Message

ARCHIVE = 'test/archive'


@contextmanager
def server(script: str, port: int, folder: Path) -> Iterator[None]:
    """Runs a script of test/servers. The server stops even if this process is killed."""
    scripts = ROOT / 'test/servers'
    command = [scripts / 'owned.sh', scripts / script, str(port), folder]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as owner:
        if not owner.stdout.readline():
            raise RuntimeError(f'{script} has failed')
        yield


def s3_environment(port: int) -> dict[str, str]:
    return {
        'AWS_ENDPOINT_URL_S3': f'http://127.0.0.1:{port}',
        'AWS_ACCESS_KEY_ID': 'test',
        'AWS_SECRET_ACCESS_KEY': 'test-secret',
        'AWS_REGION': 'us-east-1',
        'AWS_EC2_METADATA_DISABLED': 'true',
    }


class Topics:
    def __init__(self, address: str, partitions: int) -> None:
        self.address = address
        self._settings = {'bootstrap.servers': address, 'log_level': 0}
        self._admin = AdminClient(self._settings)
        for created in self._admin.create_topics([NewTopic('events', partitions), NewTopic('refunds', 1)]).values():
            created.result(PATIENCE_SECONDS)
        settings = {'enable.idempotence': True, 'queue.buffering.max.messages': 0}
        self._producer = Producer({**self._settings, **settings})
        self._monitors: dict[str, Consumer] = {}  # by job
        self._partitions = {'events': partitions, 'refunds': 1}
        self.retained: list[Message] = []

    def send(self, messages: Iterable[Message]) -> None:
        for message in messages:
            self._producer.produce('events', message.event.encode(), partition=message.partition)
            self.retained.append(message)
        self._flush()

    def refund(self, cents: int) -> None:
        self._producer.produce('refunds', json.dumps({'cents': cents}))
        self._flush()

    def _flush(self) -> None:
        if self._producer.flush(PATIENCE_SECONDS):
            raise TimeoutError('the broker has not taken all messages')

    def grow(self, partitions: int) -> None:
        self._admin.create_partitions([NewPartitions('events', partitions)])['events'].result(PATIENCE_SECONDS)
        self._partitions['events'] = partitions

    def partition_count(self) -> int:
        """Also refreshes what the clients know."""
        known = [client.list_topics('events', PATIENCE_SECONDS) for client in (self._admin, self._producer)]
        return min(len(metadata.topics['events'].partitions) for metadata in known)

    def expire(self, starts: dict[int, int]) -> None:
        """Moves the start of partitions as retention does, but to offsets that the oracle knows."""
        positions = [TopicPartition('events', partition, offset) for partition, offset in starts.items()]
        for deleted in self._admin.delete_records(positions).values():
            deleted.result(PATIENCE_SECONDS)
        self.retained = [message for message in self.retained if message.offset >= starts.get(message.partition, 0)]

    def progress(self, job: str, topic: str = 'events') -> int:
        """The sum of the offsets that a job has reported to its consumer group."""
        if job not in self._monitors:
            self._monitors[job] = Consumer({**self._settings, 'group.id': f'rainstorm-{job}'})
        partitions = [TopicPartition(topic, number) for number in range(self._partitions[topic])]
        return sum(max(position.offset, 0) for position in self._monitors[job].committed(partitions, PATIENCE_SECONDS))
