"""Runs the test kit against both connectors. RAINSTORM_SOAK_KILLS sets the kills of each source and sink."""

from __future__ import annotations

import json
import os
import unittest
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from servers import COMMAND, Mosquitto, Nats, Server, Subscriber

from rainstorm.connectors import testing

Row = dict[str, Any]


class Served(unittest.TestCase):
    server: Any
    kind: type[Server]
    command: Sequence[str] | None = COMMAND
    kills = int(os.environ.get('RAINSTORM_SOAK_KILLS', '3'))

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.kind()
        cls.server.start()
        cls.addClassCleanup(cls.server.close)

    def stop_server(self) -> None:
        self.server.stop()

    def start_server(self) -> None:
        self.server.start()

    def add(self, url: str, records: Sequence[Row]) -> None:
        self.server.add(url.rpartition('/')[2], [json.dumps(record).encode() for record in records])

    def refused_record(self) -> Row:
        return {'id': -1, 'text': 'x' * 70_000}


class NatsSource(Served, testing.SourceContract):
    kind = Nats

    def create(self) -> str:
        return str(self.server.url(f'{self.server.create()}.a'))


class NatsSink(Served, testing.SinkContract):
    kind = Nats

    def create(self) -> str:
        return str(self.server.url(f'{self.server.create()}.a'))

    def read(self, url: str) -> Iterable[Mapping[str, Any]]:
        return list(self.server.read(url.rpartition('/')[2].removesuffix('.a')))


class MqttSource(Served, testing.SourceContract):
    kind = Mosquitto

    def create(self) -> str:
        return str(self.server.url(self.server.new_name()))


class MqttSink(Served, testing.SinkContract):
    kind = Mosquitto

    def create(self) -> str:
        topic = self.server.new_name()
        self._subscriber = Subscriber(self.server, topic)
        return str(self.server.url(topic))

    def read(self, url: str) -> Iterable[Mapping[str, Any]]:
        return self._subscriber.read()


if __name__ == '__main__':
    unittest.main()
