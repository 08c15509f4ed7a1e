"""Drives a source or a sink as the engine does, but in this process."""

from __future__ import annotations

import asyncio
import inspect
import json
import unittest
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from rainstorm.connectors import Context, Idle, Records


def numbered(numbers: Iterable[int]) -> list[bytes]:
    return [json.dumps({'id': number}).encode() for number in numbers]


def ids(rows: Iterable[Any]) -> list[int]:
    return [(json.loads(row) if isinstance(row, bytes) else row)['id'] for row in rows]


class Driving(unittest.TestCase):
    def setUp(self) -> None:
        self.loop = asyncio.new_event_loop()
        self.addCleanup(self.loop.close)
        self.warnings: list[str] = []
        self.gaps: list[str] = []

    def call(self, returned: Any) -> Any:
        return self.loop.run_until_complete(returned) if inspect.isawaitable(returned) else returned

    def checked(self, kind: Any, url: str, follow: bool = False, **options: Any) -> Context:
        """The context of a job that has been submitted."""
        values = {name: option.default for name, option in kind.options.items()}
        name = self.id().rpartition('.')[2][-40:]
        context = Context(
            url, {**values, **options}, id=name, follow=follow, warn=self.warnings.append, report_gap=self.gaps.append
        )
        endpoint = kind(context)
        endpoint.guarantee()
        try:
            return replace(context, stored=self.call(endpoint.check()).stored)
        finally:
            self.call(endpoint.close())

    def opened(self, kind: Any, context: Context) -> Any:
        sink = kind(context)
        self.addCleanup(lambda: self.call(sink.close()))
        self.call(sink.open())
        return sink

    def reading(self, kind: Any, context: Context, position: Any = None) -> Reading:
        reading = Reading(self, kind(context), position)
        self.addCleanup(reading.close)
        return reading


class Reading:
    def __init__(self, test: Driving, source: Any, position: Any) -> None:
        self._call = test.call
        self._items = source.read(position)
        self.source = source
        self.position = position

    def take(self, count: int | None = None) -> list[Any]:
        """At least `count` rows, or else those up to the end or until the source is idle."""
        rows: list[Any] = []
        while count is None or len(rows) < count:
            try:
                item = self._call(asyncio.wait_for(self._items.__anext__(), 60))
            except StopAsyncIteration:
                break
            if isinstance(item, Records):
                rows += item.rows
                self.position = json.loads(json.dumps(item.position))
            elif isinstance(item, Idle) and count is None:
                break
        return rows

    def close(self) -> None:
        self._call(self._items.aclose())
        self._call(self.source.close())


def skipping(context: Context) -> Context:
    return replace(context, options={**context.options, 'onGap': 'skip'})
