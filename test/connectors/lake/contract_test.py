"""The test kit against both sinks on a real S3 server, and for Iceberg in its REST catalog. See `lake.service.ts`."""

from __future__ import annotations

import json
import os
import sys
import unittest
from typing import Any
from urllib.parse import urlencode, urlsplit
from uuid import uuid4

from tables import RestIceberg, S3Delta

from rainstorm.connectors.testing import SinkContract


class LakeContract(SinkContract):
    table_class: Any
    command = json.loads(os.environ['LAKE_COMMAND'])
    kills = int(os.environ['LAKE_KILLS'])
    patience = 180

    def create(self) -> str:
        table = self.table_class(f't{uuid4().hex}')
        options = {**table.options, 'secret.file': os.environ['LAKE_SECRET_FILE'], 'commitSeconds': 0}
        del options['secret']
        return f'{table.url}?{urlencode(options)}'

    def read(self, url: str) -> list[dict[str, Any]]:
        return self.table_class(urlsplit(url).path[1:]).rows()

    def refused_record(self) -> dict[str, Any]:
        return {'id': 'no number', 'text': ''}

    def stop_server(self) -> None:
        ask('stop')

    def start_server(self) -> None:
        ask('start')


def ask(request: str) -> None:
    """The process that has started this one owns the server."""
    print(request, flush=True)
    sys.stdin.readline()


class Iceberg(LakeContract, unittest.TestCase):
    table_class = RestIceberg


class Delta(LakeContract, unittest.TestCase):
    table_class = S3Delta
