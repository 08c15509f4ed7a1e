"""Reads a table or its mirror as it is now, for `verify --source`."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Mapping
from typing import Any

from ..errors import ConnectorError
from ..sink import Sink
from ..source import Records, Source, TableRecords
from .event_loop import result_of
from .record_lines import RecordLines

# The types that the system declares, and lines of JSON.
Chunk = tuple[Mapping[str, str], bytes]

# Python's objects for a row take many times the memory of its columns.
_SLICE_ROWS = 2000


def source_chunks(source: Source) -> Iterator[Chunk]:
    """`source` is not followed."""
    info = result_of(source.check())
    columns: Mapping[str, str] = info.columns if info else {}
    url = source.context.url
    is_declared = False
    for item in _items(source.read(None)):
        if isinstance(item, Records):
            rows, columns = item.rows, item.columns or columns
        elif isinstance(item, TableRecords):
            rows, columns = item.rows.get(url, ()), item.columns.get(url) or columns
        else:
            continue
        is_declared = True
        yield columns, _lines(rows, columns)
    if not is_declared:
        yield columns, b''


def sink_chunks(sink: Sink, source: Source | None) -> Iterator[Chunk]:
    """A sink without `rows` is read by `source`, that of its connector for the same URL."""
    if type(sink).rows is not Sink.rows:
        for rows in _items(sink.rows()):
            for start in range(0, len(rows), _SLICE_ROWS):
                yield {}, _lines(rows[start : start + _SLICE_ROWS], {})
        return
    if source is None:
        raise ConnectorError('its connector cannot read it; define rows() in its sink')
    try:
        # A source fails for a table that the sink has not had to create yet.
        info = result_of(sink.check())
        if info and info.has_rows:
            yield from source_chunks(source)
    finally:
        result_of(source.close())


def _lines(rows: Any, columns: Mapping[str, str]) -> bytes:
    lines = RecordLines(wants_changes=False, follow=False, skipped=(), refused={})
    lines.declare(columns)
    text, _, bad = lines.lines(rows)
    if bad:
        raise ConnectorError(f'a row cannot be read: {bad[0].reason}')
    return text


def _items(items: Iterator[Any] | AsyncIterator[Any]) -> Iterator[Any]:
    if not isinstance(items, AsyncIterator):
        yield from items
        return
    while True:
        try:
            yield result_of(items.__anext__())
        except StopAsyncIteration:
            return
