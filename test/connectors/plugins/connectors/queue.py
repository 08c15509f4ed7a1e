"""`queue://FILE`: a queue that deletes each message when it is acknowledged."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from typing import Any

from rainstorm.connectors import Connector, Idle, Option, Records, Source

from .lite import check_server, connect


class Queue(Source):
    options = {'planted': Option(str, choices=['early-acknowledgement']), 'async': Option(bool, False)}

    def guarantee(self) -> str:
        return 'exactly-once'

    def read(self, position: int | None) -> Iterator[Records | Idle] | AsyncIterator[Records | Idle]:
        self.database = connect(self.context)
        items = self.messages(position or 0)
        return awaited(items) if self.context.options['async'] else items

    def messages(self, position: int) -> Iterator[Records | Idle]:
        while True:
            check_server(self.context)
            query = 'SELECT number, body FROM messages WHERE number > ? ORDER BY number LIMIT 100'
            if found := self.database.execute(query, [position]).fetchall():
                position = found[-1][0]
                yield Records([body.encode() for _, body in found], position)
                if self.context.options['planted']:
                    self.committed(position)
            elif self.context.follow:
                yield Idle()
            else:
                return

    def committed(self, position: int) -> None:
        with self.database:
            self.database.execute('DELETE FROM messages WHERE number <= ?', [position])


async def awaited(items: Iterator[Any]) -> AsyncIterator[Any]:
    for item in items:
        await asyncio.sleep(0)
        yield item


connector = Connector(source=Queue)
