"""The jobs' Kafka topics, written and read by an independent client."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition, admin

KAFKA_SCRIPT = Path(__file__).resolve().parents[2] / 'test/servers/kafka.sh'
PARTITIONS = 12
TIMEOUT_SECONDS = 120
FLUSH_RECORDS = 50_000


@contextmanager
def started_broker(port: int, folder: Path) -> Iterator[str]:
    subprocess.run([KAFKA_SCRIPT, 'start', str(port), folder], check=True)
    try:
        yield f'127.0.0.1:{port}'
    finally:
        subprocess.run([KAFKA_SCRIPT, 'stop', folder], check=True)


class Broker:
    def __init__(self, address: str, prefix: str) -> None:
        self._address = address
        self._prefix = prefix
        self._config = {'bootstrap.servers': address, 'log_level': 0}
        self._admin = admin.AdminClient(self._config)
        self._input_bytes: dict[str, int] = {}

    def input(self, name: str, count: int, value_of: Callable[[int], str]) -> tuple[str, int]:
        """The URL of a topic with `count` values, and their size. A topic of an earlier run is reused."""
        topic = f'{self._prefix}-{name}-{count}'
        if topic not in self._input_bytes:
            if topic not in self._admin.list_topics(timeout=TIMEOUT_SECONDS).topics:
                self._create(topic)
                self._fill(topic, count, value_of)
            self._input_bytes[topic] = sum(len(value_of(n)) for n in range(count))
        return f'kafka://{self._address}/{topic}', self._input_bytes[topic]

    def output(self, name: str) -> str:
        """The URL of a new, empty topic."""
        topic = f'{self._prefix}-{name}-{time.time_ns()}'
        self._create(topic)
        return f'kafka://{self._address}/{topic}'

    def results(self, url: str) -> Iterator[dict[str, Any]]:
        """The committed values of a topic, in the order of each partition."""
        settings = {'group.id': 'bench', 'enable.auto.commit': False, 'enable.partition.eof': True}
        topic = url.rpartition('/')[2]
        unread = set(range(PARTITIONS))
        with closing(Consumer({**self._config, **settings, 'isolation.level': 'read_committed'})) as consumer:
            consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in unread])
            while unread:
                values = []
                for message in consumer.consume(10_000, 0.2):
                    if message.error() is None:
                        values.append(message.value())
                    elif message.error().code() == KafkaError._PARTITION_EOF:
                        unread.discard(message.partition())
                    else:
                        raise KafkaException(message.error())
                yield from json.loads(b'[%b]' % b','.join(values))

    def _create(self, topic: str) -> None:
        self._admin.create_topics([admin.NewTopic(topic, PARTITIONS, 1)])[topic].result()

    def _fill(self, topic: str, count: int, value_of: Callable[[int], str]) -> None:
        producer = Producer({**self._config, 'linger.ms': 50, 'enable.idempotence': True})
        for first in range(0, count, FLUSH_RECORDS):
            for n in range(first, min(count, first + FLUSH_RECORDS)):
                producer.produce(topic, value_of(n), partition=n % PARTITIONS)
            if producer.flush(TIMEOUT_SECONDS):
                raise SystemExit(f'the broker did not take every record of {topic}')
